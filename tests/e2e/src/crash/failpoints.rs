//! Kills a member once at each of its failpoints, and checks its history each time.
//!
//! Needs a build with failpoints: `cargo xtask e2e failpoints` makes one.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::check::Request;
use ferrod_harness::clock::now;
use ferrod_harness::{Client, Load, Member, Setup, run_test};
use ferrod_proto::etcdserverpb::{
    DefragmentRequest, LeaseGrantRequest, LeaseRevokeRequest, LeaseTimeToLiveRequest, PutRequest,
    RangeRequest,
};

use super::ledger::Ledger;
use super::{history, workload};

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// Only this failpoint
    #[arg(long)]
    pub only: Option<String>,
    /// Chooses the work
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
}

/// How long a member may take to come to a place.
const LIFE_MAX: Duration = Duration::from_secs(12);

/// Places that a member without peers does not come to.
const NEED_PEERS: [&str; 5] = [
    "afterApplyOneConfChange",
    "beforeApplyOneConfChange",
    "raftBeforeFollowerSend",
    "raftBeforeLeaderSend",
    "raftBeforeReadAnswer",
];

/// Enough to fill a segment of the log.
const ROLL_PUTS: usize = 66;

/// Crashes a member at each failpoint, and prints how many were reached.
///
/// # Errors
/// The first broken promise, or a place that is never come to.
pub fn run(options: &Options) -> Result<()> {
    let binary = ferrod_harness::binaries::ferrod_with_failpoints()?;
    let summary = run_test(async |folder| {
        let setup = Setup::new(&binary, folder)?.with_failpoints();
        die_everywhere(options, setup).await
    })?;
    println!("failpoints: {summary}");
    Ok(())
}

async fn die_everywhere(options: &Options, setup: Setup) -> Result<String> {
    let mut tested = TestedMember {
        setup,
        rng: fastrand::Rng::with_seed(options.seed),
        ledger: Ledger::default(),
        runs: 0,
    };
    let names = tested.names().await?;
    let (mut deaths, mut elsewhere, mut missed) = (0, 0, Vec::new());
    for name in &names {
        if options.only.as_ref().is_some_and(|only| only != name) {
            continue;
        }
        if needs_peers(name) {
            elsewhere += 1;
            continue;
        }
        let died = tested.die_at(name).await;
        if died.with_context(|| format!("at failpoint {name}"))? {
            deaths += 1;
        } else {
            missed.push(name.clone());
        }
    }
    ensure!(missed.is_empty(), "never came to {}", missed.join(", "));
    ensure!(deaths > 0, "no failpoint was tried");
    if options.only.is_none() {
        tested.end_slowly().await?;
    }
    Ok(format!(
        "a death at each of {deaths} places, {elsewhere} more need peers; a lease went with its keys; {}",
        tested.ledger.summary(tested.runs)
    ))
}

fn needs_peers(name: &str) -> bool {
    NEED_PEERS.contains(&name) || name.starts_with("snapshot") || name.starts_with("peer")
}

/// Places that a member comes to before it serves.
fn is_before_serving(name: &str) -> bool {
    name.starts_with("open") || name == "raftBeforeRoleChange"
}

/// A member and its history.
struct TestedMember {
    setup: Setup,
    rng: fastrand::Rng,
    ledger: Ledger,
    /// Number of starts that should end in a crash.
    runs: u32,
}

impl TestedMember {
    /// Lists the failpoints of the member.
    async fn names(&self) -> Result<Vec<String>> {
        let _member = self.setup.start()?;
        let names = self.setup.failpoints().await?;
        ensure!(names.len() >= 40, "only {} failpoints", names.len());
        Ok(names)
    }

    /// Starts a member that crashes at a failpoint, if it reaches it, and then checks everything.
    async fn die_at(&mut self, name: &str) -> Result<bool> {
        self.runs += 1;
        let died = if is_before_serving(name) {
            self.die_opening(name)?
        } else {
            self.die_working(name).await?
        };
        let member = self.setup.start()?;
        let client = Client::connect(&self.setup.endpoint()).await?;
        history::check(&client, &mut self.ledger).await?;
        member.kill()?;
        Ok(died)
    }

