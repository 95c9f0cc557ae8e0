//! Fills a cluster with objects as Kubernetes stores them: keys below `/registry/`, values in its
//! protobuf envelope, events with a lease.
//!
//! The seed decides keys, values and the number of updates. Several callers write at once, as API
//! servers do, so revisions differ between runs.

mod object;

use std::io::{IsTerminal as _, Write as _};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_client::tls::{ClientOptions, ClientTls, KeyPair};
use ferrod_client::{Client, Config};
use ferrod_harness::block_on;
use ferrod_proto::etcdserverpb::{
    Compare, PutRequest, RequestOp, TxnRequest,
    compare::{CompareResult, CompareTarget, TargetUnion},
    request_op::Request,
};
use tokio::task::JoinSet;

use object::KubernetesObject;

/// Requests that are sent at once.
const CALLERS: u64 = 32;

/// API servers keep events for an hour.
const EVENT_TTL: i64 = 3600;

/// As in API servers, so many events share a lease.
const LEASE_OBJECTS_MAX: u32 = 1000;

/// Options of `cargo xtask fill`.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of objects
    #[arg(long, default_value_t = 100_000)]
    pub objects: u64,
    /// Decides keys and values; objects that exist already are left alone
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Endpoints of the cluster
    #[arg(long, value_delimiter = ',', default_value = "http://127.0.0.1:2379")]
    pub endpoints: Vec<String>,
    /// File with the CA of the servers
    #[arg(long)]
    pub cacert: Option<PathBuf>,
    /// File with the certificate of this client
    #[arg(long, requires = "key")]
    pub cert: Option<PathBuf>,
    /// File with its private key
    #[arg(long, requires = "cert")]
    pub key: Option<PathBuf>,
}

/// Fills the cluster that the options name.
///
/// # Errors
/// When a request fails.
pub fn run(options: &Options) -> Result<()> {
    let certificate = options.cert.clone().zip(options.key.clone());
    let tls = match (&options.cacert, certificate) {
        (None, None) => None,
        (cacert, certificate) => Some(ClientTls::new(ClientOptions {
            trusted_ca_file: cacert.clone(),
            certificate: certificate.map(|(cert, key)| KeyPair { cert, key }),
            ..ClientOptions::default()
        })?),
    };
    block_on(async {
        let config = Config {
            tls,
            call_timeout: Some(Duration::from_secs(60)),
            ..Config::new(options.endpoints.clone())
        };
        let client = Client::connect(config).await?;
        let written = fill(&client, options.objects, options.seed).await?;
        println!("{written} new objects below /registry/");
        Ok(())
    })
}

/// Writes the objects of a seed that do not exist yet, and returns their number. Shows its progress
/// on a terminal.
///
/// # Errors
/// When a request fails.
pub async fn fill(client: &Client, objects: u64, seed: u64) -> Result<u64> {
    let progress = Arc::new(FillProgress {
        done: AtomicU64::new(0),
        total: objects,
        is_shown: std::io::stderr().is_terminal(),
    });
    let mut callers = JoinSet::new();
    for caller in 0..CALLERS.min(objects) {
        let numbers = (caller..objects).step_by(CALLERS as usize);
        let (client, progress) = (client.clone(), Arc::clone(&progress));
        callers.spawn(write_objects(client, seed, numbers, progress));
    }
    let mut written = 0;
    while let Some(ended) = callers.join_next().await {
        written += ended??;
    }
    progress.end();
    Ok(written)
}

async fn write_objects(
    client: Client,
    seed: u64,
    numbers: impl Iterator<Item = u64>,
    progress: Arc<FillProgress>,
) -> Result<u64> {
    let (mut lease, mut lease_objects, mut written) = (0, LEASE_OBJECTS_MAX, 0);
    for number in numbers {
        let mut object = KubernetesObject::new(seed, number);
        if object.expires {
            if lease_objects == LEASE_OBJECTS_MAX {
                (lease, lease_objects) = (client.lease_grant(EVENT_TTL, 0).await?.id, 0);
            }
            lease_objects += 1;
        }
        // Zero means that the object does not exist.
        let mut mod_revision = 0;
        for _write in 0..object.writes {
            let put = PutRequest {
                key: object.key.clone(),
                value: object.next_value(),
                lease: if object.expires { lease } else { 0 },
                ..PutRequest::default()
            };
            match put_if_unchanged(&client, put, mod_revision).await? {
                Some(revision) => mod_revision = revision,
                None => break,
            }
        }
        written += u64::from(mod_revision > 0);
        progress.add_one();
    }
    Ok(written)
}

/// Writes as an API server does, and returns the revision, or `None` if the key has another
/// revision than the given one.
async fn put_if_unchanged(
    client: &Client,
    put: PutRequest,
    mod_revision: i64,
) -> Result<Option<i64>> {
    let unchanged = Compare {
        result: CompareResult::Equal as i32,
        target: CompareTarget::Mod as i32,
        key: put.key.clone(),
        target_union: Some(TargetUnion::ModRevision(mod_revision)),
        ..Compare::default()
    };
    let request = TxnRequest {
        compare: vec![unchanged],
        success: vec![RequestOp {
            request: Some(Request::RequestPut(put)),
        }],
        ..TxnRequest::default()
    };
    let response = client.txn(request).await?;
    let header = response.header.context("a response has a header")?;
    Ok(response.succeeded.then_some(header.revision))
}

/// A line on standard error, if that is a terminal.
struct FillProgress {
    done: AtomicU64,
    total: u64,
    is_shown: bool,
}

impl FillProgress {
    fn add_one(&self) {
        let done = self.done.fetch_add(1, Ordering::Relaxed) + 1;
        if self.is_shown && done.is_multiple_of((self.total / 100).max(1)) {
            eprint!("\r{done} of {} objects", self.total);
            // Objects are written whether or not their number is shown.
            let _ = std::io::stderr().flush();
        }
    }

    fn end(&self) {
        if self.is_shown {
            eprintln!();
        }
    }
}
