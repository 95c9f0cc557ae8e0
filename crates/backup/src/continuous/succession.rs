//! Where a member continues the backup when its turn begins.
//!
//! A restore, `--force-new-cluster` or an emptied directory can give a cluster its old id and another
//! log. So a member continues a generation only if it finds the last request of that generation in its
//! own log, with the same entries after it. Otherwise it begins a new one.

use ferrod_archive::{Error, File, Generation, Moment};
use ferrod_env::Random as _;

use super::records::record;
use super::{Shared, wait_for};

/// The first list covers so many entries, and each further one so many times as many.
const LOOK_BACK: u64 = 64;

/// The generation that this member writes, and how far it has come.
#[derive(Debug, Clone, Copy)]
pub(super) struct Progress {
    pub(super) generation: Generation,
    /// The next file begins after this entry.
    pub(super) shipped: u64,
    /// The end of the last log file.
    pub(super) end: Option<Moment>,
    /// The moment of the oldest full backup, and the newest one.
    pub(super) full: Option<(Moment, File)>,
}

/// The result of a look at the bucket.
pub(super) enum Succession {
    /// The newest generation is this cluster's log.
    Continues(Progress),
    /// A new generation is needed.
    Begins(Progress, Reason),
    /// Without a quorum, this member cannot tell.
    Unknown,
}

/// Why a generation begins.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Reason {
    First,
    /// The last one ends before the entries that this member has.
    Gap,
    OtherLog,
    Unreadable(Error),
    Repair,
}

impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Reason::First => f.write_str("the bucket has no backup of this cluster"),
            Reason::Gap => f.write_str("the entries after the last backup are no longer kept"),
            Reason::OtherLog => f.write_str("the last backup has another log, as after a restore"),
            Reason::Repair => f.write_str("the last one is damaged"),
            Reason::Unreadable(error) => error.fmt(f),
        }
    }
}

enum Verdict {
    Same(Progress),
    Other(Reason),
    Unknown,
}

/// Compares the bucket with the log of this member.
pub(super) fn find(shared: &Shared) -> Result<Succession, Error> {
    let cluster = shared.engine.cluster_id.0;
    let (mut reason, mut highest) = (Reason::First, 0);
    for generation in shared.archive.newest_generations(cluster)? {
        match compare(shared, generation)? {
            Verdict::Same(progress) => return Ok(Succession::Continues(progress)),
            Verdict::Other(why) => (reason, highest) = (why, generation.number),
            Verdict::Unknown => return Ok(Succession::Unknown),
        }
    }
    Ok(begin(shared, highest, reason))
}

/// Begins a generation in place of a damaged one.
pub(super) fn begin_after(shared: &Shared, damaged: &Progress) -> Result<Succession, Error> {
    let all = shared.archive.generations(damaged.generation.cluster)?;
    let highest = all.into_iter().fold(damaged.generation, Ord::max);
    Ok(begin(shared, highest.number, Reason::Repair))
}

fn begin(shared: &Shared, highest: u32, reason: Reason) -> Succession {
    let Some(applied) = catch_up(shared) else {
        return Succession::Unknown;
    };
    // By a request the next member recognises the generation, even if no other follows. After a
    // snapshot there may be none.
    let first = shared
        .log
        .request_up_to(applied)
        .unwrap_or(applied)
        .max(shared.log.span().0);
    let progress = Progress {
        generation: Generation {
            cluster: shared.engine.cluster_id.0,
            number: highest.saturating_add(1),
            nonce: shared.engine.random.next_u64() as u32,
        },
        shipped: first - 1,
        end: None,
        full: None,
    };
    Succession::Begins(progress, reason)
}

fn compare(shared: &Shared, generation: Generation) -> Result<Verdict, Error> {
    let full = shared.archive.full_backups(generation)?;
    let Some(applied) = catch_up(shared) else {
        return Ok(Verdict::Unknown);
    };
    // After a restore this saves a list of all log files.
    if full.last().is_some_and(|file| file.end.index > applied) {
        return Ok(Verdict::Other(Reason::OtherLog));
    }
    let mut look_back = LOOK_BACK;
    loop {
        let (first, _) = shared.log.span();
        let from = applied.saturating_sub(look_back).max(first);
        let logs = shared.archive.logs_from(generation, from)?;
        if catch_up(shared).is_none() {
            return Ok(Verdict::Unknown);
        }
        match (has_same_end(shared, &logs), logs.last()) {
            (Ok(Some(true)), Some(last)) => {
                return Ok(Verdict::Same(Progress {
                    generation,
                    shipped: last.end.index,
                    end: Some(last.end),
                    full: full.first().zip(full.last()).map(|(a, b)| (a.end, *b)),
                }));
            }
            (Ok(Some(false)), _) => return Ok(Verdict::Other(Reason::OtherLog)),
            (Ok(_), _) if from == first => return Ok(Verdict::Other(Reason::Gap)),
            (Ok(_), _) => look_back = look_back.saturating_mul(LOOK_BACK),
            (Err(error @ (Error::File { .. } | Error::Key { .. })), _) => {
                return Ok(Verdict::Other(Reason::Unreadable(error)));
            }
            (Err(error), _) => return Err(error),
        }
    }
}

/// Compares the files with the own log, from their end back to the first request. Returns `None` if
/// the two have no request in common.
fn has_same_end(shared: &Shared, logs: &[File]) -> Result<Option<bool>, Error> {
    for file in logs.iter().rev() {
        for theirs in shared.archive.fetch_log(*file).records()?.into_iter().rev() {
            let Some(own) = shared.log.get(theirs.index) else {
                return Ok((theirs.index > shared.log.span().1).then_some(false));
            };
            let is_request = own.is_request();
            let own = record(own);
            let is_same = (own.term, own.kind, &own.payload)
                == (theirs.term, theirs.kind, &theirs.payload)
                && own
                    .after
                    .zip(theirs.after)
                    .is_none_or(|(own, theirs)| own == theirs);
            if !is_same || is_request {
                return Ok(Some(is_same));
            }
        }
    }
    Ok(None)
}

/// Waits until all that is committed now is applied, and so all that any member has shipped. Returns
/// the last entry then.
fn catch_up(shared: &Shared) -> Option<u64> {
    let engine = &shared.engine;
    wait_for(engine.barrier(Some(engine.election_timeout)))?.ok()?;
    Some(shared.log.span().1)
}
