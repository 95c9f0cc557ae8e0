//! The JSON that processes with a members file exchange. Releases differ during an upgrade, so a new
//! field needs a default, and unknown ones are ignored.

use std::collections::BTreeSet;

use bytes::Bytes;
use ferrod_node::{LogIndex, MemberId, Term};
use ferrod_recovery::internal::{Doubt, MemberCondition};
use ferrod_replica::internal::autopilot::{
    Backups, Holdings, Phase, Roster, RosterEntry, Standing,
};
use serde::{Deserialize, Serialize};

/// The request `standing`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct StandingRequest {
    pub(super) question: Question,
    /// The digest and the peer URL of a member that the file does not list. If all machines are
    /// replaced at once, the new ones know no other way to the cluster.
    pub(super) unlisted_caller: Option<(u64, String)>,
}

/// Which of the costly parts of a standing are wanted.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Question {
    pub(super) leader: bool,
    pub(super) backups: bool,
}

/// The response to a [`Question`].
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Answer {
    name: String,
    digest: u64,
    id: u64,
    is_acting: bool,
    /// `None` once it has started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    is_held: Option<bool>,
    /// `None` if they cannot be read.
    has_backups: Option<bool>,
    data: Option<Data>,
    /// For people: what it has found of backups, or what keeps it from following its file.
    remark: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Data {
    cluster: u64,
    /// By the names of their files.
    doubts: Vec<String>,
    has_disk_trouble: bool,
    leader: Option<u64>,
    last_term: u64,
    last_index: u64,
    applied: u64,
    revision: i64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    since: Option<u64>,
    members: Vec<DataMember>,
    removed: Vec<u64>,
}

#[derive(Debug, Serialize, Deserialize)]
struct DataMember {
    id: u64,
    name: String,
    peer_urls: Vec<String>,
    is_learner: bool,
}

/// The requests `init`, `recover` and `progress`, with the flags of the command.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Command {
    pub(super) ignore_backups: bool,
    pub(super) lost: BTreeSet<String>,
    pub(super) yes: bool,
    /// Another process has passed it on to the one that must act.
    pub(super) is_relayed: bool,
}

/// The response to a [`Command`], which `ferroctl` prints.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct CommandReport {
    pub(super) outcome: CommandOutcome,
    pub(super) message: String,
    pub(super) members: Vec<ReportedMember>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum CommandOutcome {
    /// Nothing was changed, and nothing is to be waited for.
    Done,
    /// Nothing was changed; the same request may succeed later.
    Waiting,
    Refused,
    /// A member acts. The request `progress` tells how far it is.
    Begun,
    /// There is a leader, but not all voters yet.
    Growing,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct ReportedMember {
    pub(super) name: String,
    pub(super) url: String,
    pub(super) standing: String,
}

impl Question {
    pub(super) const PLAIN: Question = Question {
        leader: false,
        backups: false,
    };
    pub(super) const LEADER: Question = Question {
        leader: true,
        backups: false,
    };
}

impl Answer {
    pub(super) fn new(standing: Standing, remark: Option<String>) -> Answer {
        Answer {
            name: standing.name,
            digest: standing.digest,
            id: standing.id.0,
            is_acting: standing.is_acting,
            is_held: (standing.phase != Phase::Running).then_some(standing.phase == Phase::Held),
            has_backups: (standing.backups != Backups::Unreadable)
                .then_some(standing.backups == Backups::Present),
            data: standing.data.map(Data::new),
            remark,
        }
    }

    pub(super) fn into_parts(self) -> (Standing, Option<String>) {
        let standing = Standing {
            name: self.name,
            digest: self.digest,
            id: MemberId(self.id),
            is_acting: self.is_acting,
            phase: match self.is_held {
                None => Phase::Running,
                Some(false) => Phase::Checking,
                Some(true) => Phase::Held,
            },
            backups: match self.has_backups {
                Some(true) => Backups::Present,
                Some(false) => Backups::Absent,
                None => Backups::Unreadable,
            },
            data: self.data.map(Data::into_holdings),
        };
        (standing, self.remark)
    }
}

impl Data {
    fn new(data: Holdings) -> Data {
        let doubts = Doubt::ALL
            .into_iter()
            .filter(|doubt| data.condition.has(*doubt));
        let members = data
            .roster
            .present
            .into_iter()
            .map(|(id, entry)| DataMember {
                id: id.0,
                name: entry.name,
                peer_urls: entry.peer_urls,
                is_learner: entry.is_learner,
            });
        Data {
            cluster: data.cluster,
            doubts: doubts.map(|doubt| doubt.file_name().to_owned()).collect(),
            has_disk_trouble: data.has_disk_trouble,
            leader: data.leader.map(|id| id.0),
            last_term: data.last_term.0,
            last_index: data.last_index.0,
            applied: data.applied.0,
            revision: data.revision,
            since: data.since,
            members: members.collect(),
            removed: data.roster.removed.iter().map(|id| id.0).collect(),
        }
    }

    fn into_holdings(self) -> Holdings {
        // A doubt of a later release counts as the gravest.
        let doubts = self.doubts.iter().map(|name| {
            let known = Doubt::ALL
                .into_iter()
                .find(|doubt| doubt.file_name() == name);
            known.unwrap_or(Doubt::Recovering)
        });
        let present = self.members.into_iter().map(|member| {
            let entry = RosterEntry {
                name: member.name,
                peer_urls: member.peer_urls,
                is_learner: member.is_learner,
            };
            (MemberId(member.id), entry)
        });
        Holdings {
            cluster: self.cluster,
            condition: doubts.fold(MemberCondition::default(), MemberCondition::with),
            has_disk_trouble: self.has_disk_trouble,
            leader: self.leader.map(MemberId),
            last_term: Term(self.last_term),
            last_index: LogIndex(self.last_index),
            applied: LogIndex(self.applied),
            revision: self.revision,
            since: self.since,
            roster: Roster {
                present: present.collect(),
                removed: self.removed.into_iter().map(MemberId).collect(),
            },
        }
    }
}

pub(super) fn encode(message: &impl Serialize) -> String {
    serde_json::to_string(message).expect("these types have a JSON form")
}

pub(super) fn decode<T: serde::de::DeserializeOwned>(body: &Bytes) -> Result<T, String> {
    let json: &[u8] = if body.is_empty() { b"{}" } else { body };
    serde_json::from_slice(json).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST_FORM: &str = concat!(
        r#"{"name":"m1","digest":1,"id":2,"is_acting":true,"has_backups":null,"data":{"cluster":3,"doubts":["newcomer"],"#,
        r#""has_disk_trouble":true,"leader":4,"last_term":5,"last_index":7,"applied":6,"revision":8,"#,
        r#""members":[{"id":2,"name":"m1","peer_urls":["u"],"is_learner":true}],"removed":[9]},"remark":"r"}"#
    );

    #[test]
    fn answers_of_other_releases_are_understood() {
        let read = |json: String| decode::<Answer>(&json.into()).unwrap().into_parts();
        let (standing, remark) = read(FIRST_FORM.to_owned());
        assert!(standing.data.as_ref().unwrap().is_sound());
        assert_eq!(encode(&Answer::new(standing, remark)), FIRST_FORM);
        let (later, _) = read(FIRST_FORM.replace(r#"["newcomer"]"#, r#"["unknown"],"more":1"#));
        assert!(!later.data.unwrap().is_sound());
    }
}
