//! Shows any bytes as a certificate, and a properly signed chain with any extensions. Nothing may
//! panic, and the chain must be refused when the certificate in its middle is of version 1.
//!
//! Each extension is the last number of its identifier, a byte of flags, a length, and its value.
#![no_main]

use std::sync::LazyLock;

use aws_lc_rs::encoding::AsDer;
use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair};
use ferrod_tls::sets::{Presentation, value};
use libfuzzer_sys::fuzz_target;

/// Those of the leaf, of the intermediate CA and of the trusted one.
static KEYS: LazyLock<[Ed25519KeyPair; 3]> = LazyLock::new(|| {
    [0, 1, 2]
        .map(|seed| Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).expect("any seed is a key"))
});

fuzz_target!(|input: &[u8]| {
    let is_admitted = |trusted: &[u8], shown: &[&[u8]]| {
        let presentation = Presentation {
            trusted: vec![trusted.to_vec()],
            shown: shown.iter().map(|der| der.to_vec()).collect(),
            server: (input.len() % 2 == 0).then(|| "a.b".to_owned()),
            now: 1_900_000_000,
            ..Presentation::default()
        };
        presentation.verdict().is_ok()
    };
    is_admitted(input, &[input]);

    let ca = extension(19, true, &[0x30, 3, 1, 1, 0xff]);
    let mut extensions = [Vec::new(), ca.clone(), ca];
    let mut rest = input;
    while let [id, flags, len, tail @ ..] = rest {
        let (content, tail) = tail.split_at(tail.len().min(usize::from(*len)));
        extensions[usize::from(flags >> 1) % 3].extend(extension(*id, flags & 1 == 1, content));
        rest = tail;
    }
    let [leaf, between, root] = [0, 1, 2].map(|level| certificate(level, &extensions[level]));
    if is_admitted(&root, &[&leaf, &between]) {
        assert!(!is_admitted(&root, &[&leaf, &certificate(1, &[])]));
        assert!(!is_admitted(&root, &[&leaf]));
    }
});

fn sequence(values: &[Vec<u8>]) -> Vec<u8> {
    value(0x30, &values.concat())
}

fn extension(id: u8, is_critical: bool, content: &[u8]) -> Vec<u8> {
    let critical = value(1, &[if is_critical { 0xff } else { 0 }]);
    sequence(&[value(6, &[0x55, 0x1d, id]), critical, value(4, content)])
}

/// Without extensions, it is of version 1.
fn certificate(level: usize, extensions: &[u8]) -> Vec<u8> {
    let issuer = (level + 1).min(2);
    let name = |level: usize| {
        let attribute = sequence(&[
            value(6, &[0x55, 4, 3]),
            value(0x0c, level.to_string().as_bytes()),
        ]);
        sequence(&[value(0x31, &attribute)])
    };
    let algorithm = sequence(&[value(6, &[0x2b, 0x65, 0x70])]);
    let key = KEYS[level].public_key().as_der().expect("it is a key");
    let mut fields = vec![
        value(2, &[1]),
        algorithm.clone(),
        name(issuer),
        sequence(&[value(0x17, b"200101000000Z"), value(0x17, b"400101000000Z")]),
        name(level),
        key.as_ref().to_vec(),
    ];
    if !extensions.is_empty() {
        fields.insert(0, value(0xa0, &value(2, &[2])));
        fields.push(value(0xa3, &value(0x30, extensions)));
    }
    let signed = sequence(&fields);
    let signature = value(3, &[&[0], KEYS[issuer].sign(&signed).as_ref()].concat());
    sequence(&[signed, algorithm, signature])
}
