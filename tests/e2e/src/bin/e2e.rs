//! The end-to-end suites as a program; `cargo xtask e2e` builds and runs it.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use ferrod_harness::not_run;
use ferrod_tests::continuous_backup::any_revision;
use ferrod_tests::released;
use ferrod_tests::{
    amplification, backups, bad_input, beside_etcd, chains, clients, cluster, crash, damage,
    dashboard, differential, directories, discovery, failover, from_etcd, gateway, in_place,
    interop, judges, kubernetes, life_cycle, manual, members_file, mixed, neighbours, operation,
    pods, proxies, same_log, script, tls, undo, upgrade, upkeep, users,
};

/// Whole processes against real etcd and real clients.
#[derive(Debug, Parser)]
#[command(name = "e2e")]
struct Cli {
    #[command(subcommand)]
    suite: Suite,
}

#[derive(Debug, Subcommand)]
enum Suite {
    /// One random client on ferrod and on the real etcd, everything compared
    Differential(differential::Options),
    /// Random requests to a cluster of an etcd and a ferrod, whose states must stay the same
    SameLog(same_log::Options),
    /// A member killed at random moments loses nothing
    Crash(crash::Options),
    /// A member dies once at each of its failpoints and loses nothing
    Failpoints(crash::failpoints::Options),
    /// A member dies at each call to the disk while it shrinks its file, and loses nothing
    ShrinkKills,
    /// Members that die, stand still and lose each other, judged by what their clients were told
    Cluster(cluster::Options),
    /// Real etcd restores the backups of ferrod and serves the same data
    Backups(backups::Options),
    /// Random histories are shipped to a bucket, and any revision comes back, in ferrod and in etcd
    AnyRevision(any_revision::Options),
    /// ferroctl undo sets keys back on ferrod and on the real etcd, up to a million
    Undo(undo::Options),
    /// Hostile bytes, wrong flags, damaged files, a full disk
    BadInput(bad_input::Options),
    /// No request costs much more than its size and the data that it asks for
    Amplification(amplification::Options),
    /// The JSON gateway gives the same responses as that of etcd
    Gateway(gateway::Options),
    /// Etcd stops at the directory of ferrod, and applies the entry of a level to no effect
    BesideEtcd,
    /// Ferrod and real etcds in one cluster: replacement both ways, requests, and differences
    Mixed(mixed::Options),
    /// Members whose files are damaged heal from the others
    Damage(damage::Options),
    /// The dashboard does in a real browser what people expect
    Dashboard(dashboard::Options),
    /// The leader is killed again and again, and clients at other members notice nothing but a
    /// short wait
    Failover(failover::Options),
    /// Connections between members are reset again and again, and there is no election
    Resets(failover::resets::Options),
    /// A cluster of the last release is rolled forward and back while clients write
    Upgrade,
    /// Backups and data directories of a real etcd become members of ferrod with the same content
    FromEtcd(from_etcd::Options),
    /// Members of a real etcd become ferrod in place and go back, with kills in the middle
    InPlace(in_place::Options),
    /// A random sequence of all that an operator does, with each member compared after each step
    LifeCycle(life_cycle::Options),
    /// The operator errs, the world is slow and data are extreme, and ferrod does no worse than etcd
    Mishaps(life_cycle::mishaps::Options),
    /// Bursts, imports and large deletes get no error that etcd does not give
    HonestWork(ferrod_tests::honest_work::Options),
    /// The commands in the pages of the manual do what the pages say
    Manual(manual::Options),
    /// With a members file, members join and replace themselves, and only a person gives up data
    MembersFile(members_file::Options),
    /// A million leases end at once, and all members compact, defragment and send backups; writers
    /// do not notice
    Upkeep(upkeep::Options),
    /// One client does its worst, and eight others do not notice
    Neighbours(neighbours::Options),
    /// Clients behind the gateway and the gRPC proxy, the real etcdctl among them
    Proxies,
    /// The members of `deploy/kubernetes` form a cluster, started as Kubernetes does
    Pods(pods::Options),
    /// Records what etcd 3.4 answers to requests of its v2 API
    Directories(directories::Options),
    /// Not a test: records the data and the interface of a release in `tests/released`
    RecordRelease(released::Options),
    /// Random requests and waits of the v2 API give the same as in etcd 3.4, and are migrated
    BesideV2(directories::BesideOptions),
    /// Members and a client find each other by DNS, and members by a discovery service
    Discovery,
    /// The real etcd passes ferrod's tests of metrics, traces and pings
    Operation,
    /// Certificates of all origins, with ferrod and etcd, ferroctl and etcdctl
    Tls(tls::Options),
    /// Random chains of certificates: ferrod admits none that Go refuses
    Chains(chains::Options),
    /// Go's TLS client is served whatever server name it sends
    ServerNames,
    /// Clients in Go, Python, JavaScript and Rust that others have written
    Clients(clients::Options),
    /// The real etcdctl does the same on ferrod as on etcd
    Etcdctl(script::Options),
    /// ferroctl does the same on etcd and on ferrod as the real etcdctl on etcd
    Ferroctl(script::Options),
    /// ferroctl and the real etcdctl wait for the same locks and make the same mirrors
    Interop,
    /// Etcd's own tests of whole processes, with ferrod and ferroctl under the names of its
    /// programs
    Judges(judges::Options),
    /// Real software that keeps its data in etcd does its main job on ferrod, while the leader is
    /// killed
    Users(users::Options),
    /// Not a test: fills a cluster with objects as Kubernetes stores them
    Fill(kubernetes::Options),
}

