//! Executes reads that are long, or wait for the disk, on separate threads.
//!
//! Each *lane* is a fair queue for a few permits, with a limit for the work of a read. A read that
//! exceeds it is repeated in the next lane. So a list of many keys does not wait for one that sorts
//! everything for minutes, and a get waits for neither. One flow gets at most half of a lane's permits.
//!
//! A read that waits holds neither a permit nor a view.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use ferrod_env::background::{self, DISK_THREADS};
use ferrod_mvcc::{Reader, Views, WorkLimit};
use ferrod_proto::ApiError;
use ferrod_queue::{Capacity, Queue, Queues, Turn};
use ferrod_requests::RequestError;

use crate::limits::connection::{ConnectionLimits, MemberLimits, ResponseRoom};
use crate::limits::read_kind::{ReadKind, ReadingCall};

/// Limit of the work of a list or a fetch on the threads that wait for the disk.
pub(super) const COLD_READ_BYTES: u64 = 2 << 20;
/// About a second of work.
const LIMITED_READ_BYTES: u64 = 2 << 30;
/// What a turn costs besides its work.
const TURN_BYTES: u64 = 16 << 10;
/// Limit of concurrent long reads of each lane. Each may need the memory of a whole response.
const PERMITS_MAX: usize = 8;

/// Executes long reads.
pub struct LongReads {
    views: Views,
    /// In the order of [`Lane`].
    queues: [Queue; 4],
    member_limits: MemberLimits,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lane {
    ColdGets,
    ColdLists,
    Limited,
    Unlimited,
}

impl LongReads {
    /// The number of concurrent reads depends on the number of processors.
    pub fn new(views: Views, queues: &Queues, processors: usize) -> LongReads {
        let long = processors.clamp(2, PERMITS_MAX);
        // The gets of a single flow can keep the disk busy.
        let permits = [2 * DISK_THREADS, DISK_THREADS, long, long].map(|count| count as u64);
        LongReads {
            views,
            queues: permits.map(|count| queues.add(Capacity::of(count).per_flow(count / 2))),
            member_limits: MemberLimits::new(processors),
        }
    }

    /// The limits of a new connection from this address.
    pub(crate) fn connection_limits(&self, remote: Option<SocketAddr>) -> ConnectionLimits {
        ConnectionLimits::new(remote, &self.member_limits)
    }

    pub(super) fn reader(&self) -> Reader {
        self.views.reader()
    }

    /// Reads in the lanes of this kind, until the limit of one suffices. Returns `None` if none does.
    pub(super) async fn read<R: Send + 'static>(
        &self,
        call: &impl ReadingCall,
        kind: ReadKind,
        read: impl Fn(&mut Reader) -> R + Send + Sync + 'static,
    ) -> Result<Option<R>, RequestError> {
        let (read, cancel) = (Arc::new(read), CancelOnDrop::default());
        for &lane in Lane::all_for(kind, self.views.is_cold()) {
            let mut needed = lane.room_min();
            loop {
                let (turn, room) = self.turn_with_room(call, kind, lane, needed).await?;
                let limit = WorkLimit::of(lane.work_max(kind).min(room.bytes()));
                let limit = limit.canceled_by(cancel.is_cancelled.clone());
                let (mut reader, read) = (self.reader(), read.clone());
                // The thread keeps the turn, because the read may outlive the call for a moment.
                let work = move |limit| read_in_turn(&mut reader, turn, limit, &*read);
                if let Some(found) = lane.run(limit, work).await.ok_or(ApiError::Stopped)? {
                    return Ok(Some(found));
                }
                if room.bytes() >= lane.work_max(kind) {
                    break;
                }
                needed = room.larger();
            }
        }
        Ok(None)
    }

    /// Waits for a turn at which there is at least the `needed` room, and returns how much there is.
    async fn turn_with_room(
        &self,
        call: &impl ReadingCall,
        kind: ReadKind,
        lane: Lane,
        needed: ResponseRoom,
    ) -> Result<(Turn, ResponseRoom), RequestError> {
        loop {
            if kind.room(call.limits()) < needed {
                call.wait_for_room(needed).await;
            }
            let turn = call.turn(&self.queues[lane as usize], kind).await?;
            // The reads before this one may have taken the room.
            let room = kind.room(call.limits());
            if room >= needed {
                return Ok((turn, room));
            }
        }
    }
}

impl Lane {
    fn all_for(kind: ReadKind, is_cold: bool) -> &'static [Lane] {
        const OF_LISTS: &[Lane] = &[Lane::ColdLists, Lane::Limited, Lane::Unlimited];
        let of_lists = &OF_LISTS[usize::from(!is_cold)..];
        match kind {
            ReadKind::Get | ReadKind::Fetch => &[Lane::ColdGets],
            ReadKind::List | ReadKind::NextChunk => of_lists,
            ReadKind::Trial => &of_lists[..of_lists.len() - 1],
            ReadKind::Hash => &[Lane::Unlimited],
        }
    }

    fn work_max(self, kind: ReadKind) -> u64 {
        match (self, kind) {
            (Lane::ColdLists, _) | (Lane::ColdGets, ReadKind::Fetch) => COLD_READ_BYTES,
            (Lane::Limited, _) => LIMITED_READ_BYTES,
            (Lane::ColdGets | Lane::Unlimited, _) => u64::MAX,
        }
    }

    /// A read that is only here for the disk needs no more room than it would in memory.
    fn room_min(self) -> ResponseRoom {
        match self {
            Lane::ColdGets | Lane::ColdLists => ResponseRoom::Small,
            Lane::Limited | Lane::Unlimited => ResponseRoom::Any,
        }
    }

    /// Works on a thread of this lane. Returns `None` if the member stops.
    async fn run<T: Send + 'static>(
        self,
        limit: WorkLimit,
        work: impl FnOnce(WorkLimit) -> T + Send + 'static,
    ) -> Option<T> {
        match self {
            Lane::ColdGets => background::wait_for_disk(|| work(limit)).await,
            Lane::ColdLists => background::wait_for_disk(|| work(limit.urgent())).await,
            Lane::Limited | Lane::Unlimited => {
                tokio::task::spawn_blocking(|| work(limit)).await.ok()
            }
        }
    }
}

/// Reads within a limit, and charges the work to the flow of the turn, also if it was in vain.
pub(super) fn read_in_turn<R>(
    reader: &mut Reader,
    turn: Turn,
    limit: WorkLimit,
    read: impl Fn(&mut Reader) -> R,
) -> Option<R> {
    reader.within(limit, |reader| {
        let found = read(reader);
        turn.charge(reader.work_spent().saturating_add(TURN_BYTES));
        found
    })
}

/// Cancels the read of a call when the call is dropped.
#[derive(Default)]
struct CancelOnDrop {
    is_cancelled: Arc<AtomicBool>,
}

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }
}
