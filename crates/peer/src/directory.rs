//! The other members, with the connections and outboxes of each.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use ferrod_config::MemberUrl;
use ferrod_node::{MemberId, PeerBody, PeerMessage, Refusal};
use ferrod_store::{ClusterLevel, Members};
use parking_lot::{Mutex, RwLock};
use tokio::sync::{Notify, mpsc, watch};
use tonic::transport::Channel;

use super::inbox::Inbox;
use super::kinds::PeerKinds;
use super::lane::Lane;
use super::objection::Objection;
use super::reverse_calls::{PendingSnapshot, ReverseCalls};
use super::route::Route;

/// Limit of peers when members are added that are not in the applied log: those known from joining
/// the cluster, and unknown callers, whose claims may be false.
const UNAPPLIED_MAX: usize = 16;

/// The other members of the cluster.
#[derive(Default)]
pub struct PeerDirectory {
    peers: RwLock<BTreeMap<MemberId, Arc<Peer>>>,
    /// Signals that a peer was added.
    changed: Notify,
    /// The level above which this member does not let the cluster rise.
    level_max: Option<ClusterLevel>,
    kinds: PeerKinds,
}

/// Another member.
pub struct Peer {
    pub(crate) id: MemberId,
    urls: Mutex<Urls>,
    /// Outgoing messages of each lane.
    routes: [Route; 2],
    /// The connection that this member has opened for raft, on which it also sends requests.
    channel: watch::Sender<Option<Channel>>,
    /// Sends requests to a peer that can only be reached over its own connection.
    reverse_calls: Mutex<Option<Arc<ReverseCalls>>>,
    /// Takes the frames for the stream of each lane that the peer reads, if it runs etcd.
    etcd_streams: [Mutex<Option<mpsc::Sender<Bytes>>>; 2],
    /// Held while a message is read that the peer has posted.
    pub(crate) posting: tokio::sync::Mutex<()>,
    /// The last reason for which it was refused.
    complaint: Mutex<String>,
    pub(crate) objection: Objection,
    /// Signals that a connection attempt is likely to succeed now.
    retries: [Notify; 2],
    /// Whether entries were dropped since the last report.
    lost: AtomicBool,
    /// Number of messages that were dropped since the last report.
    lost_count: AtomicU64,
    /// Numbers of forwarded batches of proposals that found the outbox full, since the last report.
    dropped_forwards: Mutex<Vec<u64>>,
    /// Limits of received messages that wait for the node, for each lane.
    inboxes: [Inbox; 2],
    /// Counts the connections that the peer has opened, for each lane. Only the end of the newest
    /// one matters.
    arrivals: [watch::Sender<u64>; 2],
    /// The last impossible message of the peer.
    impossible_message: watch::Sender<Option<Refusal>>,
    contact: Mutex<Contact>,
    /// The level that the peer has offered on its newest connection.
    offered_level: AtomicU32,
    /// Set when the peer was removed from the directory.
    gone: watch::Sender<bool>,
    /// The peer was removed from the cluster, and its connections will be closed.
    was_removed: AtomicBool,
}

/// Lets requests use a connection until this is dropped.
pub(crate) struct SharedChannel(watch::Sender<Option<Channel>>);

impl Drop for SharedChannel {
    fn drop(&mut self) {
        self.0.send_replace(None);
    }
}

struct Urls {
    list: Vec<String>,
    /// The one in the members file, which is ahead of the log while URLs change.
    listed: Option<String>,
    next: usize,
}

/// The open connections with a peer.
#[derive(Debug, Clone, Copy, Default)]
struct Contact {
    connections: u32,
    since: Option<Duration>,
}

/// The effect of a connection that opened or closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ActivityChange {
    /// This is the first connection.
    Active,
    /// This was the last connection.
    Inactive,
    /// There are other connections.
    None,
}

impl PeerDirectory {
    /// An empty directory of a member that keeps its cluster at this level or below.
    #[must_use]
    pub fn with_level_max(level_max: Option<ClusterLevel>) -> PeerDirectory {
        PeerDirectory {
            level_max,
            ..PeerDirectory::default()
        }
    }