fn main() -> ExitCode {
    not_run::exit_code(run(Cli::parse().suite))
}

fn run(suite: Suite) -> anyhow::Result<()> {
    match suite {
        Suite::Differential(options) => differential::run(&options),
        Suite::SameLog(options) => same_log::run(&options),
        Suite::Crash(options) => crash::run(&options),
        Suite::Failpoints(options) => crash::failpoints::run(&options),
        Suite::ShrinkKills => crash::shrink::run(),
        Suite::Cluster(options) => cluster::run(&options),
        Suite::Backups(options) => backups::run(&options),
        Suite::AnyRevision(options) => any_revision::run(&options),
        Suite::Undo(options) => undo::run(&options),
        Suite::Fill(options) => kubernetes::run(&options),
        Suite::BadInput(options) => bad_input::run(&options),
        Suite::Amplification(options) => amplification::run(&options),
        Suite::BesideEtcd => beside_etcd::run(),
        Suite::Mixed(options) => mixed::run(&options),
        Suite::Clients(options) => clients::run(&options),
        Suite::Gateway(options) => gateway::run(&options),
        Suite::Etcdctl(options) => script::etcdctl_on_ferrod(&options),
        Suite::Ferroctl(options) => script::ferroctl_on_both(&options),
        Suite::Interop => interop::run(),
        Suite::Judges(options) => judges::run(&options),
        Suite::Damage(options) => damage::run(&options),
        Suite::Dashboard(options) => dashboard::run(&options),
        Suite::Failover(options) => failover::run(&options),
        Suite::Resets(options) => failover::resets::run(&options),
        Suite::Upgrade => upgrade::run(),
        Suite::FromEtcd(options) => from_etcd::run(&options),
        Suite::InPlace(options) => in_place::run(&options),
        Suite::Operation => operation::run_on_etcd(),
        Suite::Tls(options) => tls::run(&options),
        Suite::LifeCycle(options) => life_cycle::run(&options),
        Suite::Mishaps(options) => life_cycle::mishaps::run(&options),
        Suite::HonestWork(options) => ferrod_tests::honest_work::run(&options),
        Suite::Chains(options) => chains::run(&options),
        Suite::ServerNames => tls::server_names(),
        Suite::Manual(options) => manual::run(&options),
        Suite::MembersFile(options) => members_file::run(&options),
        Suite::Directories(options) => directories::run(&options),
        Suite::RecordRelease(options) => released::record(&options),
        Suite::BesideV2(options) => directories::run_beside(&options),
        Suite::Discovery => discovery::run(),
        Suite::Pods(options) => pods::run(&options),
        Suite::Proxies => proxies::run(),
        Suite::Upkeep(options) => upkeep::run(&options),
        Suite::Users(options) => users::run(&options),
        Suite::Neighbours(options) => neighbours::run(&options),
    }
}
