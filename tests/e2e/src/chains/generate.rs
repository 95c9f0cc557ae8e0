//! Makes a chain from a seed: a good one first, which is then changed in a few respects, so that
//! each rule often decides alone.

use anyhow::Result;
use fastrand::Rng;
use ferrod_tls::Allowed;
use ferrod_tls::sets::{Presentation, value};

use super::differences::Difference;
use super::draft::{Draft, NOW, ca, id, sequence};
use super::keys::Keys;

/// A chain, and what is in it that only ferrod may refuse.
pub(super) struct Case {
    pub(super) presentation: Presentation,
    pub(super) differences: Vec<Difference>,
}

/// A chain in the making.
pub(super) struct Generator<'k> {
    pub(super) rng: Rng,
    pub(super) keys: &'k Keys,
    /// From the leaf to the trusted CA. A single certificate is both.
    pub(super) chain: Vec<Draft<'k>>,
    pub(super) also_shown: Vec<Draft<'k>>,
    also_trusted: Vec<Draft<'k>>,
    pub(super) server: Option<String>,
    pub(super) allowed: Allowed,
    pub(super) differences: Vec<Difference>,
}

pub(super) fn case(seed: u64, keys: &Keys) -> Result<Case> {
    let mut generator = Generator::new(seed, keys);
    for _ in 0..generator.pick(&[1, 1, 1, 2, 2, 3]) {
        match generator.rng.u8(..20) {
            0..5 => generator.constrain_names(),
            5..8 => generator.policies(),
            8..10 => generator.hosts(),
            10..12 => generator.authority(),
            12 => generator.usages(),
            13 => generator.validity(),
            14 => generator.odd_extension(),
            15 => generator.odd_subject(),
            16 => generator.odd_key(),
            17 => generator.other_path(),
            _ => generator.damage(),
        }
    }
    generator.finish()
}

