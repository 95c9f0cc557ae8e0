//! Whether a process without data may start.

use super::{AutopilotMutant as Mutant, Survey};

/// What a process without data does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Joining {
    /// No leader has admitted it yet.
    Wait,
    /// It was admitted and removed before it noticed, so it needs another id.
    DrawAgain,
    /// It starts with an empty log.
    Start {
        /// The URL of a member that knows it.
        url: String,
        /// The id of that member's cluster.
        cluster: u64,
    },
}

/// A process starts once a member knows the id that it has drawn. Nobody else has ever had that id,
/// so it cannot have forgotten a vote or an entry, however old the answer is.
#[must_use]
pub fn check_join(survey: &Survey) -> Joining {
    let id = survey.own.id;
    let mut joining = Joining::Wait;
    for (url, other) in survey.others() {
        let Some(data) = other.data.as_ref().filter(|data| data.cluster != 0) else {
            continue;
        };
        if data.roster.removed.contains(&id) && !Mutant::RemovedIdKept.is_on() {
            return Joining::DrawAgain;
        }
        if data.roster.present.contains_key(&id) || Mutant::StartsUncalled.is_on() {
            joining = Joining::Start {
                url: url.clone(),
                cluster: data.cluster,
            };
        }
    }
    joining
}
