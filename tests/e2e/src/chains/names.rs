//! Alternative names, the constraints for them, and the hosts that the other side wants.

use std::net::IpAddr;

use ferrod_tls::sets::value;

use super::differences::Difference;
use super::draft::{id, sequence, subject};
use super::generate::Generator;

/// The tags of the kinds of names.
const MAIL: u8 = 0x81;
const DNS: u8 = 0x82;
const URI: u8 = 0x86;
const IP: u8 = 0x87;

const HOSTS: &[&str] = &[
    "m1.example.com",
    "M1.Example.com",
    "example.com",
    "a.m1.example.com",
    "badexample.com",
    "example.org",
];
const ODD_HOSTS: &[&str] = &[
    "*.example.com",
    "*.example.com",
    "*.com",
    "m1.example.com.",
    "*.example.com.",
    "m*.example.com",
    "*1.example.com",
    "*",
    "",
    ".",
    ".example.com",
    "m1..example.com",
    "m 1.example.com",
    "-m.example.com",
    "m_1.example.com",
    "10.1.2.3",
    "m1.example.com\0",
    "é.example.com",
];
const DOMAINS: &[&str] = &[
    "example.com",
    "example.com",
    ".example.com",
    "EXAMPLE.com",
    "m1.example.com",
    "m2.example.com",
    "com",
    "org",
];
const ODD_DOMAINS: &[&str] = &[
    "",
    ".",
    "example.com.",
    "*.example.com",
    "..com",
    "e xample.com",
    "10.1.2.3",
    "é.com",
];
const USERS: &[&str] = &["ann", "ann", "Ann", "a.b+c"];
const ODD_USERS: &[&str] = &["\"ann\"", "a\\nn", "", "a..b", ".a", "a b", "a@b"];
const ODD_URIS: &[&str] = &[
    "urn:uuid:1",
    "spiffe:///a",
    "//example.com",
    "/a",
    "a",
    "*",
    "",
    ":a",
    "1:a",
    "https://10.1.2.3",
    "https://[::1]:1",
    "https://[10.1.2.3]",
    "https://example.com:",
    "https://example.com:x",
    "https://example.com.:1",
    "https://example.com@example.org",
    "https://a b@example.com",
    "https://example.org#@example.com",
    "https://example.org?@example.com",
    "https://example.org\\@example.com",
    "https://example.com/%",
    "https://example.com/?%",
    "https://example.com#%",
    "https://ex%61mple.com",
    "https://example.com/\n",
    "https://example.com/a b",
];
/// Go finds a host in these.
const URIS_OF_GO: &[&str] = &[
    "a://example.com:1:2",
    "https://[fe80::1%25a]",
    "https://a%25.example.com",
    "https://:1",
];
const ADDRESSES: &[&str] = &[
    "10.1.2.3",
    "10.1.2.3",
    "10.1.0.1",
    "10.2.0.1",
    "127.0.0.1",
    "::1",
    "fd00::1",
    "::ffff:10.1.2.3",
];
const NETWORKS: &[(&str, u32)] = &[
    ("10.0.0.0", 8),
    ("10.1.0.0", 16),
    ("10.1.2.3", 32),
    ("0.0.0.0", 0),
    ("127.0.0.0", 8),
    ("::", 0),
    ("fd00::", 8),
    ("10.1.2.0", 15),
    ("::ffff:0:0", 96),
];

