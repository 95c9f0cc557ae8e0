//! The connection of one apiserver for one resource.

use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use bytes::Bytes;
use ferrod_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, RangeResponse, TxnResponse, WatchResponse,
};
use prost::Message as _;

use super::cacher::{Cacher, PAGE_TAG, REVISION_TAG, WATCH_TAG};
use super::store::{EVENTS_PER_LEASE, GRANT, TXN};
use super::timeline::Timeline;
use super::traffic::Traffic;
use super::writer::{Objects, Write, Writer};
use crate::link::{Call, Event, Keep, Link};

const GRANT_TAG: u32 = u32::MAX - 3;
const IN_FLIGHT_MAX: usize = 1000;
/// A write that has waited this long ends the run, which cannot hold any more.
const PATIENCE: Duration = Duration::from_secs(5);
/// After the last write, responses, lists and events may take this long.
const DRAIN: Duration = Duration::from_secs(20);
/// How often a connection looks whether it is late or done.
const POLL: Duration = Duration::from_millis(200);

/// The lease that new events share.
#[derive(Debug, Default)]
struct SharedLease {
    id: i64,
    uses_left: usize,
    until: Duration,
    is_requested: bool,
}

#[derive(Debug)]
pub(super) struct Connection {
    link: Link,
    traffic: Traffic,
    timeline: Rc<Timeline>,
    writer: Writer,
    /// `None` for events, which are not watched and have a lease instead.
    cacher: Option<Cacher>,
    lease: SharedLease,
    /// With the time at which each was sent.
    in_flight: HashMap<u32, (Write, Duration)>,
    next_tag: u32,
}

impl Connection {
    pub(super) fn new(
        link: Link,
        traffic: Traffic,
        timeline: Rc<Timeline>,
        writer: Writer,
        cacher: Option<Cacher>,
    ) -> Self {
        Self {
            link,
            traffic,
            timeline,
            writer,
            cacher,
            lease: SharedLease::default(),
            in_flight: HashMap::new(),
            next_tag: 0,
        }
    }

    /// Runs until all writes are acknowledged.
    pub(super) async fn run(mut self) -> Result<Self> {
        while self.writer.due() < self.traffic.length || !self.in_flight.is_empty() {
            self.turn().await?;
        }
        while self.timeline.elapsed() < self.traffic.length {
            self.turn().await?;
        }
        self.cacher.iter_mut().for_each(Cacher::stop);
        Ok(self)
    }

    /// Runs until the cache has all that was acknowledged to any apiserver.
    pub(super) async fn drain(mut self, objects: Objects) -> Result<()> {
        let written: Vec<i64> = objects.borrow().iter().map(|o| o.revision).collect();
        let is_behind = |cacher: &Cacher| cacher.is_listing() || cacher.cache.objects != written;
        while self.cacher.as_ref().is_some_and(is_behind) {
            let until = self.timeline.elapsed() + POLL;
            while self.timeline.elapsed() < until {
                self.turn().await?;
            }
        }
        Ok(())
    }

    async fn turn(&mut self) -> Result<()> {
        let now = self.timeline.elapsed();
        ensure!(
            now < self.traffic.length + DRAIN,
            "a cache or a write is late"
        );
        let mut wake = self.write(now)?.min(now + POLL);
        if let Some(cacher) = &mut self.cacher {
            cacher.act(&mut self.link, now)?;
            wake = wake.min(cacher.due());
            if cacher.is_listing() {
                // Its bytes are always ready, and would starve the other connections.
                self.link.flush()?;
                tokio::task::yield_now().await;
            }
        }
        let mut events = Vec::new();
        tokio::select! {
            biased;
            turned = self.link.turn(&mut events) => turned?,
            () = self.timeline.sleep_until(wake) => {}
        }
        events.into_iter().try_for_each(|event| self.handle(event))
    }

    /// Starts the writes that are due, and returns when to start more.
    fn write(&mut self, now: Duration) -> Result<Duration> {
        while self.writer.due() < self.traffic.length {
            let due = self.writer.due();
            if due > now {
                return Ok(due);
            }
            ensure!(now - due < PATIENCE, "writes wait for {PATIENCE:?}");
            let is_full = self.in_flight.len() >= IN_FLIGHT_MAX;
            if is_full || self.writer.is_blocked() || !self.take_lease(now) {
                break;
            }
            let (write, txn) = self.writer.take(self.lease.id);
            self.link
                .start(Call::unary(TXN, self.next_tag, Keep::Bytes), &txn);
            self.in_flight.insert(self.next_tag, (write, now));
            self.next_tag += 1;
        }
        Ok(Duration::MAX)
    }

    /// Returns false while an event must wait for a new lease.
    fn take_lease(&mut self, now: Duration) -> bool {
        let lease = &mut self.lease;
        if self.cacher.is_some() {
            return true;
        }
        if lease.uses_left > 0 && now < lease.until {
            lease.uses_left -= 1;
            return true;
        }
        if !std::mem::replace(&mut lease.is_requested, true) {
            let ttl = (self.traffic.event_ttl.as_secs() * 61 / 60) as i64;
            let call = Call::unary(GRANT, GRANT_TAG, Keep::Bytes);
            self.link.start(call, &LeaseGrantRequest { id: 0, ttl });
        }
        false
    }

    fn handle(&mut self, event: Event) -> Result<()> {
        let (tag, body) = match event {
            Event::Message { tag, body } => (tag, Bytes::from(body)),
            Event::Closed(ending) => match ending.tag {
                WATCH_TAG => bail!("a watch stream ended"),
                _ if ending.good => return Ok(()),
                PAGE_TAG | REVISION_TAG => bail!("a list failed"),
                _ => bail!("a write failed"),
            },
        };
        let now = self.timeline.elapsed();
        match (tag, &mut self.cacher) {
            (WATCH_TAG, Some(cacher)) => {
                cacher.on_watch(&WatchResponse::decode(body)?, &self.timeline)?;
            }
            (PAGE_TAG, Some(cacher)) => {
                cacher.on_page(&mut self.link, &RangeResponse::decode(body)?)?;
            }
            (REVISION_TAG, Some(cacher)) => {
                let header = RangeResponse::decode(body)?.header;
                cacher.on_revision(header.context("no header")?.revision, &self.timeline)?;
            }
            (GRANT_TAG, _) => {
                self.lease = SharedLease {
                    id: LeaseGrantResponse::decode(body)?.id,
                    uses_left: EVENTS_PER_LEASE,
                    until: now + self.traffic.event_ttl / 60,
                    is_requested: false,
                };
            }
            _ => {
                let (write, sent) = self.in_flight.remove(&tag).context("two responses")?;
                let response = TxnResponse::decode(body)?;
                ensure!(response.succeeded, "an object has changed by itself");
                let revision = response.header.context("no header")?.revision;
                self.writer.acknowledged(write, revision);
                self.timeline.written(write.due, sent, now);
            }
        }
        Ok(())
    }
}
