//! Members that found, join and reach a cluster.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use ferrod_harness::member_files::member_dir;
use ferrod_harness::parallel::side_by_side;
use ferrod_harness::programs::{restore, tool};
use ferrod_harness::{Cases, Cluster, Program, Setup, binaries, free_port, run_test};
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseKeepAliveRequest};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

const BOOTSTRAPPED: &str = "has already been bootstrapped";

type Scenario = fn(&Path) -> Result<()>;

const SCENARIOS: [(&str, Scenario); 10] = [
    ("wiped", a_wiped_founder_never_serves_and_joins_as_advised),
    (
        "restored",
        a_wiped_founder_remembers_a_restored_cluster_until_the_file_is_deleted,
    ),
    (
        "late-peers",
        a_wiped_founder_stops_for_good_when_its_peers_return,
    ),
    ("longer-list", a_longer_list_founds_no_second_cluster),
    (
        "stranger",
        a_caller_of_another_cluster_logs_etcds_error_and_stops_nobody,
    ),
    (
        "foreign-url",
        a_url_that_leads_to_a_foreign_cluster_is_refused_until_it_is_corrected,
    ),
    (
        "no-majority",
        the_first_member_says_that_it_waits_for_a_majority,
    ),
    ("not-callable", a_member_that_cannot_be_called_joins),
    (
        "request-limit",
        members_take_entries_beyond_their_own_request_limit,
    ),
    (
        "renewal",
        a_follower_renews_a_lease_when_no_new_connection_is_possible,
    ),
];

/// Runs all scenarios at once, since they mostly wait.
///
/// # Errors
/// Those of all that fail.
pub fn run() -> Result<()> {
    let (ferrod, cases) = (Program::ferrod()?, Cases::default());
    side_by_side(&SCENARIOS, usize::MAX, |(name, scenario)| {
        cases.run(name, || scenario(ferrod.path()));
    });
    cases.finish()
}

/// Without the check, a change of members need not wait five seconds.
fn program(ferrod: &Path) -> Program {
    Program::new(ferrod).flag("--strict-reconfig-check=false")
}

fn ctl(member: &Setup, args: &[&str]) -> Result<String> {
    tool(
        &binaries::ferroctl()?,
        &[&["--endpoints", &member.endpoint()], args].concat(),
    )
}

/// Starts a member, which must end with these words before it serves.
fn is_refused(member: &Setup, words: &str) -> Result<()> {
    ensure!(member.start().is_err(), "it serves");
    let said = member.log_tail(2);
    ensure!(said.contains(words), "{said}");
    Ok(())
}

/// A cluster with a key, whose first member names only itself, as with kubeadm.
async fn grown(ferrod: &Path, folder: &Path, count: usize) -> Result<Cluster> {
    let mut cluster = Cluster::start(program(ferrod), folder, 1).await?;
    for member in 1..count {
        cluster.add(0, false).await?;
        cluster.restart(member).await?;
    }
    cluster.put(0, "order", "paid").await?;
    Ok(cluster)
}

/// Restores the cluster with the list of all members, which gives it another id. Returns the first
/// member with its old flags.
async fn restore_all(cluster: &mut Cluster, folder: &Path) -> Result<Setup> {
    let (founder, backup) = (cluster.setup(0).clone(), folder.join("backup.db"));
    ctl(
        &founder,
        &[
            "snapshot",
            "save",
            backup.to_str().context("a path in UTF-8")?,
        ],
    )?;
    cluster.kill_all()?;
    cluster.configure(|_, setup| setup);
    for member in cluster.members() {
        fs::remove_dir_all(cluster.setup(member).data_dir())?;
        restore(&binaries::ferroctl()?, &backup, cluster.setup(member))?;
    }
    cluster.start_all().await?;
    Ok(founder)
}

