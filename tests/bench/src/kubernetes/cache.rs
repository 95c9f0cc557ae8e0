//! The watch cache of an apiserver, which checks every event and every list.

use anyhow::{Context, Result, ensure};
use ferrod_proto::mvccpb::event::EventType;
use ferrod_proto::mvccpb::{Event, KeyValue};

use super::objects::{Resource, slot_of};

/// The objects of a resource at one revision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Cache {
    resource: Resource,
    pub(super) revision: i64,
    /// The latest change of each slot; 0 if it has no object.
    pub(super) objects: Vec<i64>,
}

impl Cache {
    pub(super) fn new(resource: Resource, revision: i64, objects: Vec<i64>) -> Self {
        Self {
            resource,
            revision,
            objects,
        }
    }

    /// An empty cache of the same resource, which a list at `revision` fills.
    pub(super) fn emptied(&self, revision: i64) -> Self {
        Self::new(self.resource, revision, vec![0; self.objects.len()])
    }

    pub(super) fn add_listed(&mut self, row: &KeyValue) -> Result<()> {
        self.check_value(row)?;
        let slot = self.slot(row)?;
        ensure!(*slot == 0, "a list has an object twice");
        *slot = row.mod_revision;
        Ok(())
    }

    /// Fails if an event was lost, repeated or changed, or has another previous row.
    pub(super) fn apply(&mut self, event: &Event) -> Result<()> {
        let row = event.kv.as_ref().context("an event has no row")?;
        let (revision, last) = (row.mod_revision, self.revision);
        ensure!(revision > last, "revision {revision} came after {last}");
        let is_put = event.r#type == EventType::Put as i32;
        for row in event.prev_kv.iter().chain(is_put.then_some(row)) {
            self.check_value(row)?;
        }
        let previous = event.prev_kv.as_ref().map_or(0, |row| row.mod_revision);
        let known = std::mem::replace(self.slot(row)?, if is_put { revision } else { 0 });
        ensure!(
            previous == known,
            "the event at {revision} follows {previous}, and not {known}"
        );
        self.revision = revision;
        Ok(())
    }

    fn check_value(&self, row: &KeyValue) -> Result<()> {
        let len = row.value.len();
        ensure!(len == self.resource.value_len(), "a value of {len} bytes");
        Ok(())
    }

    fn slot(&mut self, row: &KeyValue) -> Result<&mut i64> {
        let slot = slot_of(&row.key).and_then(|slot| self.objects.get_mut(slot));
        slot.with_context(|| format!("no apiserver wrote {}", row.key.escape_ascii()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn update(previous: i64, revision: i64, len: usize) -> Event {
        let row = |mod_revision| KeyValue {
            key: Resource::Leases.key(0, 0),
            value: vec![0; len].into(),
            mod_revision,
            ..KeyValue::default()
        };
        Event {
            r#type: EventType::Put as i32,
            kv: Some(row(revision)),
            prev_kv: Some(row(previous)),
        }
    }

    #[test]
    fn lost_repeated_and_cut_events_are_found() {
        let mut cache = Cache::new(Resource::Leases, 5, vec![5]);
        cache.apply(&update(5, 6, 800)).unwrap();
        for wrong in [update(7, 8, 800), update(5, 6, 800), update(6, 7, 799)] {
            assert!(cache.clone().apply(&wrong).is_err());
        }
    }
}
