//! Chains that the owner of a valid certificate can make, shown to a server and to a client.

use rcgen::{CertificateParams, CustomExtension, GeneralSubtree, NameConstraints, SanType};

use super::*;
use crate::sets::{Issued, value};

const NAME_CONSTRAINTS: &[u64] = &[2, 5, 29, 30];
const POLICIES: &[u64] = &[2, 5, 29, 32];
const POLICY_MAPPINGS: &[u64] = &[2, 5, 29, 33];
const POLICY_CONSTRAINTS: &[u64] = &[2, 5, 29, 36];
const INHIBIT_ANY_POLICY: &[u64] = &[2, 5, 29, 54];

/// `requireExplicitPolicy` from the next certificate on.
const EXPLICIT: &[u8] = &[0x30, 3, 0x80, 1, 0];
/// The policies 1.2.1 and 1.2.2, and `anyPolicy`.
const FIRST: &[u8] = &[0x30, 6, 0x30, 4, 6, 2, 0x2a, 1];
const SECOND: &[u8] = &[0x30, 6, 0x30, 4, 6, 2, 0x2a, 2];
const ANY: &[u8] = &[0x30, 8, 0x30, 6, 6, 4, 0x55, 0x1d, 32, 0];
const FIRST_TO_SECOND: &[u8] = &[0x30, 10, 0x30, 8, 6, 2, 0x2a, 1, 6, 2, 0x2a, 2];

/// What a server and a client that trust `ca` say to a certificate, which must be the same.
fn verdict(ca: &Ca, shown: &Issued, allowed: &Allowed) -> Result<(), String> {
    let folder = folder();
    let (_, files) = ordinary(folder.path());
    let trusted = folder.path().join("trusted.pem");
    std::fs::write(&trusted, ca.pem()).unwrap();
    let pair = shown.write(folder.path(), "shown").unwrap();
    let mut conditions = trusting(&trusted);
    conditions.allowed = allowed.clone();
    let caller = client(&files.ca, Some(pair.clone()));
    let at_server = connect(&caller, &server(&files, conditions), "localhost");
    let callee = ServerTls::new(ServerOptions {
        certificate: pair,
        client_certificates: None,
        protocol: Protocol::default(),
    });
    let caller = ClientTls::new(ClientOptions {
        trusted_ca_file: Some(trusted),
        allowed: allowed.clone(),
        ..ClientOptions::default()
    });
    let at_client = connect(&caller.unwrap(), &callee.unwrap(), "localhost");
    let [at_server, at_client] = [(at_server, "server: "), (at_client, "client: ")]
        .map(|(result, side)| result.map(drop).map_err(|error| error.replace(side, "")));
    assert_eq!(at_server, at_client);
    at_server
}

#[track_caller]
fn assert_admitted(ca: &Ca, shown: &Issued) {
    assert_eq!(verdict(ca, shown, &Allowed::default()), Ok(()));
}

#[track_caller]
fn assert_refused(ca: &Ca, shown: &Issued, reason: &str) {
    let error = verdict(ca, shown, &Allowed::default()).unwrap_err();
    assert!(error.contains(reason), "{error}");
}

fn add(params: &mut CertificateParams, extensions: &[(&[u64], &[u8])]) {
    for (id, content) in extensions {
        let extension = CustomExtension::from_oid_content(id, content.to_vec());
        params.custom_extensions.push(extension);
    }
}

/// A certificate for this machine and for one more DNS name.
fn named(ca: &Ca, name: &str) -> Issued {
    let name = SanType::DnsName(name.try_into().unwrap());
    let add = |params: &mut CertificateParams| params.subject_alt_names.push(name);
    ca.issue("m1", Purpose::Both, add).unwrap()
}

#[test]
fn a_certificate_of_version_1_is_a_ca_only_in_the_ca_file() {
    let ca = Ca::new("etcd-ca").unwrap();
    let user = ca.version_1("user").unwrap();
    let forged = user.issue("root", Purpose::Both, |_| {}).unwrap();
    assert_refused(&ca, &forged, "it is not a CA");
    let below = user.intermediate("below", |_| {}).unwrap();
    let deeper = below.issue("root", Purpose::Both, |_| {}).unwrap();
    assert_refused(&ca, &deeper, "it is not a CA");
    assert_admitted(&user, &forged);
}

