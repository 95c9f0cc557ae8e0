//! The gateway and the gRPC proxy.

use ferrod_tests::proxies;

use crate::FERROD;

#[test]
fn a_gateway_connects_clients_with_members_that_run() {
    proxies::gateway(FERROD.as_ref()).unwrap();
}

#[test]
fn a_proxy_changes_nothing_but_the_namespace() {
    proxies::grpc_proxy(FERROD.as_ref()).unwrap();
}

/// covers: S-15
#[test]
fn settings_of_a_proxy_protect_or_are_refused() {
    proxies::refuses_useless_settings(FERROD.as_ref()).unwrap();
    proxies::applies_its_settings(FERROD.as_ref()).unwrap();
}

#[test]
fn clients_of_a_proxy_share_watches() {
    proxies::shared_watches(FERROD.as_ref()).unwrap();
}

#[test]
fn a_client_that_reads_nothing_delays_no_other_behind_a_proxy() {
    proxies::unread_watches(FERROD.as_ref()).unwrap();
    proxies::unread_reads(FERROD.as_ref()).unwrap();
}

/// covers: P-W-05
#[test]
fn a_proxy_encrypts_and_hides_lost_members() {
    proxies::watches_and_certificates(FERROD.as_ref()).unwrap();
}
