//! A member inside another program.

use ferrod_config::Config;
use ferrod_grpc::EtcdService;
use tokio::sync::{oneshot, watch};

use super::host::Host;
use super::{JoinByDiscovery, run_in};
use crate::error::Error;

const NO_DISCOVERY: JoinByDiscovery = |_service, _member, _urls| {
    Box::pin(async { Err("an embedded member cannot use a discovery service".into()) })
};

/// A member that runs on threads of its own in this process.
///
/// It listens on the addresses of its configuration, as with [`run`](crate::run). Signals, the limit
/// of open files and the log, which is `tracing`'s, are left to the program. When this is dropped,
/// the member stops in the background.
#[derive(Debug)]
pub struct EmbeddedMember {
    service: EtcdService,
    /// The member stops when this is dropped.
    running: watch::Sender<()>,
    ended: oneshot::Receiver<Result<(), Error>>,
}

impl EmbeddedMember {
    /// Starts a member, and waits until it serves clients. That needs a majority of its cluster.
    /// Dropping the future stops the member.
    ///
    /// # Errors
    /// Why the member could not start.
    pub async fn start(config: Config) -> Result<EmbeddedMember, Error> {
        let (running, stop) = watch::channel(());
        let (ready, service) = oneshot::channel();
        let (end, ended) = oneshot::channel();
        let host = Host::Program {
            ready: Some(ready),
            stop,
        };
        let thread = std::thread::Builder::new().name("member".to_owned());
        let started = thread.spawn(move || {
            // The program may not wait any more.
            let _gone = end.send(run_in(host, &config, NO_DISCOVERY, || ()).map(drop));
        });
        started.map_err(|source| Error::system("start a thread", source))?;
        match service.await {
            Ok(service) => Ok(EmbeddedMember {
                service,
                running,
                ended,
            }),
            Err(_) => {
                outcome(ended).await?;
                let removed = "the member has been permanently removed from the cluster";
                Err(Error::Start(removed.to_owned()))
            }
        }
    }

    /// The gRPC API of this member.
    #[must_use]
    pub fn service(&self) -> EtcdService {
        self.service.clone()
    }

    /// Completes the running calls, writes all data, and releases the data directory. A running
    /// defragmentation is completed first.
    ///
    /// # Errors
    /// The error that has stopped the member before, or that of the log or the database.
    pub async fn stop(self) -> Result<(), Error> {
        drop(self.running);
        outcome(self.ended).await
    }
}

async fn outcome(ended: oneshot::Receiver<Result<(), Error>>) -> Result<(), Error> {
    let panicked = |_| Error::Fatal("the member has panicked".to_owned());
    ended.await.map_err(panicked)?
}