impl<'k> Generator<'k> {
    fn new(seed: u64, keys: &'k Keys) -> Generator<'k> {
        let mut rng = Rng::with_seed(seed);
        let len = match rng.u8(..40) {
            0 => 1,
            1 => rng.usize(6..14),
            _ => rng.usize(2..6),
        };
        let mut chain: Vec<Draft<'k>> = Vec::new();
        for level in (0..len).rev() {
            let mut draft = Draft::new(&format!("level {level}"), keys.choose(&mut rng));
            if let Some(issuer) = chain.last() {
                // A CA that has got a new key.
                if level > 0 && rng.u8(..8) == 0 {
                    draft.subject.clone_from(&issuer.subject);
                }
                draft = draft.issued_by(issuer);
            }
            match level {
                0 => draft.set(
                    id::NAMES,
                    false,
                    sequence(&[value(0x82, b"m1.example.com")]),
                ),
                _ => draft.set(id::BASIC_CONSTRAINTS, rng.bool(), ca(None)),
            }
            chain.push(draft);
        }
        chain.reverse();
        Generator {
            server: rng.bool().then(|| "m1.example.com".to_owned()),
            rng,
            keys,
            chain,
            also_shown: Vec::new(),
            also_trusted: Vec::new(),
            allowed: Allowed::default(),
            differences: Vec::new(),
        }
    }

    pub(super) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.rng.usize(..choices.len())].clone()
    }

    pub(super) fn one_in(&mut self, count: u8) -> bool {
        self.rng.u8(..count) == 0
    }

    pub(super) fn any_level(&mut self) -> usize {
        self.rng.usize(..self.chain.len())
    }

    /// The level of a CA, if there is one.
    pub(super) fn ca_level(&mut self) -> usize {
        self.rng
            .usize(1.min(self.chain.len() - 1)..self.chain.len())
    }

    /// Versions, basic constraints and key usages.
    fn authority(&mut self) {
        let (level, len) = (self.any_level(), self.rng.u8(..4));
        let usage = self.pick(&[
            &[2, 4][..],
            &[1, 6],
            &[7, 0x80],
            &[1, 2],
            &[0],
            &[7, 0, 0x80],
            &[6, 0, 0x40],
        ]);
        let draft = &mut self.chain[level];
        match self.rng.u8(..10) {
            0..3 => {
                draft.version = self.rng.u8(..2);
                draft.extensions.clear();
            }
            3 => draft.version = [0, 1, 3][self.rng.usize(..3)],
            4 => draft.remove(id::BASIC_CONSTRAINTS),
            5 => draft.set(id::BASIC_CONSTRAINTS, true, sequence(&[])),
            6 | 7 => draft.set(id::BASIC_CONSTRAINTS, true, ca(Some(len))),
            _ => draft.set(id::KEY_USAGE, self.rng.bool(), value(3, usage)),
        }
    }

    fn usages(&mut self) {
        let purpose = |number| value(6, &[0x2b, 6, 1, 5, 5, 7, 3, number]);
        let any = value(6, &[0x55, 0x1d, 37, 0]);
        let all = [
            purpose(1),
            purpose(2),
            purpose(1),
            purpose(2),
            purpose(3),
            purpose(99),
            any,
        ];
        for _ in 0..self.rng.u8(1..3) {
            let listed: Vec<_> = (0..self.rng.u8(..4)).map(|_| self.pick(&all)).collect();
            let level = self.any_level();
            self.chain[level].set(id::EXTENDED_KEY_USAGE, self.rng.bool(), sequence(&listed));
        }
    }

    fn policies(&mut self) {
        let all =
            [&[0x2a, 1][..], &[0x2a, 1], &[0x2a, 2], &[0x55, 0x1d, 32, 0]].map(|id| value(6, id));
        for level in 0..self.chain.len() {
            let mut listed: Vec<_> = (0..self.rng.u8(1..4))
                .map(|_| sequence(&[self.pick(&all)]))
                .collect();
            listed.sort();
            if !self.one_in(100) {
                listed.dedup();
            }
            let mappings: Vec<_> = (0..self.rng.u8(1..3))
                .map(|_| {
                    let choices = if self.one_in(8) { &all[..] } else { &all[1..3] };
                    sequence(&[self.pick(choices), self.pick(choices)])
                })
                .collect();
            let limits = [(0x80, 2), (0x81, 4)].map(|(tag, rarity)| {
                let limit = self.one_in(rarity).then(|| value(tag, &[self.rng.u8(..3)]));
                limit.unwrap_or_default()
            });
            let no_any = value(2, &[self.rng.u8(..3)]);
            for (id, percent, value) in [
                (id::POLICIES, 92, sequence(&listed)),
                (id::POLICY_MAPPINGS, 30, sequence(&mappings)),
                (id::POLICY_CONSTRAINTS, 70, sequence(&limits)),
                (id::INHIBIT_ANY_POLICY, 25, no_any),
            ] {
                if self.rng.u8(..100) < percent {
                    self.chain[level].set(id, self.rng.bool(), value);
                }
            }
        }
    }

    /// Adds a twin of a certificate, which may lead to a trusted CA where the first one does not.
    fn other_path(&mut self) {
        let level = self.any_level();
        let mut twin = self.chain[level].clone();
        twin.serial = vec![2];
        let expired = ["100101000000Z", "110101000000Z"];
        match self.rng.u8(..6) {
            0 => twin.key = self.keys.choose(&mut self.rng),
            1 => twin.validity = expired,
            2 => self.chain[level].validity = expired,
            3 => {
                let mut other = Draft::new("other", self.keys.choose(&mut self.rng));
                other.set(id::BASIC_CONSTRAINTS, true, ca(None));
                twin = twin.issued_by(&other);
                self.also_trusted.push(other);
                self.chain[level].signer = self.keys.choose(&mut self.rng);
            }
            // A circle.
            4 => twin = twin.issued_by(&self.chain[level.saturating_sub(1)]),
            _ => self.chain[level].signer = self.keys.choose(&mut self.rng),
        }
        match self.rng.u8(..12) {
            0..4 => self.also_trusted.push(twin),
            // About as many as a search may try.
            4 => self
                .also_shown
                .extend((0..self.rng.u8(20..110)).map(|number| Draft {
                    serial: vec![3, number],
                    ..twin.clone()
                })),
            _ => self.also_shown.push(twin),
        }
    }

    /// Signs the certificates, and decides which are shown and trusted, and in which order.
    fn finish(mut self) -> Result<Case> {
        let all = [&self.chain, &self.also_shown, &self.also_trusted];
        let is_odd = |draft: &Draft<'_>| draft.version < 2 && !draft.extensions.is_empty();
        if all.into_iter().flatten().any(is_odd) {
            self.differences.push(Difference::OldWithExtensions);
        }
        let signed = all.map(|drafts| drafts.iter().map(Draft::sign).collect::<Result<Vec<_>>>());
        let [chain, others, trusted] = signed;
        let (chain, mut others, mut trusted) = (chain?, others?, trusted?);
        let top = chain.len() - 1;
        let anchor = if self.one_in(10) {
            self.any_level()
        } else {
            top
        };
        if !self.one_in(40) {
            trusted.push(chain[anchor].clone());
        }
        let sent = if self.one_in(4) { top + 1 } else { top.max(1) };
        others.extend_from_slice(&chain[1..sent]);
        match self.rng.u8(..30) {
            0 => drop(others.pop()),
            1 => others.push(self.pick(&chain)),
            _ => {}
        }
        if self.rng.bool() {
            self.rng.shuffle(&mut others);
            self.rng.shuffle(&mut trusted);
        }
        others.insert(0, chain[0].clone());
        let presentation = Presentation {
            trusted,
            shown: others,
            server: self.server,
            allowed: self.allowed,
            now: NOW,
        };
        Ok(Case {
            presentation,
            differences: self.differences,
        })
    }
}
