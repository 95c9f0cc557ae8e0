//! What happens on a bad day, drawn from a seed or read from its text.

use std::fmt;
use std::str::FromStr;

use anyhow::{Context, Result, bail, ensure};
use clap::ValueEnum;
use fastrand::Rng;
use serde::{Deserialize, Serialize};

use super::flags;
pub(super) use super::kind::Kind;

/// Whose flags the members have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub(super) enum Deployment {
    /// Addresses. Each member lists itself and those before it, and all but the first have joined.
    Kubeadm,
    /// Names. All members list all, and get a new list when the set is scaled.
    StatefulSet,
    /// Names. All members list all, for ever.
    Systemd,
    /// The same for etcd, but ferrod has `--members-file`. No seed draws it.
    MembersFile,
}

impl Deployment {
    pub(super) fn token_flag(self) -> Option<&'static str> {
        (self == Deployment::StatefulSet).then_some("--initial-cluster-token=store.default")
    }
}

/// Which programs the members run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
pub(super) enum Lineup {
    Etcd,
    Ferrod,
    Mixed,
}

/// A set of members. The text `13` means the first and the third, which are 0 and 2 in code.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Members(u8);

impl Members {
    pub(super) fn iter(self) -> impl Iterator<Item = usize> {
        (0..8).filter(move |member| self.has(*member))
    }

    pub(super) fn has(self, member: usize) -> bool {
        self.0 & (1 << member) != 0
    }

    pub(super) fn count(self) -> usize {
        self.iter().count()
    }

    pub(super) fn first(self) -> usize {
        self.0.trailing_zeros() as usize
    }

    pub(super) fn with(self, others: Members) -> Members {
        Members(self.0 | others.0)
    }

    pub(super) fn without(self, others: Members) -> Members {
        Members(self.0 & !others.0)
    }

    pub(super) fn among(self, others: Members) -> Members {
        Members(self.0 & others.0)
    }

    fn draw(rng: &mut Rng, size: usize, count: usize) -> Members {
        rng.choose_multiple(0..size, count).into_iter().collect()
    }
}

impl FromIterator<usize> for Members {
    fn from_iter<I: IntoIterator<Item = usize>>(members: I) -> Members {
        Members(members.into_iter().fold(0, |set, member| set | 1 << member))
    }
}

/// One thing that goes wrong, such as `wipe@13` or `flag@2:pre-vote=false`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mishap {
    pub(super) kind: Kind,
    pub(super) who: Members,
    /// `NAME=VALUE` for [`Kind::Flag`], and else empty.
    pub(super) flag: String,
}

impl Mishap {
    pub(super) fn flag_name(&self) -> &str {
        self.flag.split_once('=').map_or("", |(name, _)| name)
    }
}

/// A cluster and its mishaps, such as `kubeadm/3/leader=2/etcd=13/wipe@1,churn@2`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Script {
    pub(super) deployment: Deployment,
    /// Whether it has TLS and authentication.
    pub(super) is_secure: bool,
    /// One member or three.
    pub(super) size: usize,
    /// Who leads at the beginning, and again after a flag was changed.
    pub(super) leader: usize,
    /// Who runs etcd in the mixed cluster.
    mixed_etcd: Members,
    pub(super) mishaps: Vec<Mishap>,
}

impl Script {
    pub(super) fn draw(seed: u64) -> Script {
        let rng = &mut Rng::with_seed(seed);
        let operator = Kind::family(Kind::Wipe, Kind::Interrupt);
        let world = Kind::family(Kind::Down, Kind::StalledReader);
        let data = Kind::family(Kind::NoKeys, Kind::ManyRows);
        let families = [&operator, &operator, &world, &world, &data];
        let count = pick(rng, &[1, 2, 2, 2, 2, 3, 3, 3]);
        let mut kinds = Vec::new();
        for family in rng.choose_multiple(families, count) {
            kinds.push(pick(rng, family));
        }
        // It takes a whole processor, so it is spread evenly over the scripts that run together.
        if seed.is_multiple_of(12) {
            kinds.push(Kind::GreedyClient);
        } else if seed % 12 == 3 {
            kinds.push(Kind::WrongCertificate);
        }
        Script::of_kinds(rng, kinds)
    }

    /// One or two mishaps of the bucket, and often one that changes who ships, or its clock.
    pub(super) fn draw_with_bucket(seed: u64) -> Script {
        use Kind::{ClockAhead, ClockBehind, ColdDisk, Down};
        let rng = &mut Rng::with_seed(seed);
        let bucket = Kind::family(Kind::MissingLog, Kind::BucketErrors);
        let mut kinds = vec![pick(rng, &bucket), pick(rng, &bucket)];
        if rng.bool() {
            kinds.push(pick(rng, &[Down, ColdDisk, ClockAhead, ClockBehind]));
        }
        Script::of_kinds(rng, kinds)
    }

