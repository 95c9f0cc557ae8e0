//! What must hold of the comparison, judged by who really is right.

use anyhow::{Result, ensure};
use ferrod_node::MemberId;
use ferrod_recovery::internal::Purpose;
use ferrod_replica::internal::referee::{Action, Began, LARGE_BYTES, Question};

use super::Cluster;
use super::member::{Member, State};
use super::plan::{Fault, TINY_BYTES};

impl Cluster {
    pub(super) fn check_action(&self, id: MemberId, action: &Action) -> Result<()> {
        let (member, plan) = (&self.members[&id], &self.plan);
        match action {
            Action::Ask(_, asked, Question::Keys(_)) => {
                let is_leading_etcd = *asked == self.log.leader && self.members[asked].is_etcd;
                let etcds = self
                    .members
                    .values()
                    .filter(|member| member.is_etcd && member.process.is_some());
                let is_last_resort =
                    plan.fault != Fault::None || (etcds.count() <= 1 && plan.bytes <= LARGE_BYTES);
                ensure!(
                    !is_leading_etcd || plan.bytes <= TINY_BYTES || is_last_resort,
                    "{id} stalls the leader"
                );
            }
            Action::Fence { sources, .. } => {
                ensure!(
                    plan.fault != Fault::None,
                    "{id} is fenced although all are equal"
                );
                ensure!(
                    sources.is_empty() || !member.is_right(),
                    "{id} discards a right copy"
                );
            }
            Action::Acquit => ensure!(
                member.is_right(),
                "the verdict against {id} ends, and it is wrong"
            ),
            Action::Alarm(named) => {
                ensure!(plan.fault != Fault::None, "{id} raises a false alarm");
                ensure!(!member.is_learner, "the learner {id} raises an alarm");
                let is_needless = match named.known() {
                    Some(_) => !plan.wants_alarms,
                    None => !plan.has_troubles && self.is_decidable(),
                };
                ensure!(!is_needless, "{id} stops a majority that agrees");
            }
            _ => {}
        }
        Ok(())
    }

    /// At any time, an operator may try anything with the directory.
    pub(super) fn check_member(&self, id: MemberId) -> Result<()> {
        ensure!(
            self.members.values().any(Member::is_right),
            "the last right copy is discarded"
        );
        let member = &self.members[&id];
        let may = |purpose| self.may(member.condition, purpose);
        ensure!(
            !member.serves() || may(Purpose::Serve),
            "{id} serves against its directory"
        );
        for purpose in [
            Purpose::Serve,
            Purpose::BackUp,
            Purpose::Convert,
            Purpose::ForceNewCluster,
        ] {
            let is_harmful =
                member.is_condemned || (!member.ahead.is_empty() && purpose != Purpose::BackUp);
            ensure!(
                !(is_harmful && may(purpose)),
                "the directory of {id} allows {purpose:?}"
            );
        }
        Ok(())
    }

    /// After two calm minutes, exactly the right members serve.
    pub(super) fn check_end(&self) -> Result<()> {
        for (id, member) in self
            .members
            .iter()
            .filter(|(_, member)| !member.is_etcd && self.is_decidable())
        {
            ensure!(
                member.serves() || !member.is_right(),
                "{id} is right, and does not serve"
            );
            ensure!(
                member.is_right() || !member.serves(),
                "{id} is wrong, and still serves"
            );
        }
        Ok(())
    }

    /// A wrong member with more changes may have a backup, for all that the others know.
    fn is_decidable(&self) -> bool {
        let looks_restored = |member: &Member| {
            member.state.revision > State::RIGHT.revision && member.began == Began::Unknown
        };
        self.plan.has_right_majority && !self.members.values().any(looks_restored)
    }
}
