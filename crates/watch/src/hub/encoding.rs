//! Hands the deferred events for which streams wait to another thread.

use std::sync::Arc;

use super::{Hub, StreamId};
use crate::History;
use crate::deferred::Part;
use crate::pace::{Budget, MOVE, Pace};

/// A step of encoding, which needs no hub.
#[derive(Debug)]
pub struct Encoding {
    /// The parts that each stream needs next, in order.
    streams: Vec<(StreamId, Vec<Arc<Part>>)>,
    pace: Pace,
}

impl Encoding {
    /// Gives each stream an equal share, so a short response does not wait for a long one.
    pub fn run(&mut self, history: &(impl History + ?Sized)) {
        let parts = self.streams.iter().flat_map(|(_, parts)| parts);
        parts.for_each(|part| part.announce(history));
        let share = self.pace.count(self.streams.len());
        for (_, parts) in &mut self.streams {
            let mut budget = Budget(share);
            parts.retain(|part| {
                let has_turn = !budget.is_spent();
                if has_turn {
                    part.encode(history, &self.pace, &mut budget);
                }
                has_turn
            });
        }
    }
}

#[doc(hidden)]
impl Hub {
    /// Returns whether [`Hub::next_encoding`] should be called.
    pub fn needs_encoding(&self) -> bool {
        !self.unencoded.is_empty()
    }

    /// Returns a step for the streams that wait for deferred events. Run it, and pass it to
    /// [`Hub::on_encoded`]. All other methods may be called meanwhile.
    pub fn next_encoding(&mut self) -> Option<Encoding> {
        let (mut streams, pace) = (Vec::new(), self.pace);
        let mut budget = pace.budget();
        while !budget.is_spent()
            && let Some(id) = self.unencoded.pop_front()
        {
            if let Some(stream) = self.streams.get(id) {
                let parts = stream.queue.next_parts();
                budget.spend(MOVE * parts.len());
                streams.push((id, parts));
            }
        }
        (!streams.is_empty()).then_some(Encoding { streams, pace })
    }

    /// Makes the streams ready. Those whose events are not finished wait again when they are polled.
    pub fn on_encoded(&mut self, encoding: Encoding) {
        for (id, parts) in encoding.streams {
            let Some(stream) = self.streams.get_mut(id) else {
                (self.pace.dispose)(Box::new(parts));
                continue;
            };
            stream.queue.hold(parts);
            stream.awaits_encoding = false;
            stream.announce(id, &mut self.ready);
        }
    }
}
