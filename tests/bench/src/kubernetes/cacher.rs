//! The reads of one apiserver from one resource: its watch, and its lists.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    RangeRequest, RangeResponse, WatchCancelRequest, WatchCreateRequest, WatchProgressRequest,
    WatchRequest, WatchResponse,
};

use super::cache::Cache;
use super::consistent::ConsistentReads;
use super::timeline::Timeline;
use super::traffic::{APISERVERS, CHECKS_APART, READS_APART, Traffic};
use crate::link::{Call, Keep, Link};
use crate::objects::{Resource, end_of, stamp_of};

pub(super) const RANGE: &str = "/etcdserverpb.KV/Range";
pub(super) const WATCH_TAG: u32 = u32::MAX;
pub(super) const PAGE_TAG: u32 = u32::MAX - 1;
pub(super) const REVISION_TAG: u32 = u32::MAX - 2;

const PAGE_ROWS: i64 = 10_000;
/// After a restart, the lag counts from the first event that is this recent.
const CAUGHT_UP: Duration = Duration::from_millis(100);
const NEVER: Duration = Duration::MAX;

/// A watcher like those of an apiserver.
pub(super) fn watcher(prefix: &str, traffic: &Traffic) -> WatchCreateRequest {
    WatchCreateRequest {
        key: prefix.to_owned().into(),
        range_end: end_of(prefix),
        watch_id: 1,
        prev_kv: traffic.has_prev_kv(),
        progress_notify: true,
        ..WatchCreateRequest::default()
    }
}

/// Opens a stream with this watcher, and returns the stream.
pub(super) fn watch(link: &mut Link, watcher: WatchCreateRequest) -> u32 {
    let call = Call {
        unary: false,
        ..Call::unary("/etcdserverpb.Watch/Watch", WATCH_TAG, Keep::Bytes)
    };
    link.start(call, &request(RequestUnion::CreateRequest(watcher)))
}

/// The page of a list that begins at `key`.
pub(super) fn page(resource: Resource, key: Bytes, revision: i64) -> RangeRequest {
    RangeRequest {
        key,
        range_end: resource.end(),
        limit: PAGE_ROWS,
        revision,
        ..RangeRequest::default()
    }
}

/// Where the page after this one begins.
pub(super) fn next_key(page: &RangeResponse) -> Option<Bytes> {
    let last = page.kvs.last().filter(|_| page.more)?;
    Some([&last.key[..], b"\0"].concat().into())
}

fn request(request: RequestUnion) -> WatchRequest {
    WatchRequest {
        request_union: Some(request),
    }
}

/// A list in pages.
#[derive(Debug)]
struct List {
    found: Cache,
    /// What a check must find; `None` after a restart.
    expected: Option<Cache>,
}

#[derive(Debug)]
pub(super) struct Cacher {
    resource: Resource,
    pub(super) cache: Cache,
    stream: u32,
    watcher: WatchCreateRequest,
    /// From a restart until the new watcher is up to date.
    is_behind: bool,
    list: Option<List>,
    reads: ConsistentReads,
    next_consistent: Duration,
    next_check: Duration,
    restart: Duration,
}

impl Cacher {
    pub(super) fn new(
        link: &mut Link,
        traffic: &Traffic,
        resource: Resource,
        apiserver: usize,
        cache: Cache,
    ) -> Self {
        let watcher = WatchCreateRequest {
            start_revision: cache.revision + 1,
            ..watcher(resource.prefix(), traffic)
        };
        let when = |applies: bool, at| if traffic.lists && applies { at } else { NEVER };
        // The apiserver that restarts is the last to check.
        let turn = ((apiserver + APISERVERS - 1) % APISERVERS) as u32;
        Self {
            resource,
            stream: watch(link, watcher.clone()),
            cache,
            watcher,
            is_behind: false,
            list: None,
            reads: ConsistentReads::default(),
            next_consistent: match traffic.has_consistent_reads(resource) {
                // The caches do not read at the same moment.
                true => READS_APART * (turn * 4 + resource as u32) / (APISERVERS as u32 * 4),
                false => NEVER,
            },
            next_check: when(true, traffic.period.mul_f64(0.4) + CHECKS_APART * turn),
            restart: when(apiserver == 0, traffic.period.mul_f64(1.3)),
        }
    }

    /// When [`Cacher::act`] has something to do.
    pub(super) fn due(&self) -> Duration {
        let lists = self
            .list
            .is_none()
            .then(|| self.next_check.min(self.restart));
        let progress = self.reads.progress_due().unwrap_or(NEVER);
        let others = progress.min(self.next_consistent);
        others.min(lists.unwrap_or(NEVER))
    }