    fn of_kinds(rng: &mut Rng, mut kinds: Vec<Kind>) -> Script {
        kinds.sort();
        kinds.dedup();
        let size = match kinds.iter().any(|kind| kind.needs_peers()) {
            true => 3,
            false => pick(rng, &[1, 3, 3, 3, 3, 3, 3, 3]),
        };
        let mishaps = kinds.into_iter().map(|kind| {
            // Few members are struck more often than many.
            let count = pick(rng, kind.counts()).min(pick(rng, kind.counts()));
            Mishap {
                kind,
                who: Members::draw(rng, size, count),
                flag: match kind {
                    Kind::Flag => flags::draw(rng),
                    _ => String::new(),
                },
            }
        });
        let mishaps = mishaps.collect();
        Script::around(rng, size, mishaps)
    }

    /// Each kind with each number of members, and each change of a flag.
    pub(super) fn each_alone() -> Vec<Script> {
        let rng = &mut Rng::with_seed(1);
        let mut scripts = Vec::new();
        for &kind in Kind::value_variants() {
            let flags = match kind {
                Kind::Flag => flags::changes(),
                _ => vec![String::new()],
            };
            for flag in flags {
                for &count in kind.counts() {
                    let (who, flag) = (Members::draw(rng, 3, count), flag.clone());
                    scripts.push(Script::around(rng, 3, vec![Mishap { kind, who, flag }]));
                }
            }
        }
        scripts
    }

    fn around(rng: &mut Rng, size: usize, mishaps: Vec<Mishap>) -> Script {
        let has = |is_wanted: fn(Kind) -> bool| mishaps.iter().any(|mishap| is_wanted(mishap.kind));
        let deployments: &[_] = match has(Kind::needs_names) {
            // Without the file, either program serves such a store, as it does one that kubeadm restores alone.
            _ if has(|kind| kind == Kind::StrayStore) => &[Deployment::MembersFile],
            _ if has(|kind| kind == Kind::RestoreOne) => &[Deployment::Systemd],
            true => &[Deployment::StatefulSet, Deployment::Systemd],
            false => &[
                Deployment::Kubeadm,
                Deployment::StatefulSet,
                Deployment::Systemd,
            ],
        };
        let etcd_count = rng.usize(1..=2);
        Script {
            deployment: pick(rng, deployments),
            size,
            leader: rng.usize(..size),
            mixed_etcd: Members::draw(rng, size, etcd_count),
            is_secure: has(|kind| kind == Kind::WrongCertificate)
                || (rng.u8(..3) == 0 && !has(Kind::needs_plain_text)),
            mishaps,
        }
    }

    /// The lineups that are compared with etcd.
    pub(super) fn lineups(&self) -> &'static [Lineup] {
        match self.size == 1 || self.has_members_file() || self.has(&[Kind::LongChurn]) {
            true => &[Lineup::Ferrod],
            false => &[Lineup::Ferrod, Lineup::Mixed],
        }
    }

    pub(super) fn has_members_file(&self) -> bool {
        self.deployment == Deployment::MembersFile
    }

    /// The members of the cluster.
    pub(super) fn all(&self) -> Members {
        (0..self.size).collect()
    }

    /// The processes that are started without being members.
    pub(super) fn strays(&self) -> Members {
        let count = if self.has(&[Kind::Scale]) { 2 } else { 0 };
        (self.size..self.size + count).collect()
    }

    /// Members and strays.
    pub(super) fn machines(&self) -> Members {
        self.all().with(self.strays())
    }

    pub(super) fn is_majority(&self, members: Members) -> bool {
        members.among(self.all()).count() > self.size / 2
    }

    /// Who runs etcd at first.
    pub(super) fn etcd(&self, lineup: Lineup) -> Members {
        match lineup {
            Lineup::Etcd => self.machines(),
            Lineup::Ferrod => Members::default(),
            Lineup::Mixed => self.mixed_etcd,
        }
    }

    pub(super) fn has(&self, kinds: &[Kind]) -> bool {
        self.struck_by(kinds).count() > 0
    }

    /// Whether the ferrod members have a continuous backup.
    pub(super) fn has_bucket(&self) -> bool {
        self.mishaps.iter().any(|it| it.kind >= Kind::MissingLog)
    }

    pub(super) fn struck_by(&self, kinds: &[Kind]) -> Members {
        self.struck(|mishap| kinds.contains(&mishap.kind))
    }

    pub(super) fn with_flag(&self, names: &[&str]) -> Members {
        self.struck(|mishap| names.contains(&mishap.flag_name()))
    }

    fn struck(&self, which: impl Fn(&&Mishap) -> bool) -> Members {
        let mishaps = self.mishaps.iter().filter(which);
        mishaps.flat_map(|mishap| mishap.who.iter()).collect()
    }

    /// Who runs, at some time, without data that it has acknowledged.
    pub(super) fn without_data(&self) -> Members {
        use Kind::{Copy, Emptied, Revert, RevertOlder, Swap, Wipe, WipeRunning};
        let lost = self.struck_by(&[
            Wipe,
            WipeRunning,
            Emptied,
            Copy,
            Revert,
            RevertOlder,
            Kind::RestoreOne,
            Kind::StrayStore,
        ]);
        let lost = lost.with(self.with_flag(&["data-dir", "wal-dir"]));
        // A swap passes the loss on.
        let swapped = self.struck_by(&[Swap]);
        match lost.among(swapped).count() {
            0 => lost,
            _ => lost.with(swapped),
        }
    }

    /// Whether a majority has its data throughout, and the operator has not split the cluster.
    pub(super) fn keeps_data(&self) -> bool {
        self.is_majority(self.all().without(self.without_data()))
            && (self.size == 1 || self.with_flag(&["force-new-cluster"]).count() == 0)
    }

    /// Whether each member that answers must have all acknowledged writes. With a members file, only
    /// a majority of old directories excuses a loss: empty ones wait.
    pub(super) fn keeps_writes(&self, lineup: Lineup) -> bool {
        let has_old_data = self.has(&[Kind::Revert, Kind::RevertOlder]);
        self.keeps_data() || self.has_members_file() && lineup == Lineup::Ferrod && !has_old_data
    }

    /// The processes of etcd that may serve an empty or old store, which is no fault of ferrod.
    pub(super) fn unreliable(&self, lineup: Lineup) -> Members {
        let etcd = self.etcd(lineup).with(self.struck_by(&[Kind::EtcdImage]));
        etcd.among(self.without_data().with(self.strays()))
    }
}

