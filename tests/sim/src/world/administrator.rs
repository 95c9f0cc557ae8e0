//! An administrator changes users and their rights.

use ferrod_auth::AuthInfo;
use ferrod_node::{Proposal, ProposalId};
use ferrod_proto::etcdserverpb::RangeRequest;
use ferrod_store::authorize;

use super::{Event, Judged, World};
use crate::host::process::Waiter;
use crate::users::{ReadDecision, recognise, user_of};
use crate::workload::encode;

impl World {
    pub(super) fn administer(&mut self) -> Judged {
        let now = self.now;
        let serving = self.hosts.values();
        let serving = serving.filter(|host| host.is_serving() && host.paused_until <= now);
        let members: Vec<u64> = serving.map(|host| host.id).collect();
        let Some(users) = self.users.as_mut().filter(|_| !self.quiet) else {
            return Ok(());
        };
        let (next, member) = (now + users.pause(), users.choose(&members));
        self.plan_at(next, Event::Administer);
        match member {
            Some(id) => self.change_users(id),
            None => Ok(()),
        }
    }

    fn change_users(&mut self, id: u64) -> Judged {
        let now = self.now;
        let process = self
            .hosts
            .get_mut(&id)
            .and_then(|host| host.running.as_mut());
        let (Some(process), Some(users)) = (process, &mut self.users) else {
            return Ok(());
        };
        let (by, request) = users.next(&process.cluster.load().auth);
        let name = process.new_request();
        self.trace.note(now, [21, id, name], || {
            format!("{by:?} asks {id} for {request:?}")
        });
        process.waiters.insert(name, Waiter::Member);
        let payload = encode(name, &by, request);
        // A member that has stopped does not respond.
        let proposal = Proposal::normal(ProposalId(name), payload);
        let _stopped = process.executor.handle().propose(proposal);
        self.wake_node(id, now);
        self.listen(id)
    }

    /// The user of a client, as a member recognises it now.
    pub(super) fn user_at(&self, id: u64, client: usize) -> AuthInfo {
        let process = self.hosts.get(&id).and_then(|host| host.running.as_ref());
        match (process, &self.users) {
            (Some(process), Some(_)) => recognise(user_of(client), &process.cluster.load().auth),
            _ => AuthInfo::default(),
        }
    }

    /// Who proposes what members do by themselves.
    pub(super) fn member_itself(&self) -> AuthInfo {
        match self.users {
            Some(_) => AuthInfo::of_member(),
            None => AuthInfo::default(),
        }
    }

    /// Whether the member lets the client read this.
    pub(super) fn may_read(&mut self, id: u64, client: usize, range: &RangeRequest) -> bool {
        let by = self.user_at(id, client);
        let process = self.hosts.get(&id).and_then(|host| host.running.as_ref());
        let (Some(process), Some(users)) = (process, &mut self.users) else {
            return true;
        };
        let auth = &process.cluster.load().auth;
        let allowed = authorize::range(&auth.requester(&by), range).is_ok();
        let index = process.views.load().applied().index;
        let range = range.clone();
        users
            .decisions
            .read(index, ReadDecision { by, range, allowed });
        allowed
    }
}
