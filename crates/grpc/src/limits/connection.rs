//! What one connection, and what all of them together, may take of a member's memory and time.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use crate::limits::unfinished::{UnfinishedOfConnection, UnfinishedRequests};
use crate::limits::unsent::{
    Headroom, SMALL_BYTES_MAX, UnsentOfMember, UnsentResponses, wait_for_permit,
};

/// Limit of the comparisons and operations in the long transactions of one connection. Each needs
/// some hundred bytes when it is decoded, and may have had two in the request.
pub(crate) const TXN_ELEMENTS_MAX: u32 = 1 << 17;

/// Limit of the HTTP requests that collect lists of keys at the same time.
const LISTINGS_MAX: u64 = 8;
/// A member with little memory collects one list for each of so many bytes, and at least two.
const MEMORY_PER_LISTING: u64 = 256 << 20;

/// Limit of the memory for the highly compressed requests of one connection.
const INFLATED_BYTES_MAX: usize = 64 << 20;

/// The limits that all connections share.
pub(crate) struct MemberLimits {
    unfinished: Arc<UnfinishedRequests>,
    /// The accounts of reads, of writes, and of all other responses.
    unsent: [Arc<UnsentOfMember>; 3],
    txn_elements: Arc<Semaphore>,
    listings: Arc<Semaphore>,
    lease_lists: Arc<Semaphore>,
    inflated_bytes: Arc<Semaphore>,
}

/// The limits of one connection, and the address of its client.
pub struct ConnectionLimits {
    /// The address of the client; `None` for a unix socket.
    pub(crate) remote: Option<SocketAddr>,
    /// The permit to hash or compare a password.
    pub(crate) passwords: Arc<Semaphore>,
    /// The requests that have not arrived completely.
    pub(crate) unfinished: Arc<UnfinishedOfConnection>,
    /// The large responses to reads, and the HTTP pages, that the client has not read yet.
    pub unsent: Arc<UnsentResponses>,
    /// The same for responses to writes.
    pub(crate) unsent_of_writes: Arc<UnsentResponses>,
    /// The same for events and all other responses.
    pub unsent_of_others: Arc<UnsentResponses>,
    /// A permit for each element of a long transaction.
    pub(crate) txn_elements: SharedPermits,
    /// The permit to collect a list of keys for an HTTP response, which counts only when it is whole.
    pub(crate) listings: SharedPermits,
    /// The same for a long list of leases, or of the keys of one. A listing may need it.
    pub(crate) lease_lists: SharedPermits,
    /// A permit for each byte of a request that had far fewer before it was decompressed.
    pub(crate) inflated_bytes: SharedPermits,
    /// Whether the connection sends a backup, and must let others run in between.
    pub sends_backup: Arc<AtomicBool>,
    /// Notified when a gRPC client is sent on to another member.
    pub sent_on: Notify,
}

/// How large a response to a read may be, given what clients have not read of earlier ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ResponseRoom {
    Nothing,
    Small,
    /// Enough for one of the largest values.
    OneValue,
    Any,
}

impl ResponseRoom {
    pub(crate) fn bytes(self) -> u64 {
        match self {
            ResponseRoom::Nothing => 0,
            ResponseRoom::Small => SMALL_BYTES_MAX as u64,
            ResponseRoom::OneValue => 2 << 20,
            ResponseRoom::Any => u64::MAX,
        }
    }

    /// What to wait for if this was not enough.
    pub(crate) fn larger(self) -> ResponseRoom {
        match self {
            ResponseRoom::Nothing => ResponseRoom::Small,
            ResponseRoom::Small => ResponseRoom::OneValue,
            ResponseRoom::OneValue | ResponseRoom::Any => ResponseRoom::Any,
        }
    }
}

/// Permits of the member, of which one connection gets only a part.
pub(crate) struct SharedPermits {
    of_connection: Arc<Semaphore>,
    of_member: Arc<Semaphore>,
    unsent: [Arc<UnsentOfMember>; 3],
}

/// Permits that are in use until this is dropped.
pub(crate) type HeldPermits = [OwnedSemaphorePermit; 2];

impl SharedPermits {
    /// Waits for so many permits, which must be no more than a connection has.
    pub(crate) async fn acquire(&self, count: u32) -> HeldPermits {
        let own = self.of_connection.clone().acquire_many_owned(count).await;
        let shared = self.of_member.clone().acquire_many_owned(count);
        let shared = wait_for_permit(&self.unsent, shared).await;
        [own, shared].map(|permits| permits.expect("the semaphores are never closed"))
    }

    /// Takes so many permits, if they are free.
    fn try_acquire(&self, count: u32) -> Option<HeldPermits> {
        let [own, shared] = [&self.of_connection, &self.of_member]
            .map(|semaphore| semaphore.clone().try_acquire_many_owned(count).ok());
        Some([own?, shared?])
    }
}