/// Adds a member as the refusals advise, and checks that it gets the data.
fn add_and_join(cluster: &Cluster, through: usize, member: &Setup) -> Result<()> {
    let url = format!("--peer-urls={}", member.advertised_url());
    let added = ctl(
        cluster.setup(through),
        &["member", "add", member.name(), &url],
    )?;
    let list = added
        .lines()
        .find_map(|line| line.strip_prefix("ETCD_INITIAL_CLUSTER="));
    let list = format!(
        "--initial-cluster={}",
        list.context("no list")?.trim_matches('"')
    );
    let member = member
        .clone()
        .flag(list)
        .flag("--initial-cluster-state=existing");
    let _running = member.start()?;
    ensure!(ctl(&member, &["get", "order"])?.contains("paid"));
    ensure!(!member_dir(&member).join("other-cluster").exists());
    Ok(())
}

fn a_wiped_founder_never_serves_and_joins_as_advised(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = grown(ferrod, folder, 3).await?;
        let id = format!("{:x}", cluster.id(0).await?);
        cluster.kill(0)?;
        fs::remove_dir_all(cluster.setup(0).data_dir())?;
        is_refused(cluster.setup(0), BOOTSTRAPPED)?;
        cluster.put(1, "after", "the election").await?;
        ctl(cluster.setup(1), &["member", "remove", &id])?;
        is_refused(cluster.setup(0), BOOTSTRAPPED)?;
        add_and_join(&cluster, 1, cluster.setup(0))
    })
}

fn a_wiped_founder_remembers_a_restored_cluster_until_the_file_is_deleted(
    ferrod: &Path,
) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = grown(ferrod, folder, 2).await?;
        let founder = restore_all(&mut cluster, folder).await?;
        cluster.kill(0)?;
        fs::remove_dir_all(founder.data_dir())?;
        is_refused(&founder, BOOTSTRAPPED)?;
        cluster.kill_all()?;
        let file = member_dir(&founder).join("other-cluster");
        is_refused(&founder, &format!("delete {}", file.display()))?;
        fs::remove_file(file)?;
        founder.start().map(drop)
    })
}

fn a_wiped_founder_stops_for_good_when_its_peers_return(ferrod: &Path) -> Result<()> {
    let test = async |folder: &Path, is_restored| {
        let mut cluster = grown(ferrod, folder, 3).await?;
        let founder = match is_restored {
            true => restore_all(&mut cluster, folder).await?,
            false => cluster.setup(0).clone(),
        };
        let id = format!("{:x}", cluster.id(0).await?);
        cluster.kill_all()?;
        fs::remove_dir_all(founder.data_dir())?;
        let stray = founder.start()?;
        cluster.spawn(1)?;
        cluster.restart(2).await?;
        ensure!(!stray.end()?.success());
        ctl(cluster.setup(2), &["member", "remove", &id])?;
        is_refused(&founder, "has lost its data and begun a second cluster")?;
        fs::rename(member_dir(&founder), folder.join("aside"))?;
        add_and_join(&cluster, 2, &founder)
    };
    run_test(async |folder| test(folder, false).await)?;
    run_test(async |folder| test(folder, true).await)
}

/// Starts a process, which must say that it waits for the cluster in its place, and kills it.
async fn waits(member: &Setup) -> Result<()> {
    let _process = member.spawn()?;
    let said = ferrod_harness::clock::poll(ferrod_harness::PATIENCE, async || {
        let page = ferrod_harness::pages::get(&member.endpoint(), "/health")
            .await
            .ok()?;
        (page.status == 503 && member.log_tail(3).contains(BOOTSTRAPPED)).then_some(())
    });
    said.await
        .ok_or_else(|| anyhow::anyhow!(member.log_tail(5)))
}

fn a_longer_list_founds_no_second_cluster(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = grown(ferrod, folder, 1).await?;
        let second = Setup::named("m2", program(ferrod), &folder.join("m2"))?;
        let second = second.others(vec![cluster.setup(0).name_and_url()]);
        waits(&second).await?;
        // A StatefulSet restarts the first member too.
        cluster.kill(0)?;
        waits(&second).await?;
        cluster.restart(0).await?;
        add_and_join(&cluster, 0, &second)
    })
}

