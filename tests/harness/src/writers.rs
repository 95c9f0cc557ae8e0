//! Clients that write one key after the other, each at its own member while that is alive.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tokio::task::JoinSet;

use crate::clock::{now, poll};
use crate::{Client, PATIENCE, Written, unique_key};

const CLIENTS: usize = 4;
/// Stands for no member, because all are running.
const NONE: usize = usize::MAX;

/// Clients at work.
pub struct Writers {
    clients: JoinSet<Result<Written>>,
    shared: Arc<Shared>,
}

struct Shared {
    endpoints: Vec<String>,
    /// The member that is dead or about to be killed. Its unanswered requests may have taken
    /// effect.
    dead: AtomicUsize,
    /// Counts deaths that are over: clients go back to where they were.
    lives: AtomicU64,
    stop: AtomicBool,
    /// Writes of each client that were acknowledged.
    acknowledged: [AtomicU64; CLIENTS],
    longest_wait: Mutex<Duration>,
}

impl Writers {
    /// Sets them to work.
    pub fn start(endpoints: Vec<String>) -> Writers {
        let shared = Arc::new(Shared {
            endpoints,
            dead: AtomicUsize::new(NONE),
            lives: AtomicU64::new(0),
            stop: AtomicBool::new(false),
            acknowledged: Default::default(),
            longest_wait: Mutex::default(),
        });
        let mut clients = JoinSet::new();
        for number in 0..CLIENTS {
            clients.spawn(write(shared.clone(), number));
        }
        Writers { clients, shared }
    }

    /// This member is about to be killed. Waits are measured from here on.
    pub fn expect_death(&self, member: usize) {
        self.shared.dead.store(member, Ordering::SeqCst);
        *self.shared.longest() = Duration::ZERO;
    }

    /// Notes that all members are running again.
    pub fn expect_all_running(&self) {
        self.shared.dead.store(NONE, Ordering::SeqCst);
        self.shared.lives.fetch_add(1, Ordering::SeqCst);
    }

    /// Waits until every client has had a write acknowledged that it began since the call.
    ///
    /// # Errors
    /// If a running member has refused a write, or none responds.
    pub async fn all_write(&mut self) -> Result<()> {
        let counts = || {
            let counts = self.shared.acknowledged.each_ref();
            counts.map(|count| count.load(Ordering::Relaxed))
        };
        let before = counts();
        // The first one may have begun earlier.
        let write = async || {
            let mut both = before.iter().zip(counts());
            let done = both.all(|(before, now)| now >= before + 2);
            done.then_some(None)
                .or_else(|| self.clients.try_join_next().map(Some))
        };
        match poll(PATIENCE, write).await {
            Some(None) => Ok(()),
            Some(Some(ended)) => ended?.map(drop),
            None => bail!("some client writes no more"),
        }
    }

    /// Returns the longest time that any client has waited for a response since a member was about
    /// to be killed.
    pub fn longest_wait(&self) -> Duration {
        *self.shared.longest()
    }

    /// Ends the work.
    ///
    /// # Errors
    /// If a running member has refused a write.
    pub async fn finish(mut self) -> Result<Written> {
        self.shared.stop.store(true, Ordering::SeqCst);
        let mut all = Written::default();
        while let Some(written) = self.clients.join_next().await {
            all.join(written??);
        }
        Ok(all)
    }
}

impl Shared {
    fn longest(&self) -> std::sync::MutexGuard<'_, Duration> {
        let longest = self.longest_wait.lock();
        longest.unwrap_or_else(PoisonError::into_inner)
    }

    fn acknowledged(&self, client: usize, began: Instant) {
        let mut longest = self.longest();
        *longest = longest.max(now() - began);
        self.acknowledged[client].fetch_add(1, Ordering::Relaxed);
    }
}

/// Writes until told to stop. A write that a dead member has not answered is not repeated; the
/// client continues with the next key at another member. Its waiting time ends when that key is
/// acknowledged.
async fn write(shared: Arc<Shared>, number: usize) -> Result<Written> {
    let mut written = Written::default();
    let home = number % shared.endpoints.len();
    let (mut at, mut life) = (home, 0);
    let mut client = Client::connect(&shared.endpoints[at]).await?;
    let mut began = now();
    for n in 0.. {
        if shared.stop.load(Ordering::SeqCst) {
            break;
        }
        let lives = shared.lives.load(Ordering::SeqCst);
        if std::mem::replace(&mut life, lives) != lives && at != home {
            at = home;
            client = Client::connect(&shared.endpoints[at]).await?;
        }
        let key = unique_key(number, n);
        match client.put(key.clone(), key.clone()).await {
            Ok(_) => {
                written.note(key, true);
                shared.acknowledged(number, began);
                began = now();
            }
            Err(_) if shared.dead.load(Ordering::SeqCst) == at => {
                written.note(key, false);
                at = (at + 1) % shared.endpoints.len();
                client = Client::connect(&shared.endpoints[at]).await?;
            }
            Err(status) => bail!("member {at} lives, and answers a put by {status}"),
        }
    }
    Ok(written)
}
