//! Quotas by prefix, and the quota of memory.

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use ferrod_harness::clock::poll;
use ferrod_harness::programs::tool;
use ferrod_harness::{Client, Cluster, PATIENCE, Program, pages, run_test};
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest, PutRequest};
use tonic::{Code, Status};

use super::space::{compact, delete, wait_for_page};

const RULES: &str = "--quota-prefix-bytes=/registry/*/=100000,/registry/pods/=200000";
const EVENTS_ARE_FULL: &str = "etcdserver: prefix quota exceeded: /registry/events/";
const MEMORY_IS_FULL: &str = "etcdserver: memory quota exceeded";

fn ferrod(flag: &str) -> Program {
    Program::new(*crate::FERROD).flag(flag)
}

fn ferroctl(cluster: &Cluster, words: &str) -> Result<String> {
    let words = format!("--endpoints={} {words}", cluster.setup(0).endpoint());
    tool(
        Path::new(*crate::FERROCTL),
        &words.split(' ').collect::<Vec<_>>(),
    )
}

fn event(number: usize) -> String {
    format!("/registry/events/{number}")
}

fn check_refused<T>(outcome: Result<T, Status>, text: &str) -> Result<()> {
    let refusal = outcome.err().with_context(|| format!("no {text:?}"))?;
    ensure!(
        refusal.code() == Code::ResourceExhausted && refusal.message().starts_with(text),
        "{refusal}"
    );
    Ok(())
}

/// Puts 5,000 bytes at a time until that is refused with this text, and returns how often it was not.
async fn fill(client: &Client, key: impl Fn(usize) -> String, text: &str) -> Result<usize> {
    for number in 0..200 {
        let outcome = client.put(key(number), vec![7; 5000]).await;
        if outcome.is_err() {
            return check_refused(outcome, text).map(|()| number);
        }
    }
    bail!("no {text:?}")
}

#[test]
fn only_the_creates_of_a_runaway_fail_and_all_tools_show_it() -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(ferrod(RULES), folder, 1).await?;
        let client = cluster.client(0).await?;
        ensure!(fill(&client, event, EVENTS_ARE_FULL).await? == 17);
        ensure!(client.get(event(17)).await?.is_none());
        client.put(event(0), vec![7; 5000]).await?;
        client.put("/registry/leases/a", "renewed").await?;
        client.put("/registry/pods/a", vec![7; 150_000]).await?;
        ensure!(cluster.status(0).await?.errors.is_empty());
        ensure!(cluster.metric(0, "ferrod_refused_total").await? == 1.0);
        for (path, words) in [
            ("/health", r#""health":"true""#),
            (
                "/metrics",
                r#"ferrod_prefix_quota_used_ratio{rule="/registry/*/"} 0.90"#,
            ),
            ("/usage?prefix=/registry/", r#""limit_bytes":200000"#),
            (
                "/dashboard/members",
                "/registry/*/=100000,/registry/pods/=200000",
            ),
        ] {
            wait_for_page(&cluster, 0, path, words).await?;
        }
        for (command, words) in [
            ("usage /registry/", "100 kB  /registry/events/"),
            ("usage /registry/pods/", "200 kB  (total)"),
            ("usage /registry/ -w json", r#""limit_bytes":100000"#),
            ("top", "/registry/*/ has used 90% of its limit of 100 kB"),
        ] {
            let shown = ferroctl(&cluster, command)?;
            ensure!(shown.contains(words), "{shown}");
        }
        Ok(())
    })
}

#[test]
fn one_key_that_is_rewritten_stops_until_the_next_compaction() -> Result<()> {
    run_test(async |folder| {
        let cluster = Cluster::start(ferrod(RULES), folder, 1).await?;
        let client = cluster.client(0).await?;
        ensure!(fill(&client, |_| event(0), EVENTS_ARE_FULL).await? == 20);
        compact(&cluster, true).await?;
        ensure!(fill(&client, |_| event(0), EVENTS_ARE_FULL).await? == 19);
        Ok(())
    })
}

#[test]
fn a_limit_leaks_through_a_member_without_it_which_can_then_start_with_it() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::new(*crate::FERROD), folder, 3)?;
        cluster.configure(|member, setup| {
            if member == 0 {
                setup
            } else {
                setup.flag(RULES)
            }
        });
        cluster.start_all().await?;
        fill(&cluster.client(1).await?, event, EVENTS_ARE_FULL).await?;
        cluster.put(0, &event(99), vec![7; 300_000]).await?;
        cluster.check_same_data().await?;

        cluster.stop(0).await?;
        cluster.configure(|_, setup| setup.flag(RULES));
        cluster.restart(0).await?;
        let client = cluster.client(0).await?;
        ensure!(client.get(event(99)).await?.is_some());
        check_refused(client.put(event(100), "").await, EVENTS_ARE_FULL)?;
        delete(&client, "/registry/events/").await?;
        compact(&cluster, true).await?;
        client.put(event(0), "").await?;
        Ok(())
    })
}

#[test]
fn a_limit_binds_root_and_is_hidden_from_who_may_not_write() -> Result<()> {
    run_test(async |folder| {
        let program = ferrod("--quota-prefix-bytes=/registry/*/=1").flag("--bcrypt-cost=4");
        let cluster = Cluster::start(program, folder, 1).await?;
        for words in ["user add root:a", "user add guest:a", "auth enable"] {
            ferroctl(&cluster, words)?;
        }
        for (user, text) in [("root", EVENTS_ARE_FULL), ("guest", "permission denied")] {
            let put = ferroctl(
                &cluster,
                &format!("--user={user}:a put /registry/events/a b"),
            );
            ensure!(format!("{put:?}").contains(text), "{put:?}");
        }
        Ok(())
    })
}

