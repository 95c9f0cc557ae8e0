//! The one answer to "can this member serve?". Calls, open streams and health checks all follow it.
//!
//! etcd exits or accepts no connection in most of these states, so its clients move to the other members.
//! This one stays up for its operator, and must send them on. States in which etcd keeps its clients,
//! such as the loss of the leader or an alarm, count as serving, and have etcd's errors.

use ferrod_metrics::internal::Outage;

/// What a member can do for its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Availability {
    /// As much as any other.
    Serving,
    /// It needs the rest of its disk for deletes, and the others have room.
    Full,
    /// Its disk is full, and the others go on without it.
    LeftBehind,
    /// Its disk does not answer, and the others go on without it.
    Stalled,
    /// It has not begun to serve.
    Starting,
    /// Its data are damaged or wrong.
    Recovering,
}

/// What a call needs of a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// A health check.
    Nothing,
    /// Its data, however old.
    Backup,
    /// Facts about this very member.
    OwnState,
    /// That it keeps up with the log.
    Log,
    /// Space for more data.
    Room,
}

/// What happens to a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// It is executed.
    Serve,
    /// It waits for another availability.
    Wait,
    /// It fails with the reason.
    Refuse,
    /// It fails so that its client repeats it at another member.
    SendOn,
}

impl Availability {
    /// Only gRPC clients can be told to repeat a call. The others wait where they would with etcd.
    pub fn admit(self, need: Need, is_grpc: bool) -> Admission {
        use Availability::{Full, LeftBehind, Recovering, Serving, Stalled, Starting};
        match (self, need) {
            (Serving, _) | (_, Need::Nothing) => Admission::Serve,
            (Full, _) if need != Need::Room => Admission::Serve,
            (Recovering, Need::Backup | Need::OwnState) => Admission::Refuse,
            (_, Need::Backup) | (LeftBehind | Stalled, Need::OwnState) => Admission::Serve,
            _ if is_grpc => Admission::SendOn,
            (Stalled, _) => Admission::Serve,
            (Starting, _) => Admission::Wait,
            (Full | LeftBehind | Recovering, _) => Admission::Refuse,
        }
    }

    /// Why the member does not serve.
    pub fn outage(self) -> Option<Outage> {
        match self {
            Availability::Serving => None,
            Availability::Full | Availability::LeftBehind => Some(Outage::DiskFull),
            Availability::Stalled => Some(Outage::DiskStalled),
            Availability::Starting => Some(Outage::Starting),
            Availability::Recovering => Some(Outage::Recovering),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Availability::*;
    use super::*;

    #[test]
    fn an_operator_gets_what_a_member_can_still_do() {
        for (state, by_grpc, by_http) in [
            (Serving, "[Serve, Serve, Serve]", "[Serve, Serve, Serve]"),
            (Full, "[Serve, Serve, Serve]", "[Serve, Serve, Serve]"),
            (
                LeftBehind,
                "[Serve, Serve, SendOn]",
                "[Serve, Serve, Refuse]",
            ),
            (Stalled, "[Serve, Serve, SendOn]", "[Serve, Serve, Serve]"),
            (Starting, "[Serve, SendOn, SendOn]", "[Serve, Wait, Wait]"),
            (
                Recovering,
                "[Refuse, Refuse, SendOn]",
                "[Refuse, Refuse, Refuse]",
            ),
        ] {
            assert_eq!(
                state.admit(Need::Room, true) == Admission::Serve,
                state == Serving
            );
            let needs = [Need::Backup, Need::OwnState, Need::Log];
            let row = |is_grpc| format!("{:?}", needs.map(|need| state.admit(need, is_grpc)));
            assert_eq!([row(true), row(false)], [by_grpc, by_http], "{state:?}");
        }
    }
}
