//! Learns what the other voters can hold, in memory and on disk.
//!
//! Each is asked once per connection, whenever the data have grown, and while its disk is full. So an
//! idle cluster stays idle.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ferrod_dashboard::internal::Report;
use ferrod_engine::Engine;
use ferrod_engine::internal::{MemoryLimits, PeerDisks};
use ferrod_mvcc::KeyRange;
use ferrod_node::MemberId;
use ferrod_requests::{PeerKind, Peers};
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use crate::dashboard;

/// The reserve of a full disk must take the writes of this time.
const INTERVAL: Duration = Duration::from_millis(100);
/// Interval of asking without new data.
const REPEAT_INTERVAL: Duration = Duration::from_millis(500);
const GROWTH_BYTES: u64 = 256 << 10;
const TIMEOUT: Duration = Duration::from_secs(5);

/// Another voter.
struct Voter {
    client: Arc<dyn Peers>,
    /// When it was last asked, and the size of the data then.
    asked: Option<(Duration, u64)>,
    is_awaited: bool,
    /// `None` if the last question has had no answer.
    report: Option<Report>,
    /// This outlasts its connection. An etcd or an older release is taken to be like this member.
    memory: Option<MemoryLimits>,
}

/// Keeps the quota of memory, and the engine's knowledge of disks. Never returns.
pub(super) async fn follow(engine: Arc<Engine>) {
    let (mut voters, mut answers) = (BTreeMap::new(), FuturesUnordered::new());
    let (mut ticks, own) = (
        ferrod_env::beat::interval(INTERVAL),
        engine.quotas().memory.own(),
    );
    loop {
        tokio::select! {
            _ = ticks.tick() => {
                update_list(&engine, &mut voters);
                answers.extend(voters.iter_mut().filter_map(|(id, voter)| voter.ask_if_due(&engine, *id)));
            }
            Some((id, report)) = answers.next() => {
                voters.entry(id).and_modify(|voter| voter.note(report, own));
            }
        }
        publish(&engine, &voters);
    }
}

fn update_list(engine: &Engine, voters: &mut BTreeMap<MemberId, Voter>) {
    let cluster = engine.cluster.load();
    let all = &cluster.members.present;
    let counts =
        |id: &MemberId| *id != engine.member && all.get(&id.0).is_some_and(|it| !it.is_learner);
    voters.retain(|id, _| counts(id));
    for id in all.keys().copied().map(MemberId).filter(counts) {
        voters.entry(id).or_insert_with(|| Voter {
            client: engine.peers.with_own_connection(TIMEOUT),
            asked: None,
            is_awaited: false,
            report: None,
            memory: None,
        });
    }
}

fn publish(engine: &Engine, others: &BTreeMap<MemberId, Voter>) {
    let (memory, votes) = (&engine.quotas().memory, !engine.is_learner());
    let mut disks = PeerDisks {
        voters: others.len() + usize::from(votes),
        ..PeerDisks::default()
    };
    let known = others.values().filter_map(|voter| voter.memory);
    memory.follow_quorum(
        Vec::from_iter(known.chain(votes.then(|| memory.own()))),
        disks.voters,
        memory.used_bytes(&engine.views.load()),
    );
    for (id, voter) in others {
        match &voter.report {
            _ if engine.peers.active_since(*id).is_none() => {}
            Some(report) if report.is_disk_full == Some(true) => {
                disks.full.push(report.spare_bytes)
            }
            _ => disks.with_room += 1,
        }
    }
    engine.set_peer_disks(disks);
}

impl Voter {
    fn ask_if_due(
        &mut self,
        engine: &Engine,
        id: MemberId,
    ) -> Option<impl Future<Output = (MemberId, Option<Report>)> + use<>> {
        let connected = engine.peers.active_since(id).filter(|_| !self.is_awaited)?;
        if engine.peers.kind(id)? == PeerKind::Etcd {
            self.note(Some(Report::default()), engine.quotas().memory.own());
            return None;
        }
        let (now, bytes) = (
            engine.clock.now(),
            engine.views.load().usage(KeyRange::ALL).bytes(),
        );
        let may_be_full = engine.is_disk_full()
            || self
                .report
                .as_ref()
                .is_none_or(|report| report.is_disk_full == Some(true));
        let is_due = self.asked.is_none_or(|(at, bytes_then)| {
            at < connected
                || bytes.abs_diff(bytes_then) >= GROWTH_BYTES
                || (may_be_full && now >= at + REPEAT_INTERVAL)
        });
        is_due.then(|| {
            (self.asked, self.is_awaited) = (Some((now, bytes)), true);
            let client = self.client.clone();
            async move { (id, dashboard::request_report(&*client, id, u64::MAX).await) }
        })
    }

    fn note(&mut self, report: Option<Report>, own: MemoryLimits) {
        if let Some(report) = &report {
            self.memory = Some(dashboard::memory_limits_in(report).unwrap_or(own));
        }
        (self.report, self.is_awaited) = (report, false);
    }
}