    /// Begins with what is known about the programs of the members.
    #[must_use]
    pub fn with_kinds(self, kinds: PeerKinds) -> PeerDirectory {
        PeerDirectory { kinds, ..self }
    }

    /// The programs of the members.
    pub fn kinds(&self) -> &PeerKinds {
        &self.kinds
    }

    /// As [`Peer::offered_level`]. An etcd needs its level, and gets no connection below it.
    pub fn offer_of(&self, peer: &Peer) -> Option<ClusterLevel> {
        match self.kinds.is_etcd(peer.id) {
            true => Some(ClusterLevel::ETCD_PEERS),
            false => peer.offered_level(),
        }
    }

    /// The highest level to which this member agrees that the cluster is raised.
    pub fn offered_level(&self) -> ClusterLevel {
        self.level_max.map_or(ClusterLevel::SUPPORTED, |max| {
            max.clamp(ClusterLevel::FIRST, ClusterLevel::SUPPORTED)
        })
    }

    /// Returns the peer with this id.
    pub fn get(&self, id: MemberId) -> Option<Arc<Peer>> {
        self.peers.read().get(&id).cloned()
    }

    /// All peers.
    pub fn all(&self) -> Vec<Arc<Peer>> {
        self.peers.read().values().cloned().collect()
    }

    /// Waits until a peer may have been added.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// Adds a member that is not in the applied log yet. Returns `None` if there are too many
    /// peers.
    #[doc(hidden)]
    pub fn add(&self, id: MemberId, urls: &[String]) -> Option<Arc<Peer>> {
        let mut peers = self.peers.write();
        if let Some(peer) = peers.get(&id) {
            return Some(peer.clone());
        }
        if urls.is_empty() || peers.len() >= UNAPPLIED_MAX {
            return None;
        }
        let peer = Arc::new(Peer::new(id, urls.to_vec()));
        peers.insert(id, peer.clone());
        drop(peers);
        self.changed.notify_one();
        Some(peer)
    }

    /// Applies a change of the membership: adds new members and updates URLs. Removed members stay
    /// until [`PeerDirectory::remove`].
    pub(crate) fn update(&self, local: MemberId, members: &Members) -> DirectoryChanges {
        let mut changes = DirectoryChanges::default();
        let mut peers = self.peers.write();
        for member in members.present.values() {
            let id = MemberId(member.id);
            if id == local {
                continue;
            }
            match peers.get(&id) {
                Some(peer) if peer.set_urls(&member.peer_urls) => changes.moved.push(id),
                Some(_) => {}
                None => {
                    let peer = Arc::new(Peer::new(id, member.peer_urls.clone()));
                    peers.insert(id, peer);
                    changes.added.push(id);
                }
            }
        }
        for (id, peer) in peers.iter() {
            if members.removed.contains(&id.0) && !peer.was_removed.swap(true, Ordering::Relaxed) {
                changes.removed.push(*id);
            }
        }
        drop(peers);
        if !changes.added.is_empty() {
            self.changed.notify_one();
        }
        changes
    }

    /// Queues messages. Those to removed members are dropped.
    pub(crate) fn send(&self, messages: Vec<PeerMessage>) {
        let peers = self.peers.read();
        for message in messages {
            if let Some(peer) = peers.get(&message.to) {
                peer.send(message);
            }
        }
    }

    /// Removes a member and closes its connections.
    pub(crate) fn remove(&self, id: MemberId) {
        if let Some(peer) = self.peers.write().remove(&id) {
            peer.leave();
        }
        self.kinds.forget(id);
    }
}

/// The peers that an update has changed.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct DirectoryChanges {
    pub(crate) added: Vec<MemberId>,
    pub(crate) removed: Vec<MemberId>,
    pub(crate) moved: Vec<MemberId>,
}

