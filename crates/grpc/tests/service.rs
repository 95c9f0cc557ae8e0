//! The service of an embedded member, called without a socket from the runtime of the test.

#[path = "service/lists.rs"]
mod lists;

use std::path::Path;

use ferrod_config::{Config, ProcessInput, Startup};
use ferrod_grpc::EtcdService;
use ferrod_proto::etcdserverpb::auth_client::AuthClient;
use ferrod_proto::etcdserverpb::kv_client::KvClient;
use ferrod_proto::etcdserverpb::maintenance_client::MaintenanceClient;
use ferrod_proto::etcdserverpb::watch_client::WatchClient;
use ferrod_proto::etcdserverpb::watch_request::RequestUnion;
use ferrod_proto::etcdserverpb::{
    AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest, AuthenticateRequest,
    DefragmentRequest, PutRequest, RangeRequest, WatchCreateRequest, WatchRequest, WatchResponse,
};
use ferrod_server::EmbeddedMember;
use futures_util::{StreamExt, stream};
use tonic::{Code, Request, Streaming};
use tower::ServiceExt;

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

fn config(data_dir: &Path, more: &[&str]) -> Outcome<Config> {
    let data_dir = format!("--data-dir={}", data_dir.display());
    let flags = [
        &data_dir,
        "--listen-peer-urls=http://127.0.0.1:0",
        "--listen-client-urls=http://127.0.0.1:0",
        "--advertise-client-urls=http://127.0.0.1:0",
        "--bcrypt-cost=4",
    ];
    let flags = ProcessInput::from_flags(&[&flags, more].concat());
    Ok(Startup::read(&flags).config().ok_or("invalid flags")?)
}

fn put(key: &'static str, value: &[u8]) -> PutRequest {
    PutRequest {
        key: key.into(),
        value: value.to_vec().into(),
        ..PutRequest::default()
    }
}

fn get(key: &'static str) -> RangeRequest {
    RangeRequest {
        key: key.into(),
        ..RangeRequest::default()
    }
}

async fn watch(etcd: EtcdService, key: &'static str) -> Outcome<Streaming<WatchResponse>> {
    let request = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(WatchCreateRequest {
            key: key.into(),
            ..WatchCreateRequest::default()
        })),
    };
    let requests = stream::iter([request]).chain(stream::pending());
    let mut responses = WatchClient::new(etcd).watch(requests).await?.into_inner();
    assert!(responses.message().await?.ok_or("no response")?.created);
    Ok(responses)
}

#[tokio::test]
async fn a_large_value_reaches_a_watcher_and_survives_a_restart() -> Outcome {
    let dir = tempfile::tempdir()?;
    let member = EmbeddedMember::start(config(dir.path(), &[])?).await?;
    let value: Vec<u8> = (0..1_000_000_u32).map(|at| (at % 251) as u8).collect();
    let mut events = watch(member.service(), "key").await?;
    KvClient::new(member.service())
        .put(put("key", &value))
        .await?;
    let mut response = events.message().await?.ok_or("no event")?;
    assert!(response.events.remove(0).kv.ok_or("no key")?.value == value);

    // The watch is still open, and nothing reads it.
    let old = member.service();
    member.stop().await?;
    old.stopped().await;
    let ended = events.message().await.unwrap_err();
    let refused = KvClient::new(old.clone())
        .range(get("key"))
        .await
        .unwrap_err();
    for status in [ended, refused] {
        assert_eq!(status.message(), "etcdserver: server stopped");
    }

    // A service that is left over keeps neither the directory nor the database.
    let member = EmbeddedMember::start(config(dir.path(), &[])?).await?;
    let found = KvClient::new(member.service()).range(get("key")).await?;
    assert!(found.into_inner().kvs[0].value == value);
    drop(old);
    Ok(member.stop().await?)
}

