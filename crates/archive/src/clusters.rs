//! Chooses among the cluster ids of a URL, and words what only an operator can settle.

use std::collections::BTreeMap;

use crate::archive::Archive;
use crate::descent::Descent;
use crate::error::{Cause, Error};
use crate::names::Generation;
use crate::origin::{Began, Position};

/// The cluster to read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterChoice {
    /// Its id.
    pub cluster: u64,
    /// Why the one that was named or followed may be outdated.
    pub doubt: Option<String>,
}

/// The command that retires the line which this flag chooses, or else the whole cluster.
#[must_use]
pub fn retire_command(url: &str, cluster: u64, line: Option<&str>) -> String {
    let line = line.map(|flag| format!(" {flag}")).unwrap_or_default();
    format!("`ferroctl backup retire {url} --cluster-id {cluster:x}{line}`")
}

impl Archive {
    /// The named cluster, or else the only one among `found` that no operator has retired. Among
    /// several, a standby stays with the one that it has `followed`.
    #[doc(hidden)]
    pub fn choose_cluster(
        &self,
        found: &[u64],
        named: Option<u64>,
        followed: Option<u64>,
    ) -> Result<ClusterChoice, Error> {
        let mut all = BTreeMap::new();
        for &cluster in found {
            let descent = match (found, named) {
                ([_], _) => Descent::default(),
                // Credentials may be good for one cluster only.
                (_, Some(_)) => self.descent(cluster).unwrap_or_default(),
                (_, None) => self.descent(cluster)?,
            };
            all.insert(cluster, descent);
        }
        match (choose(&all, named, &self.url), followed) {
            (Err(Error::Uncertain(doubt)), Some(cluster)) => Ok(ClusterChoice {
                cluster,
                doubt: Some(doubt),
            }),
            (choice, _) => choice,
        }
    }

    /// Refuses to give up a state that the bucket has lost for a line that has less.
    #[doc(hidden)]
    pub fn check_leaving(&self, own: Position, head: Generation) -> Result<(), Error> {
        if self.generations(own.folder.cluster)?.contains(&own.folder) {
            return Ok(());
        }
        let descent = self.descent(head.cluster)?;
        let began = descent.beginning(head);
        let other = match began.how == Began::Nothing && began.start.time > own.moment.time {
            true => began.start,
            false => descent.log_end(head).moment,
        };
        match other.revision < own.moment.revision {
            true => Err(Error::Moment(format!(
                "the standby has {}, which the bucket has lost, and the backup only {other}: to follow it nevertheless, use a new directory",
                own.moment
            ))),
            false => Ok(()),
        }
    }
}

pub(crate) fn choose(
    all: &BTreeMap<u64, Descent>,
    named: Option<u64>,
    url: &str,
) -> Result<ClusterChoice, Error> {
    let mut kept = Vec::from_iter(all.iter().filter(|(_, it)| !it.kept_tips().is_empty()));
    if let Some(cluster) = named.filter(|_| !all.is_empty()) {
        let own = all.get(&cluster);
        let heir = kept
            .iter()
            .find(|(id, it)| **id != cluster && own.is_some_and(|own| it.succeeds(own)));
        let doubt = heir.map(|(heir, _)| format!(
            "cluster {heir:x} seems to have taken the place of cluster {cluster:x}: for its data, use --cluster-id {heir:x}. If it \
             was a drill, run {}",
            retire_command(url, **heir, None)
        ));
        return Ok(ClusterChoice { cluster, doubt });
    }
    if kept.is_empty() {
        kept.extend(all);
    }
    let candidate = |(id, descent): &(&u64, &Descent)| {
        let line = descent
            .active_tips()
            .pop()
            .or(descent.tips().pop())
            .map(|tip| descent.describe(tip))
            .unwrap_or_default();
        format!(
            "\n  --cluster-id {id:x}: {line}; if it is gone, run {}",
            retire_command(url, **id, None)
        )
    };
    match kept[..] {
        [] => Err(Error::Bucket {
            cause: Cause::Unreachable,
            text: "there is no backup at this URL".to_owned(),
        }),
        [(&cluster, _)] => Ok(ClusterChoice {
            cluster,
            doubt: None,
        }),
        _ => Err(Error::Uncertain(format!(
            "this URL has backups of several clusters; choose one:{}",
            String::from_iter(kept.iter().map(candidate))
        ))),
    }
}

impl Descent {
    /// Whether the other cluster is retired, or this one was restored from it or after its end.
    fn succeeds(&self, other: &Descent) -> bool {
        let Some(last) = other.turns.values().max_by_key(|turn| turn.last_seen()) else {
            return false;
        };
        let mut beginnings = self.turns.keys().map(|it| self.beginning(*it));
        let is_later = beginnings.clone().all(|it| {
            it.how != Began::Nothing
                && it.start.time > last.last_seen()
                && it.start.revision >= last.first().revision
        });
        other.kept_tips().is_empty()
            || is_later
            || beginnings.any(|it| {
                it.parent
                    .is_some_and(|it| it.folder.cluster == last.folder.cluster)
            })
    }

    /// Why the end of a line that was named is not the present state of its cluster.
    #[must_use]
    pub fn outdated(&self, head: Generation) -> Option<String> {
        let current = self.active_tips().pop()?;
        (!self.active_tips().contains(&head)).then(|| {
            format!(
                "generation {} has ended, and a current line is {}",
                head.number,
                self.describe(current)
            )
        })
    }

    /// A warning for each line that a reader of `head` passes over on the word of a restore alone.
    #[must_use]
    pub fn guesses(&self, head: Generation, url: &str) -> Vec<String> {
        let others = self.replaced_tips().into_iter().filter(|tip| *tip != head);
        Vec::from_iter(others.map(|tip| format!(
            "a restore or a drill has replaced another line: {}. For its data, use {}. If its cluster is gone for good, run {}",
            self.describe(tip),
            self.flag(tip),
            retire_command(url, tip.cluster, Some(&self.flag(tip)))
        )))
    }
}
