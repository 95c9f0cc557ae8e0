//! No request costs a member much more than its own size and that of the data it asks for.
//!
//! [`requests`] makes requests from the table of all RPCs and a list of routes: long in each field,
//! many in each list, deep in each nesting. Each is sent at one and at ten times a size, without a
//! login and by a user with few rights, and its [`cost`] is compared with what its size allows.
//! [`unread`] asks for much and reads nothing, and [`greedy`] floods a member beside ordinary clients.

mod cost;
mod demands;
mod flood;
mod greedy;
mod requests;
mod unread;

use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, Program, Setup, run_test};
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::DeleteRangeRequest;
use prost::Message;

use cost::Meter;
pub(crate) use flood::Flood;
pub use greedy::greedy_clients;
pub use unread::{
    Unread, compressed_requests, unfinished_requests, unread_lists, unread_responses,
};

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// The smaller of the two sizes of each request, in bytes
    #[arg(long, default_value_t = 100_000)]
    pub bytes: usize,
    /// Only the requests whose names contain one of these texts
    #[arg(long)]
    pub only: Vec<String>,
    /// Also compares the processor time of the two sizes
    #[arg(long, default_value_t = true, action = clap::ArgAction::Set)]
    pub time: bool,
}

impl Options {
    fn wants(&self, name: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|part| name.contains(part))
    }
}

/// Runs all parts.
///
/// # Errors
/// With everything that costs too much.
pub fn run(options: &Options) -> Result<()> {
    let program = Program::ferrod()?;
    let mut ends = vec![large_requests(options)];
    for kind in Unread::ALL {
        if options.wants(&format!("unread {kind:?}")) {
            ends.push(unread_responses(program.clone(), kind).map(|()| 1));
        }
    }
    if options.wants("compressed") {
        ends.push(compressed_requests(program.clone()).map(|()| 1));
    }
    if options.wants("unfinished") {
        ends.push(unfinished_requests(program).map(|()| 1));
    }
    ends.push(greedy_clients(options));
    let count: usize = ends.iter().flatten().sum();
    let faults: Vec<String> = ends
        .into_iter()
        .filter_map(Result::err)
        .map(|error| format!("{error:#}"))
        .collect();
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    ensure!(count > 0, "no request has such a name");
    println!("{count} passed, 0 failed");
    Ok(())
}

/// Sends each request, to a member that logs and audits all of them. Returns their number.
///
/// # Errors
/// With all requests that cost too much, or the one that has ended the member.
pub fn large_requests(options: &Options) -> Result<usize> {
    run_test(async |folder| {
        let audit_log = folder.join("audit.log");
        let member = Setup::new(talkative(&audit_log)?, folder)?.start()?;
        let client = Client::connect(&member.setup().endpoint()).await?;
        let admin = Admin::enable(client.clone()).await?;
        admin
            .add_user_with("small", Type::Readwrite, requests::KEY, "/l")
            .await?;
        let (root, small) = (
            log_in(&client, "root").await?,
            log_in(&client, "small").await?,
        );
        let all = DeleteRangeRequest {
            key: "\0".into(),
            range_end: "\0".into(),
            prev_kv: false,
        };
        let meter = Meter::new(&member, audit_log).await?;
        let (mut faults, mut count) = (Vec::new(), 0);
        for case in requests::all()
            .iter()
            .filter(|case| options.wants(&case.name))
        {
            for (caller, token) in [("anonymous", None), ("small", Some(&*small))] {
                let name = format!("{} by {caller}", case.name);
                let mut costs = Vec::new();
                for bytes in [options.bytes, 10 * options.bytes] {
                    let cost = meter.measure((case.make)(bytes), token).await;
                    costs.push(
                        cost.with_context(|| format!("{name}\n{}", member.setup().log_tail(3)))?,
                    );
                    // So no request asks for more data than it has brought.
                    if token.is_some() {
                        client
                            .call_any(
                                "/etcdserverpb.KV/DeleteRange",
                                all.encode_to_vec(),
                                Some(&root),
                            )
                            .await?;
                    }
                }
                let excess = cost::excess(&costs[0], &costs[1], options.time);
                faults.extend(excess.map(|excess| format!("{name}: {excess}")));
                count += 2;
            }
        }
        faults.extend(meter.lasting_excess().await?);
        println!("{count} requests, {} faults", faults.len());
        ensure!(faults.is_empty(), "{}", faults.join("\n"));
        Ok(count)
    })
}

fn talkative(audit_log: &Path) -> Result<Program> {
    Ok(Program::ferrod()?
        .flag("--bcrypt-cost=4")
        .flag("--auth-token-ttl=3600")
        .flag("--host-whitelist=127.0.0.1")
        .flag("--warning-apply-duration=1ns")
        .flag("--warning-unary-request-duration=1ns")
        .flag(format!("--audit-log={}", audit_log.display()))
        .flag("--audit-log-reads"))
}
