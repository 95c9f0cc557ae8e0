//! Decides when a peer is taken for dead, which starts an election if it leads.
//!
//! A broken connection says little: a proxy that reloads resets all of them, and accepts new ones at
//! once. So a peer is suspected only when no connection with it is left and a new one fails, too.

use std::error::Error as _;
use std::io;
use std::time::Duration;

use super::link_error::LinkError;

/// Attempts in a row that must fail if none was refused. The first may have been hit by the same
/// reset as the old connection.
const FAILURES_MIN: u32 = 2;

/// Attempts in a row after which a peer that is still connected cannot be dialled at all. They take
/// a third of a second or more, and the connections of a dead process close within milliseconds.
const ONE_WAY_FAILURES_MIN: u32 = 6;

/// The attempts to connect that have failed since the last one that succeeded.
#[derive(Debug, Default)]
pub(crate) struct FailedDials {
    count: u32,
    /// Whether the peer works only over the connections that it opens itself.
    is_one_way: bool,
}

impl FailedDials {
    /// Counts a failed attempt. If it is a reason to suspect the peer, returns how long that must
    /// wait: a peer that could never be dialled gets `patience` to connect again by itself.
    pub(crate) fn add(
        &mut self,
        error: &LinkError,
        is_connected: bool,
        patience: Duration,
    ) -> Option<Duration> {
        self.count = self.count.saturating_add(1);
        if is_connected {
            self.is_one_way |= self.count >= ONE_WAY_FAILURES_MIN;
            return None;
        }
        if std::mem::take(&mut self.is_one_way) {
            return Some(patience);
        }
        (self.count >= FAILURES_MIN || is_refused(error)).then_some(Duration::ZERO)
    }
}

fn is_refused(error: &LinkError) -> bool {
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

    const PATIENCE: Duration = Duration::from_secs(1);
    const AT_ONCE: Option<Duration> = Some(Duration::ZERO);

    #[test]
    fn a_peer_that_cannot_be_dialled_gets_time_to_connect_again() {
        let mut failed = FailedDials::default();
        for _ in 0..ONE_WAY_FAILURES_MIN {
            assert_eq!(failed.add(&LinkError::Closed, true, PATIENCE), None);
        }
        assert_eq!(
            failed.add(&LinkError::Closed, false, PATIENCE),
            Some(PATIENCE)
        );
    }

    #[tokio::test]
    async fn a_refusal_counts_at_once_and_a_reset_the_second_time() {
        let mut failed = FailedDials::default();
        assert_eq!(failed.add(&LinkError::Closed, false, PATIENCE), None);
        assert_eq!(failed.add(&LinkError::Closed, false, PATIENCE), AT_ONCE);

        let not_listening = TcpSocket::new_v4().unwrap();
        not_listening.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let url = format!("http://{}", not_listening.local_addr().unwrap());
        let dialer = PeerDialer::default();
        let (endpoint, connector) = dialer.endpoint(&url, ReceivedBytes::default()).unwrap();
        let refusal = endpoint
            .connect_with_connector(connector)
            .await
            .unwrap_err();
        let refusal = LinkError::Connect(url, refusal.into());
        assert_eq!(
            FailedDials::default().add(&refusal, false, PATIENCE),
            AT_ONCE
        );
    }
}
