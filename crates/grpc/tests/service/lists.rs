//! More lists at once than a member can serve.

use std::time::Duration;

use ferrod_proto::etcdserverpb::RangeStreamResponse;
use futures_util::future::{join_all, try_join_all};
use tonic::Status;

use super::*;

const KEYS: usize = 500;

/// Its streams have many short messages.
async fn filled_member(dir: &Path) -> Outcome<EmbeddedMember> {
    let member = EmbeddedMember::start(config(dir, &["--max-request-bytes=2000"])?).await?;
    let write = async |number| {
        let request = PutRequest {
            key: format!("/registry/pods/{number}").into(),
            ..put("", &[7; 200])
        };
        KvClient::new(member.service()).put(request).await
    };
    try_join_all((0..KEYS).map(write)).await?;
    Ok(member)
}

fn all_pods(timeout: Duration) -> Request<RangeRequest> {
    let mut request = Request::new(RangeRequest {
        range_end: "/registry/pods0".into(),
        ..get("/registry/pods/")
    });
    request.set_timeout(timeout);
    request
}

async fn list(member: &EmbeddedMember, timeout: Duration) -> Result<usize, Status> {
    let mut kv = KvClient::new(member.service());
    Ok(kv.range(all_pods(timeout)).await?.into_inner().kvs.len())
}

async fn count_rows(mut chunks: Streaming<RangeStreamResponse>) -> Result<usize, Status> {
    let mut rows = 0;
    while let Some(chunk) = chunks.message().await? {
        rows += chunk.range_response.map_or(0, |range| range.kvs.len());
    }
    Ok(rows)
}

#[tokio::test]
async fn an_apiserver_that_lists_everything_at_once_is_refused_nothing() -> Outcome {
    const TIMEOUT: Duration = Duration::from_secs(600);
    let dir = tempfile::tempdir()?;
    let member = filled_member(dir.path()).await?;
    let mut events = watch(member.service(), "lease").await?;
    let kv = || KvClient::new(member.service());
    let streamed = async |_| {
        let chunks = kv().range_stream(all_pods(TIMEOUT)).await?;
        count_rows(chunks.into_inner()).await
    };
    // This one is never read.
    let unread = kv().range_stream(all_pods(TIMEOUT)).await?;
    let (whole, streamed, event) = tokio::try_join!(
        try_join_all((0..30).map(|_| list(&member, TIMEOUT))),
        try_join_all((0..30).map(streamed)),
        async {
            kv().put(put("lease", b"")).await?;
            events.message().await
        },
    )?;
    assert_eq!([whole, streamed].concat(), [KEYS; 60]);
    assert_eq!(event.ok_or("no event")?.events.len(), 1);
    drop(unread);
    Ok(member.stop().await?)
}

/// The flood doubles until it is too much for the machine.
#[tokio::test]
async fn a_list_that_waits_too_long_ends_at_its_deadline() -> Outcome {
    let dir = tempfile::tempdir()?;
    let member = filled_member(dir.path()).await?;
    for doublings in 7..14 {
        let flood = (0..1 << doublings).map(|_| list(&member, Duration::from_millis(40)));
        let errors = join_all(flood).await.into_iter().filter_map(Result::err);
        let errors = Vec::from_iter(errors);
        if !errors.is_empty() {
            assert!(
                errors.iter().all(|it| it.code() == Code::DeadlineExceeded),
                "{errors:?}"
            );
            assert_eq!(list(&member, Duration::from_secs(600)).await?, KEYS);
            return Ok(member.stop().await?);
        }
    }
    Err("no list was late".into())
}