impl Generator<'_> {
    /// Gives constraints to some CAs, and names of the same kinds to certificates.
    pub(super) fn constrain_names(&mut self) {
        let kinds = self.pick(&[
            &[DNS][..],
            &[DNS],
            &[IP],
            &[MAIL],
            &[URI],
            &[DNS, IP, MAIL, URI],
        ]);
        for _ in 0..self.pick(&[1, 1, 2]) {
            let lists = self.pick(&[&[0xa0][..], &[0xa1], &[0xa0, 0xa1]]);
            let lists: Vec<_> = lists
                .iter()
                .map(|tag| value(*tag, &self.subtrees(kinds)))
                .collect();
            let level = self.ca_level();
            self.chain[level].set(id::NAME_CONSTRAINTS, self.rng.bool(), sequence(&lists));
        }
        self.give_names(0, kinds);
        if self.one_in(5) {
            let level = self.any_level();
            self.give_names(level, kinds);
        }
        self.server = None;
    }

    /// Changes the hosts of the leaf, and the one that is wanted or allowed.
    pub(super) fn hosts(&mut self) {
        let is_address = self.one_in(4);
        let texts = [(); 3].map(|()| match is_address {
            true => self.pick(ADDRESSES),
            false => self.usual_or_odd(HOSTS, ODD_HOSTS, 2),
        });
        let is_mapped = texts.iter().any(|text| text.starts_with("::ffff"));
        self.note(is_mapped, Difference::MappedAddress);
        let names = texts.map(|text| match is_address {
            true => value(IP, &octets(text)),
            false => value(DNS, text.as_bytes()),
        });
        self.chain[0].set(id::NAMES, self.rng.bool(), sequence(&names));
        let wanted = match self.rng.u8(..6) {
            0 | 1 => texts[0].to_owned(),
            2 if is_address => format!("[{}]", texts[0]),
            2 => format!("{}.", texts[0]),
            3 => texts[0].replace('*', "m1").trim_end_matches('.').to_owned(),
            4 => self.pick(ADDRESSES).to_owned(),
            _ => self.usual_or_odd(HOSTS, ODD_HOSTS, 2).to_owned(),
        };
        self.server = (self.rng.bool() && !wanted.is_empty()).then(|| wanted.clone());
        if self.server.is_none() {
            self.allowed.hosts = vec![wanted];
        }
    }

    fn give_names(&mut self, level: usize, kinds: &[u8]) {
        let names: Vec<_> = (0..self.pick(&[1, 1, 1, 2, 3]))
            .map(|_| self.name(kinds))
            .collect();
        self.chain[level].set(id::NAMES, self.rng.bool(), sequence(&names));
    }

    fn name(&mut self, kinds: &[u8]) -> Vec<u8> {
        let kind = if self.one_in(8) {
            self.pick(&[DNS, IP, MAIL, URI, 0x88])
        } else {
            self.pick(kinds)
        };
        let host = self.usual_or_odd(HOSTS, ODD_HOSTS, 4);
        let text = match kind {
            IP => {
                let address = self.pick(ADDRESSES);
                self.note(address.starts_with("::ffff"), Difference::MappedAddress);
                let cut = usize::from(self.one_in(50));
                return value(IP, &octets(address)[cut..]);
            }
            MAIL => self.mail(host),
            URI if self.one_in(20) => {
                self.note(true, Difference::OddUri);
                self.pick(URIS_OF_GO).to_owned()
            }
            URI if self.one_in(3) => self.pick(ODD_URIS).to_owned(),
            URI => format!("spiffe://{host}{}", self.pick(&["", "/ns/a", ":8443/a"])),
            _ => host.to_owned(),
        };
        // An empty host with a port.
        self.note(kind == URI && text.contains("//:"), Difference::OddUri);
        value(kind, text.as_bytes())
    }

    fn mail(&mut self, domain: &str) -> String {
        let user = self.usual_or_odd(USERS, ODD_USERS, 6);
        self.note(user.contains(['"', '\\']), Difference::QuotedMail);
        format!("{user}@{domain}")
    }

    fn subtrees(&mut self, kinds: &[u8]) -> Vec<u8> {
        if self.one_in(40) {
            self.note(true, Difference::LaxEncoding);
            return Vec::new();
        }
        let count = self.rng.u8(1..4);
        (0..count)
            .flat_map(|_| sequence(&[self.constraint(kinds)]))
            .collect()
    }

    fn constraint(&mut self, kinds: &[u8]) -> Vec<u8> {
        let domain = self.usual_or_odd(DOMAINS, ODD_DOMAINS, 20);
        match self.pick(kinds) {
            _ if self.one_in(30) => value(0xa4, &subject(&[(10, 0x0c, b"company")])),
            IP => value(IP, &self.network()),
            MAIL if self.one_in(3) => value(MAIL, self.mail(domain).as_bytes()),
            kind => value(kind, domain.as_bytes()),
        }
    }

    fn network(&mut self) -> Vec<u8> {
        let (address, prefix_len) = self.pick(NETWORKS);
        self.note(prefix_len == 96, Difference::MappedAddress);
        self.note(prefix_len == 15, Difference::HostBits);
        let address = octets(address);
        let mask = !u128::MAX.checked_shr(prefix_len).unwrap_or(0);
        let mut mask = mask.to_be_bytes()[..address.len()].to_vec();
        if self.one_in(50) {
            mask[0] = 0x0f;
        }
        [address, mask].concat()
    }

    fn usual_or_odd(
        &mut self,
        usual: &[&'static str],
        odd: &[&'static str],
        rarity: u8,
    ) -> &'static str {
        let choices = if self.one_in(rarity) { odd } else { usual };
        self.pick(choices)
    }

    pub(super) fn note(&mut self, applies: bool, difference: Difference) {
        self.differences.extend(applies.then_some(difference));
    }
}

fn octets(address: &str) -> Vec<u8> {
    match address.parse().expect("the lists have only addresses") {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}
