//! What a request costs a member, and what it may cost.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_harness::http2::{Answer, Connection};
use ferrod_harness::pages;
use ferrod_harness::{Member, PATIENCE};
use tokio::time::timeout;

use super::requests::Request;

const MIB: usize = 1 << 20;
/// The memory of a small member.
pub(super) const MEMORY_BYTES_MAX: usize = 512 * MIB;
/// Limit of a refusal, and of what any response needs besides its data.
const SHORT_RESPONSE_BYTES: usize = 4 << 10;
/// Limits of a line of the log, and of the audit log, which shows 512 bytes each of 16 keys of a
/// transaction. A control character takes six bytes there.
const LINE_BYTES_MAX: [usize; 2] = [4 << 10, 16 * 512 * 6 + (4 << 10)];
/// Limit of a line of the metrics.
const METRIC_BYTES_MAX: usize = 512;
/// Limit of all metrics, which have series for each method and code.
const METRICS_BYTES_MAX: usize = 512 << 10;
/// Processor time is counted in steps of 10 ms, and includes work in the background.
const TIME_NOISE: Duration = Duration::from_millis(500);

/// What one request has cost.
#[derive(Debug)]
pub(super) struct Cost {
    request_bytes: usize,
    response_bytes: usize,
    /// Whether the response has no data, and so no reason to be long.
    is_refusal: bool,
    /// The size of a page that does not depend on the request.
    page_bytes_max: usize,
    /// The growth of the peak.
    memory_bytes: usize,
    time: Duration,
}

/// Measures requests to one member.
pub(super) struct Meter {
    url: String,
    pid: u32,
    logs: [PathBuf; 2],
    connection: Connection,
}

impl Meter {
    pub(super) async fn new(member: &Member, audit_log: PathBuf) -> Result<Meter> {
        let url = member.setup().endpoint();
        Ok(Meter {
            connection: Connection::open_wide(&url).await?,
            url,
            pid: member.pid(),
            logs: [member.setup().log_path(), audit_log],
        })
    }

    /// Sends a request: gRPC over HTTP/2, and all others over HTTP/1.
    pub(super) async fn measure(&self, mut request: Request, token: Option<&str>) -> Result<Cost> {
        request
            .headers
            .extend(token.map(|token| ("authorization".to_owned(), token.to_owned())));
        // This sets the peak to the present size.
        std::fs::write(format!("/proc/{}/clear_refs", self.pid), "5")?;
        let (memory, time) = (peak_memory(self.pid)?, processor_time(self.pid)?);
        let sent = timeout(PATIENCE, self.send(&request)).await;
        let (response_bytes, is_refusal) = sent.context("no response")??;
        let peak = peak_memory(self.pid)?;
        anyhow::ensure!(peak < MEMORY_BYTES_MAX, "the member has {} MiB", peak / MIB);
        Ok(Cost {
            request_bytes: request.bytes(),
            response_bytes,
            is_refusal,
            page_bytes_max: match request.target.split('?').next() {
                Some("/metrics" | "/dashboard") => METRICS_BYTES_MAX,
                _ => 0,
            },
            memory_bytes: peak.saturating_sub(memory),
            time: processor_time(self.pid)?.saturating_sub(time),
        })
    }

    async fn send(&self, request: &Request) -> Result<(usize, bool)> {
        let Request {
            method,
            target,
            headers,
            body,
        } = request;
        if request.is_grpc() {
            let headers = request.header_pairs();
            let response = self.connection.send(method, target, &headers, body.clone());
            let answer = Answer::read(response.await?).await?;
            let head: usize = answer.headers.values().map(http::HeaderValue::len).sum();
            return Ok((head + answer.body.len(), answer.body.is_empty()));
        }
        let headers: Vec<String> = headers
            .iter()
            .map(|(name, value)| format!("{name}: {value}\r\n"))
            .collect();
        let page = pages::ask_with(&self.url, method, target, &headers.concat(), body).await?;
        // The errors of these interfaces name the whole key, and programs read it there.
        let names_keys = target.starts_with("/v2/keys") || target.starts_with("/kv");
        Ok((
            page.head.len() + page.body.len(),
            page.status >= 400 && !names_keys,
        ))
    }

    /// The lines of logs and metrics that are too long, after all requests.
    pub(super) async fn lasting_excess(&self) -> Result<Vec<String>> {
        let metrics = pages::get(&self.url, "/metrics").await?.text();
        let bytes = metrics.len();
        anyhow::ensure!(bytes <= METRICS_BYTES_MAX, "the metrics have {bytes} bytes");
        let mut texts = vec![(metrics, METRIC_BYTES_MAX)];
        for (log, bytes_max) in self.logs.iter().zip(LINE_BYTES_MAX) {
            texts.push((
                String::from_utf8_lossy(&std::fs::read(log)?).into_owned(),
                bytes_max,
            ));
        }
        let long = texts
            .iter()
            .flat_map(|(text, max)| text.lines().filter(|line| line.len() > *max).take(5));
        Ok(long
            .map(|line| format!("a line of {} bytes: {line:.300}", line.len()))
            .collect())
    }
}

/// What is too much about a request, or about the one of ten times its size.
pub(super) fn excess(small: &Cost, large: &Cost, compares_time: bool) -> Option<String> {
    for cost in [small, large] {
        // JSON needs up to six bytes for one, and a response may have a value twice.
        let data_bytes = if cost.is_refusal {
            0
        } else {
            12 * cost.request_bytes
        };
        if cost.response_bytes > SHORT_RESPONSE_BYTES + cost.page_bytes_max + data_bytes {
            return Some(format!("a long response: {cost:?}"));
        }
        if cost.memory_bytes > 32 * MIB + 16 * cost.request_bytes {
            return Some(format!("much memory: {cost:?}"));
        }
    }
    let is_slow = compares_time && large.time > 20 * small.time + TIME_NOISE;
    is_slow.then(|| format!("the time grows faster than the request: {small:?}, {large:?}"))
}

/// The most memory that a process has had.
pub(super) fn peak_memory(pid: u32) -> Result<usize> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
    let peak = peak.context("the member has ended")?;
    Ok(peak.trim_end_matches("kB").trim().parse::<usize>()? << 10)
}

fn processor_time(pid: u32) -> Result<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let (_, fields) = stat.rsplit_once(") ").context("the name of the process")?;
    // The times in user and kernel mode.
    let ticks = fields.split(' ').skip(11).take(2).map(str::parse::<u64>);
    let ticks = ticks.sum::<Result<u64, _>>()?;
    Ok(Duration::from_millis(
        ticks * 1_000 / rustix::param::clock_ticks_per_second(),
    ))
}
