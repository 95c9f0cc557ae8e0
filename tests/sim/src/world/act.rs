//! Clients choose and send requests.

use super::{Judged, World};

impl World {
    pub(super) fn think(&mut self, number: usize) -> Judged {
        if self.quiet {
            return Ok(());
        }
        let now = self.now;
        let ids: Vec<u64> = self.hosts.keys().copied().collect();
        let any = ids[self.rng.usize(0..ids.len())];
        let newest = self.invariants.timeline.last();
        let client = &mut self.clients[number];
        // Most clients stay at one member. Those that change find errors that the others cannot
        // see.
        if client.host.is_none() || self.rng.u8(0..20) == 0 {
            client.host = Some(any);
        }
        client.revision = newest;
        let host = client.host.unwrap_or(any);
        let ask = client.next(now, &mut self.rng);
        self.call(number, host, ask);
        Ok(())
    }
}
