//! Callers. In a closed loop each waits for its response before it sends the next request. In an
//! open loop requests are sent on a schedule, and a late one is measured from its scheduled time.
//!
//! In a closed loop one response in a thousand is decoded and checked. For the others a successful
//! status is enough.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use anyhow::Result;
use ferrod_harness::clock::now;
use tokio::task::JoinSet;

use super::link::{Call, Ending, Event, Keep, Link, ServerAddress};
use super::meter::Meter;

/// Makes the next request of a caller; shared by the callers of one connection.
pub(crate) trait Requests {
    /// The kind of message sent.
    type Message: prost::Message;
    /// Full path of the method.
    const PATH: &'static str;
    /// Number of payload bytes in each request, for MB/s. If it is 0, the bytes of the responses
    /// are counted.
    const COUNTS_ANSWERS: bool = false;
    /// The next request.
    fn next(&mut self) -> Self::Message;
    /// Returns an error if `answer` is not a correct response to `request`.
    fn check(&self, request: &Self::Message, answer: &[u8]) -> Result<()>;
    /// The token of the user who makes the requests.
    fn token(&self) -> Option<&str> {
        None
    }
    /// Payload bytes of a request.
    fn payload(&self) -> u64 {
        0
    }
    /// Returns the number of remaining requests, for a load that ends by itself.
    fn left(&self) -> u64 {
        u64::MAX
    }
}

/// How many callers on how many connections.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Crowd {
    pub(crate) callers: usize,
    pub(crate) connections: usize,
    /// How long a connection waits for more responses after it has sent its requests, before it
    /// reads them.
    ///
    /// A large crowd on few cores would otherwise wake the generator for each answer, at more than
    /// the server's cost of making it. Far below the time an answer takes under such a load, and
    /// the same for every server.
    pub(crate) pause: Duration,
}

/// A thousand callers on a hundred connections.
pub(crate) const THOUSAND: Crowd = Crowd {
    callers: 1000,
    connections: 100,
    pause: Duration::from_millis(2),
};

/// One in this many calls is checked.
pub(crate) const CHECK_EVERY: u64 = 1_000;

/// An open loop counts a request as failed if the server has not yet read so many earlier ones of its
/// connection. Otherwise they would fill the generator's memory.
const BLOCKED_MAX: usize = 1_000;

/// Connections on which a load runs; dropping them ends it.
pub(crate) type Running = JoinSet<Result<()>>;

/// Starts a closed loop, its connections spread over `servers`. `requests` is called once for each
/// connection.
pub(crate) async fn closed_loop<R: Requests + 'static>(
    servers: &[impl Clone + Into<ServerAddress>],
    crowd: Crowd,
    meter: &Meter,
    mut requests: impl FnMut(usize) -> R,
) -> Result<Running> {
    let mut running = JoinSet::new();
    for connection in 0..crowd.connections {
        let callers = crowd.callers / crowd.connections
            + usize::from(connection < crowd.callers % crowd.connections);
        let mut link = Link::connect(servers[connection % servers.len()].clone()).await?;
        let requests = requests(connection);
        if let Some(token) = requests.token() {
            link.log_in(token);
        }
        running.spawn_local(call_in_turn(
            link,
            callers,
            crowd.pause,
            meter.clone(),
            requests,
        ));
    }
    Ok(running)
}

async fn call_in_turn<R: Requests>(
    mut link: Link,
    callers: usize,
    pause: Duration,
    meter: Meter,
    requests: R,
) -> Result<()> {
    let mut callers = Callers {
        requests,
        starts: vec![now(); callers],
        asked: 0,
        in_flight: 0,
        checked: None,
    };
    let mut events = Vec::new();
    for tag in 0..callers.starts.len() {
        callers.ask(&mut link, tag as u32);
    }
    while callers.in_flight > 0 {
        if !pause.is_zero() {
            link.flush()?;
            tokio::time::sleep(pause).await;
        }
        link.turn(&mut events).await?;
        for event in events.drain(..) {
            match event {
                Event::Message { tag, body } => callers.check(tag, &body)?,
                Event::Closed(ending) => {
                    settle(
                        &meter,
                        callers.starts[ending.tag as usize],
                        ending,
                        &callers.requests,
                    );
                    callers.in_flight -= 1;
                    if !meter.is_stopped() {
                        callers.ask(&mut link, ending.tag);
                    }
                }
            }
        }
    }
    Ok(())
}

