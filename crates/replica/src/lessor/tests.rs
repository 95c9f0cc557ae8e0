//! Several leaders, one after the other, with the same replicated leases.

use std::sync::Arc;

use ferrod_lease::{Leases, Ttl};
use ferrod_node::MemberId;
use parking_lot::RwLock;

use super::*;

const LEASE: LeaseId = LeaseId(7);
/// The length of an election timeout.
const EXTENSION: u64 = 1;

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn lessor(leases: &SharedLeases) -> Lessor {
    let options = ExpiryOptions {
        checkpoint_interval: Some(at(300)),
        ..ExpiryOptions::default()
    };
    Lessor::new(leases.clone(), at(EXTENSION), options)
}

fn lead(lessor: &Lessor, term: u64, now: u64) {
    lessor.role_changed(&SoftState {
        role: Role::Leader,
        leader: MemberId(1),
        term: Term(term),
    });
    lessor.term_began(Term(term), at(now));
    // Loads the existing leases.
    assert!(lessor.may_have_work(at(now)));
    assert_eq!(lessor.expired(at(now), 9), Some((Term(term), vec![])));
}

/// Records the remaining times that are due now, as the log would, in the replicated leases.
fn record(lessor: &Lessor, leases: &SharedLeases, now: u64) -> Vec<(u64, i64)> {
    let mut recorded = Vec::new();
    let offer = |term: Term, due: Vec<Checkpoint>| {
        for due in due {
            recorded.push((term.0, due.remaining.seconds()));
            let mut leases = leases.write();
            leases.checkpoint(due.id, Some(due.remaining)).unwrap();
        }
    };
    let had_work = lessor.may_have_work(at(now));
    lessor.record(at(now), 10, offer);
    assert!(had_work || recorded.is_empty());
    recorded
}

fn granted(ttl: i64) -> (SharedLeases, Lessor) {
    let leases: SharedLeases = Arc::new(RwLock::new(Leases::new()));
    let first = lessor(&leases);
    lead(&first, 2, 0);
    let ttl = Ttl::new(ttl, 1).unwrap();
    leases.write().grant(LEASE, ttl).unwrap();
    first.on_applied(&Effect::Granted(LEASE, ttl), at(0));
    (leases, first)
}

#[test]
fn a_leader_has_no_work_before_the_first_expiry_or_checkpoint() {
    for (ttl, due) in [(10, 10), (1000, 300)] {
        let (_, leader) = granted(ttl);
        assert!(!leader.may_have_work(at(due - 1)) && leader.may_have_work(at(due)));
    }
}

/// covers: P-L-03, R-041
#[test]
fn the_next_leader_goes_on_from_what_was_recorded() {
    let (leases, first) = granted(1000);
    assert_eq!(record(&first, &leases, 299), []);
    assert_eq!(record(&first, &leases, 300), [(2, 700)]);
    let second = lessor(&leases);
    lead(&second, 3, 500);
    let left = second.remaining(LEASE, at(500));
    assert_eq!(left, Some(700 + EXTENSION as i64));
    // And records it in its turn, so that a row of leaders cannot keep it.
    assert_eq!(record(&second, &leases, 810), [(3, 391)]);
    let third = lessor(&leases);
    lead(&third, 4, 900);
    assert_eq!(third.remaining(LEASE, at(900)), Some(392));
    assert_eq!(third.expired(at(1291), 9), Some((Term(4), vec![])));
    assert_eq!(third.expired(at(1292), 9), Some((Term(4), vec![LEASE])));
}

/// covers: P-L-01, P-L-03
#[test]
fn a_renewal_wants_the_record_cleared_before_anyone_hears_of_it() {
    let (leases, first) = granted(1000);
    record(&first, &leases, 300);
    let (renewed, recording) = first.renew(LEASE, at(400));
    assert_eq!(renewed, KeepAliveResult::Renewed(1000));
    let recording = recording.expect("there is a record");
    // Until the record is cleared, each renewal requests that again, because an earlier request may
    // have been lost.
    assert_eq!(first.renew(LEASE, at(401)).1, Some(recording));
    leases.write().checkpoint(LEASE, None).unwrap();
    first.cleared(Term(2), &[(LEASE, recording)]);
    assert_eq!(first.renew(LEASE, at(402)).1, None);
    let second = lessor(&leases);
    lead(&second, 3, 500);
    let left = second.remaining(LEASE, at(500));
    assert_eq!(left, Some(1000 + EXTENSION as i64));
}

/// covers: P-L-01, P-L-03
#[test]
fn a_dated_lease_keeps_its_end_and_its_renewal() {
    const START: u64 = 1_800_000_000;
    let leases: SharedLeases = Arc::new(RwLock::new(Leases::new()));
    let clock = Arc::new(Calendar(Mutex::default()));
    let set_day = |now: u64| *clock.0.lock() = at(START + now);
    let leader = |term, now| {
        set_day(now);
        let leader = lessor(&leases).with_dates(clock.clone());
        lead(&leader, term, now);
        leader
    };
    let ttl = Ttl::new(20, 1).unwrap();
    let id = ferrod_lease::dated::new_id(7, ttl, START as i64, false);
    let first = leader(2, 0);
    leases.write().grant(id, ttl).unwrap();
    first.on_applied(&Effect::Granted(id, ttl), at(0));
    assert_eq!(record(&first, &leases, 0), [(2, 21)]);
    // A leader that does not know stamps is not early.
    let older = lessor(&leases);
    lead(&older, 3, 5);
    assert_eq!(older.remaining(id, at(5)), Some(22));

    let second = leader(4, 12);
    assert_eq!(second.remaining(id, at(12)), Some(9));
    assert_eq!(record(&second, &leases, 12), []);
    assert!(second.renew(id, at(12)).1.is_some());
    leases.write().checkpoint(id, None).unwrap();
    second.on_applied(&Effect::Checkpointed(vec![(id, None)]), at(12));
    assert_eq!(record(&second, &leases, 12), [(4, 33)]);
    assert_eq!(leader(5, 30).remaining(id, at(30)), Some(3));
    let after_outage = leader(6, 200);
    assert_eq!(after_outage.expired(at(201), 9), Some((Term(6), vec![id])));
}

