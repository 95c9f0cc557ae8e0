//! The watch cache of an apiserver, which checks every event and every list.

use anyhow::{Context, Result, ensure};
use ferrod_proto::mvccpb::event::EventType;
use ferrod_proto::mvccpb::{Event, KeyValue};

use crate::objects::{Resource, slot_of};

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

    /// Fails if an event was lost, repeated or changed, or has another previous row. Without
    /// previous rows, a lost update is only found if a list or the end of the run comes next.
    pub(super) fn apply(&mut self, event: &Event, has_prev_kv: bool) -> Result<()> {
        let row = event.kv.as_ref().context("an event has no row")?;
        let (revision, last) = (row.mod_revision, self.revision);
        ensure!(revision > last, "revision {revision} came after {last}");
        let is_put = event.r#type == EventType::Put as i32;
        for row in event.prev_kv.iter().chain(is_put.then_some(row)) {
            self.check_value(row)?;
        }
        let previous = event.prev_kv.as_ref().map_or(0, |row| row.mod_revision);
        let known = std::mem::replace(self.slot(row)?, if is_put { revision } else { 0 });
        let is_new = is_put && row.create_revision == revision;
        ensure!(
            is_new == (known == 0),
            "a creation or a delete before {revision} is missing"
        );
        let expected = if has_prev_kv { known } else { 0 };
        ensure!(
            previous == expected,
            "the event at {revision} follows {previous}, and not {expected}"
        );
        self.revision = revision;
        Ok(())
    }

    fn check_value(&self, row: &KeyValue) -> Result<()> {
        let len = row.value.len();
        let expected = slot_of(&row.key).map(|slot| self.resource.value_len(slot));
        ensure!(Some(len) == expected, "a value of {len} bytes");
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
    fn without_previous_rows_a_lost_creation_is_found() {
        let with = update(5, 6, Resource::Leases.value_len(0));
        let without = Event {
            prev_kv: None,
            ..with.clone()
        };
        let cache = |known| Cache::new(Resource::Leases, 5, vec![known]);
        cache(5).apply(&without, false).unwrap();
        assert!(cache(5).apply(&with, false).is_err());
        assert!(cache(0).apply(&without, false).is_err());
    }

    #[test]
    fn lost_repeated_and_cut_events_are_found() {
        let len = Resource::Leases.value_len(0);
        let mut cache = Cache::new(Resource::Leases, 5, vec![5]);
        cache.apply(&update(5, 6, len), true).unwrap();
        for wrong in [update(7, 8, len), update(5, 6, len), update(6, 7, len - 1)] {
            assert!(cache.clone().apply(&wrong, true).is_err());
        }
    }
}
