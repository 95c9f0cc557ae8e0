//! Limits the memory of responses that clients request but do not read.
//!
//! A response stays in memory until its connection has sent all of it, which depends on the client.
//! So a connection with too many such bytes must read some of them before it gets further responses.
//!
//! The member has a limit for all connections together. Each counts towards it with at most its own
//! limit, so that a single huge response holds up no other client. While that limit is exceeded, the large
//! responses of callers above their share wait, and connections that hardly read are closed to make room.
//!
//! There are three accounts of each kind, so that a client which is receiving a long list still gets
//! its events and the responses to its writes. The rows that writes return are read when the entry is
//! applied, which cannot wait, so a write waits for room before it is proposed.

use std::collections::HashMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::atomic::{AtomicIsize, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ferrod_replica::ResponseMeter;
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::callers::octets;

/// Limit of an account of one connection, unless the member has little memory.
const BYTES_MAX: usize = 64 << 20;
/// The limit of an account of the member is one of so many parts of its memory.
const MEMORY_PARTS: u64 = 8;
/// That limit if the memory is not known.
const MEMBER_BYTES_DEFAULT: usize = 2 * BYTES_MAX;
/// That limit however little memory there is.
const MEMBER_BYTES_MIN: usize = 16 << 20;
/// A connection with less is taken for one that reads what it gets.
const IDLE_BYTES_MAX: usize = 64 << 10;
/// Smaller responses are not counted: their calls need about as much memory in any case.
const COUNTED_BYTES_MIN: usize = 4 << 10;
/// Reads and writes get a smaller response also if their account has no room.
pub(crate) const SMALL_BYTES_MAX: usize = 16 << 10;
/// While the member has no room, a connection must send a part of its responses in this time.
const PATIENCE: Duration = Duration::from_secs(2);
/// That part is one of so many.
const PARTS: usize = 64;

/// One account of all connections together.
#[derive(Debug)]
pub(crate) struct UnsentOfMember {
    bytes_max: isize,
    /// The limit of one connection. It takes at least three to exceed that of the member.
    connection_bytes_max: usize,
    /// Number of responses that wait for room.
    waiting: AtomicUsize,
    /// Number of requests that have long waited for a permit, which a response that waits may hold.
    starved: AtomicUsize,
    /// Two threads may change it in another order than the account of a connection, so it can be
    /// negative for a moment.
    bytes: AtomicIsize,
    /// The same if each caller counts as one connection.
    of_callers: AtomicIsize,
    callers: Mutex<HashMap<Vec<u8>, Weak<AtomicIsize>>>,
    has_room_again: Notify,
}

/// One account of one connection.
#[derive(Debug)]
pub struct UnsentResponses {
    of_member: Arc<UnsentOfMember>,
    /// That of its first user, or else of its address.
    of_caller: OnceLock<Arc<AtomicIsize>>,
    address: Option<IpAddr>,
    bytes: AtomicUsize,
    /// All bytes that were sent so far. It may wrap around.
    sent_bytes: AtomicUsize,
    has_shrunk: Notify,
    is_not_idle: Notify,
}

/// Counts a response until it is sent, or its call is cancelled.
#[derive(Debug)]
pub struct UnsentResponse {
    of: Arc<UnsentResponses>,
    bytes: AtomicUsize,
}

/// What a response may need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Headroom {
    /// Any size.
    Much,
    /// About what the socket of a connection holds anyway. An idle connection always has that.
    Little,
    /// The longest value. An idle connection has that until the member is far above its limit.
    OneValue,
}

/// Counts something that waits, until this is dropped.
struct CountedWait<'m>(&'m AtomicUsize);

impl CountedWait<'_> {
    fn begin(counter: &AtomicUsize) -> CountedWait<'_> {
        counter.fetch_add(1, Ordering::Relaxed);
        CountedWait(counter)
    }
}

impl Drop for CountedWait<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Waits for a permit of the member. Its holder may itself wait for a client to read, so if that
/// takes long, connections that hardly read are closed.
pub(crate) async fn wait_for_permit<P>(
    accounts: &[Arc<UnsentOfMember>; 3],
    permit: impl Future<Output = P>,
) -> P {
    let mut permit = pin!(permit);
    if let Ok(permit) = tokio::time::timeout(PATIENCE, &mut permit).await {
        return permit;
    }
    let accounts = accounts.each_ref();
    let _starved = accounts.map(|account| CountedWait::begin(&account.starved));
    permit.await
}