    pub(super) fn is_listing(&self) -> bool {
        self.list.is_some()
    }

    /// Starts nothing more.
    pub(super) fn stop(&mut self) {
        (self.next_consistent, self.next_check, self.restart) = (NEVER, NEVER, NEVER);
    }

    pub(super) fn act(&mut self, link: &mut Link, now: Duration) -> Result<()> {
        if self.next_consistent <= now {
            self.next_consistent += READS_APART;
            self.reads.begin(now);
            let missing = RangeRequest {
                key: self.resource.prefix().into(),
                ..RangeRequest::default()
            };
            link.start(Call::unary(RANGE, REVISION_TAG, Keep::Bytes), &missing);
        }
        if self.reads.take_progress(now)? {
            let progress = RequestUnion::ProgressRequest(WatchProgressRequest {});
            link.send(self.stream, &request(progress));
        }
        if self.list.is_none() && self.restart <= now {
            let watch_id = self.watcher.watch_id;
            let cancel = RequestUnion::CancelRequest(WatchCancelRequest { watch_id });
            link.send(self.stream, &request(cancel));
            (self.restart, self.watcher.watch_id, self.is_behind) = (NEVER, watch_id + 1, true);
            self.reads.abandon();
            self.begin_list(link, 0, None);
        }
        if self.list.is_none() && self.next_check <= now {
            self.next_check += CHECKS_APART * APISERVERS as u32;
            // A quiet cache may be older than the latest compaction until its next progress.
            self.begin_list(link, self.cache.revision, Some(self.cache.clone()));
        }
        Ok(())
    }

    fn begin_list(&mut self, link: &mut Link, revision: i64, expected: Option<Cache>) {
        let found = self.cache.emptied(revision);
        self.list = Some(List { found, expected });
        self.ask_page(link, self.resource.prefix().into(), revision);
    }

    fn ask_page(&self, link: &mut Link, key: Bytes, revision: i64) {
        let page = page(self.resource, key, revision);
        link.start(Call::unary(RANGE, PAGE_TAG, Keep::Bytes), &page);
    }

    pub(super) fn on_page(&mut self, link: &mut Link, page: &RangeResponse) -> Result<()> {
        let mut list = self.list.take().context("a page without a list")?;
        if list.found.revision == 0 {
            list.found.revision = page.header.as_ref().context("no header")?.revision;
        }
        page.kvs
            .iter()
            .try_for_each(|row| list.found.add_listed(row))?;
        if let Some(next) = next_key(page) {
            self.ask_page(link, next, list.found.revision);
            self.list = Some(list);
        } else if let Some(expected) = list.expected {
            ensure!(list.found == expected, "a list differs from the cache");
        } else {
            self.cache = list.found;
            self.watcher.start_revision = self.cache.revision + 1;
            let create = RequestUnion::CreateRequest(self.watcher.clone());
            link.send(self.stream, &request(create));
        }
        Ok(())
    }

    /// Lets a consistent read wait until the cache has this revision.
    pub(super) fn on_revision(&mut self, revision: i64, timeline: &Timeline) -> Result<()> {
        self.reads.on_revision(revision, timeline.elapsed())?;
        if self.is_behind {
            self.reads.abandon();
        }
        self.serve_reads(timeline);
        Ok(())
    }

    fn serve_reads(&mut self, timeline: &Timeline) {
        while let Some(began) = self.reads.pop_served(self.cache.revision) {
            timeline.read(began, timeline.elapsed());
        }
    }

    pub(super) fn on_watch(&mut self, response: &WatchResponse, timeline: &Timeline) -> Result<()> {
        let is_for_all = response.watch_id == -1 && !self.is_behind;
        if response.watch_id != self.watcher.watch_id && !is_for_all {
            return Ok(());
        }
        ensure!(
            !response.canceled,
            "a watch ended: {}",
            response.cancel_reason
        );
        if response.events.is_empty() && !response.created {
            let revision = response.header.as_ref().context("no header")?.revision;
            self.cache.revision = self.cache.revision.max(revision);
        }
        let now = timeline.elapsed();
        for event in &response.events {
            self.cache.apply(event, self.watcher.prev_kv)?;
            if let Some(due) = event.kv.as_ref().and_then(|row| stamp_of(&row.value)) {
                self.is_behind &= now.saturating_sub(due) > CAUGHT_UP;
                if !self.is_behind {
                    timeline.watched(due, now);
                }
            }
        }
        self.serve_reads(timeline);
        Ok(())
    }
}