#[tokio::test]
async fn calls_need_the_rights_of_a_user() -> Outcome {
    let dir = tempfile::tempdir()?;
    let member = EmbeddedMember::start(config(dir.path(), &[])?).await?;
    let (mut auth, mut kv) = (
        AuthClient::new(member.service()),
        KvClient::new(member.service()),
    );
    let (name, password) = ("root".to_owned(), "secret".to_owned());
    let user = AuthUserAddRequest {
        name: name.clone(),
        password: password.clone(),
        ..AuthUserAddRequest::default()
    };
    auth.user_add(user).await?;
    let (user, role) = (name.clone(), name.clone());
    auth.user_grant_role(AuthUserGrantRoleRequest { user, role })
        .await?;
    auth.auth_enable(AuthEnableRequest {}).await?;
    let refused = kv.put(put("key", b"")).await.unwrap_err();
    assert_eq!(refused.message(), "etcdserver: user name is empty");

    let login = auth
        .authenticate(AuthenticateRequest { name, password })
        .await?;
    let mut request = Request::new(put("key", b""));
    request
        .metadata_mut()
        .insert("token", login.into_inner().token.parse()?);
    kv.put(request).await?;
    Ok(member.stop().await?)
}

#[tokio::test]
async fn bad_requests_and_a_second_member_in_the_directory_are_refused() -> Outcome {
    let dir = tempfile::tempdir()?;
    let member = EmbeddedMember::start(config(dir.path(), &[])?).await?;
    let huge = put("key", &vec![0; 3 << 20]);
    let refused = KvClient::new(member.service()).put(huge).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);

    // What a form on a web page can send.
    let form = http::Request::post("/etcdserverpb.KV/Put").header("content-type", "text/plain");
    let form = form.body("\0\0\0\0\x03\n\x01k".to_owned())?;
    let response = member.service().oneshot(form).await?;
    assert_eq!(response.status(), http::StatusCode::UNSUPPORTED_MEDIA_TYPE);

    let second = EmbeddedMember::start(config(dir.path(), &[])?).await;
    let error = ferrod_logging::error_chain(&second.unwrap_err());
    assert!(error.contains("lock"), "{error}");
    Ok(member.stop().await?)
}

/// The call is given up, and the copy of the database goes on.
#[tokio::test]
async fn the_directory_is_released_after_a_running_defragmentation() -> Outcome {
    let dir = tempfile::tempdir()?;
    let member = EmbeddedMember::start(config(dir.path(), &[])?).await?;
    let mut kv = KvClient::new(member.service());
    for _ in 0..40 {
        kv.put(put("key", &vec![7; 1 << 20])).await?;
    }
    let db = dir.path().join("member/db");
    let names = || -> Outcome<Vec<String>> {
        let name = |entry: std::io::Result<std::fs::DirEntry>| {
            Ok(entry?.file_name().display().to_string())
        };
        std::fs::read_dir(&db)?.map(name).collect()
    };
    let before = names()?;
    let mut maintenance = MaintenanceClient::new(member.service());
    let begun = async {
        while names().is_ok_and(|names| names == before) {
            tokio::task::yield_now().await;
        }
    };
    tokio::select! {
        done = maintenance.defragment(DefragmentRequest {}) => drop(done?),
        () = begun => {}
    }
    member.stop().await?;
    let after = names()?;
    assert!(
        after.iter().all(|name| !name.ends_with(".tmp")),
        "{after:?}"
    );
    let member = EmbeddedMember::start(config(dir.path(), &[])?).await?;
    let found = KvClient::new(member.service()).range(get("key")).await?;
    assert_eq!(found.into_inner().kvs[0].version, 40);
    Ok(member.stop().await?)
}

#[test]
fn other_services_are_told_from_those_of_etcd() {
    assert!(EtcdService::serves("/etcdserverpb.KV/Put"));
    assert!(EtcdService::serves("/etcdserverpb.KV/Unknown"));
    assert!(!EtcdService::serves("/etcdserverpb.KVs/Put"));
    assert!(!EtcdService::serves("/"));
}