#[test]
fn no_spelling_of_a_name_escapes_its_exclusion() {
    let ca = Ca::new("etcd-ca").unwrap();
    let limited = ca.intermediate("limited", |params| {
        params.name_constraints = Some(NameConstraints {
            permitted_subtrees: Vec::new(),
            excluded_subtrees: vec![GeneralSubtree::DnsName("etcd.example".to_owned())],
        });
    });
    let limited = limited.unwrap();
    assert_admitted(&ca, &named(&limited, "other.example"));
    for name in [
        "etcd.example",
        "m1.ETCD.example",
        "*.example",
        "etcd.example.",
        "m1.etcd.example.",
        "etcd..example",
        "etcd.example ",
    ] {
        assert_refused(&ca, &named(&limited, name), "must not issue");
    }
}

#[test]
fn a_name_with_a_dot_at_its_end_is_not_the_allowed_host() {
    let ca = Ca::new("etcd-ca").unwrap();
    let allowed = Allowed {
        common_names: Vec::new(),
        hosts: vec!["m1.example".to_owned()],
    };
    assert_eq!(verdict(&ca, &named(&ca, "m1.example"), &allowed), Ok(()));
    for name in ["m1.example.", "*.example."] {
        let error = verdict(&ca, &named(&ca, name), &allowed).unwrap_err();
        assert!(error.contains("is not allowed"), "{error}");
    }
}

#[test]
fn a_required_policy_must_lead_through_the_whole_chain() {
    let ca = Ca::new("etcd-ca").unwrap();
    let mapped = (POLICY_MAPPINGS, FIRST_TO_SECOND);
    let no_any = (INHIBIT_ANY_POLICY, &[2, 1, 0][..]);
    for (of_ca, of_leaf, is_met) in [
        (&[(POLICIES, FIRST)][..], Some(FIRST), true),
        (&[(POLICIES, FIRST)], Some(ANY), true),
        (&[(POLICIES, ANY)], Some(SECOND), true),
        (&[(POLICIES, FIRST), mapped], Some(SECOND), true),
        (&[(POLICIES, FIRST), mapped], Some(FIRST), false),
        (&[(POLICIES, FIRST), no_any], Some(ANY), false),
        (&[(POLICIES, FIRST)], Some(SECOND), false),
        (&[(POLICIES, FIRST)], None, false),
        (&[], Some(FIRST), false),
    ] {
        let strict = ca.intermediate("strict", |params| {
            add(params, of_ca);
            add(params, &[(POLICY_CONSTRAINTS, EXPLICIT)]);
        });
        let leaf = strict.unwrap().issue("m1", Purpose::Both, |params| {
            add(params, of_leaf.map(|policy| (POLICIES, policy)).as_slice());
        });
        match is_met {
            true => assert_admitted(&ca, &leaf.unwrap()),
            false => assert_refused(&ca, &leaf.unwrap(), "policy"),
        }
    }
}

/// Name constraints that permit names of one kind, by the tag of that kind.
fn permitting(tag: u8, name: &[u8]) -> Vec<u8> {
    value(0x30, &value(0xa0, &value(0x30, &value(tag, name))))
}

fn limited_by(ca: &Ca, extensions: &[(&[u64], &[u8])], is_critical: bool) -> Ca {
    let limited = ca.intermediate("limited", |params| {
        add(params, extensions);
        for extension in &mut params.custom_extensions {
            extension.set_criticality(is_critical);
        }
    });
    limited.unwrap()
}

#[test]
fn constraints_for_uris_and_mail_are_applied() {
    let ca = Ca::new("etcd-ca").unwrap();
    let uri = |text: &str| SanType::URI(text.try_into().unwrap());
    let mail = |text: &str| SanType::Rfc822Name(text.try_into().unwrap());
    for (tag, inside, outside) in [
        (
            0x86,
            uri("spiffe://example.org/m1"),
            uri("spiffe://example.org@other.org/m1"),
        ),
        (0x81, mail("m1@example.org"), mail("m1@other.org")),
    ] {
        let limited = limited_by(
            &ca,
            &[(NAME_CONSTRAINTS, &permitting(tag, b"example.org"))],
            true,
        );
        let [inside, outside] = [inside, outside].map(|name| {
            let add = |params: &mut CertificateParams| params.subject_alt_names.push(name);
            limited.issue("m1", Purpose::Both, add).unwrap()
        });
        assert_admitted(&ca, &inside);
        assert_refused(&ca, &outside, "must not issue");
    }
}