    fn die_opening(&self, name: &str) -> Result<bool> {
        let armed = self.setup.clone();
        let armed = armed.variable("GOFAIL_FAILPOINTS", format!("{name}=panic"));
        match armed.start() {
            Ok(_) => Ok(false),
            Err(error) if error.to_string().contains("ended while starting") => Ok(true),
            Err(error) => Err(error),
        }
    }

    async fn die_working(&mut self, name: &str) -> Result<bool> {
        let mut member = self.setup.start()?;
        let endpoint = self.setup.endpoint();
        let mut load = workload::start(endpoint.clone(), 6, self.runs, self.rng.fork());
        let seen = history::listen(&endpoint, self.ledger.verified() + 1).await?;
        tokio::time::sleep(Duration::from_millis(self.rng.u64(20..200))).await;
        // The member may crash before it has responded. Only the crash matters.
        let _answered = self.setup.set_failpoint(name, "panic").await;
        self.provoke(name, &member, &mut load).await?;
        let died = outlive(&mut member).await;
        drop(member);
        self.ledger.add(load.stop().await?)?;
        self.ledger.delivered(seen.finish().await);
        Ok(died)
    }

    /// Revokes a lease while each batch is published late. When a client receives the response,
    /// none of the keys may exist any more, and the header must contain the revision that deleted
    /// them.
    async fn end_slowly(&self) -> Result<()> {
        let member = self.setup.start()?;
        let client = Client::connect(&self.setup.endpoint()).await?;
        let grant = LeaseGrantRequest { ttl: 600, id: 0 };
        let lease = client.lease().lease_grant(grant).await?.into_inner().id;
        let put = PutRequest {
            key: "of-the-lease".into(),
            lease,
            ..Default::default()
        };
        let put = client.kv().put(put).await?.into_inner();
        let written = put.header.context("a put has a header")?.revision;
        self.setup
            .set_failpoint("applyBeforePublish", "sleep(300)")
            .await?;
        let mut revoker = client.lease();
        let request = LeaseRevokeRequest { id: lease };
        let revoking = tokio::spawn(async move { revoker.lease_revoke(request).await });
        let heard = loop {
            let request = LeaseTimeToLiveRequest {
                id: lease,
                keys: true,
            };
            let heard = client
                .lease()
                .lease_time_to_live(request)
                .await?
                .into_inner();
            if heard.ttl == -1 {
                break heard.header.context("an answer has a header")?.revision;
            }
        };
        let range = RangeRequest {
            key: "of-the-lease".into(),
            serializable: true,
            ..Default::default()
        };
        let left = client.kv().range(range).await?.into_inner().count;
        ensure!(
            heard > written && left == 0,
            "the lease was gone at revision {heard}, its key of revision {written} not: {left} found"
        );
        self.setup
            .set_failpoint("applyBeforePublish", "off")
            .await?;
        revoking.await??;
        member.kill()
    }

    /// Makes requests that lead to the failpoint. They may fail because the member crashes.
    async fn provoke(&mut self, name: &str, member: &Member, load: &mut Load) -> Result<()> {
        let client = Client::connect(&self.setup.endpoint()).await;
        // The load alone has already reached the failpoint.
        let Ok(client) = client else {
            return Ok(());
        };
        if name.starts_with("compact") {
            let _dies = self.ledger.compact(&client).await;
        } else if name.starts_with("defrag") {
            let _dies = client.maintenance().defragment(DefragmentRequest {}).await;
        } else if name.starts_with("lease") {
            let _dies = client
                .lease()
                .lease_grant(LeaseGrantRequest { ttl: 1, id: 0 })
                .await;
        } else if name.ends_with("Roll") {
            fill_segment(&client, self.runs, load).await;
        } else if name == "raftBeforeStop" {
            member.ask_to_stop()?;
        }
        Ok(())
    }
}

/// Returns whether the member ends by itself in time.
async fn outlive(member: &mut Member) -> bool {
    let deadline = now() + LIFE_MAX;
    while now() < deadline {
        if !member.is_running() {
            return true;
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    false
}

/// Puts keys until the log continues in the next segment.
async fn fill_segment(client: &Client, run: u32, load: &mut Load) {
    for number in 0..ROLL_PUTS {
        let put = PutRequest {
            key: format!("large{run}-{number}").into(),
            value: vec![b'x'; 1 << 20].into(),
            ..PutRequest::default()
        };
        if load.call(client, Request::Put(put)).await.is_err() {
            return;
        }
    }
}