/// A decompressed request, which counts as long as any part of it is in use.
struct Inflated {
    message: Bytes,
    _permits: HeldPermits,
}

impl AsRef<[u8]> for Inflated {
    fn as_ref(&self) -> &[u8] {
        &self.message
    }
}

impl MemberLimits {
    /// For a member with so many runtimes.
    pub(crate) fn new(runtimes: usize) -> MemberLimits {
        let memory = ferrod_env::process::memory_limit();
        let listings = memory.map_or(LISTINGS_MAX, |bytes| bytes / MEMORY_PER_LISTING);
        MemberLimits {
            unfinished: Arc::new(UnfinishedRequests::new(runtimes, memory)),
            unsent: std::array::from_fn(|_| UnsentOfMember::new(memory)),
            // Two connections that do not read their responses leave room for the others.
            txn_elements: Arc::new(Semaphore::new(3 * TXN_ELEMENTS_MAX as usize)),
            listings: Arc::new(Semaphore::new(listings.clamp(2, LISTINGS_MAX) as usize)),
            lease_lists: Arc::new(Semaphore::new(listings.clamp(2, LISTINGS_MAX) as usize)),
            inflated_bytes: Arc::new(Semaphore::new(2 * INFLATED_BYTES_MAX)),
        }
    }
}

impl ConnectionLimits {
    pub(crate) fn new(remote: Option<SocketAddr>, member: &MemberLimits) -> ConnectionLimits {
        let [unsent, unsent_of_writes, unsent_of_others] = member
            .unsent
            .each_ref()
            .map(|all| UnsentResponses::new(all, remote.map(|it| it.ip())));
        let permits = |of_connection, of_member: &Arc<Semaphore>| SharedPermits {
            of_connection: Arc::new(Semaphore::new(of_connection)),
            of_member: of_member.clone(),
            unsent: member.unsent.clone(),
        };
        ConnectionLimits {
            remote,
            passwords: Arc::new(Semaphore::new(1)),
            unfinished: Arc::new(UnfinishedOfConnection::new(member.unfinished.clone())),
            unsent,
            unsent_of_writes,
            unsent_of_others,
            txn_elements: permits(TXN_ELEMENTS_MAX as usize, &member.txn_elements),
            listings: permits(1, &member.listings),
            lease_lists: permits(1, &member.lease_lists),
            inflated_bytes: permits(INFLATED_BYTES_MAX, &member.inflated_bytes),
            sends_backup: Arc::default(),
            sent_on: Notify::new(),
        }
    }

    /// Lets the responses count for a user, and not for the address.
    pub(crate) fn name_caller(&self, name: &str) {
        for account in [&self.unsent, &self.unsent_of_writes, &self.unsent_of_others] {
            account.name_caller(name);
        }
    }

    pub(crate) fn response_room(&self) -> ResponseRoom {
        if !self.unsent_of_others.has_room(Headroom::Little) {
            ResponseRoom::Nothing
        } else if self.unsent.has_room(Headroom::Much) {
            ResponseRoom::Any
        } else if self.unsent.has_room(Headroom::OneValue) {
            ResponseRoom::OneValue
        } else {
            ResponseRoom::Small
        }
    }

    /// Waits until clients have read enough for so much room. Other reads may take it again.
    pub(crate) async fn wait_for_room(&self, room: ResponseRoom) {
        self.unsent_of_others.room(Headroom::Little).await;
        match room {
            ResponseRoom::Nothing | ResponseRoom::Small => {}
            ResponseRoom::OneValue => self.unsent.room(Headroom::OneValue).await,
            ResponseRoom::Any => self.unsent.room(Headroom::Much).await,
        }
    }

    /// Counts a decompressed message, if that has made it much longer. Returns `None` if there are too
    /// many.
    pub(crate) fn count_inflated(&self, message: Bytes, packed_bytes: usize) -> Option<Bytes> {
        const USUAL_RATIO_MAX: usize = 16;
        if message.len() <= USUAL_RATIO_MAX * packed_bytes {
            return Some(message);
        }
        let _permits = self
            .inflated_bytes
            .try_acquire(message.len().min(INFLATED_BYTES_MAX) as u32)?;
        Some(Bytes::from_owner(Inflated { message, _permits }))
    }

    /// Waits until the connection must be closed, because its client hardly reads.
    pub async fn stalled(&self) {
        let bytes = tokio::select! {
            biased;
            bytes = self.unsent.stalled() => bytes,
            bytes = self.unsent_of_writes.stalled() => bytes,
            bytes = self.unsent_of_others.stalled() => bytes,
        };
        tracing::warn!(
            "remote-addr" = self.remote.map(|address| address.to_string()),
            "unread-bytes" = bytes,
            "closing a connection whose client does not read its responses; others need the memory"
        );
    }
}
