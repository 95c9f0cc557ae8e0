//! Equal shares for parties that come and go: one level of the fair queue.
//!
//! This is worst-case fair weighted fair queueing (WF²Q+) with equal weights. The virtual time is the
//! service that each party would have had if all were served at once. Of the parties that have had no
//! more than that, the one whose next request would finish first is served. Unlike a round robin, this
//! does not make a small request wait for a large one of each other party, and it needs no quantum.

use std::collections::BTreeMap;

use crate::flow::Name;

/// A cost with 32 binary places, so that even the smallest can be divided among all parties.
type VirtualTime = u128;

/// What a party asks for.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Demand {
    /// The size of its next request, if it has one that may be served.
    pub(crate) next_size: Option<u64>,
    /// The memory of its waiting requests.
    pub(crate) bytes: u64,
    /// Whether it has requests or turns. It is forgotten otherwise.
    pub(crate) is_active: bool,
}

/// The active parties, each with a state `S`. All operations take logarithmic time, amortized.
#[derive(Debug, Default)]
pub(crate) struct Shares<S> {
    parties: BTreeMap<Name, Party<S>>,
    now: VirtualTime,
    arrivals: u64,
    /// The parties with a next request and `start <= now`, by its finish.
    /// Invariant: empty only if `ahead` is.
    eligible: BTreeMap<(VirtualTime, u64), Name>,
    /// The other parties with a next request, by `start`.
    ahead: BTreeMap<(VirtualTime, u64), Name>,
    by_bytes: BTreeMap<(u64, u64), Name>,
    bytes: u64,
}

#[derive(Debug)]
struct Party<S> {
    state: S,
    /// Decides between equal parties.
    arrival: u64,
    /// The virtual time up to which it has been served.
    start: VirtualTime,
    demand: Demand,
}

impl<S: Default> Shares<S> {
    pub(crate) fn get(&self, name: &Name) -> Option<&S> {
        self.parties.get(name).map(|party| &party.state)
    }

    /// The party to serve next.
    pub(crate) fn next(&self) -> Option<&S> {
        self.get(self.eligible.values().next()?)
    }

    /// The party whose waiting requests take the most memory, if any take some.
    pub(crate) fn largest(&self) -> Option<&S> {
        self.get(self.by_bytes.values().next_back()?)
    }

    /// What all parties together ask for.
    pub(crate) fn demand(&self) -> Demand {
        let next = self.eligible.values().next();
        Demand {
            next_size: next.and_then(|name| self.parties[name].demand.next_size),
            bytes: self.bytes,
            is_active: !self.parties.is_empty(),
        }
    }

    /// Charges a party with `cost`, and changes its state. `change` returns its new demand.
    pub(crate) fn update(&mut self, name: &Name, cost: u64, change: impl FnOnce(&mut S) -> Demand) {
        let (name, mut party) = self.take(name);
        party.start += virtual_time(cost);
        self.now += virtual_time(cost) / (self.parties.len() as u128 + 1);
        let demand = change(&mut party.state);
        if party.demand.next_size.is_none() {
            // A share that was not used cannot be saved for later.
            party.start = party.start.max(self.now);
        }
        party.demand = demand;
        if demand.is_active {
            self.insert(name, party);
        }
        self.find_eligible();
    }

    /// Removes a party from all maps, or makes a new one.
    fn take(&mut self, name: &Name) -> (Name, Party<S>) {
        let Some((name, party)) = self.parties.remove_entry(name) else {
            self.arrivals += 1;
            let party = Party {
                state: S::default(),
                arrival: self.arrivals,
                start: self.now,
                demand: Demand::default(),
            };
            return (name.clone(), party);
        };
        self.eligible.remove(&(party.finish(), party.arrival));
        self.ahead.remove(&(party.start, party.arrival));
        self.by_bytes.remove(&(party.demand.bytes, party.arrival));
        self.bytes -= party.demand.bytes;
        (name, party)
    }

    fn insert(&mut self, name: Name, party: Party<S>) {
        let (arrival, bytes) = (party.arrival, party.demand.bytes);
        if party.demand.next_size.is_some() {
            self.ahead.insert((party.start, arrival), name.clone());
        }
        if bytes > 0 {
            self.by_bytes.insert((bytes, arrival), name.clone());
        }
        self.bytes += bytes;
        self.parties.insert(name, party);
    }

    /// Moves the parties that the virtual time has reached. It jumps if all are ahead of it.
    fn find_eligible(&mut self) {
        while let Some(first) = self.ahead.first_entry()
            && (first.key().0 <= self.now || self.eligible.is_empty())
        {
            let ((start, arrival), name) = first.remove_entry();
            self.now = self.now.max(start);
            let finish = self.parties[&name].finish();
            self.eligible.insert((finish, arrival), name);
        }
    }
}

impl<S> Party<S> {
    fn finish(&self) -> VirtualTime {
        self.start + virtual_time(self.demand.next_size.unwrap_or(0))
    }
}

fn virtual_time(cost: u64) -> VirtualTime {
    VirtualTime::from(cost) << 32
}
