//! A member that has reached a limit continues when there is room again.

use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ferrod_harness::pages::get;
use ferrod_harness::{Client, Setup, block_on, free_port};
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{
    AlarmMember, AlarmRequest, AlarmType, CompactionRequest, DefragmentRequest, DeleteRangeRequest,
    StatusRequest, alarm_request::AlarmAction,
};

/// Clients leave connections open until the member accepts no more. It must still be able to open
/// its own files, serve the existing connections, and accept new ones after others were closed.
///
/// # Errors
/// When it does not.
pub fn idle_connections(ferrod: &Path) -> Result<()> {
    const FILES_MAX: usize = 300;
    /// They fill several segments of the log.
    const PUTS: usize = 200;
    let script = format!("ulimit -n {FILES_MAX}; exec \"$0\" \"$@\"");
    let launcher = ["sh", "-c", &script].map(Into::into).to_vec();
    let dir = tempfile::tempdir()?;
    let setup = Setup::new(ferrod, dir.path())?.launcher(launcher);
    let mut member = setup.start()?;
    let done = block_on(async {
        let client = Client::connect(&setup.endpoint()).await?;
        put(&client, 1).await?;
        let place = ("127.0.0.1", setup.client_port());
        let idle: Vec<_> = (0..FILES_MAX).map(|_| TcpStream::connect(place)).collect();
        for _ in 0..PUTS {
            put(&client, 60_000).await?;
        }
        drop(idle);
        let late = Client::connect(&setup.endpoint()).await?;
        put(&late, 1).await
    });
    ensure!(member.is_running(), "it ended\n{}", setup.log_tail(5));
    done?;
    member.stop()?;
    Ok(())
}

/// Silent connections to the port for monitoring do not keep out the probes of Kubernetes, which
/// would restart the member.
///
/// # Errors
/// When a page does not come.
pub fn silent_monitoring(ferrod: &Path) -> Result<()> {
    const SILENT: usize = 100;
    let dir = tempfile::tempdir()?;
    let port = free_port()?;
    let url = format!("http://127.0.0.1:{port}");
    let setup = Setup::new(ferrod, dir.path())?.flag(format!("--listen-metrics-urls={url}"));
    let member = setup.start()?;
    let silent: Vec<_> = (0..SILENT)
        .map(|_| TcpStream::connect(("127.0.0.1", port)))
        .collect::<Result<_, _>>()?;
    block_on(async {
        for path in ["/livez", "/readyz", "/metrics"] {
            let page = get(&url, path).await.context(path)?;
            ensure!(page.status == 200, "{path} has the status {}", page.status);
        }
        Ok(())
    })?;
    drop(silent);
    member.stop()?;
    Ok(())
}

/// Old versions have filled the quota. Without them there is room, also before a defragmentation.
///
/// # Errors
/// When the member still refuses.
pub fn old_versions(ferrod: &Path) -> Result<()> {
    const VALUE_BYTES: usize = 500_000;
    with_quota(ferrod, 8_000_000, async |client| {
        compact(client, fill(client, VALUE_BYTES).await?).await?;
        disarm(client).await?;
        for _ in 0..5 {
            put(client, VALUE_BYTES)
                .await
                .context("after a compaction")?;
        }
        Ok(())
    })
}

/// A quota of 13 pages, which tests of etcd and of its users set. An empty store takes less. When
/// values have filled it, a compaction and a defragmentation make room again.
///
/// # Errors
/// When there is no room, or the reported sizes contradict that.
pub fn smallest_quota(ferrod: &Path) -> Result<()> {
    const QUOTA_BYTES: usize = 13 * 4096;
    with_quota(ferrod, QUOTA_BYTES, async |client| {
        let has_room = async |when: &str| {
            let status = client.maintenance().status(StatusRequest {}).await?;
            let status = status.into_inner();
            let (size, used) = (status.db_size, status.db_size_in_use);
            ensure!(
                used <= size && size < QUOTA_BYTES as i64,
                "{when} it reports {size} bytes, {used} of them in use"
            );
            Ok(())
        };
        has_room("at first").await?;
        put(client, 64).await?;
        compact(client, fill(client, 4096).await?).await?;
        client
            .maintenance()
            .defragment(DefragmentRequest {})
            .await?;
        has_room("after a defragmentation").await?;
        disarm(client).await?;
        put(client, 64).await.context("after a compaction")?;
        has_room("at the end").await
    })
}