pub(super) fn pick<T: Clone>(rng: &mut Rng, choices: &[T]) -> T {
    choices[rng.usize(..choices.len())].clone()
}

fn name_of(value: &impl ValueEnum) -> String {
    let value = value.to_possible_value().expect("no variant is hidden");
    value.get_name().to_owned()
}

fn named<T: ValueEnum>(name: &str) -> Result<T> {
    T::from_str(name, false).map_err(anyhow::Error::msg)
}

impl fmt::Display for Lineup {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&name_of(self))
    }
}

impl fmt::Display for Members {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count() {
            0 => out.write_str("none"),
            _ => self
                .iter()
                .try_for_each(|member| write!(out, "{}", member + 1)),
        }
    }
}

impl fmt::Display for Mishap {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let colon = if self.flag.is_empty() { "" } else { ":" };
        write!(
            out,
            "{}@{}{colon}{}",
            name_of(&self.kind),
            self.who,
            self.flag
        )
    }
}

impl fmt::Display for Script {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mishaps: Vec<String> = self.mishaps.iter().map(Mishap::to_string).collect();
        let (deployment, mishaps) = (name_of(&self.deployment), mishaps.join(","));
        let (size, leader, etcd) = (self.size, self.leader + 1, self.mixed_etcd);
        let tls = if self.is_secure { "+tls" } else { "" };
        write!(
            out,
            "{deployment}{tls}/{size}/leader={leader}/etcd={etcd}/{mishaps}"
        )
    }
}

impl FromStr for Script {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Script> {
        let parts: Vec<&str> = text.split('/').collect();
        let [deployment, size @ ("1" | "3"), leader, etcd, mishaps] = parts[..] else {
            bail!("a script looks like kubeadm/3/leader=2/etcd=13/wipe@1,churn@2");
        };
        let size = size.parse()?;
        let members = |text: &str| {
            let is_named = |member: &usize| text.contains(&(member + 1).to_string());
            let members: Members = (0..size).filter(is_named).collect();
            ensure!(
                members.count() == text.len().max(1),
                "{text:?} are no members"
            );
            Ok(members)
        };
        let mishap = |text: &str| {
            let (text, flag) = text.split_once(':').unwrap_or((text, ""));
            let (kind, who) = text.split_once('@').context("a mishap looks like wipe@1")?;
            Ok(Mishap {
                kind: named(kind)?,
                who: members(who)?,
                flag: flag.to_owned(),
            })
        };
        Ok(Script {
            deployment: named(deployment.trim_end_matches("+tls"))?,
            is_secure: deployment.ends_with("+tls"),
            size,
            leader: members(leader.trim_start_matches("leader="))?.first(),
            mixed_etcd: members(etcd.trim_start_matches("etcd="))?,
            mishaps: mishaps.split(',').map(mishap).collect::<Result<_>>()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_script_is_read_as_it_was_printed() {
        for script in (1..400).map(Script::draw).chain(Script::each_alone()) {
            assert_eq!(script.to_string().parse::<Script>().unwrap(), script);
        }
        assert!(
            "systemd/1/leader=1/etcd=1/wipe@2"
                .parse::<Script>()
                .is_err()
        );
    }

    #[test]
    fn most_seeds_combine_mishaps_and_each_kind_is_drawn() {
        let mut scripts: Vec<Script> = (1..=360).map(Script::draw).collect();
        scripts.retain(|script| script.mishaps.len() > 1);
        assert!(scripts.len() >= 300, "{}", scripts.len());
        for kind in Kind::family(Kind::Wipe, Kind::ManyRows) {
            assert!(scripts.iter().any(|script| script.has(&[kind])), "{kind:?}");
        }
    }
}