#[test]
fn writers_through_http_get_their_compactions() -> Result<()> {
    for flag in [RULES, "--quota-memory-bytes=1000"] {
        run_test(async |folder| {
            let program = ferrod(flag).flag("--quota-backend-bytes=-1");
            let cluster = Cluster::start(program, folder, 1).await?;
            let url = cluster.setup(0).endpoint();
            let put = async |key: String| {
                let page = pages::ask(&url, "PUT", &format!("/kv{key}"), &[7; 5000]).await?;
                anyhow::Ok(page.status)
            };
            for _ in 0..40 {
                ensure!(put(event(0)).await? < 300, "{flag}");
            }
            for number in 1..20 {
                put(event(number)).await?;
            }
            ensure!(put(event(20)).await? == 507, "{flag}");
            Ok(())
        })?;
    }
    Ok(())
}

#[test]
fn a_member_whose_memory_is_full_restarts_and_has_a_way_out() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::start(ferrod("--quota-memory-bytes=3000"), folder, 1).await?;
        let client = cluster.client(0).await?;
        ensure!(fill(&client, event, MEMORY_IS_FULL).await? > 30);
        ensure!(fill(&client, |_| event(0), MEMORY_IS_FULL).await? > 0);
        cluster.wait_for_log(0, "near the memory quota").await?;
        wait_for_page(&cluster, 0, "/metrics", "ferrod_memory_quota_used_bytes 29").await?;

        cluster.kill(0)?;
        cluster.restart(0).await?;
        let client = cluster.client(0).await?;
        ensure!(client.get(event(0)).await?.is_some());
        check_refused(client.put(event(0), "").await, MEMORY_IS_FULL)?;
        let grant = LeaseGrantRequest { ttl: 60, id: 0 };
        check_refused(client.lease().lease_grant(grant).await, MEMORY_IS_FULL)?;
        let top = ferroctl(&cluster, "top")?;
        ensure!(top.contains("of the memory quota of 3.0 kB"), "{top}");
        delete(&client, "/registry/events/").await?;
        client.put("compact_rev_key", "1").await?;
        compact(&cluster, true).await?;
        ensure!(fill(&client, event, MEMORY_IS_FULL).await? > 30);
        Ok(())
    })
}

#[test]
fn members_take_the_keys_that_a_quorum_can_hold() -> Result<()> {
    run_test(async |folder| {
        let mut cluster = Cluster::new(Program::new(*crate::FERROD), folder, 3)?;
        cluster.configure(|member, setup| {
            setup.flag(format!("--quota-memory-bytes={}", [-1, 2000, 1][member]))
        });
        cluster.start_all().await?;
        let (large, small) = (cluster.client(0).await?, cluster.client(2).await?);
        let written = poll(PATIENCE, async || small.put("a", "").await.ok());
        written
            .await
            .context("the small member refuses what the others can hold")?;
        let refused = poll(PATIENCE, async || {
            check_refused(large.put(vec![7; 2000], "").await, MEMORY_IS_FULL).ok()
        });
        refused
            .await
            .context("the large member takes what no other can hold")
    })
}

/// The limit is a real one, which ends a member that exceeds it.
#[test]
fn a_delete_that_does_not_fit_in_memory_is_refused_and_works_in_parts() -> Result<()> {
    run_test(async |folder| {
        let limit = ["prlimit", "--data=400000000"].map(Into::into);
        let program = Program::new(*crate::FERROD).launcher(limit.into());
        let cluster = Cluster::start(program, folder, 1).await?;
        let client = cluster.client(0).await?;
        client
            .lease()
            .lease_grant(LeaseGrantRequest { ttl: 3600, id: 1 })
            .await?;
        let mut lease = 1;
        for number in 0..330 {
            let key = format!("{number:03}{}", "x".repeat(200_000)).into();
            let put = PutRequest {
                key,
                lease,
                ..PutRequest::default()
            };
            if let refused @ Err(_) = client.kv().put(put).await {
                check_refused(
                    refused,
                    &format!("{MEMORY_IS_FULL}: the lease has too many keys"),
                )?;
                lease = 0;
            }
        }
        ensure!(lease == 0, "the lease took more keys than can be deleted");
        let advice = format!("{MEMORY_IS_FULL}: delete at most");
        let all = ferroctl(&cluster, "del --from-key 0");
        ensure!(format!("{all:?}").contains(&advice), "{all:?}");
        delete(&client, "0").await?;
        compact(&cluster, true).await?;
        client
            .lease()
            .lease_revoke(LeaseRevokeRequest { id: 1 })
            .await?;
        Ok(())
    })
}

#[test]
fn a_lease_that_is_too_large_for_the_memory_quota_still_ends() -> Result<()> {
    run_test(async |folder| {
        let program = Program::new(*crate::FERROD);
        let mut cluster = Cluster::start(program.clone(), folder, 1).await?;
        let client = cluster.client(0).await?;
        client
            .lease()
            .lease_grant(LeaseGrantRequest { ttl: 3600, id: 1 })
            .await?;
        for number in 0..10 {
            let key = vec![number; 200_000].into();
            client
                .kv()
                .put(PutRequest {
                    key,
                    lease: 1,
                    ..PutRequest::default()
                })
                .await?;
        }
        cluster.stop(0).await?;
        cluster.configure(|_, setup| setup.program(program.clone().with_memory(64 << 20)));
        cluster.restart(0).await?;
        cluster
            .client(0)
            .await?
            .lease()
            .lease_revoke(LeaseRevokeRequest { id: 1 })
            .await?;
        Ok(())
    })
}
