//! What a member runs in: who learns that it is ready, and who stops it.

use ferrod_config::Config;
use ferrod_grpc::EtcdService;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, LocalBoxFuture, Shared};
use tokio::sync::{oneshot, watch};

use super::signals::{Signal, Signals};
use super::{Ended, announce, supervisor};
use crate::error::Error;

/// What a member runs in.
pub(super) enum Host {
    /// A process of its own, which ends with it. It has the first signal, once these are caught.
    Process(Option<Shared<BoxFuture<'static, Signal>>>),
    /// Another program.
    Program {
        ready: Option<oneshot::Sender<EtcdService>>,
        /// Its sender is dropped to stop the member.
        stop: watch::Receiver<()>,
    },
}

impl Host {
    pub(super) fn is_process(&self) -> bool {
        matches!(self, Host::Process(_))
    }

    /// From now on, a signal does not end a process of the member's own, but requests a stop. One that
    /// arrives between two runs is kept.
    ///
    /// # Errors
    /// If signals cannot be received.
    pub(super) fn catch_signals(&mut self) -> Result<(), Error> {
        if let Host::Process(first @ None) = self {
            let mut signals = Signals::new()?;
            *first = Some(async move { signals.next().await }.boxed().shared());
        }
        Ok(())
    }

    /// Waits for a request to stop. `None` is that of a program.
    pub(super) fn stop_requested(&self) -> LocalBoxFuture<'static, Option<Ended>> {
        match self {
            Host::Process(None) => std::future::pending().boxed_local(),
            Host::Process(Some(first)) => first
                .clone()
                .map(|signal| Some(Ended::Signal(signal)))
                .boxed_local(),
            Host::Program { stop, .. } => {
                let mut stop = stop.clone();
                async move { stop.changed().map(|_| None).await }.boxed_local()
            }
        }
    }

    /// Checks that another run may follow.
    ///
    /// # Errors
    /// If a program has the service of the run that has ended.
    pub(super) fn check_restart(&self) -> Result<(), Error> {
        match self {
            Host::Program { ready: None, .. } => Err(Error::Fatal(
                "the member was removed, or chosen by `ferroctl cluster recover`: start it again"
                    .to_owned(),
            )),
            _ => Ok(()),
        }
    }

    /// Tells that the member serves clients.
    pub(super) fn ready(&mut self, config: &Config, service: EtcdService) {
        match self {
            Host::Process(_) => {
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