impl Peer {
    fn new(id: MemberId, list: Vec<String>) -> Peer {
        Peer {
            id,
            urls: Mutex::new(Urls {
                list,
                listed: None,
                next: 0,
            }),
            routes: Lane::ALL.map(|lane| Route::new(lane.bytes_max())),
            channel: watch::Sender::new(None),
            reverse_calls: Mutex::default(),
            etcd_streams: Default::default(),
            posting: tokio::sync::Mutex::default(),
            complaint: Mutex::default(),
            objection: Objection::default(),
            retries: [Notify::new(), Notify::new()],
            lost: AtomicBool::new(false),
            lost_count: AtomicU64::new(0),
            dropped_forwards: Mutex::default(),
            inboxes: Lane::ALL.map(|lane| Inbox::new(lane.bytes_max())),
            arrivals: [watch::Sender::new(0), watch::Sender::new(0)],
            impossible_message: watch::Sender::new(None),
            contact: Mutex::default(),
            offered_level: AtomicU32::new(ClusterLevel::FIRST.0),
            gone: watch::Sender::new(false),
            was_removed: AtomicBool::new(false),
        }
    }

    /// The id of the member.
    pub fn id(&self) -> MemberId {
        self.id
    }

    /// The peer URLs of the member.
    pub fn urls(&self) -> Vec<String> {
        let urls = self.urls.lock();
        let listed = urls.listed.iter().filter(|url| !urls.list.contains(url));
        urls.list.iter().chain(listed).cloned().collect()
    }

    /// Sets the URL that the members file has for the member.
    #[doc(hidden)]
    pub fn set_listed_url(&self, url: Option<String>) {
        self.urls.lock().listed = url;
    }

    /// The time since which there is a connection; `None` if there is none.
    pub fn active_since(&self) -> Option<Duration> {
        self.contact.lock().since
    }

    /// The highest level to which the member agrees; `None` without a connection, because it may
    /// return with another program.
    pub fn offered_level(&self) -> Option<ClusterLevel> {
        self.active_since()?;
        Some(ClusterLevel(self.offered_level.load(Ordering::Acquire)))
    }

    /// Call this before the connection is counted.
    pub(crate) fn set_offered_level(&self, level: ClusterLevel) {
        self.offered_level.store(level.0, Ordering::Release);
    }

    /// Returns the next URL to try.
    pub(crate) fn next_url(&self) -> Option<String> {
        let all = self.urls();
        let mut urls = self.urls.lock();
        let url = all.get(urls.next % all.len().max(1)).cloned();
        urls.next = urls.next.wrapping_add(1);
        url
    }

    /// As [`Peer::next_url`], parsed.
    ///
    /// # Errors
    /// The reason, for the log.
    pub(crate) fn next_member_url(&self) -> Result<MemberUrl, String> {
        let url = self.next_url().ok_or("no URL is known")?;
        MemberUrl::parse(&url).map_err(|error| error.to_string())
    }

    /// Takes the frames for the stream of a lane, while the peer runs etcd and reads it.
    pub(crate) fn etcd_stream(&self, lane: Lane) -> Option<mpsc::Sender<Bytes>> {
        let stream = self.etcd_streams[lane as usize].lock();
        stream.clone().filter(|stream| !stream.is_closed())
    }

    /// Ends the stream that the peer has read so far.
    pub(crate) fn set_etcd_stream(&self, lane: Lane, stream: mpsc::Sender<Bytes>) {
        *self.etcd_streams[lane as usize].lock() = Some(stream);
    }

    /// Whether this reason to refuse the peer is another than the last one, and so worth logging.
    pub(crate) fn is_new_complaint(&self, reason: &str) -> bool {
        std::mem::replace(&mut *self.complaint.lock(), reason.to_owned()) != reason
    }

    /// Counts messages that have left the outbox, and could not be sent.
    pub(crate) fn note_lost(&self, count: u64) {
        self.lost_count.fetch_add(count, Ordering::Relaxed);
        self.lost.store(true, Ordering::Relaxed);
    }

    /// Returns whether the URLs have changed.
    fn set_urls(&self, list: &[String]) -> bool {
        let mut urls = self.urls.lock();
        let differ = urls.list != list;
        if differ {
            list.clone_into(&mut urls.list);
            drop(urls);
            self.retry_now();
        }
        differ
    }

    pub(crate) fn route(&self, lane: Lane) -> &Route {
        &self.routes[lane as usize]
    }

