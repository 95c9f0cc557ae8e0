//! Three members that find each other by DNS or by a discovery service, and a client that finds
//! them by DNS.
//!
//! The test for DNS runs its own name server on a loopback address. Each process sees an
//! `/etc/resolv.conf` that names this server. That needs Linux and root; otherwise the suite
//! reports that it did not run.

#[cfg_attr(
    not(feature = "suites"),
    expect(dead_code, reason = "only suites delay names")
)]
pub(crate) mod name_server;
mod service;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::not_run::NotRun;
use ferrod_harness::programs::{ends, refuses};
use ferrod_harness::{Cluster, Setup, block_on};
use ferrod_proto::etcdserverpb::MemberListRequest;

use name_server::NameServer;
pub use service::by_service;

const DOMAIN: &str = "ferrod.test";

/// Runs it with members and a client.
///
/// # Errors
/// If the members do not find each other, or find others than they should.
pub fn run() -> Result<()> {
    let binary = ferrod_harness::binaries::ferrod()?;
    let ctl = ferrod_harness::binaries::ferroctl()?;
    tell(&binary, &ctl)?;
    // ferrod and etcd use each other as the service.
    let etcd = ferrod_harness::binaries::etcd("etcd")?;
    by_service(&binary, &etcd)?;
    by_service(&etcd, &binary)
}

fn tell(binary: &Path, ctl: &Path) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut names = NameServer::bind().context(NotRun::because("no name server can listen"))?;
    let view = View::new(folder.path(), &names)?;
    view.check()
        .context(NotRun::because("no resolv.conf can be mounted"))?;
    let mut cluster = Cluster::new(binary, folder.path(), 3)?;
    cluster.configure(|_, setup| {
        let setup = setup.launcher(view.launcher()).discover(DOMAIN);
        setup.flag("--discovery-srv-name=blue")
    });
    for setup in cluster.members().map(|member| cluster.setup(member)) {
        let host = format!("{}.{DOMAIN}", setup.name());
        names.service("_etcd-server-blue._tcp", &host, setup.peer_port());
        names.service("_etcd-client-blue._tcp", &host, setup.client_port());
        names.host(&host);
    }
    // Without this one the only service of its name leads nowhere.
    names.service("_etcd-server-gray._tcp", "absent.ferrod.test", 1);
    let _serving = names.serve()?;
    no_member_is_made_up(binary, folder.path(), &view)?;
    // After a refusal, the same directory starts with the right records.
    let misled = ends(cluster.setup(0).command().arg("--discovery-srv-name=gray"))?;
    refuses(&misled, &["error setting up initial cluster"])?;
    block_on(async {
        cluster.start_all().await?;
        found_each_other(&cluster, DOMAIN).await
    })?;
    found_by_client(ctl, &view)?;
    println!("discovery: members found each other by DNS");
    Ok(())
}

/// A view of the file system in which the resolver asks the name server of the test.
struct View {
    resolv_conf: PathBuf,
}

impl View {
    fn new(folder: &Path, names: &NameServer) -> Result<View> {
        let resolv_conf = folder.join("resolv.conf");
        std::fs::write(&resolv_conf, format!("nameserver {}\n", names.address()))?;
        Ok(View { resolv_conf })
    }

    /// The program and arguments that start another program with this view.
    fn launcher(&self) -> Vec<OsString> {
        let script = format!(
            "mount --bind '{}' /etc/resolv.conf && exec \"$@\"",
            self.resolv_conf.display()
        );
        ["unshare", "--mount", "sh", "-c", &script, "sh"]
            .map(OsString::from)
            .into()
    }

    fn command(&self, program: impl Into<OsString>) -> Command {
        let mut words = self.launcher();
        words.push(program.into());
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        command
    }

    fn check(&self) -> Result<()> {
        let output = self.command("true").output().context("`unshare`")?;
        let reason = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{}", reason.trim());
        Ok(())
    }
}

/// A member that has no record in DNS does not start, and logs the reason.
// covers: P-A-09
fn no_member_is_made_up(binary: &Path, folder: &Path, view: &View) -> Result<()> {
    let stranger = || -> Result<Setup> {
        let setup = Setup::new(binary, &folder.join("stranger"))?;
        Ok(setup.launcher(view.launcher()).discover(DOMAIN))
    };
    for (flag, reason) in [
        (
            "--discovery-srv-name=blue",
            "cannot find local etcd member \"default\" in SRV records",
        ),
        (
            "--discovery-srv-name=gray",
            "error querying DNS SRV records for _etcd-server-gray",
        ),
        (
            "--discovery-srv-name=",
            "error querying DNS SRV records for _etcd-server",
        ),
        (
            "--initial-cluster=default=http://127.0.0.1:1",
            "multiple discovery or bootstrap flags",
        ),
    ] {
        let output = ends(stranger()?.command().arg(flag))?;
        // In a line of JSON.
        refuses(&output, &[&reason.replace('"', "\\\"")]).with_context(|| flag.to_owned())?;
    }
    Ok(())
}

/// Checks that all members know each other. They advertise hosts of a domain, or one address.
async fn found_each_other(cluster: &Cluster, place: &str) -> Result<()> {
    let mut seen = Vec::new();
    for member in cluster.members() {
        let request = MemberListRequest { linearizable: true };
        let mut client = cluster.client(member).await?.cluster();
        let list = client.member_list(request).await?.into_inner();
        let members = list.members.into_iter();
        let mut members: Vec<_> = members.map(|m| (m.name, m.peer_urls.join(","))).collect();
        members.sort();
        seen.push((list.header.context("no header")?.cluster_id, members));
    }
    let expected = cluster.members().map(|member| {
        let setup = cluster.setup(member);
        let host = match place {
            DOMAIN => format!("{}.{DOMAIN}", setup.name()),
            address => address.to_owned(),
        };
        let url = format!("http://{host}:{}", setup.peer_port());
        (setup.name().to_owned(), url)
    });
    let expected: Vec<_> = expected.collect();
    for (id, members) in &seen {
        ensure!(*id == seen[0].0, "more than one cluster: {seen:?}");
        ensure!(*members == expected, "{members:?} instead of {expected:?}");
    }
    cluster.put(0, "found", "by name").await?;
    Ok(())
}

fn found_by_client(ctl: &Path, view: &View) -> Result<()> {
    let get = |flags: &[&str]| -> Result<String> {
        let mut command = view.command(ctl);
        let output = command.args(flags).args(["get", "found"]).output()?;
        let (out, err) = (&output.stdout, &output.stderr);
        Ok(format!(
            "{}{}",
            String::from_utf8_lossy(out),
            String::from_utf8_lossy(err)
        ))
    };
    let domain = format!("--discovery-srv={DOMAIN}");
    let found = get(&[&domain, "--discovery-srv-name=blue"])?;
    ensure!(found == "found\nby name\n", "{found}");
    let found = get(&[&domain])?;
    ensure!(found.starts_with("Error: dns lookup errors: "), "{found}");
    Ok(())
}
