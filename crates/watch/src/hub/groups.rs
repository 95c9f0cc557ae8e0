//! Watchers, grouped by their range and options.
//!
//! A thousand watchers of the same prefix are one group. For each change it is found once, and its
//! events are combined once for all of them.

use super::WatcherKey;
use crate::event_filter::EventFilter;
use crate::range_index::{RangeCursor, RangeIndex};
use crate::{KeyRange, WatcherOptions};
use slotmap::SlotMap;
use std::collections::{BTreeSet, HashMap};
use std::ops::Bound;

slotmap::new_key_type! {
    /// Identifies a group.
    pub(super) struct GroupKey;
}

/// Watchers, grouped by their filters.
#[derive(Debug, Default)]
pub(super) struct WatcherGroups {
    index: RangeIndex<GroupKey>,
    groups: SlotMap<GroupKey, WatcherGroup>,
    /// Never iterated, because its order is random.
    by_filter: HashMap<EventFilter, GroupKey>,
}

/// Watchers that get the same events.
#[derive(Debug)]
struct WatcherGroup {
    filter: EventFilter,
    /// Invariant: not empty.
    members: BTreeSet<WatcherKey>,
}

impl WatcherGroups {
    pub(super) fn insert(
        &mut self,
        range: &KeyRange,
        options: &WatcherOptions,
        watcher: WatcherKey,
    ) -> GroupKey {
        let filter = EventFilter::new(range, options);
        let key = *self.by_filter.entry(filter).or_insert_with_key(|filter| {
            let key = self.groups.insert(WatcherGroup {
                filter: filter.clone(),
                members: BTreeSet::new(),
            });
            self.index.insert(range, key);
            key
        });
        self.groups[key].members.insert(watcher);
        key
    }

    pub(super) fn remove(
        &mut self,
        range: &KeyRange,
        options: &WatcherOptions,
        watcher: WatcherKey,
    ) {
        let filter = EventFilter::new(range, options);
        let Some(key) = self.by_filter.get(&filter).copied() else {
            return;
        };
        let members = &mut self.groups[key].members;
        members.remove(&watcher);
        if members.is_empty() {
            self.index.remove(range, key);
            self.groups.remove(key);
            self.by_filter.remove(&filter);
        }
    }

    /// Visits the groups whose range contains `key`, as [`RangeIndex::visit`] does.
    pub(super) fn visit(
        &self,
        key: &[u8],
        after: Option<&RangeCursor>,
        mut visit: impl FnMut(GroupKey, &EventFilter) -> bool,
    ) -> Option<RangeCursor> {
        self.index
            .visit(key, after, |group| visit(group, &self.groups[group].filter))
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = GroupKey> {
        self.groups.keys()
    }

    /// Returns the watchers of a group that follow `after`; none if the group is gone.
    pub(super) fn members(
        &self,
        group: GroupKey,
        after: Option<WatcherKey>,
    ) -> impl Iterator<Item = WatcherKey> {
        let rest = (
            after.map_or(Bound::Unbounded, Bound::Excluded),
            Bound::Unbounded,
        );
        let members = self
            .groups
            .get(group)
            .map(|group| group.members.range(rest));
        members.unwrap_or_default().copied()
    }
}
