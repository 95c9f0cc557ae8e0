//! Faults of the network between members: connections that are late, slow, blocked or broken.
//!
//! Each member knows the others by ports of this process, which forwards their bytes. The address
//! of a caller shows which member it is, so each pair of members has its own faults in each
//! direction. If several members have the same address, their connections count as those of the
//! last one. Random choices come from a seed, but the traffic is not repeatable.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, watch};

use crate::clock::now;

/// Number of bytes that are forwarded at once.
const PIECE_BYTES: usize = 16 << 10;
/// Maximum number of pieces that are on their way on one connection in one direction. Then the
/// sender must wait.
const PIECES_MAX: usize = 64;
/// The same for a link with a limited rate. More of them would be buffered here, as if they were
/// already delivered.
const SLOW_PIECES_MAX: usize = 4;
/// The same for a wide link.
const WIDE_PIECES_MAX: usize = 1024;
/// Size of packets as in a real network. On loopback they are so large that the sender's system
/// accepts megabytes at once.
const PACKET_BYTES: u32 = 1400;
/// Received bytes that wait to be read: without a bound the system lets them grow to megabytes.
const UNREAD_BYTES: usize = 128 << 10;
/// A link with a limited rate makes up for this much lost time, because each sleep ends late.
const CATCH_UP: Duration = Duration::from_millis(10);
/// How often a blocked connection looks whether it still is.
const BLOCKED_PAUSE: Duration = Duration::from_millis(10);

/// The faults for bytes from one member to another.
#[derive(Debug, Clone, Default)]
pub struct Faults {
    /// Each piece is delayed by this many milliseconds, and never overtakes another.
    pub delay: Range<u64>,
    /// Whether so much can be on its way that the delay does not limit the rate.
    pub is_wide: bool,
    /// Maximum number of bytes per second.
    pub bytes_per_second: Option<u64>,
    /// Nothing arrives, but the connections stay open.
    pub blocked: bool,
    /// Connections to and from the member break immediately.
    pub refused: bool,
    /// Connections that the member opens break after this many milliseconds.
    pub lifetime: Option<Range<u64>>,
    /// Connections that the member opens break after this many of its bytes, even in the middle of
    /// a message.
    pub bytes: Option<Range<u64>>,
}

impl Faults {
    /// Nothing arrives, but the connections stay open.
    pub fn blocked() -> Self {
        Self {
            blocked: true,
            ..Self::default()
        }
    }

    /// No connection can be used.
    pub fn refused() -> Self {
        Self {
            refused: true,
            ..Self::default()
        }
    }
}

/// Forwards the bytes that members send to each other, until it is dropped.
#[derive(Debug)]
pub struct NetworkFaults {
    /// Where each member is reached.
    pub(super) addresses: Vec<SocketAddr>,
    shared: Arc<Shared>,
    /// Changes with the faults, and counts how often all connections were to break. Without it the
    /// threads end.
    changes: watch::Sender<u64>,
}

#[derive(Debug)]
struct Shared {
    /// By sender and receiver. Where none are set, there are none.
    faults: Mutex<BTreeMap<(usize, usize), Faults>>,
    rng: Mutex<fastrand::Rng>,
    /// The traffic of the connections to each member.
    traffic: Vec<Traffic>,
}

/// Connections to one member.
#[derive(Debug)]
struct Traffic {
    /// Bytes towards the member.
    carried: AtomicU64,
    /// The next connection that has transferred this many bytes is cut.
    cut_at: AtomicU64,
    /// Connections that were cut.
    cuts: AtomicU64,
}

impl NetworkFaults {
    /// Stands in front of one member, and returns the address for the others.
    pub(super) fn in_front_of(member: SocketAddr) -> Result<(Self, SocketAddr)> {
        let proxy = Self::start(&member.ip().to_string(), vec![member], 0)?;
        let address = proxy.addresses[0];
        Ok((proxy, address))
    }

