//! Ids of leases, for clients that do not choose one.

use ferrod_env::Random;
use ferrod_lease::{LeaseId, dated};

use super::Engine;

impl Engine {
    /// Returns a new lease id, which is positive.
    ///
    /// It is random, because with authentication enabled a client may renew and revoke each lease
    /// without keys whose id it knows.
    pub fn new_lease_id(&self) -> LeaseId {
        // Does not wait for a request that is being applied. If the id is taken nevertheless, the
        // grant is refused when it is applied.
        let is_taken = |id| {
            let leases = self.leases.try_read();
            leases.is_some_and(|leases| leases.get(id).is_some())
        };
        draw(&self.random, is_taken)
    }
}

fn draw(random: &impl Random, is_taken: impl Fn(LeaseId) -> bool) -> LeaseId {
    loop {
        let id = LeaseId((random.next_u64() >> 1).cast_signed());
        if id.0 != 0 && !dated::is_dated(id) && !is_taken(id) {
            return id;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    struct Numbers(Vec<u64>, AtomicUsize);

    impl Random for Numbers {
        fn next_u64(&self) -> u64 {
            self.0[self.1.fetch_add(1, Ordering::Relaxed)]
        }
    }

    #[test]
    fn lease_ids_are_positive_and_new() {
        let numbers = Numbers(vec![0, 1, 10, u64::MAX], AtomicUsize::new(0));
        let is_taken = |id| id == LeaseId(5);
        assert_eq!(draw(&numbers, is_taken), LeaseId(i64::MAX));
    }
}