fn a_caller_of_another_cluster_logs_etcds_error_and_stops_nobody(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = grown(ferrod, folder, 1).await?;
        let stranger = cluster.prepare_joining()?;
        cluster.configure(|_, setup| setup.flag("--initial-cluster-state=new"));
        cluster.process(0)?.pause()?;
        cluster.spawn(stranger)?;
        cluster
            .wait_for_log(stranger, "starting local member")
            .await?;
        cluster.process(0)?.resume()?;
        cluster
            .wait_for_log(stranger, r#""error":"cluster ID mismatch""#)
            .await?;
        cluster.put(0, "still", "serving").await.map(drop)
    })
}

fn a_url_that_leads_to_a_foreign_cluster_is_refused_until_it_is_corrected(
    ferrod: &Path,
) -> Result<()> {
    run_test(async |folder| {
        let foreign = grown(ferrod, &folder.join("foreign"), 1).await?;
        let mut cluster = Cluster::new(ferrod, folder, 2)?;
        let wrong = format!("m2=http://localhost:{}", foreign.setup(0).peer_port());
        is_refused(
            &cluster.setup(0).clone().others(vec![wrong]),
            "leads to a member of another cluster",
        )?;
        cluster.start_all().await
    })
}

fn the_first_member_says_that_it_waits_for_a_majority(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(ferrod, folder, 3)?;
        cluster.spawn(0)?;
        cluster
            .wait_for_log(0, "waiting for a majority of the members")
            .await?;
        cluster.start_all().await
    })
}

fn a_member_that_cannot_be_called_joins(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        let cluster = grown(ferrod, folder, 2).await?;
        let hidden = Setup::named("m3", program(ferrod), &folder.join("m3"))?;
        let hidden = hidden.advertise(format!("127.0.0.1:{}", free_port()?));
        add_and_join(&cluster, 0, &hidden)
    })
}

fn members_take_entries_beyond_their_own_request_limit(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        // A leader hands over if it needs longer than this timeout to write an entry.
        let mut cluster = Cluster::new(program(ferrod).flag("--election-timeout=3000"), folder, 2)?;
        cluster.configure(|member, setup| match member {
            0 => setup.flag("--max-request-bytes=10485760"),
            _ => setup,
        });
        cluster.start_all().await?;
        for leader in [0, 1] {
            cluster.move_leader(leader).await?;
            cluster.put(0, "large", vec![7; 9_000_000]).await?;
        }
        cluster.kill(0)?;
        cluster.configure(|_, setup| setup.flag("--max-request-bytes=100000"));
        cluster.restart(0).await?;
        cluster.check_same_data().await
    })
}

/// Forwards connections to a port. They outlive this future.
async fn forward(listener: TcpListener, port: u16) {
    while let Ok((mut caller, _)) = listener.accept().await {
        tokio::spawn(async move {
            let mut member = TcpStream::connect(("127.0.0.1", port)).await?;
            tokio::io::copy_bidirectional(&mut caller, &mut member).await
        });
    }
}

fn a_follower_renews_a_lease_when_no_new_connection_is_possible(ferrod: &Path) -> Result<()> {
    run_test(async |folder| {
        // The long timeout keeps a busy machine from closing a connection.
        let mut cluster = Cluster::new(program(ferrod).flag("--election-timeout=3000"), folder, 3)?;
        let (mut accepting, mut addresses) = (JoinSet::new(), Vec::new());
        for member in cluster.members() {
            let listener = TcpListener::bind(("127.0.0.1", free_port()?)).await?;
            addresses.push(listener.local_addr()?);
            accepting.spawn(forward(listener, cluster.setup(member).peer_port()));
        }
        cluster.configure(|member, setup| setup.advertise(addresses[member]));
        cluster.start_all().await?;
        accepting.shutdown().await;
        let follower = cluster.leader().await?;
        cluster.move_leader(cluster.other_than(follower)).await?;
        let mut leases = cluster.client(follower).await?.lease();
        leases
            .lease_grant(LeaseGrantRequest { ttl: 600, id: 7 })
            .await?;
        let renewal = tokio_stream::once(LeaseKeepAliveRequest { id: 7 });
        let mut renewals = leases.lease_keep_alive(renewal).await?.into_inner();
        ensure!(renewals.message().await?.context("no answer")?.ttl == 600);
        Ok(())
    })
}