/// The callers of one connection.
struct Callers<R: Requests> {
    requests: R,
    /// When each has asked last.
    starts: Vec<Instant>,
    asked: u64,
    in_flight: usize,
    /// The call whose response will be checked.
    checked: Option<(u32, R::Message)>,
}

impl<R: Requests> Callers<R> {
    fn ask(&mut self, link: &mut Link, tag: u32) {
        if self.requests.left() == 0 {
            return;
        }
        let request = self.requests.next();
        let checked = self.checked.is_none() && self.asked.is_multiple_of(CHECK_EVERY);
        self.asked += 1;
        self.in_flight += 1;
        self.starts[tag as usize] = now();
        let keep = if checked { Keep::Bytes } else { Keep::Nothing };
        link.start(unary(R::PATH, tag, keep), &request);
        if checked {
            self.checked = Some((tag, request));
        }
    }

    fn check(&mut self, tag: u32, answer: &[u8]) -> Result<()> {
        match self.checked.take_if(|(checked, _)| *checked == tag) {
            Some((_, request)) => self.requests.check(&request, answer),
            None => Ok(()),
        }
    }
}

fn settle<R: Requests>(meter: &Meter, start: Instant, ending: Ending, requests: &R) {
    if ending.messages != 1 || !ending.good {
        meter.failed(start);
    } else if R::COUNTS_ANSWERS {
        meter.done(start, ending.bytes);
    } else {
        meter.done(start, requests.payload());
    }
}

/// Starts an open loop of `rate` requests per second over all connections, which are spread over
/// `servers`.
///
/// After it was told to stop, it still waits for the responses to its requests.
pub(crate) async fn open_loop<R: Requests + 'static>(
    servers: &[impl Clone + Into<ServerAddress>],
    connections: usize,
    rate: f64,
    meter: &Meter,
    mut requests: impl FnMut(usize) -> R,
) -> Result<Running> {
    let mut running = JoinSet::new();
    let interval = Duration::from_secs_f64(connections as f64 / rate);
    for connection in 0..connections {
        let link = Link::connect(servers[connection % servers.len()].clone()).await?;
        let offset = interval.mul_f64(connection as f64 / connections as f64);
        let first = now() + offset;
        running.spawn_local(call_on_time(
            link,
            first,
            interval,
            meter.clone(),
            requests(connection),
        ));
    }
    Ok(running)
}

async fn call_on_time<R: Requests>(
    mut link: Link,
    first: Instant,
    interval: Duration,
    meter: Meter,
    mut requests: R,
) -> Result<()> {
    let mut due = first;
    // A request is identified by the number of intervals since the first one.
    let mut tick = 0u32;
    let mut events = Vec::new();
    let mut starts = HashMap::new();
    while !meter.is_stopped() || !starts.is_empty() {
        loop {
            let woken = now();
            if woken < due {
                break;
            }
            if !meter.is_stopped() && link.blocked_calls() >= BLOCKED_MAX {
                meter.failed(woken);
            } else if !meter.is_stopped() {
                link.start(unary(R::PATH, tick, Keep::Nothing), &requests.next());
                // Requests never wait for responses, so all of the server's delays count. How late
                // this thread's own timer was does not.
                starts.insert(tick, woken);
            }
            tick += 1;
            due += interval;
        }
        tokio::select! {
            turned = link.turn(&mut events) => turned?,
            () = tokio::time::sleep_until(due.into()) => {}
        }
        for event in events.drain(..) {
            if let Event::Closed(ending) = event
                && let Some(start) = starts.remove(&ending.tag)
            {
                settle(&meter, start, ending, &requests);
            }
        }
    }
    Ok(())
}

fn unary(path: &'static str, tag: u32, keep: Keep) -> Call {
    Call {
        path,
        tag,
        unary: true,
        keep,
    }
}

/// Waits for the end of a load that ends by itself.
pub(crate) async fn finish(mut running: Running) -> Result<()> {
    while let Some(ended) = running.join_next().await {
        ended??;
    }
    Ok(())
}
