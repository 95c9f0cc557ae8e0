//! Users, certificates and the settings that protect.

use ferrod_tests::{authorization, tls};

use crate::FERROD;

/// covers: P-A-01, P-A-03, P-A-05, S-05, S-06, S-07, R-064
#[test]
fn every_call_needs_its_rights() {
    authorization::matrix(FERROD.as_ref()).unwrap();
}

/// covers: P-A-02, S-08
#[test]
fn rights_change_while_they_are_used() {
    authorization::on_one_member(FERROD.as_ref()).unwrap();
    authorization::on_three_members(FERROD.as_ref()).unwrap();
}

/// covers: P-A-07
#[test]
fn a_revoked_right_ends_watches() {
    authorization::revoked(FERROD.as_ref()).unwrap();
}

/// covers: P-A-06, S-07
#[test]
fn tokens_end() {
    authorization::simple(FERROD.as_ref()).unwrap();
    authorization::signed(FERROD.as_ref()).unwrap();
}

#[test]
fn a_right_password_is_not_called_wrong_without_a_leader() {
    authorization::without_leader(FERROD.as_ref()).unwrap();
}

#[test]
fn the_audit_log_tells_who_was_refused() {
    authorization::audited(FERROD.as_ref()).unwrap();
}

/// covers: P-A-04, S-10, R-056
#[test]
fn passwords_and_tokens_are_nowhere_in_the_clear() {
    authorization::secrets(FERROD.as_ref()).unwrap();
}

/// covers: S-09
#[test]
fn guessed_passwords_disturb_no_others() {
    authorization::guessing(FERROD.as_ref()).unwrap();
}

/// covers: S-09
#[test]
fn only_administrators_have_passwords_hashed() {
    authorization::hashing(FERROD.as_ref()).unwrap();
}

/// covers: P-A-08, T-05
#[test]
fn certificates_are_renewed_under_load() {
    tls::renewal(FERROD.as_ref()).unwrap();
}

/// covers: U-05
#[test]
fn clients_without_a_handshake_disturb_no_others() {
    tls::silent_clients(FERROD.as_ref()).unwrap();
}

/// covers: P-A-08, S-02, T-05
#[test]
fn members_speak_tls_with_each_other() {
    tls::between_members(FERROD.as_ref()).unwrap();
}

/// covers: P-A-08, S-02
#[test]
fn the_owner_of_an_old_certificate_cannot_issue_others() {
    tls::forged_certificates(FERROD.as_ref()).unwrap();
}

#[test]
fn members_make_their_own_certificates() {
    tls::made_by_members(FERROD.as_ref()).unwrap();
}

#[test]
fn unusable_certificates_are_explained() {
    tls::unusable_files(FERROD.as_ref()).unwrap();
}

#[test]
fn one_address_serves_clients_with_tls_and_without() {
    tls::both_on_one_address(FERROD.as_ref()).unwrap();
}

#[test]
fn pages_are_served_over_https() {
    tls::pages(FERROD.as_ref()).unwrap();
}

/// covers: S-12, S-15, S-16
#[test]
fn flags_close_every_way_to_the_keys() {
    ferrod_tests::protection::http_flags(FERROD.as_ref()).unwrap();
    ferrod_tests::protection::no_flag_is_forgotten(FERROD.as_ref()).unwrap();
}

/// covers: S-01, S-02, S-15
#[test]
fn flags_for_tls_have_their_effect_on_every_port() {
    ferrod_tests::protection::tls_flags(FERROD.as_ref()).unwrap();
}

/// covers: S-15
#[test]
fn a_restriction_without_effect_is_refused() {
    ferrod_tests::protection::restrictions_without_effect(FERROD.as_ref()).unwrap();
}

/// covers: P-A-05
#[test]
fn a_common_name_neither_helps_nor_hinders_over_http() {
    ferrod_tests::protection::common_names_give_no_rights(FERROD.as_ref()).unwrap();
}
