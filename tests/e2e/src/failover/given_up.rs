//! Requests whose callers have given up while their member was cut off.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use ferrod_harness::{Cluster, Faults, NetworkFaults, Program, run_test};
use ferrod_proto::etcdserverpb::{
    MemberListRequest, MemberRemoveRequest, PutRequest, StatusRequest,
};
use tonic::Request;

const TIMEOUT: Duration = Duration::from_millis(300);

/// A follower that is cut off sends neither a put nor a removal once their time is up or their caller
/// is gone: not while it still knows the leader, and not after it has waited for one.
///
/// # Errors
/// If one of them takes effect.
pub fn is_never_sent(binary: &Path) -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(binary).flag("--strict-reconfig-check=false");
        let mut cluster = Cluster::new(program, folder, 3)?;
        let network = NetworkFaults::between(&mut cluster, "127.0.0.1", 1)?;
        cluster.start_all().await?;
        for faults in [Faults::blocked(), Faults::refused()] {
            cluster.wait_in_step().await?;
            let follower = cluster.follower().await?;
            let id = cluster.id(cluster.other_than(follower)).await?;
            let client = cluster.client(follower).await?;
            network.set_all(&faults);

            let put = PutRequest {
                key: "timed out".into(),
                ..PutRequest::default()
            };
            let (mut kv, mut members) = (client.kv(), client.cluster());
            let (put, removed, dropped) = tokio::join!(
                kv.put(with_timeout(put)),
                members.member_remove(with_timeout(MemberRemoveRequest { id })),
                tokio::time::timeout(TIMEOUT, client.put("dropped", "")),
            );
            ensure!(
                put.is_err() && removed.is_err() && dropped.is_err(),
                "it is not cut off"
            );
            // This follows the cancellations on their connection.
            client.maintenance().status(StatusRequest {}).await?;
            network.break_all();
            network.clear();

            // A member's proposals stay in order, so the earlier ones would be applied by now.
            cluster.put(follower, "later", "").await?;
            for key in ["timed out", "dropped"] {
                ensure!(
                    cluster.get(follower, key).await?.is_none(),
                    "the put {key:?} took effect"
                );
            }
            let listed = members.member_list(MemberListRequest::default()).await?;
            ensure!(
                listed.into_inner().members.len() == 3,
                "the removal took effect"
            );
        }
        Ok(())
    })
}

fn with_timeout<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(TIMEOUT);
    request
}
