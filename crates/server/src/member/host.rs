//! What a member runs in: who learns that it is ready, and who stops it.

use ferrod_config::Config;
use ferrod_grpc::EtcdService;
use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use tokio::sync::{oneshot, watch};

use super::signals::{Signal, Signals};
use super::{announce, supervisor};
use crate::error::Error;

/// What a member runs in.
pub(super) enum Host {
    /// A process of its own, which ends with it.
    Process,
    /// Another program.
    Program {
        ready: Option<oneshot::Sender<EtcdService>>,
        /// Its sender is dropped to stop the member.
        stop: watch::Receiver<()>,
    },
}

impl Host {
    /// Waits until the program stops the member. In a process of its own, a signal ends a member
    /// whose log does not run yet by ending the process.
    pub(super) fn abandoned(&self) -> LocalBoxFuture<'static, ()> {
        match self {
            Host::Process => std::future::pending().boxed_local(),
            Host::Program { stop, .. } => {
                let mut stop = stop.clone();
                async move { drop(stop.changed().await) }.boxed_local()
            }
        }
    }

    /// Waits for a request to stop, and returns the signal if it was one. From now on, signals do not
    /// end a process of the member's own.
    ///
    /// # Errors
    /// If signals cannot be received.
    pub(super) fn stop_requested(&self) -> Result<LocalBoxFuture<'static, Option<Signal>>, Error> {
        Ok(match self {
            Host::Process => {
                let mut signals = Signals::new()?;
                async move { Some(signals.next().await) }.boxed_local()
            }
            Host::Program { .. } => self.abandoned().map(|()| None).boxed_local(),
        })
    }

    /// Tells that the member serves clients.
    pub(super) fn ready(&mut self, config: &Config, service: EtcdService) {
        match self {
            Host::Process => {
                announce::invite(config);
                supervisor::ready();
            }
            Host::Program { ready, .. } => {
                // If the program does not wait any more, the member is about to stop.
                let _gone = ready.take().map(|ready| ready.send(service));
            }
        }
    }
}