impl UnsentOfMember {
    /// For a member that may use this much memory, if that is known.
    pub(crate) fn new(memory: Option<u64>) -> Arc<UnsentOfMember> {
        let share = |memory| usize::try_from(memory / MEMORY_PARTS).unwrap_or(usize::MAX);
        let bytes_max = memory.map_or(MEMBER_BYTES_DEFAULT, share);
        let bytes_max = bytes_max.clamp(MEMBER_BYTES_MIN, isize::MAX.cast_unsigned());
        Arc::new(UnsentOfMember {
            bytes_max: bytes_max.cast_signed(),
            connection_bytes_max: BYTES_MAX.min(bytes_max / 2),
            waiting: AtomicUsize::new(0),
            starved: AtomicUsize::new(0),
            bytes: AtomicIsize::new(0),
            of_callers: AtomicIsize::new(0),
            callers: Mutex::default(),
            has_room_again: Notify::new(),
        })
    }

    fn needs_room(&self) -> bool {
        let is_counted = |counter: &AtomicUsize| counter.load(Ordering::Relaxed) > 0;
        self.is_exceeded() && is_counted(&self.waiting) || is_counted(&self.starved)
    }

    fn is_exceeded(&self) -> bool {
        self.bytes.load(Ordering::Relaxed) > self.bytes_max
    }

    /// A caller with no more need not wait for one or two others.
    fn share(&self) -> isize {
        self.bytes_max / 4
    }

    /// The limit for idle connections, of which there may be any number.
    fn ceiling(&self) -> isize {
        self.bytes_max.saturating_add(self.bytes_max / 2)
    }

    /// The same for callers within their share.
    fn bytes_at_most(&self) -> isize {
        self.ceiling().saturating_add(self.bytes_max)
    }

    fn caller(&self, name: &[u8]) -> Arc<AtomicIsize> {
        let mut callers = self.callers.lock();
        if callers.len() == callers.capacity() {
            callers.retain(|_, account| account.strong_count() > 0);
        }
        let known = callers.entry(name.to_vec()).or_default();
        let account = known.upgrade().unwrap_or_default();
        *known = Arc::downgrade(&account);
        account
    }

    /// Notes that the account of a connection has changed.
    fn change(&self, caller: &AtomicIsize, before: usize, after: usize) {
        let max = self.connection_bytes_max.cast_signed();
        let add = |account: &AtomicIsize, [before, after]: [isize; 2]| {
            let change = after.min(max) - before.min(max);
            let total = account.fetch_add(change, Ordering::Relaxed);
            [total, total + change]
        };
        let of_connection = [before, after].map(usize::cast_signed);
        let (of_all, of_caller) = (add(&self.bytes, of_connection), add(caller, of_connection));
        let of_callers = add(&self.of_callers, of_caller);
        let falls_to = |[before, after]: [isize; 2], limits: &[isize]| {
            limits.iter().any(|limit| (after..before).contains(limit))
        };
        if falls_to(of_caller, &[self.share()])
            || falls_to(of_all, &[self.bytes_max, self.ceiling()])
            || falls_to(of_callers, &[self.bytes_max, self.bytes_at_most()])
        {
            self.has_room_again.notify_waiters();
        }
    }
}

impl UnsentResponses {
    /// The account of a new connection.
    pub(crate) fn new(
        of_member: &Arc<UnsentOfMember>,
        address: Option<IpAddr>,
    ) -> Arc<UnsentResponses> {
        Arc::new(UnsentResponses {
            of_member: of_member.clone(),
            of_caller: OnceLock::new(),
            address,
            bytes: AtomicUsize::new(0),
            sent_bytes: AtomicUsize::new(0),
            has_shrunk: Notify::new(),
            is_not_idle: Notify::new(),
        })
    }

    /// Lets the connection count for this user, unless it counts for a caller already.
    pub(crate) fn name_caller(&self, name: &str) {
        self.of_caller
            .get_or_init(|| self.of_member.caller(name.as_bytes()));
    }

    fn caller(&self) -> &AtomicIsize {
        self.of_caller
            .get_or_init(|| self.of_member.caller(&octets(self.address)))
    }

    /// Waits until clients have read enough of earlier responses.
    pub async fn room(&self, room: Headroom) {
        while !self.has_room(room) {
            // These are created first, so that no notification is missed.
            let here = self.has_shrunk.notified();
            let elsewhere = self.of_member.has_room_again.notified();
            if self.has_room(room) {
                return;
            }
            let _waiting = CountedWait::begin(&self.of_member.waiting);
            tokio::select! {
                () = here => {}
                () = elsewhere => {}
            }
        }
    }