/// Puts that arrive together all pass the first check of the quota, and some exceed it only when
/// they are applied. A client that is refused in either place must find the alarm at once.
///
/// # Errors
/// When it does not.
pub fn refusals_follow_their_alarm(ferrod: &Path) -> Result<()> {
    const QUOTA_BYTES: usize = 512 << 10;
    const ROUNDS: u64 = 40;
    with_quota(ferrod, QUOTA_BYTES, async |client| {
        let is_refused = async |delay: Duration| {
            tokio::time::sleep(delay).await;
            let Err(error) = put(client, QUOTA_BYTES / 2).await else {
                return Ok(false);
            };
            ensure_refusal(client, &error).await.map(|()| true)
        };
        for round in 0..ROUNDS {
            let delay = Duration::from_millis(round % 4);
            tokio::try_join!(is_refused(Duration::ZERO), is_refused(delay))?;
            ensure!(is_refused(Duration::ZERO).await?, "the quota does not hold");
            compact(client, delete(client).await?).await?;
            disarm(client).await?;
        }
        Ok(())
    })
}

/// Runs a test with the client of a single member.
fn with_quota(
    ferrod: &Path,
    bytes: usize,
    test: impl AsyncFnOnce(&Client) -> Result<()>,
) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let setup = Setup::new(ferrod, dir.path())?.flag(format!("--quota-backend-bytes={bytes}"));
    let member = setup.start()?;
    block_on(async { test(&Client::connect(&setup.endpoint()).await?).await })?;
    member.stop()?;
    Ok(())
}

/// Puts values until one is refused, and returns the revision of the last one before.
async fn fill(client: &Client, value_bytes: usize) -> Result<i64> {
    const ENOUGH: usize = 100;
    let first = put(client, value_bytes).await;
    let mut revision = first.context("there is no room for a single value")?;
    for _ in 0..ENOUGH {
        match put(client, value_bytes).await {
            Ok(now) => revision = now,
            Err(error) => return ensure_refusal(client, &error).await.map(|()| revision),
        }
    }
    bail!("the quota does not hold")
}

/// Checks that a put has failed for the quota, and that its alarm is raised.
async fn ensure_refusal(client: &Client, error: &anyhow::Error) -> Result<()> {
    let text = format!("{error:#}");
    ensure!(
        text.contains(ApiError::NoSpace.text()),
        "a put fails: {text}"
    );
    let raised = alarms(client).await?;
    ensure!(
        matches!(raised[..], [only] if only.alarm() == AlarmType::Nospace),
        "a put is refused, and {raised:?} are raised"
    );
    Ok(())
}

async fn alarms(client: &Client) -> Result<Vec<AlarmMember>> {
    let list = client.maintenance().alarm(AlarmRequest::default()).await?;
    Ok(list.into_inner().alarms)
}

async fn disarm(client: &Client) -> Result<()> {
    for alarm in alarms(client).await? {
        let request = AlarmRequest {
            action: AlarmAction::Deactivate as i32,
            member_id: alarm.member_id,
            alarm: alarm.alarm,
        };
        client.maintenance().alarm(request).await?;
    }
    Ok(())
}

/// Puts one key, always the same; returns the revision.
async fn put(client: &Client, value_bytes: usize) -> Result<i64> {
    const LIMIT: Duration = Duration::from_secs(20);
    let put = client.put("key", vec![b'x'; value_bytes]);
    let answer = tokio::time::timeout(LIMIT, put).await;
    Ok(answer.context("a put is not answered")??)
}

async fn delete(client: &Client) -> Result<i64> {
    let request = DeleteRangeRequest {
        key: "key".into(),
        ..DeleteRangeRequest::default()
    };
    let deleted = client.kv().delete_range(request).await?.into_inner();
    Ok(deleted.header.context("a header")?.revision)
}

async fn compact(client: &Client, revision: i64) -> Result<()> {
    let request = CompactionRequest {
        revision,
        physical: true,
    };
    client.kv().compact(request).await?;
    Ok(())
}
