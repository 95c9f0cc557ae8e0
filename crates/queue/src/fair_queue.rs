//! The fair queue as a value: who gets room next, and who must go if too much waits.
//!
//! Each request leaves once: by [`FairQueue::pop`] with a [`Grant`], or by [`FairQueue::remove`] without.

use std::collections::BTreeMap;

use crate::capacity::Capacity;
use crate::flow::Flow;
use crate::shares::{Demand, Shares};

/// A flow may take one of so many parts of the reserve.
const RESERVE_FLOWS: u64 = 8;
/// The same for a caller.
const RESERVE_CALLERS: u64 = 2;

/// Requests that wait for room, each with an item `T`.
#[derive(Debug)]
pub(crate) struct FairQueue<T> {
    capacity: Capacity,
    callers: Shares<CallerState>,
    waiting: BTreeMap<Ticket, (Flow, T)>,
    tickets: u64,
    /// The room of all grants that are not from the reserve.
    used: u64,
    reserve_used: u64,
}

/// Names a waiting request. Later ones are greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ticket(u64);

/// What a request needs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Needs {
    /// Room during its turn, at least 1. Its flow is charged with that.
    pub(crate) size: u64,
    /// Memory while it waits.
    pub(crate) bytes: u64,
}

/// Room that is taken until [`FairQueue::release`].
#[derive(Debug)]
#[must_use]
pub(crate) struct Grant {
    flow: Option<Flow>,
    size: u64,
    is_from_reserve: bool,
}

#[derive(Debug, Default)]
struct CallerState {
    flows: Shares<FlowState>,
    reserve_used: u64,
}

#[derive(Debug, Default)]
struct FlowState {
    waiting: BTreeMap<Ticket, Needs>,
    bytes: u64,
    /// The room of its grants.
    used: u64,
}

impl<T> FairQueue<T> {
    pub(crate) fn new(capacity: Capacity) -> FairQueue<T> {
        FairQueue {
            capacity,
            callers: Shares::default(),
            waiting: BTreeMap::new(),
            tickets: 0,
            used: 0,
            reserve_used: 0,
        }
    }

    /// Grants room to no flow in particular, if there is some and nobody waits.
    pub(crate) fn take_free(&mut self, size: u64) -> Option<Grant> {
        (self.waiting.is_empty() && self.has_room(size)).then(|| self.grant(None, size))
    }

    /// Grants room from the reserve, if this flow may use it.
    pub(crate) fn take_reserved(&mut self, flow: &Flow, size: u64) -> Option<Grant> {
        let capacity = self.capacity;
        let caller = self.callers.get(flow.caller());
        let state = caller.and_then(|caller| caller.flows.get(flow.prefix()));
        let of_caller = caller.map_or(0, |caller| caller.reserve_used);
        let of_flow = state.map_or(0, |state| state.used);
        let may_use_it = state.is_none_or(|state| state.waiting.is_empty())
            && of_flow + size <= capacity.per_flow.min(capacity.reserve / RESERVE_FLOWS)
            && of_caller + size <= capacity.reserve / RESERVE_CALLERS
            && self.reserve_used + size <= capacity.reserve
            && (capacity.may_overshoot || self.used + self.reserve_used + size <= capacity.total);
        if !may_use_it {
            return None;
        }
        self.update(flow, 0, |state| state.used += size);
        self.update_reserve(flow, |used| *used += size);
        Some(Grant {
            flow: Some(flow.clone()),
            size,
            is_from_reserve: true,
        })
    }

    /// Adds a request to the end of its flow.
    pub(crate) fn push(&mut self, flow: Flow, needs: Needs, item: T) -> Ticket {
        assert!(
            needs.size > 0,
            "a flow of free requests would starve others"
        );
        self.tickets += 1;
        let ticket = Ticket(self.tickets);
        self.update(&flow, 0, |state| {
            state.waiting.insert(ticket, needs);
            state.bytes += needs.bytes;
        });
        self.waiting.insert(ticket, (flow, item));
        ticket
    }

