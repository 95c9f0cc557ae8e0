//! Keeps a member from before a restore from stopping the restored ones.
//!
//! A restore with the same token keeps all IDs. To an old member that returns, the restored ones look
//! removed, wiped or rolled back, and it refuses them with that reason, whichever release it runs. So
//! no messages pass. But such a refusal stops its receiver. A restored member therefore believes it
//! only from a member that then shows that it is of the same history, or from so many voters that the
//! rest is no majority.

use ferrod_node::MemberId;
use ferrod_recovery::Origin;

use super::context::PeerContext;
use super::directory::Peer;
use super::objection::Stage;

impl PeerContext {
    /// Whether a member may be one that was left out of a restore: it is an initial member, which has a name
    /// from the beginning, and neither this member nor its log has seen it run.
    pub(crate) fn may_be_unrestored(&self, id: MemberId) -> bool {
        let cluster = self.cluster.load();
        let member = cluster.members.present.get(&id.0);
        self.newcomer.origin() != Origin::Empty
            && member.is_some_and(|member| !member.name.is_empty() && member.client_urls.is_empty())
            && !self.peer_incarnations.members().contains(&id.0)
    }

    /// Notes a refusal that would stop this member. Returns whether to act on it.
    pub(crate) async fn believes(&self, peer: &Peer) -> bool {
        let origin = self.newcomer.origin();
        // A recovering member has nothing to lose, and needs the refusal to count its starts.
        if peer.objection.raise() == Stage::Credible
            || origin == Origin::Empty
            || self.recovery.is_recovering()
        {
            return true;
        }
        if origin == Origin::Unknown && !self.may_be_unrestored(peer.id) {
            return true;
        }
        self.caught_up().await;
        let cluster = self.cluster.load();
        let voters = cluster
            .members
            .present
            .values()
            .filter(|member| !member.is_learner);
        let peers = voters
            .clone()
            .filter_map(|voter| self.directory.get(MemberId(voter.id)));
        2 * peers.filter(|peer| peer.objection.stands()).count() >= voters.count()
    }
}
