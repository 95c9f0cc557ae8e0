//! Events that are too many to be encoded in a step of the hub, or that need the disk.
//!
//! [`DeferredEvents`] only says which ones they are. They are encoded in [`Part`]s when a client is
//! about to read them, on any thread. A part lives only as long as a stream holds it. So streams
//! that need it at the same time share it, and a slow one does not keep all that a fast one has read.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak};

use bytes::Bytes;

use crate::event_filter::EventFilter;
use crate::pace::{Budget, PREVIOUS_ROW, Pace, VISIT};
use crate::previous_rows::READ_AHEAD_ROWS;
use crate::{EncodedEvents, Event, EventBatch, History, Revision};

/// A revision, and the number of an event in it.
pub(crate) type Position = (Revision, usize);

/// The events of some revisions that pass a filter.
#[derive(Debug)]
pub(crate) struct DeferredEvents {
    pub(crate) batches: Arc<[Arc<EventBatch>]>,
    pub(crate) filter: EventFilter,
    /// No later event belongs to them.
    pub(crate) last: Position,
    /// Events up to this revision have no previous rows.
    pub(crate) compacted: Revision,
    /// By their beginnings.
    pub(crate) parts: Mutex<BTreeMap<Position, Weak<Part>>>,
}

/// Whole revisions of deferred events, which become one response.
#[derive(Debug)]
pub(crate) struct Part {
    source: Arc<DeferredEvents>,
    draft: Mutex<Draft>,
    finished: OnceLock<FinishedPart>,
}

/// The result of encoding a part.
#[derive(Debug)]
pub(crate) struct FinishedPart {
    /// With the revision of the last one.
    pub(crate) events: Option<(Revision, EncodedEvents)>,
    /// The beginning of the next part.
    pub(crate) rest: Option<Position>,
}

#[derive(Debug, Default)]
struct Draft {
    next: Position,
    /// The previous rows of the events before this one are announced.
    announced: Position,
    events: Vec<(Revision, Bytes)>,
    bytes: usize,
}

impl DeferredEvents {
    /// Returns the part that begins here, which is new unless a stream holds it.
    pub(crate) fn part(self: &Arc<Self>, first: Position) -> Arc<Part> {
        let mut parts = lock(&self.parts);
        let known = parts.entry(first).or_default();
        known.upgrade().unwrap_or_else(|| {
            let part = Arc::new(Part {
                source: self.clone(),
                draft: Mutex::new(Draft {
                    next: first,
                    ..Draft::default()
                }),
                finished: OnceLock::new(),
            });
            *known = Arc::downgrade(&part);
            part
        })
    }

    /// The events from `first` on, whether they pass the filter or not.
    fn events(&self, first: Position) -> impl Iterator<Item = (Position, &Event)> {
        let before = self
            .batches
            .partition_point(|batch| batch.revision() < first.0);
        let events = self.batches[before..].iter().flat_map(move |batch| {
            let skipped = if batch.revision() == first.0 {
                first.1
            } else {
                0
            };
            let events = batch.events().iter().enumerate().skip(skipped);
            events.map(|(at, event)| ((batch.revision(), at), event))
        });
        events.take_while(|(position, _)| *position <= self.last)
    }

    fn passes(&self, event: &Event) -> bool {
        self.filter.wants(event.kind()) && self.filter.range.contains(event.key())
    }

    fn has_previous(&self, revision: Revision) -> bool {
        self.filter.prev_kv && revision > self.compacted
    }

    fn announce(&self, draft: &mut Draft, history: &(impl History + ?Sized)) {
        if draft.next < draft.announced {
            return;
        }
        for ((revision, at), event) in self.events(draft.next).take(READ_AHEAD_ROWS) {
            if self.has_previous(revision) && event.lacks_previous() && self.passes(event) {
                history.expect_previous(event.key(), revision.previous());
            }
            draft.announced = (revision, at + 1);
        }
    }
}

impl Part {
    /// Never waits for a thread that encodes.
    pub(crate) fn finished(&self) -> Option<&FinishedPart> {
        self.finished.get()
    }

    /// Tells the history which rows are needed next.
    pub(crate) fn announce(&self, history: &(impl History + ?Sized)) {
        self.source.announce(&mut lock(&self.draft), history);
    }

    /// Encodes until the part is finished or the budget is spent. All of its bytes count against
    /// the budget, even earlier ones, so that this also bounds the memory of further parts.
    pub(crate) fn encode(
        &self,
        history: &(impl History + ?Sized),
        pace: &Pace,
        budget: &mut Budget,
    ) {
        let (source, mut draft) = (&self.source, lock(&self.draft));
        let earlier_bytes = draft.bytes;
        if self.finished().is_some() {
            return budget.spend(earlier_bytes);
        }
        let mut rest = None;
        for ((revision, at), event) in source.events(draft.next) {
            draft.next = (revision, at);
            if at == 0 && draft.bytes > pace.step {
                rest = Some(draft.next);
                break;
            }
            if budget.is_spent() {
                return;
            }
            budget.spend(VISIT);
            if source.passes(event) {
                source.announce(&mut draft, history);
                let has_previous = source.has_previous(revision);
                let encoded = event
                    .encoder(revision, history)
                    .encode(has_previous)
                    .clone();
                budget.spend(encoded.len() + usize::from(has_previous) * PREVIOUS_ROW);
                draft.bytes += encoded.len();
                draft.events.push((revision, encoded));
            }
        }
        budget.spend(earlier_bytes);
        let all = std::mem::take(&mut draft.events);
        let combined = || EncodedEvents::apart(&all).freed_by(pace.dispose);
        let events = all.last().map(|(last, _)| (*last, combined()));
        self.finished.get_or_init(|| FinishedPart { events, rest });
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
