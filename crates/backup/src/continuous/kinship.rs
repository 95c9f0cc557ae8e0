//! Tells the lines in the bucket that have the log of this member from those of other clusters.

use ferrod_archive::internal::Descent;
use ferrod_archive::{Error, Generation, RecordedState};

use super::records::record;
use super::{Shared, wait_for};

/// What a line is to the log of this member.
pub(super) enum Kinship {
    /// It ends with entries of this log, and with this state.
    Same(Option<RecordedState>),
    /// It ends before the entries that this member has, so they cannot be compared.
    Earlier,
    /// It has an entry that this log does not have.
    Other,
    Unreadable(Error),
}

/// What other clusters have written under the id of this one.
#[derive(Debug, Clone, Default)]
pub(super) struct Review {
    /// A sentence for each of their lines.
    pub(super) others: Vec<String>,
    /// How many lines this cluster has replaced without the word of an operator.
    pub(super) unconfirmed: usize,
    /// Whether readers may take this cluster for gone, or for two. A new turn then corrects that.
    pub(super) must_object: bool,
}

/// Compares from the end of a line back to its last request, whose id is unique. Call [`catch_up`]
/// after reading the descent.
pub(super) fn compare(
    shared: &Shared,
    descent: &Descent,
    head: Generation,
) -> Result<Kinship, Error> {
    let (first, applied) = shared.log.span();
    let (end, full) = (
        descent.log_end(head).moment,
        descent.full_backups(head).pop(),
    );
    let newest = full.map_or(end, |file| file.end.max(end));
    if newest.index > applied || newest.revision > shared.engine.views.load().revision() {
        return Ok(Kinship::Other);
    }
    let (mut next, mut state) = (end.index, None);
    'files: while next >= first.max(1)
        && let Some(file) = shared.archive.line_logs(descent, head, next..=next)?.pop()
    {
        let records = match shared.archive.fetch_log(file).records() {
            Err(error @ (Error::File { .. } | Error::Key { .. })) => {
                return Ok(Kinship::Unreadable(error));
            }
            records => records?,
        };
        for theirs in records.iter().rev().skip_while(|it| it.index > next) {
            let Some(own) = shared.log.get(theirs.index) else {
                break 'files;
            };
            let (is_request, last) = (own.is_request(), *state.get_or_insert(theirs.after));
            if !record(own).is_same_entry(theirs) {
                return Ok(Kinship::Other);
            }
            if is_request {
                return Ok(Kinship::Same(last));
            }
        }
        next = file.follows();
    }
    // Twins have equal empty entries, but not the same writers.
    let is_known = descent.is_by(head, &shared.engine.peers.known_starts());
    Ok(state
        .filter(|_| is_known)
        .map_or(Kinship::Earlier, Kinship::Same))
}

/// Looks at the other lines, for the member that writes the turn `own`.
pub(super) fn review(shared: &Shared, descent: &Descent, own: Generation) -> Result<Review, Error> {
    let false_starts = descent.false_starts(own, &shared.engine.peers.known_starts());
    let parents = descent
        .folders()
        .iter()
        .filter_map(|it| descent.beginning(*it).parent);
    let source = parents
        .map(|it| it.folder.cluster)
        .rfind(|id| *id != own.cluster);
    let source = source
        .and_then(|id| shared.archive.descent(id).ok())
        .unwrap_or_default();
    let mut review = Review {
        unconfirmed: descent.replaced_tips().len() + source.kept_tips().len(),
        others: Vec::new(),
        must_object: descent.is_retired(own),
    };
    for tip in descent.active_tips().into_iter().filter(|tip| *tip != own) {
        if false_starts.contains(&descent.log_end(tip)) {
            review.must_object = true;
            continue;
        }
        // That is the next leader, or a copy of an idle cluster.
        if descent.continues(tip, own)
            && (descent.is_by(tip, &shared.engine.peers.known_starts())
                || catch_up(shared).is_none()
                || matches!(compare(shared, descent, tip)?, Kinship::Same(_)))
        {
            continue;
        }
        review.others.push(descent.describe(tip));
        review.must_object |= !descent.knows_rival(own, tip);
    }
    Ok(review)
}

/// Waits until all that is committed now is applied, and so all that any member has shipped. Returns
/// the last entry then.
pub(super) fn catch_up(shared: &Shared) -> Option<u64> {
    let engine = &shared.engine;
    wait_for(engine.barrier(Some(engine.election_timeout)))?.ok()?;
    Some(shared.log.span().1)
}