#[test]
fn constraints_for_subjects_are_skipped_unless_they_are_critical() {
    let ca = Ca::new("etcd-ca").unwrap();
    let constraints = permitting(0xa4, &value(0x30, &[]));
    let leaf = |is_critical| {
        named(
            &limited_by(&ca, &[(NAME_CONSTRAINTS, &constraints)], is_critical),
            "m1",
        )
    };
    assert_admitted(&ca, &leaf(false));
    assert_refused(&ca, &leaf(true), "critical extension");
}

#[test]
fn extensions_that_go_knows_may_be_critical() {
    let ca = Ca::new("etcd-ca").unwrap();
    let crl_points = value(
        0x30,
        &value(
            0x30,
            &value(0xa0, &value(0xa0, &value(0x86, b"http://ca.example/crl"))),
        ),
    );
    for extension in [
        (POLICY_CONSTRAINTS, &[0x30, 3, 0x80, 1, 5][..]),
        (POLICY_MAPPINGS, FIRST_TO_SECOND),
        (INHIBIT_ANY_POLICY, &[2, 1, 0]),
        (&[2, 5, 29, 31], &crl_points),
    ] {
        assert_admitted(&ca, &named(&limited_by(&ca, &[extension], true), "m1"));
    }
}

/// x509-parser would drop the excluded names behind an empty list of permitted ones.
#[test]
fn constraints_are_read_whole_or_not_at_all() {
    let ca = Ca::new("etcd-ca").unwrap();
    let excluded = value(0xa1, &value(0x30, &value(0x82, b"m1")));
    let permitted = value(0xa0, &value(0x30, &value(0x82, b"")));
    for lists in [[value(0xa0, &[]), excluded.clone()], [excluded, permitted]] {
        let limited = limited_by(
            &ca,
            &[(NAME_CONSTRAINTS, &value(0x30, &lists.concat()))],
            false,
        );
        let trusted = vec![CertificateDer::from_pem_slice(limited.pem().as_bytes()).unwrap()];
        assert!(crate::roots::Roots::new(trusted).is_err());
    }
}

#[test]
fn a_refusal_names_the_limit_of_the_ca() {
    let ca = Ca::new("etcd-ca").unwrap();
    let for_lists = ca.intermediate("lists", |params| {
        params.key_usages = vec![rcgen::KeyUsagePurpose::CrlSign]
    });
    assert_refused(
        &ca,
        &named(&for_lists.unwrap(), "m1"),
        "not the one for signing certificates",
    );
    let last = ca.intermediate("last", |params| {
        params.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Constrained(0));
    });
    let below = last.unwrap().intermediate("below", |_| {}).unwrap();
    assert_refused(&ca, &named(&below, "m1"), "path length");
}

#[test]
fn the_work_for_a_chain_is_bounded() {
    let ca = Ca::new("etcd-ca").unwrap();
    let names = || (0..600).map(|number| format!("n{number}"));
    let limited = ca.intermediate("limited", |params| {
        params.name_constraints = Some(NameConstraints {
            permitted_subtrees: Vec::new(),
            excluded_subtrees: names()
                .map(|name| GeneralSubtree::DnsName(name + "x"))
                .collect(),
        });
    });
    let leaf = limited.unwrap().issue("m1", Purpose::Both, |params| {
        let names = names().map(|name| SanType::DnsName(name.try_into().unwrap()));
        params.subject_alt_names.extend(names);
    });
    assert_refused(&ca, &leaf.unwrap(), "too many");
    // Each of these CAs is a candidate for the issuer of each other.
    let stranger = Ca::new("same").unwrap();
    let last = (0..30).fold(stranger, |above, _| {
        above.intermediate("same", |_| {}).unwrap()
    });
    assert_refused(&ca, &named(&last, "m1"), "too many");
}
