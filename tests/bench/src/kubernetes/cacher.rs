//! The reads of one apiserver from one resource: its watch, and its lists.

use std::collections::VecDeque;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    RangeRequest, RangeResponse, WatchCancelRequest, WatchCreateRequest, WatchProgressRequest,
    WatchRequest, WatchResponse,
};

use super::cache::Cache;
use super::objects::{Resource, stamp_of};
use super::timeline::Timeline;
use super::traffic::{APISERVERS, CHECKS_APART, LIST_RATE, Traffic};
use crate::link::{Call, Keep, Link};

pub(super) const RANGE: &str = "/etcdserverpb.KV/Range";
pub(super) const WATCH_TAG: u32 = u32::MAX;
pub(super) const PAGE_TAG: u32 = u32::MAX - 1;
pub(super) const REVISION_TAG: u32 = u32::MAX - 2;

const PAGE_ROWS: i64 = 10_000;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(3);
/// After a restart, the lag counts from the first event that is this recent.
const CAUGHT_UP: Duration = Duration::from_millis(100);
const NEVER: Duration = Duration::MAX;

/// Opens a stream with a watcher like those of an apiserver, and returns the stream.
pub(super) fn watch(link: &mut Link, key: Bytes, range_end: Bytes, from: i64) -> u32 {
    let call = Call {
        unary: false,
        ..Call::unary("/etcdserverpb.Watch/Watch", WATCH_TAG, Keep::Bytes)
    };
    link.start(call, &create(key, range_end, from, 1))
}

fn create(key: Bytes, range_end: Bytes, start_revision: i64, watch_id: i64) -> WatchRequest {
    request(RequestUnion::CreateRequest(WatchCreateRequest {
        key,
        range_end,
        start_revision,
        watch_id,
        prev_kv: true,
        progress_notify: true,
        ..WatchCreateRequest::default()
    }))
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
    watch_id: i64,
    /// From a restart until the new watcher is up to date.
    is_behind: bool,
    list: Option<List>,
    /// Consistent lists: the revision for which each waits, and since when.
    waiting: VecDeque<(i64, Duration)>,
    next_progress: Duration,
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
        let key = resource.prefix().into();
        let when = |applies: bool, at| if traffic.lists && applies { at } else { NEVER };
        // The apiserver that restarts is the last to check.
        let turn = ((apiserver + APISERVERS - 1) % APISERVERS) as u32;
        Self {
            resource,
            stream: watch(link, key, resource.end(), cache.revision + 1),
            cache,
            watch_id: 1,
            is_behind: false,
            list: None,
            waiting: VecDeque::new(),
            next_progress: NEVER,
            next_consistent: when(resource == Resource::Pods, PROGRESS_INTERVAL * turn / 2),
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
        let others = self.next_progress.min(self.next_consistent);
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
            self.next_consistent += Duration::from_secs_f64(APISERVERS as f64 / LIST_RATE);
            let missing = RangeRequest {
                key: self.resource.prefix().into(),
                ..RangeRequest::default()
            };
            link.start(Call::unary(RANGE, REVISION_TAG, Keep::Bytes), &missing);
        }
        if self.next_progress <= now {
            self.next_progress = NEVER;
            self.waiting
                .retain(|(wanted, _)| *wanted > self.cache.revision);
            if let Some((_, since)) = self.waiting.front() {
                ensure!(
                    now - *since < PROGRESS_TIMEOUT,
                    "a consistent list timed out"
                );
                let progress = RequestUnion::ProgressRequest(WatchProgressRequest {});
                link.send(self.stream, &request(progress));
                self.next_progress = now + PROGRESS_INTERVAL;
            }
        }
        if self.list.is_none() && self.restart <= now {
            let watch_id = self.watch_id;
            let cancel = RequestUnion::CancelRequest(WatchCancelRequest { watch_id });
            link.send(self.stream, &request(cancel));
            (self.restart, self.watch_id, self.is_behind) = (NEVER, watch_id + 1, true);
            self.waiting.clear();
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
        let page = RangeRequest {
            key,
            range_end: self.resource.end(),
            limit: PAGE_ROWS,
            revision,
            ..RangeRequest::default()
        };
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
        if let Some(last) = page.kvs.last().filter(|_| page.more) {
            let next = [&last.key[..], b"\0"].concat();
            self.ask_page(link, next.into(), list.found.revision);
            self.list = Some(list);
        } else if let Some(expected) = list.expected {
            ensure!(list.found == expected, "a list differs from the cache");
        } else {
            self.cache = list.found;
            let (key, end) = (self.resource.prefix().into(), self.resource.end());
            let from = self.cache.revision + 1;
            link.send(self.stream, &create(key, end, from, self.watch_id));
        }
        Ok(())
    }

    /// Lets a consistent list wait until the cache has this revision.
    pub(super) fn on_revision(&mut self, revision: i64, now: Duration) {
        if !self.is_behind {
            self.waiting.push_back((revision, now));
            self.next_progress = self.next_progress.min(now + PROGRESS_INTERVAL);
        }
    }

    pub(super) fn on_watch(&mut self, response: &WatchResponse, timeline: &Timeline) -> Result<()> {
        let is_for_all = response.watch_id == -1 && !self.is_behind;
        if response.watch_id != self.watch_id && !is_for_all {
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
            self.cache.apply(event)?;
            if let Some(due) = event.kv.as_ref().and_then(|row| stamp_of(&row.value)) {
                self.is_behind &= now.saturating_sub(due) > CAUGHT_UP;
                if !self.is_behind {
                    timeline.watched(due, now);
                }
            }
        }
        Ok(())
    }
}