    pub(super) fn start(host: &str, members: Vec<SocketAddr>, seed: u64) -> Result<Self> {
        let listen = |_| {
            let listener = std::net::TcpListener::bind((host, 0))?;
            let socket = socket2::SockRef::from(&listener);
            socket.set_tcp_mss(PACKET_BYTES)?;
            socket.set_recv_buffer_size(UNREAD_BYTES)?;
            anyhow::Ok(listener)
        };
        let listeners: Result<Vec<_>> = members.iter().map(listen).collect();
        let listeners = listeners.context("listen between members")?;
        let addresses: std::io::Result<_> = listeners.iter().map(|l| l.local_addr()).collect();
        let traffic = |_| Traffic {
            carried: AtomicU64::new(0),
            cut_at: AtomicU64::new(u64::MAX),
            cuts: AtomicU64::new(0),
        };
        let shared = Arc::new(Shared {
            faults: Mutex::default(),
            rng: Mutex::new(fastrand::Rng::with_seed(seed)),
            traffic: members.iter().map(traffic).collect(),
        });
        let (changes, mut changed) = watch::channel(0);
        let relay = Relay {
            names: (0..).zip(&members).map(|(n, at)| (at.ip(), n)).collect(),
            shared: Arc::clone(&shared),
            changed: changed.clone(),
        };
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        std::thread::spawn(move || {
            runtime.block_on(async move {
                for (to, (listener, target)) in listeners.into_iter().zip(members).enumerate() {
                    tokio::spawn(relay.clone().accept(listener, to, target));
                }
                while changed.changed().await.is_ok() {}
            });
        });
        Ok(Self {
            addresses: addresses?,
            shared,
            changes,
        })
    }

    /// Sets the faults for what one member sends to another.
    pub fn set(&self, from: usize, to: usize, faults: Faults) {
        lock(&self.shared.faults).insert((from, to), faults);
        self.changes.send_modify(|_| {});
    }

    /// Sets the same faults for what all members send to one.
    pub fn set_towards(&self, to: usize, faults: &Faults) {
        for from in 0..self.addresses.len() {
            self.set(from, to, faults.clone());
        }
    }

    /// Sets the same faults everywhere.
    pub fn set_all(&self, faults: &Faults) {
        for to in 0..self.addresses.len() {
            self.set_towards(to, faults);
        }
    }

    /// Breaks all present connections.
    pub fn break_all(&self) {
        self.changes.send_modify(|breaks| *breaks += 1);
    }

    /// Ends all faults. Connections that were to break later do so all the same.
    pub fn clear(&self) {
        lock(&self.shared.faults).clear();
    }

    /// Cuts one connection to a member: the first one that has transferred this many bytes.
    pub fn cut_once(&self, to: usize, bytes: u64) {
        let traffic = &self.shared.traffic[to];
        traffic.cut_at.store(bytes, Ordering::Relaxed);
    }

    /// How many connections to a member were cut by [`NetworkFaults::cut_once`].
    pub fn cuts(&self, to: usize) -> u64 {
        self.shared.traffic[to].cuts.load(Ordering::Relaxed)
    }

    /// Bytes that all connections to a member have carried.
    pub fn carried(&self, to: usize) -> u64 {
        self.shared.traffic[to].carried.load(Ordering::Relaxed)
    }
}

impl Shared {
    fn faults(&self, from: usize, to: usize) -> Faults {
        let faults = lock(&self.faults);
        faults.get(&(from, to)).cloned().unwrap_or_default()
    }

    fn draw(&self, range: &Range<u64>) -> u64 {
        if range.is_empty() {
            return range.start;
        }
        lock(&self.rng).u64(range.clone())
    }
}

impl Traffic {
    /// Counts bytes of a connection that has carried `total`, and returns whether it is cut.
    fn count(&self, bytes: usize, total: u64) -> bool {
        self.carried.fetch_add(bytes as u64, Ordering::Relaxed);
        let is_cut = total >= self.cut_at.load(Ordering::Relaxed);
        if is_cut {
            self.cut_at.store(u64::MAX, Ordering::Relaxed);
            self.cuts.fetch_add(1, Ordering::Relaxed);
        }
        is_cut
    }
}

