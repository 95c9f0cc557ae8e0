//! Decides when a peer is taken for dead, which starts an election if it leads.
//!
//! A broken connection says little: a proxy that reloads resets all of them, and accepts new ones at
//! once. So a peer is suspected only when no connection with it is left and a new one fails, too.

use std::error::Error as _;
use std::io;

use super::link_error::LinkError;

/// Attempts in a row that must fail if none was refused. The first may have been hit by the same
/// reset as the old connection.
const FAILURES_MIN: u32 = 2;

/// The attempts to connect that have failed since the last one that succeeded.
#[derive(Debug, Default)]
pub(crate) struct FailedDials(u32);

impl FailedDials {
    /// Counts a failed attempt. Returns whether the peer is dead, unless it has another connection.
    pub(crate) fn add(&mut self, error: &LinkError) -> bool {
        self.0 = self.0.saturating_add(1);
        self.0 >= FAILURES_MIN || nobody_listens(error)
    }
}

fn nobody_listens(error: &LinkError) -> bool {
    let causes = std::iter::successors(error.source(), |cause| (*cause).source());
    let mut errors = causes.filter_map(|cause| cause.downcast_ref::<io::Error>());
    errors.any(|error| error.kind() == io::ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpSocket;

    use super::*;
    use crate::encryption::PeerDialer;
    use crate::received::ReceivedBytes;

    #[tokio::test]
    async fn a_refusal_counts_at_once_and_a_reset_the_second_time() {
        let mut failed = FailedDials::default();
        assert!(!failed.add(&LinkError::Closed));
        assert!(failed.add(&LinkError::Closed));

        let not_listening = TcpSocket::new_v4().unwrap();
        not_listening.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let url = format!("http://{}", not_listening.local_addr().unwrap());
        let dialer = PeerDialer::default();
        let (endpoint, connector) = dialer.endpoint(&url, ReceivedBytes::default()).unwrap();
        let refusal = endpoint
            .connect_with_connector(connector)
            .await
            .unwrap_err();
        assert!(FailedDials::default().add(&LinkError::Connect(url, refusal)));
    }
}
