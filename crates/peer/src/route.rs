//! Chooses the connection for messages to a peer, on each lane: the one that this member has opened
//! or, while there is none, the newest one that the peer has opened. So a member that cannot be
//! reached from outside still works.

use std::collections::BTreeSet;

use bytes::Bytes;
use ferrod_node::PeerMessage;
use tokio::sync::watch;

use super::outbox::Outbox;

/// The outbox for a peer on one lane, and the connection that empties it.
pub(crate) struct Route {
    outbox: Outbox,
    connections: watch::Sender<Connections>,
}

/// The connections that could carry messages.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Connections {
    /// Whether this member has an open connection.
    own: bool,
    /// The number of the newest open connection of the peer that accepts messages.
    theirs: Option<u64>,
}

impl Connections {
    fn is_any(self) -> bool {
        self.own || self.theirs.is_some()
    }

    fn are_theirs(self, arrival: u64) -> bool {
        !self.own && self.theirs == Some(arrival)
    }
}

impl Route {
    /// A route without a connection, whose outbox holds up to `bytes_max` bytes and one message
    /// more.
    pub(crate) fn new(bytes_max: usize) -> Route {
        Route {
            outbox: Outbox::new(bytes_max),
            connections: watch::Sender::default(),
        }
    }

    /// Queues a message. Returns false if it was dropped, because there is no connection or the
    /// outbox is full.
    pub(crate) fn push(&self, message: PeerMessage) -> bool {
        self.outbox.push(message)
    }

    /// Takes back forwarded proposals that still wait.
    pub(crate) fn withdraw(&self, payloads: &BTreeSet<&Bytes>) {
        self.outbox.withdraw(payloads);
    }

    /// The peer has accepted the connection of this member.
    pub(crate) fn own_opened(&self) {
        self.change(|connections| connections.own = true);
    }

    /// The connection of this member has ended, if there was one.
    pub(crate) fn own_closed(&self) {
        self.change(|connections| connections.own = false);
    }

    /// The peer has opened a connection that also accepts messages. Returns whether messages on an
    /// older one may be lost.
    pub(crate) fn theirs_opened(&self, arrival: u64) -> bool {
        self.change(|connections| connections.theirs = connections.theirs.max(Some(arrival)))
    }

    /// A connection of the peer has ended. Returns whether messages on it may be lost.
    pub(crate) fn theirs_closed(&self, arrival: u64) -> bool {
        self.change(|connections| {
            connections.theirs.take_if(|theirs| *theirs == arrival);
        })
    }

    /// Whether a connection carries messages, so that only a full outbox drops them.
    pub(crate) fn is_connected(&self) -> bool {
        self.connections.borrow().is_any()
    }

    /// Whether the peer can only be reached over its own connection.
    pub(crate) fn is_theirs(&self) -> bool {
        let connections = *self.connections.borrow();
        !connections.own && connections.theirs.is_some()
    }

    /// Changes the set of connections. When the connection in use ends, the outbox is cleared,
    /// because messages on the way are lost too. Returns whether this happened; raft must then be
    /// told, so that it sends again what still matters.
    fn change(&self, change: impl FnOnce(&mut Connections)) -> bool {
        let mut lost = false;
        self.connections.send_if_modified(|connections| {
            let before = *connections;
            change(connections);
            lost = (before.own && !connections.own)
                || (!before.own && before.theirs.is_some() && before.theirs != connections.theirs);
            if lost {
                self.outbox.close();
            }
            if connections.is_any() {
                self.outbox.open();
            }
            before != *connections
        });
        lost
    }

    /// Waits for messages, and takes up to `bytes_max` bytes of them but at least one. For the
    /// connection of this member.
    pub(crate) async fn take(&self, bytes_max: usize) -> Vec<PeerMessage> {
        self.outbox.take(bytes_max).await
    }

    /// As [`Route::take`], for a connection of the peer. Also waits until this connection is in
    /// use.
    pub(crate) async fn take_for(&self, arrival: u64, bytes_max: usize) -> Vec<PeerMessage> {
        loop {
            self.wait(|connections| connections.are_theirs(arrival))
                .await;
            tokio::select! {
                biased;
                () = self.wait(|connections| !connections.are_theirs(arrival)) => {}
                messages = self.outbox.take(bytes_max) => return messages,
            }
        }
    }

    async fn wait(&self, until: impl Fn(&Connections) -> bool) {
        let mut connections = self.connections.subscribe();
        // This never fails, because `self` owns the sender.
        drop(connections.wait_for(until).await);
    }
}

#[cfg(test)]
mod tests {
    use ferrod_node::{MemberId, PeerBody, Term};

    use super::*;

    fn message(term: u64) -> PeerMessage {
        PeerMessage {
            from: MemberId(1),
            to: MemberId(2),
            term: Term(term),
            body: PeerBody::TimeoutNow,
        }
    }

    async fn takes(taking: impl Future<Output = Vec<PeerMessage>>) -> Option<u64> {
        tokio::select! {
            biased;
            messages = taking => messages.first().map(|message| message.term.0),
            () = tokio::task::yield_now() => None,
        }
    }

    #[tokio::test]
    async fn a_connection_of_the_peer_is_used_while_there_is_no_own_one() {
        let route = Route::new(1000);
        assert!(!route.push(message(1)), "nothing carries it");
        assert!(!route.theirs_opened(1));
        assert!(route.is_theirs());
        assert!(route.push(message(2)));
        assert_eq!(takes(route.take_for(1, 1000)).await, Some(2));

        route.own_opened();
        assert!(!route.is_theirs());
        assert!(route.push(message(3)));
        assert_eq!(takes(route.take_for(1, 1000)).await, None);
        assert_eq!(takes(route.take(1000)).await, Some(3));
        assert!(!route.theirs_closed(1), "it carried nothing");
        route.own_closed();
        assert!(!route.push(message(4)));
    }

    #[tokio::test]
    async fn only_the_newest_connection_of_the_peer_is_used() {
        let route = Route::new(1000);
        assert!(!route.theirs_opened(1));
        assert!(route.push(message(1)));
        assert!(
            route.theirs_opened(2),
            "what waited for the old one is lost"
        );
        assert!(route.push(message(2)));
        assert_eq!(takes(route.take_for(1, 1000)).await, None);
        assert_eq!(takes(route.take_for(2, 1000)).await, Some(2));
        assert!(!route.theirs_closed(1));
        assert!(route.push(message(3)));
        assert!(route.theirs_closed(2));
        assert!(!route.push(message(4)));
    }
}
