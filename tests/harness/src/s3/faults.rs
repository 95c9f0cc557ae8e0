//! What the network does to the requests of the small server.

use std::time::Duration;

/// The network between the server and its clients. The default is a perfect one.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Network {
    /// Each request waits for so long.
    pub delay: Duration,
    /// The limit for each connection.
    pub bytes_per_second: Option<u64>,
    /// The share of requests, from 0 to 1, that get a random [`Fault`] other than a hang.
    pub failing_share: f64,
    /// The share of requests that hang.
    pub hanging_share: f64,
}

/// What happens to one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// It gets status 503.
    SlowDown,
    /// It gets status 500.
    InternalError,
    /// Its connection is closed before it takes effect.
    Reset,
    /// It takes effect, and its connection is closed in place of an answer.
    LostAnswer,
    /// It takes effect, and the body of the answer ends in the middle.
    CutAnswer,
    /// It never takes effect, and never gets an answer.
    Hang,
}

/// What a request does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    /// Reads a page of a listing.
    List,
    /// Writes a whole object.
    Put,
    /// Begins an upload in parts.
    Begin,
    /// Writes a part.
    Part,
    /// Makes an object of the parts.
    Complete,
    /// GET or HEAD of an object.
    Get,
    /// Removes objects, or an unfinished upload.
    Delete,
}

impl Operation {
    pub(super) fn of<B>(request: &http::Request<B>) -> Operation {
        let query = request.uri().query().unwrap_or_default();
        let has = |name| (query.split('&')).any(|pair| pair.split('=').next() == Some(name));
        match *request.method() {
            http::Method::GET if has("list-type") => Operation::List,
            http::Method::GET | http::Method::HEAD => Operation::Get,
            http::Method::DELETE => Operation::Delete,
            _ if has("delete") => Operation::Delete,
            _ if has("uploads") => Operation::Begin,
            _ if has("partNumber") => Operation::Part,
            _ if has("uploadId") => Operation::Complete,
            _ => Operation::Put,
        }
    }

    pub(super) fn is_upload(self) -> bool {
        !matches!(self, Operation::List | Operation::Get | Operation::Delete)
    }
}

/// Chooses the fault of each request.
#[derive(Debug)]
pub(super) struct Faults {
    pub(super) network: Network,
    /// Each strikes the next request with its operation, or with any.
    pub(super) planned: Vec<(Option<Operation>, Fault)>,
    random: fastrand::Rng,
}

impl Faults {
    pub(super) fn none() -> Faults {
        Faults {
            network: Network::default(),
            planned: Vec::new(),
            random: fastrand::Rng::with_seed(1),
        }
    }

    pub(super) fn choose(&mut self, operation: Operation) -> Option<Fault> {
        let mut planned = self.planned.iter();
        if let Some(idx) = planned.position(|(only, _)| only.is_none_or(|only| only == operation)) {
            return Some(self.planned.remove(idx).1);
        }
        if self.random.f64() < self.network.failing_share {
            return self.random.choice([
                Fault::SlowDown,
                Fault::InternalError,
                Fault::Reset,
                Fault::LostAnswer,
                Fault::CutAnswer,
            ]);
        }
        (self.random.f64() < self.network.hanging_share).then_some(Fault::Hang)
    }
}