    /// Grants room to the next request, if it fits. If it does not, no other one passes it, or a large
    /// one might never fit.
    pub(crate) fn pop(&mut self) -> Option<(Grant, T)> {
        let next = self.callers.next()?.flows.next()?;
        let (&ticket, &Needs { size, .. }) = next.waiting.first_key_value()?;
        if !self.has_room(size) {
            return None;
        }
        let (flow, item) = self.waiting.remove(&ticket)?;
        self.update(&flow, size, |state| {
            state.remove(ticket);
            state.used += size;
        });
        Some((self.grant(Some(flow), size), item))
    }

    /// Removes a request, if it still waits.
    pub(crate) fn remove(&mut self, ticket: Ticket) -> Option<T> {
        let (flow, item) = self.waiting.remove(&ticket)?;
        self.update(&flow, 0, |state| state.remove(ticket));
        Some(item)
    }

    /// Charges the flow of a grant with a cost that was not known before.
    pub(crate) fn charge(&mut self, grant: &Grant, cost: u64) {
        if let Some(flow) = &grant.flow {
            self.update(flow, cost, |_| ());
        }
    }

    pub(crate) fn release(&mut self, grant: Grant) {
        let size = grant.size;
        match &grant.flow {
            Some(flow) if grant.is_from_reserve => self.update_reserve(flow, |used| *used -= size),
            _ => self.used -= size,
        }
        if let Some(flow) = &grant.flow {
            self.update(flow, 0, |state| state.used -= size);
        }
    }

    pub(crate) fn resize(&mut self, total: u64) {
        self.capacity.total = total.max(self.capacity.reserve);
    }

    pub(crate) fn used(&self) -> u64 {
        self.used
    }

    pub(crate) fn has_waiting(&self) -> bool {
        !self.waiting.is_empty()
    }

    /// The memory of the waiting requests.
    pub(crate) fn bytes(&self) -> u64 {
        self.callers.demand().bytes
    }

    /// The memory of the largest caller, and the newest request of its largest flow that takes any.
    pub(crate) fn next_to_evict(&self) -> Option<(u64, Ticket)> {
        let flows = &self.callers.largest()?.flows;
        let mut waiting = flows.largest()?.waiting.iter();
        let (ticket, _) = waiting.rfind(|(_, needs)| needs.bytes > 0)?;
        Some((flows.demand().bytes, *ticket))
    }

    fn has_room(&self, size: u64) -> bool {
        let size = if self.capacity.may_overshoot { 1 } else { size };
        fits(size, self.used, self.capacity.total - self.capacity.reserve)
    }

    fn grant(&mut self, flow: Option<Flow>, size: u64) -> Grant {
        self.used += size;
        Grant {
            flow,
            size,
            is_from_reserve: false,
        }
    }

    /// Changes the state of a flow, and charges it and its caller with `cost`.
    fn update(&mut self, flow: &Flow, cost: u64, change: impl FnOnce(&mut FlowState)) {
        let per_flow = self.capacity.per_flow;
        self.callers.update(flow.caller(), cost, |caller| {
            caller.flows.update(flow.prefix(), cost, |state| {
                change(state);
                state.demand(per_flow)
            });
            caller.flows.demand()
        });
    }

    /// Changes what all callers, and that of an active flow, use of the reserve.
    fn update_reserve(&mut self, flow: &Flow, change: impl Fn(&mut u64)) {
        change(&mut self.reserve_used);
        self.callers.update(flow.caller(), 0, |caller| {
            change(&mut caller.reserve_used);
            caller.flows.demand()
        });
    }
}

impl FlowState {
    fn remove(&mut self, ticket: Ticket) {
        let needs = self.waiting.remove(&ticket);
        self.bytes -= needs.expect("a waiting request is in its flow").bytes;
    }

    fn demand(&self, used_max: u64) -> Demand {
        let next_size = self.waiting.values().next().map(|needs| needs.size);
        Demand {
            next_size: next_size.filter(|size| fits(*size, self.used, used_max)),
            bytes: self.bytes,
            is_active: next_size.is_some() || self.used > 0,
        }
    }
}

fn fits(size: u64, used: u64, used_max: u64) -> bool {
    used == 0 || size <= used_max.saturating_sub(used)
}

#[cfg(test)]
mod tests;