/// A clock that has only the time since 1970.
struct Calendar(Mutex<Duration>);

impl Clock for Calendar {
    fn now(&self) -> Duration {
        Duration::ZERO
    }

    fn wall(&self) -> std::time::SystemTime {
        UNIX_EPOCH + *self.0.lock()
    }
}

///
#[test]
fn who_does_not_lead_records_nothing() {
    let (leases, first) = granted(1000);
    first.role_changed(&SoftState::default());
    assert_eq!(record(&first, &leases, 300), []);
    // The clearing of an earlier term means nothing to a later one.
    lead(&first, 3, 400);
    record(&first, &leases, 800);
    let (_, recording) = first.renew(LEASE, at(801));
    first.cleared(Term(2), &[(LEASE, recording.unwrap())]);
    assert_eq!(first.renew(LEASE, at(802)).1, recording);
}

/// A leader must respect what earlier terms have granted and renewed, so it must know all of that
/// first. A member that no longer leads must return nothing, even if leases have expired by its
/// clock.
///
/// covers: P-L-02, R-040
#[test]
fn only_a_leader_that_has_applied_everything_ends_or_renews() {
    let (leases, first) = granted(10);
    let silent = |lessor: &Lessor| {
        assert_eq!(lessor.leading(), None);
        assert_eq!(lessor.expired(at(100), 9), None);
        assert_eq!(lessor.renew(LEASE, at(100)).0, KeepAliveResult::NotLeader);
        assert_eq!(lessor.remaining(LEASE, at(100)), None);
    };
    let second = lessor(&leases);
    silent(&second);
    second.role_changed(&SoftState {
        role: Role::Leader,
        leader: MemberId(2),
        term: Term(3),
    });
    silent(&second);
    // The first entry of an earlier term says nothing of this one.
    second.term_began(Term(2), at(99));
    silent(&second);
    second.term_began(Term(3), at(100));
    assert_eq!(second.expired(at(100), 9), Some((Term(3), vec![])));
    assert_eq!(second.renew(LEASE, at(100)).0, KeepAliveResult::Renewed(10));

    // The old leader returns expired leases only for its own term, which is over, and nothing after
    // that.
    assert_eq!(first.expired(at(100), 9), Some((Term(2), vec![LEASE])));
    first.role_changed(&SoftState {
        role: Role::Follower,
        leader: MemberId(2),
        term: Term(3),
    });
    silent(&first);
}

#[test]
fn a_new_leader_lists_leases_by_deadline_at_once() {
    let leases: SharedLeases = Arc::new(RwLock::new(Leases::new()));
    let count = LOAD_SLICE as i64 + 2;
    for id in 1..=count {
        let ttl = Ttl::new(1_000_000 - 10 * id, 1).unwrap();
        leases.write().grant(LeaseId(id), ttl).unwrap();
    }
    let lessor = lessor(&leases);
    lessor.role_changed(&SoftState {
        role: Role::Leader,
        leader: MemberId(1),
        term: Term(2),
    });
    lessor.term_began(Term(2), at(0));
    let expected: Vec<_> = (1..=count).rev().map(LeaseId).collect();
    assert!(lessor.by_deadline() == Some(expected));
}

/// An etcd logs the time that its client has asked for.
#[test]
fn a_short_lease_gets_the_minimum_from_every_leader() {
    let leases: SharedLeases = Arc::new(RwLock::new(Leases::new()));
    let leader = || lessor(&leases).with_ttl_min(5);
    let first = leader();
    lead(&first, 2, 0);
    let ttl = Ttl::new(1, 0).unwrap();
    leases.write().grant(LEASE, ttl).unwrap();
    first.on_applied(&Effect::Granted(LEASE, ttl), at(0));
    assert_eq!(first.expired(at(4), 9), Some((Term(2), vec![])));
    assert_eq!(first.renew(LEASE, at(4)).0, KeepAliveResult::Renewed(5));
    let second = leader();
    lead(&second, 3, 10);
    assert_eq!(second.remaining(LEASE, at(10 + EXTENSION)), Some(5));
}

#[test]
fn stamps_stay_due_while_they_are_left_out() {
    let leases: SharedLeases = Arc::new(RwLock::new(Leases::new()));
    let leader = lessor(&leases).with_dates(Arc::new(ferrod_env::RealClock::new()));
    lead(&leader, 2, 0);
    let ttl = Ttl::new(60, 0).unwrap();
    let id = dated::new_id(7, ttl, 0, false);
    leader.on_applied(&Effect::Granted(id, ttl), at(0));
    assert_eq!(leader.record_without_stamps(at(1), 9, |_, _| {}), 0);
    assert_eq!(leader.record(at(1), 9, |_, _| {}), 1);
}
