//! Members that found, join and reach a cluster.

use ferrod_tests::joining;

use crate::FERROD;

#[test]
fn members_reach_their_cluster_and_found_no_second_one() {
    let subject = Some(FERROD.into());
    joining::run(&joining::Options { subject }).unwrap();
}
