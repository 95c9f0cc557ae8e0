//! The front page of `ferrod-lease`.

use ferrod_lease::{Deadlines, LeaseId, Leases, Pace, Ttl};
use std::time::Duration;

#[test]
fn works() -> Result<(), ferrod_lease::Error> {
    let mut leases = Leases::new();
    let id = LeaseId(7);
    leases.grant(id, Ttl::new(1, 2)?)?; // asked for one second, raised to two
    leases.attach(b"session".as_slice().into(), id)?;

    // This member becomes leader at second 100, with an election timeout of one second.
    let at = Duration::from_secs;
    let mut deadlines = Deadlines::promote(leases.len(), at(100), at(1), Pace::default());
    deadlines.load(leases.grants_after(None));

    assert!(deadlines.expired(at(102), 500).is_empty());
    assert_eq!(deadlines.expired(at(103), 500), [id]);

    // The revocation has been committed: the keys to delete, in order.
    assert_eq!(leases.revoke(id)?, ["session"]);
    deadlines.revoke(id);
    Ok(())
}
