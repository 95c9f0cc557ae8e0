//! Changes of one certificate that try how it is read: times, extensions, strings, keys and bits.

use ferrod_tls::sets::value;
use rustls::pki_types::alg_id;

use super::differences::Difference;
use super::draft::{Draft, Extension, NOW_TEXT, bit_string, id, sequence, subject};
use super::generate::Generator;
use super::keys::rsa_public;

impl Generator<'_> {
    pub(super) fn validity(&mut self) {
        let time = self.pick(&[
            NOW_TEXT,
            "291231235959Z",
            "300101000001Z",
            "491231235959Z",
            "500101000000Z",
            "00010101000000Z",
            "99991231235959Z",
            "290229000000Z",
            "280229000000Z",
            "310431000000Z",
            "3101010000Z",
            "310101000000+0100",
        ]);
        self.note(!matches!(time.len(), 13 | 15), Difference::LaxEncoding);
        let level = self.any_level();
        self.chain[level].validity[self.rng.usize(..2)] = time;
    }

    pub(super) fn odd_extension(&mut self) {
        let known = |id| vec![0x55, 0x1d, id];
        let uri = value(0x86, b"http://ca.example/a");
        let point = |name: Vec<u8>| sequence(&[sequence(&[value(0xa0, &name)])]);
        let access = sequence(&[sequence(&[
            value(6, &[0x2b, 6, 1, 5, 5, 7, 48, 1]),
            uri.clone(),
        ])]);
        let key_id = [self.rng.u8(..2)];
        let (id, value) = self.pick(&[
            (known(id::SUBJECT_KEY), value(4, &key_id)),
            (known(id::AUTHORITY_KEY), sequence(&[value(0x80, &key_id)])),
            (known(id::CRL_POINTS), point(value(0xa0, &uri))),
            (known(id::CRL_POINTS), point(value(0xa1, &[]))),
            (known(id::BASIC_CONSTRAINTS), sequence(&[value(1, &[0xff])])),
            (known(id::BASIC_CONSTRAINTS), sequence(&[value(1, &[1])])),
            (known(id::NAME_CONSTRAINTS), sequence(&[])),
            (known(id::NAMES), sequence(&[])),
            (known(18), sequence(&[uri])),
            (vec![0x2b, 6, 1, 5, 5, 7, 1, 1], access),
            (vec![0x2a, 3], vec![1, 2, 3]),
            (vec![0x2a, 0x87, 0xff, 0xff, 0xff, 0x7f], Vec::new()),
            (vec![0x2a, 0x88, 0x80, 0x80, 0x80, 0], Vec::new()),
        ]);
        let (level, is_critical) = (self.any_level(), self.one_in(3));
        self.chain[level].extensions.push(Extension {
            id,
            is_critical,
            value,
        });
    }

    /// Changes the subject or the serial number of the leaf, and which common name is allowed.
    pub(super) fn odd_subject(&mut self) {
        let tags = [0x0c, 0x0c, 0x12, 0x13, 0x14, 0x16, 0x1e, 0x1e, 0x1c, 4];
        let texts = [
            &b"root"[..],
            b"root",
            b"",
            b"12",
            b"a*&",
            b"a_b",
            b"\0r\0o\0o\0t\0\0",
            b"\xc3\xa9",
            b"\xe9",
            b"\xd8\0",
            b"root\0",
        ];
        let count = self.rng.u8(..3);
        let attributes =
            (0..count).map(|_| (self.pick(&[3, 3, 10]), self.pick(&tags), self.pick(&texts)));
        self.chain[0].subject = subject(&attributes.collect::<Vec<_>>());
        if self.one_in(4) {
            self.chain[0].serial = self.pick(&[
                vec![0],
                vec![0x80],
                vec![0, 0x80],
                vec![0, 1],
                vec![],
                vec![1; 30],
            ]);
        }
        if self.one_in(3) {
            self.allowed.common_names = vec![self.pick(&["root", "root", "é"]).to_owned()];
        }
    }

    /// A key of an unusual kind, in the chain or beside it, or a signature with a false label.
    pub(super) fn odd_key(&mut self) {
        let key =
            |algorithm: &[u8], bytes: &[u8]| sequence(&[value(0x30, algorithm), bit_string(bytes)]);
        let public = self.pick(&[
            rsa_public(512),
            rsa_public(1024),
            rsa_public(2048),
            rsa_public(8192),
            rsa_public(8200),
            key(&alg_id::ECDSA_P256, &[4; 65]),
            key(&alg_id::ECDSA_P256, &[2; 33]),
            key(&alg_id::ED25519, &[1; 31]),
            key(&alg_id::ED448, &[1; 57]),
            key(&[6, 3, 0x2b, 0x65, 0x6e], &[1; 32]),
        ]);
        let level = self.any_level();
        match self.rng.u8(..4) {
            0 => {
                let mut unused = Draft::new("unused", self.keys.choose(&mut self.rng));
                unused.other_public = Some(public);
                self.also_shown.push(unused);
                self.note(true, Difference::UnusedKey);
            }
            1 => {
                let sha1 = [6, 7, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 1];
                let labels = [
                    &sha1[..],
                    &alg_id::ECDSA_SHA512,
                    &alg_id::RSA_PKCS1_SHA256,
                    &alg_id::ED448,
                ];
                self.chain[level].other_algorithm = Some(self.pick(&labels).to_vec());
            }
            _ => {
                self.chain[level].other_public = Some(public);
                self.note(
                    true,
                    if level == 0 {
                        Difference::ShortKey
                    } else {
                        Difference::UnusedKey
                    },
                );
            }
        }
    }

    /// Flips a bit in what a CA signs, most often in the extensions.
    pub(super) fn damage(&mut self) {
        let reach = self.pick(&[30, 100, 1000]);
        let level = self.any_level();
        self.chain[level].damage = Some((self.rng.usize(..reach), 1 << self.rng.u8(..8)));
        // The bit may make any of these.
        self.differences.extend([
            Difference::LaxEncoding,
            Difference::OldWithExtensions,
            Difference::UnusedKey,
            Difference::OddUri,
        ]);
    }
}
