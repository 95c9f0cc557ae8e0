//! Finds the directories that are written most, by watching all keys. This is for servers that do
//! not count that themselves.

use std::collections::BTreeMap;
use std::convert::Infallible;

use bytes::Bytes;
use ferrod_client::proto::WatchCreateRequest;
use ferrod_client::{Client, KeyRange, Watcher, cancel_cause};

use crate::directories::short_name;

/// Limit of directories that are counted in a second.
const DIRECTORIES_MAX: usize = 10_000;
/// Part of the last rate that stays each second, so that the list does not jump.
const MEMORY: f64 = 0.7;
/// Directories with a lower rate are forgotten.
const RATE_MIN: f64 = 0.05;

/// Counts writes by directory.
pub(super) struct Writes {
    /// `None` if the keys are not watched.
    watcher: Option<Watcher>,
    /// Why nothing is counted.
    refusal: Option<String>,
    counts: BTreeMap<Bytes, u32>,
    rates: BTreeMap<Bytes, f64>,
}

/// What is shown about directories.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Hottest {
    /// Names and writes per second, highest first.
    Directories(Vec<(String, f64)>),
    /// Why there are none.
    Unknown(String),
}

impl Writes {
    /// Counts nothing.
    pub(super) fn none() -> Writes {
        Writes {
            watcher: None,
            refusal: Some("not watched".to_owned()),
            counts: BTreeMap::new(),
            rates: BTreeMap::new(),
        }
    }

    /// Watches all keys.
    pub(super) fn watch(client: &Client) -> Writes {
        let (key, range_end) = KeyRange::all().into_parts();
        let request = WatchCreateRequest {
            key,
            range_end,
            ..WatchCreateRequest::default()
        };
        Writes {
            watcher: Some(client.watch(request)),
            refusal: None,
            ..Writes::none()
        }
    }

    /// Counts events. A watch that is refused is a reason to show nothing, and not to stop.
    pub(super) async fn follow(&mut self) -> Infallible {
        while let Some(watcher) = &mut self.watcher {
            self.refusal = match watcher.next().await {
                Some(Ok(response)) => {
                    let cause = cancel_cause(&response);
                    let keys = response.events.into_iter().filter_map(|event| event.kv);
                    keys.for_each(|row| self.count(&row.key));
                    cause.map(|cause| cause.to_string())
                }
                Some(Err(error)) => Some(error.to_string()),
                None => Some("the watch has ended".to_owned()),
            };
            if self.refusal.is_some() {
                self.watcher = None;
            }
        }
        std::future::pending().await
    }

    fn count(&mut self, key: &Bytes) {
        let slash = key.iter().rposition(|byte| *byte == b'/');
        let directory = key.slice(..slash.map_or(0, |slash| slash + 1));
        if self.counts.len() < DIRECTORIES_MAX || self.counts.contains_key(&directory) {
            *self.counts.entry(directory).or_default() += 1;
        }
    }

    /// The directories that were written most in the last seconds. Called each second.
    pub(super) fn hottest(&mut self) -> Hottest {
        if let Some(refusal) = &self.refusal {
            return Hottest::Unknown(refusal.clone());
        }
        for rate in self.rates.values_mut() {
            *rate *= MEMORY;
        }
        for (directory, count) in std::mem::take(&mut self.counts) {
            *self.rates.entry(directory).or_default() += f64::from(count) * (1.0 - MEMORY);
        }
        self.rates.retain(|_, rate| *rate >= RATE_MIN);
        let mut sorted: Vec<(&Bytes, f64)> = self.rates.iter().map(|(d, r)| (d, *r)).collect();
        sorted.sort_by(|(_, a), (_, b)| b.total_cmp(a));
        let named = sorted
            .into_iter()
            .map(|(directory, rate)| (directory_name(directory), rate));
        Hottest::Directories(named.collect())
    }
}

pub(super) fn directory_name(directory: &Bytes) -> String {
    match directory.is_empty() {
        true => "(no directory)".to_owned(),
        false => short_name(directory, &Bytes::new()),
    }
}
