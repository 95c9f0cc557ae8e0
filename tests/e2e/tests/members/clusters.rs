//! Several members: elections, broken links and discovery.

use ferrod_tests::{discovery, failover, three_members, unix_sockets};

use crate::FERROD;

#[test]
fn members_and_clients_meet_at_unix_sockets() {
    unix_sockets::run(FERROD.as_ref()).unwrap();
}

#[test]
fn members_find_each_other_by_a_discovery_service() {
    discovery::by_service(FERROD.as_ref(), FERROD.as_ref()).unwrap();
}

/// covers: P-KV-01, P-KV-03, P-A-09, P-W-11
#[test]
fn three_members_agree_and_survive_the_loss_of_one() {
    three_members::run(FERROD.as_ref()).unwrap();
}

/// covers: P-KV-03, P-KV-08
#[test]
fn a_follower_loses_no_write_when_its_connections_break() {
    failover::broken_link::loses_no_write(FERROD.as_ref()).unwrap();
}

/// The long election timeout keeps a busy machine from causing an election.
///
/// covers: N-15
#[test]
fn reset_connections_depose_no_leader() {
    let options = failover::resets::Options {
        resets: 10,
        election_timeout: 3000,
    };
    failover::resets::run(&options).unwrap();
}

/// covers: N-16
#[test]
fn a_request_that_was_given_up_is_never_sent() {
    failover::given_up::is_never_sent(FERROD.as_ref()).unwrap();
}

/// covers: P-L-04
#[test]
fn a_lease_renewed_at_a_follower_survives_a_vanished_leader() {
    failover::leases::survive_a_vanished_leader(FERROD.as_ref()).unwrap();
}

#[test]
fn three_members_agree_with_the_shortest_times() {
    three_members::with_the_shortest_times(FERROD.as_ref()).unwrap();
}

/// covers: N-03
#[test]
fn a_member_that_cannot_be_called_counts() {
    three_members::a_member_that_cannot_be_called_counts(FERROD.as_ref()).unwrap();
}

/// covers: N-10
#[test]
fn large_entries_cross_slow_links() {
    three_members::large_entries_cross_slow_links(FERROD.as_ref()).unwrap();
}
