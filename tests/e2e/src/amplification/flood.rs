//! A greedy client: it repeats a request many times, in a large form, and without keeping up with the
//! responses, all at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use anyhow::Result;
use bytes::Bytes;
use ferrod_harness::Client;
use ferrod_harness::http2::Connection;
use tokio::task::JoinSet;

use super::demands;
use super::requests::{Case, Request};

/// The calls that each connection has open.
const CALLERS: usize = 8;
/// A caller stops after so many calls, or bytes of requests, so that the load is bounded.
const CALLS_MAX: usize = 100;
const SENT_BYTES_MAX: usize = 2 << 20;
const SLOW_PAUSE: Duration = Duration::from_millis(200);

/// Callers that run until this is dropped.
#[derive(Default)]
pub(crate) struct Flood {
    callers: JoinSet<Result<()>>,
    answers: Arc<AtomicUsize>,
}

impl Flood {
    /// Floods a member with lists, writes and watches, which etcd serves too.
    pub(crate) async fn of_keys(url: &str) -> Result<Flood> {
        demands::store_data(&Client::connect(url).await?, 1).await?;
        let mut flood = Flood::default();
        for case in demands::all() {
            if ["KV/Range .", "KV/Put .", "Watch/Watch .create_request"]
                .iter()
                .any(|name| case.name.ends_with(name))
            {
                flood.add(url, (case.make)(1_000), 2, false).await?;
                flood.add(url, (case.make)(1_000), 2, true).await?;
            }
        }
        Ok(flood)
    }

    /// At scale 10, that is 300 connections, 20 with values of 1 MB, and 20 that read slowly.
    pub(super) async fn of_case(url: &str, case: &Case, scale: usize) -> Result<Flood> {
        let mut flood = Flood::default();
        flood
            .add(url, (case.make)(100_000 * scale), 2 * scale, false)
            .await?;
        flood.add(url, (case.make)(100), 2 * scale, true).await?;
        flood.add(url, (case.make)(100), 30 * scale, false).await?;
        Ok(flood)
    }

    /// The number of responses that have begun.
    pub(super) fn answers(&self) -> usize {
        self.answers.load(Relaxed)
    }

    async fn add(
        &mut self,
        url: &str,
        mut request: Request,
        connections: usize,
        is_slow: bool,
    ) -> Result<()> {
        let calls = CALLS_MAX.min(SENT_BYTES_MAX.div_ceil(request.bytes()));
        let body = Bytes::from(std::mem::take(&mut request.body));
        let request = Arc::new(request);
        for _ in 0..connections {
            let connection = Arc::new(match is_slow {
                true => Connection::open(url).await?,
                false => Connection::open_wide(url).await?,
            });
            for _ in 0..CALLERS {
                let caller = Caller {
                    connection: connection.clone(),
                    request: request.clone(),
                    body: body.clone(),
                    answers: self.answers.clone(),
                    is_slow,
                };
                self.callers.spawn(caller.repeat(calls));
            }
        }
        Ok(())
    }
}

struct Caller {
    connection: Arc<Connection>,
    request: Arc<Request>,
    body: Bytes,
    answers: Arc<AtomicUsize>,
    is_slow: bool,
}

impl Caller {
    /// A refusal does not stop it, but a closed connection does.
    async fn repeat(self, calls: usize) -> Result<()> {
        let Request { method, target, .. } = &*self.request;
        let headers = self.request.header_pairs();
        for _ in 0..calls {
            let sent = self
                .connection
                .send(method, target, &headers, self.body.clone());
            let mut response = sent.await?.await?.into_body();
            self.answers.fetch_add(1, Relaxed);
            while let Some(Ok(data)) = response.data().await {
                if self.is_slow {
                    tokio::time::sleep(SLOW_PAUSE).await;
                }
                response.flow_control().release_capacity(data.len())?;
            }
        }
        Ok(())
    }
}
