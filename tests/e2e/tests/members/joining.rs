//! Members that found, join and reach a cluster.

use ferrod_tests::joining;

#[test]
fn members_reach_their_cluster_and_found_no_second_one() {
    joining::run().unwrap();
}