/// The part that every connection needs.
#[derive(Clone)]
struct Relay {
    names: BTreeMap<IpAddr, usize>,
    shared: Arc<Shared>,
    changed: watch::Receiver<u64>,
}

impl Relay {
    async fn accept(self, listener: std::net::TcpListener, to: usize, target: SocketAddr) {
        let listener = listener
            .set_nonblocking(true)
            .and_then(|()| TcpListener::from_std(listener));
        let Ok(listener) = listener else { return };
        while let Ok((caller, address)) = listener.accept().await {
            // A caller that is no member has no faults.
            let from = self.names.get(&address.ip()).copied().unwrap_or(usize::MAX);
            tokio::spawn(self.clone().connect(caller, from, to, target));
        }
    }

    async fn connect(mut self, mut caller: TcpStream, from: usize, to: usize, target: SocketAddr) {
        // Both sides notice the end immediately, and bytes on the way are lost.
        reset(&caller);
        let Ok(mut called) = TcpStream::connect(target).await else {
            return;
        };
        reset(&called);
        caller.set_nodelay(true).ok();
        called.set_nodelay(true).ok();
        let breaks = *self.changed.borrow_and_update();
        let faults = self.shared.faults(from, to);
        let lifetime = faults.lifetime.map(|lifetime| self.shared.draw(&lifetime));
        let bytes = faults.bytes.map_or(u64::MAX, |b| self.shared.draw(&b));
        let (caller_in, caller_out) = caller.split();
        let (called_in, called_out) = called.split();
        let shared = Arc::clone(&self.shared);
        let expired = async {
            match lifetime {
                Some(lifetime) => tokio::time::sleep(Duration::from_millis(lifetime)).await,
                None => std::future::pending().await,
            }
        };
        let broken = async {
            while !shared.faults(from, to).refused && *self.changed.borrow_and_update() == breaks {
                if self.changed.changed().await.is_err() {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = broken => {}
            () = pass(&shared, caller_in, called_out, (from, to), Some(&shared.traffic[to]), bytes) => {}
            () = pass(&shared, called_in, caller_out, (to, from), None, u64::MAX) => {}
            () = expired => {}
        }
    }
}

/// Moves bytes one way, until there are no more, or until `left` bytes have arrived.
async fn pass(
    shared: &Shared,
    mut incoming: ReadHalf<'_>,
    mut outgoing: WriteHalf<'_>,
    (from, to): (usize, usize),
    traffic: Option<&Traffic>,
    mut left: u64,
) {
    let (pieces, mut queue) = mpsc::channel::<(Instant, Vec<u8>)>(WIDE_PIECES_MAX);
    let read = async move {
        let mut due = now();
        loop {
            let pieces_max = match shared.faults(from, to) {
                Faults {
                    bytes_per_second: Some(_),
                    ..
                } => SLOW_PIECES_MAX,
                Faults { is_wide: true, .. } => WIDE_PIECES_MAX,
                _ => PIECES_MAX,
            };
            // This only waits until few enough pieces are left.
            drop(pieces.reserve_many(WIDE_PIECES_MAX - pieces_max).await);
            let mut piece = vec![0; PIECE_BYTES];
            let Ok(len @ 1..) = incoming.read(&mut piece).await else {
                return;
            };
            piece.truncate(len);
            let delay = shared.draw(&shared.faults(from, to).delay);
            due = due.max(now() + Duration::from_millis(delay));
            if pieces.send((due, piece)).await.is_err() {
                return;
            }
        }
    };
    let write = async {
        let (mut total, mut free_at) = (0, now());
        while let Some((due, piece)) = queue.recv().await {
            if due > now() {
                tokio::time::sleep_until(due.into()).await;
            }
            while shared.faults(from, to).blocked {
                tokio::time::sleep(BLOCKED_PAUSE).await;
            }
            let len = piece.len().min(usize::try_from(left).unwrap_or(usize::MAX));
            if outgoing.write_all(&piece[..len]).await.is_err() {
                return;
            }
            left -= len as u64;
            total += len as u64;
            if left == 0 || traffic.is_some_and(|traffic| traffic.count(len, total)) {
                return;
            }
            if let Some(rate) = shared.faults(from, to).bytes_per_second {
                let pause = Duration::from_secs(1) * len as u32 / rate.max(1) as u32;
                free_at = free_at.max(now() - CATCH_UP) + pause;
                if free_at > now() {
                    tokio::time::sleep_until(free_at.into()).await;
                }
            }
        }
    };
    // Bytes that were read before the end still arrive.
    let read = async {
        read.await;
        std::future::pending::<()>().await;
    };
    tokio::select! {
        () = read => {}
        () = write => {}
    }
}

/// Has a connection reset instead of closed when it is dropped.
fn reset(stream: &TcpStream) {
    let _fails_only_when_closed = socket2::SockRef::from(stream).set_linger(Some(Duration::ZERO));
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::io::{ErrorKind, Read, Write};
    use std::net::{TcpListener, TcpStream};

    use super::*;

    /// Two members on one address, of which the first one calls.
    fn between(faults: Faults) -> (NetworkFaults, TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let at = listener.local_addr().unwrap();
        let network = NetworkFaults::start("127.0.0.1", vec![at], 1).unwrap();
        network.set_all(&faults);
        let caller = TcpStream::connect(network.addresses[0]).unwrap();
        let (called, _) = listener.accept().unwrap();
        (network, caller, called)
    }

    fn read(stream: &mut TcpStream, len: usize) -> Vec<u8> {
        let mut bytes = vec![0; len];
        stream.read_exact(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn without_faults_and_with_delays_everything_arrives_in_order() {
        for delay in [0..0, 1..9] {
            let faults = Faults {
                delay,
                ..Faults::default()
            };
            let (_network, mut caller, mut called) = between(faults);
            let bytes: Vec<u8> = (0..60_000).map(|n: u32| n as u8).collect();
            caller.write_all(&bytes).unwrap();
            assert_eq!(read(&mut called, bytes.len()), bytes);
            called.write_all(b"answer").unwrap();
            assert_eq!(read(&mut caller, 6), b"answer");
        }
    }

    #[test]
    fn a_connection_breaks_after_so_many_bytes() {
        let faults = Faults {
            bytes: Some(1000..1001),
            ..Faults::default()
        };
        let (_network, mut caller, mut called) = between(faults);
        caller.write_all(&[7; 5000]).unwrap();
        let mut received = Vec::new();
        let end = called.read_to_end(&mut received);
        assert!(received.len() <= 1000);
        assert_eq!(end.unwrap_err().kind(), ErrorKind::ConnectionReset);
    }

    #[test]
    fn blocked_bytes_arrive_when_the_faults_are_cleared() {
        let (network, mut caller, mut called) = between(Faults::blocked());
        caller.write_all(b"late").unwrap();
        called
            .set_read_timeout(Some(Duration::from_millis(100)))
            .unwrap();
        assert!(called.read(&mut [0; 4]).is_err());
        called.set_read_timeout(None).unwrap();
        network.clear();
        assert_eq!(read(&mut called, 4), b"late");
    }

    #[test]
    fn refusing_ends_present_connections_and_only_one_is_cut() {
        let (network, mut caller, _called) = between(Faults::default());
        network.set_towards(0, &Faults::refused());
        assert_eq!(
            caller.read(&mut [0]).unwrap_err().kind(),
            ErrorKind::ConnectionReset
        );
        network.clear();

        let (network, mut caller, mut called) = between(Faults::default());
        network.cut_once(0, 4);
        caller.write_all(b"four").unwrap();
        assert!(called.read_to_end(&mut Vec::new()).is_err());
        assert_eq!((network.cuts(0), network.carried(0)), (1, 4));
    }
}
