//! Applies the availability of the member to calls and open streams.

use std::time::Duration;

use ferrod_engine::internal::{Admission, Availability, Need};
use ferrod_metrics::Rpc;
use ferrod_proto::internal::UNSENT;
use tonic::Status;

use super::dispatch::Call;
use super::status;

const LEADER_POLL: Duration = Duration::from_millis(10);

impl Call {
    /// What the method needs, as far as that is known without the request.
    pub(super) fn need(&self) -> Need {
        match self.rpc {
            Rpc::HealthCheck | Rpc::HealthList | Rpc::HealthWatch => Need::Nothing,
            Rpc::Snapshot => Need::Backup,
            Rpc::Status | Rpc::Hash | Rpc::HashKv | Rpc::Defragment | Rpc::MemberList => {
                Need::OwnState
            }
            Rpc::Put
            | Rpc::Txn
            | Rpc::LeaseGrant
            | Rpc::Lock
            | Rpc::ElectionCampaign
            | Rpc::ElectionProclaim => Need::Room,
            _ => Need::Log,
        }
    }

    pub(super) fn is_served(&self) -> bool {
        self.worker
            .engine
            .availability()
            .admit(self.need(), self.is_grpc)
            == Admission::Serve
            && !self.lacks_leader()
    }

    /// Whether the client demands a leader, and there is none.
    pub(super) fn lacks_leader(&self) -> bool {
        let engine = &self.worker.engine;
        self.options.has_leader && engine.node.status().soft.leader.known().is_none()
    }

    /// Lets a call that is not served at once wait, or fail.
    pub(super) async fn wait_until_served(&self) -> Result<(), Status> {
        self.admission_where(|admission| admission != Admission::Wait)
            .await?;
        // Unlike etcd, a member knows of its leader's death by the time that the leader's clients arrive.
        while self.lacks_leader() && self.worker.engine.had_leader() {
            tokio::time::sleep(LEADER_POLL).await;
        }
        Ok(())
    }

    /// Fails unless the member has what the call needs. Nothing of the call may have been proposed.
    pub(super) fn require(&self, need: Need) -> Result<(), Status> {
        self.judge(self.worker.engine.availability(), need)
    }

    /// Ready with the last status of a stream, when its client should resume at another member.
    pub(super) fn end_of_stream(&self) -> impl Future<Output = Status> + Send + use<> {
        let call = self.clone();
        async move {
            let ended =
                call.admission_where(|it| matches!(it, Admission::Refuse | Admission::SendOn));
            ended.await.err().unwrap_or_else(status::stopped)
        }
    }

    async fn admission_where(&self, is_final: fn(Admission) -> bool) -> Result<(), Status> {
        let mut changes = self.worker.services.serving.changes();
        loop {
            let availability = self.worker.engine.availability();
            if is_final(availability.admit(self.need(), self.is_grpc)) {
                return self.judge(availability, self.need());
            }
            tokio::select! {
                biased;
                () = self.worker.stopped() => return Err(status::stopped()),
                _ = changes.changed() => {}
            }
        }
    }

    fn judge(&self, availability: Availability, need: Need) -> Result<(), Status> {
        match availability.admit(need, self.is_grpc) {
            Admission::Serve | Admission::Wait => Ok(()),
            Admission::SendOn => {
                self.limits.sent_on.notify_one();
                Err(Status::unavailable(UNSENT))
            }
            Admission::Refuse if availability == Availability::Recovering => Err(
                status::recovering(self.worker.engine.recovery.reason().unwrap_or_default()),
            ),
            Admission::Refuse => Err(Status::unavailable(
                "etcdserver: the disk of this member is full; use another member",
            )),
        }
    }
}