    /// Whether the client may get another response.
    pub(crate) fn has_room(&self, room: Headroom) -> bool {
        let (bytes, member) = (self.bytes(), &self.of_member);
        let (of_all_max, of_callers_max) = match room {
            Headroom::Little if bytes < IDLE_BYTES_MAX => return true,
            Headroom::OneValue if bytes < IDLE_BYTES_MAX => {
                (member.ceiling(), member.bytes_at_most())
            }
            _ => (member.bytes_max, member.bytes_max),
        };
        let fits = |account: &AtomicIsize, max| account.load(Ordering::Relaxed) <= max;
        let is_within_share =
            || fits(self.caller(), member.share()) && fits(&member.of_callers, of_callers_max);
        bytes < member.connection_bytes_max
            && (fits(&member.bytes, of_all_max) || is_within_share())
    }

    /// Waits until the connection must be closed, because the member needs the room of responses
    /// that its client hardly reads. Returns their size.
    pub(crate) async fn stalled(&self) -> usize {
        loop {
            while self.bytes() < IDLE_BYTES_MAX {
                self.is_not_idle.notified().await;
            }
            let (before, sent_before) = (self.bytes(), self.sent_bytes.load(Ordering::Relaxed));
            tokio::time::sleep(PATIENCE).await;
            let sent = self
                .sent_bytes
                .load(Ordering::Relaxed)
                .wrapping_sub(sent_before);
            let bytes_max = self.of_member.connection_bytes_max;
            let waiting = self.bytes().min(before).min(bytes_max);
            if waiting >= IDLE_BYTES_MAX && sent < waiting / PARTS && self.of_member.needs_room() {
                return self.bytes();
            }
        }
    }

    /// Counts a response of `bytes` until the returned value is dropped. Each of its parts keeps it.
    pub fn add(self: &Arc<Self>, bytes: usize) -> Option<Arc<UnsentResponse>> {
        (bytes >= COUNTED_BYTES_MIN).then(|| {
            let response = self.begin();
            response.grow(bytes);
            Arc::new(response)
        })
    }

    /// Begins to count a response whose size is not known yet.
    pub(crate) fn begin(self: &Arc<Self>) -> UnsentResponse {
        UnsentResponse {
            of: self.clone(),
            bytes: AtomicUsize::new(0),
        }
    }

    fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }
}

impl UnsentResponse {
    /// Notes that a part of the response has left.
    pub fn note_sent(&self, bytes: usize) {
        self.of.sent_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Takes out a buffer of the response, which stops counting as soon as it is sent.
    pub(crate) fn split_off(&self, bytes: usize) -> Arc<UnsentResponse> {
        let bytes = bytes.min(self.bytes.load(Ordering::Relaxed));
        self.bytes.fetch_sub(bytes, Ordering::Relaxed);
        Arc::new(UnsentResponse {
            of: self.of.clone(),
            bytes: bytes.into(),
        })
    }

    fn grow(&self, bytes: usize) {
        self.bytes.fetch_add(bytes, Ordering::Relaxed);
        let before = self.of.bytes.fetch_add(bytes, Ordering::Relaxed);
        self.of
            .of_member
            .change(self.of.caller(), before, before + bytes);
        if before < IDLE_BYTES_MAX && before + bytes >= IDLE_BYTES_MAX {
            self.of.is_not_idle.notify_one();
        }
    }
}

impl ResponseMeter for UnsentResponse {
    /// There was room when the write was proposed. This only saves the member if the rows of many
    /// writes have grown since.
    fn has_room(&self) -> bool {
        let (account, member) = (&self.of, &self.of.of_member);
        let beyond_own_limit = account.bytes().saturating_sub(member.connection_bytes_max);
        member.bytes.load(Ordering::Relaxed) + beyond_own_limit.cast_signed()
            <= member.bytes_at_most()
            || account.has_room(Headroom::Much)
    }

    fn add(&self, bytes: usize) {
        if bytes >= SMALL_BYTES_MAX {
            self.grow(bytes);
        }
    }
}

impl Drop for UnsentResponse {
    fn drop(&mut self) {
        let bytes = *self.bytes.get_mut();
        if bytes > 0 {
            let before = self.of.bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.of
                .of_member
                .change(self.of.caller(), before, before - bytes);
            let limits = [IDLE_BYTES_MAX, self.of.of_member.connection_bytes_max];
            if limits
                .iter()
                .any(|limit| before >= *limit && before - bytes < *limit)
            {
                self.of.has_shrunk.notify_waiters();
            }
        }
    }
}

#[cfg(test)]
mod tests;