    /// Offers a connection for requests, to the URL at which the peer has accepted this member.
    pub(crate) fn share_channel(&self, channel: Channel) -> SharedChannel {
        self.channel.send_replace(Some(channel));
        SharedChannel(self.channel.clone())
    }

    /// That connection, while there is one.
    pub(crate) fn channel(&self) -> watch::Receiver<Option<Channel>> {
        self.channel.subscribe()
    }

    /// Sends requests to the peer, if only its own connections reach it.
    pub(crate) fn reverse_calls(&self) -> Option<Arc<ReverseCalls>> {
        let only_way = self.route(Lane::Urgent).is_theirs();
        only_way.then(|| self.reverse_calls.lock().clone())?
    }

    /// The snapshot that the peer should fetch.
    pub(crate) fn take_pending_snapshot(&self) -> Option<PendingSnapshot> {
        self.reverse_calls.lock().as_ref()?.take_snapshot()
    }

    pub(crate) fn set_reverse_calls(&self, calls: &Arc<ReverseCalls>) {
        *self.reverse_calls.lock() = Some(calls.clone());
    }

    /// Call this when the connection has ended. A newer one stays in use.
    pub(crate) fn forget_reverse_calls(&self, ended: &Arc<ReverseCalls>) {
        let mut calls = self.reverse_calls.lock();
        calls.take_if(|calls| Arc::ptr_eq(calls, ended));
    }

    /// Starts the next connection attempt now, because the peer is running or has new URLs.
    pub(crate) fn retry_now(&self) {
        self.retries.iter().for_each(Notify::notify_one);
    }

    pub(crate) async fn retry_requested(&self, lane: Lane) {
        self.retries[lane as usize].notified().await;
    }

    fn leave(&self) {
        self.gone.send_replace(true);
    }

    /// Whether the peer was removed, so that its connections must end.
    pub(crate) fn has_left(&self) -> bool {
        *self.gone.borrow()
    }

    /// Waits until the peer is removed.
    pub(crate) async fn gone(&self) {
        let mut gone = self.gone.subscribe();
        // This never fails, because `self` owns the sender.
        let _never = gone.wait_for(|gone| *gone).await;
    }

    /// Whether entries were dropped since the last call.
    pub(crate) fn take_lost(&self) -> bool {
        self.lost.swap(false, Ordering::Relaxed)
    }

    /// Number of messages that were dropped since the last call.
    pub(crate) fn take_lost_count(&self) -> u64 {
        self.lost_count.swap(0, Ordering::Relaxed)
    }

    /// Numbers of forwarded batches of proposals that were dropped since the last call, although
    /// there was a connection. A new connection would send them again.
    pub(crate) fn take_dropped_forwards(&self) -> Vec<u64> {
        std::mem::take(&mut *self.dropped_forwards.lock())
    }

    pub(crate) fn inbox(&self, lane: Lane) -> &Inbox {
        &self.inboxes[lane as usize]
    }

    /// Counts a connection that the peer has opened, and returns its number.
    pub(crate) fn arrived(&self, lane: Lane) -> u64 {
        let arrivals = &self.arrivals[lane as usize];
        arrivals.send_modify(|count| *count += 1);
        *arrivals.borrow()
    }

    /// Whether the peer has not opened a newer connection.
    pub(crate) fn is_newest(&self, lane: Lane, arrival: u64) -> bool {
        *self.arrivals[lane as usize].borrow() == arrival
    }

    /// Waits until the peer has opened a newer connection.
    pub(crate) async fn superseded(&self, lane: Lane, arrival: u64) {
        let mut arrivals = self.arrivals[lane as usize].subscribe();
        // This never fails, because `self` owns the sender.
        let _never = arrivals.wait_for(|count| *count != arrival).await;
    }

    /// The peer has sent an impossible message, so its connections must end.
    pub(crate) fn sent_impossible_message(&self, refusal: Refusal) {
        self.impossible_message.send_replace(Some(refusal));
    }

    /// Receives impossible messages that the peer sends from now on.
    pub(crate) fn impossible_messages(&self) -> watch::Receiver<Option<Refusal>> {
        let mut impossible_messages = self.impossible_message.subscribe();
        impossible_messages.mark_unchanged();
        impossible_messages
    }

    pub(crate) fn connected(&self, now: Duration) -> ActivityChange {
        let mut contact = self.contact.lock();
        contact.connections += 1;
        if contact.connections > 1 {
            return ActivityChange::None;
        }
        contact.since = Some(now);
        ActivityChange::Active
    }

    pub(crate) fn disconnected(&self) -> ActivityChange {
        let mut contact = self.contact.lock();
        contact.connections -= 1;
        if contact.connections > 0 {
            return ActivityChange::None;
        }
        contact.since = None;
        ActivityChange::Inactive
    }

    fn send(&self, message: PeerMessage) {
        let lane = Lane::of(&message.body);
        let forward = match &message.body {
            PeerBody::Propose(forward) => Some(forward.number),
            _ => None,
        };
        if self.route(lane).push(message) {
            return;
        }
        if self.route(lane).is_connected() {
            self.dropped_forwards.lock().extend(forward);
        }
        self.lost_count.fetch_add(1, Ordering::Relaxed);
        if lane == Lane::Bulk {
            self.lost.store(true, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use ferrod_store::Member;

    use super::*;

    fn members(present: &[(u64, &str)], removed: &[u64]) -> Members {
        let member = |(id, url): &(u64, &str)| {
            let member = Member {
                id: *id,
                peer_urls: vec![(*url).to_owned()],
                ..Member::default()
            };
            (*id, member)
        };
        Members {
            present: present.iter().map(member).collect(),
            removed: removed.iter().copied().collect(),
        }
    }

    #[test]
    fn it_applies_changes_of_the_membership() {
        let directory = PeerDirectory::default();
        let local = MemberId(1);
        let changes = directory.update(local, &members(&[(1, "a"), (2, "b"), (3, "c")], &[]));
        assert_eq!(changes.added, [MemberId(2), MemberId(3)]);
        let changes = directory.update(local, &members(&[(1, "a"), (2, "z")], &[3]));
        let expected = DirectoryChanges {
            added: vec![],
            removed: vec![MemberId(3)],
            moved: vec![MemberId(2)],
        };
        assert_eq!(changes, expected);
        assert_eq!(directory.get(MemberId(2)).unwrap().next_url().unwrap(), "z");
    }

    #[test]
    fn connections_with_a_removed_member_stay_open_at_first() {
        let directory = PeerDirectory::default();
        directory.update(MemberId(1), &members(&[(2, "b")], &[]));
        let removed = members(&[], &[2]);
        let changes = directory.update(MemberId(1), &removed);
        assert_eq!(changes.removed, [MemberId(2)]);
        let peer = directory.get(MemberId(2)).unwrap();
        assert!(!peer.has_left());
        assert_eq!(
            directory.update(MemberId(1), &removed),
            DirectoryChanges::default()
        );
        directory.remove(MemberId(2));
        assert!(peer.has_left() && directory.get(MemberId(2)).is_none());
    }

    #[test]
    fn members_that_are_not_applied_are_limited() {
        let directory = PeerDirectory::default();
        let urls = ["u".to_owned()];
        assert!(directory.add(MemberId(9), &[]).is_none());
        for id in 1..100 {
            let known = directory.add(MemberId(id), &urls).is_some();
            assert_eq!(known, id <= UNAPPLIED_MAX as u64);
        }
        directory.update(MemberId(200), &members(&[], &[1]));
        directory.remove(MemberId(1));
        assert!(directory.get(MemberId(1)).is_none());
        assert!(directory.get(MemberId(2)).is_some());
    }

    #[test]
    fn the_first_and_the_last_connection_matter() {
        let peer = Peer::new(MemberId(1), vec![]);
        let now = Duration::from_secs(3);
        assert_eq!(peer.connected(now), ActivityChange::Active);
        assert_eq!(peer.connected(now), ActivityChange::None);
        assert_eq!(peer.active_since(), Some(now));
        assert_eq!(peer.disconnected(), ActivityChange::None);
        assert_eq!(peer.disconnected(), ActivityChange::Inactive);
        assert_eq!(peer.active_since(), None);
    }
}
