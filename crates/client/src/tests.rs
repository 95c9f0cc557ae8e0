//! The client against a server in the same process.

mod mute;
mod old_revision;
mod proxy;
mod server;

use std::time::Duration;

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{RangeRequest, WatchCreateRequest, WatchResponse};
use tokio::io::AsyncWriteExt;
use tokio::time::Instant;
use tonic::{Code, Status};

use self::mute::Mute;
use self::proxy::Proxy;
use self::server::{Answer, Script, Server};
use crate::{Client, Config, Credentials, Error, KeyRange};

async fn client(endpoints: &[String]) -> Client {
    Client::connect(Config::new(endpoints)).await.unwrap()
}

/// An address at which no server listens.
async fn dead_endpoint() -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener.local_addr().unwrap().to_string()
}

fn unavailable() -> Status {
    Status::unavailable("etcdserver: leader changed")
}

#[tokio::test]
async fn a_read_is_repeated_when_the_server_is_unavailable() {
    let script = Script {
        range: vec![Answer::Refuse(unavailable()), Answer::Ok],
        ..Script::default()
    };
    let server = Server::start(script).await;
    client(&[server.endpoint()])
        .await
        .get(KeyRange::single("k"))
        .await
        .unwrap();
    assert_eq!(server.calls("range"), 2);
}

#[tokio::test]
async fn a_write_is_not() {
    let script = Script {
        put: vec![Answer::Refuse(unavailable()), Answer::Ok],
        ..Script::default()
    };
    let server = Server::start(script).await;
    let outcome = client(&[server.endpoint()]).await.put("k", "v").await;
    assert_eq!(outcome.unwrap_err().api(), Some(ApiError::LeaderChanged));
    assert_eq!(server.calls("put"), 1);
}

#[tokio::test]
async fn a_write_goes_on_to_another_endpoint_when_the_first_is_dead() {
    let server = Server::start(Script::default()).await;
    let client = client(&[dead_endpoint().await, server.endpoint()]).await;
    for _ in 0..3 {
        client.put("k", "v").await.unwrap();
    }
    assert_eq!(server.calls("put"), 3);
}

#[tokio::test]
async fn without_a_server_a_call_ends_with_its_timeout_and_says_why() {
    let client = client(&[dead_endpoint().await]).await;
    let client = client.with_call_timeout(Some(Duration::from_millis(200)));
    let error = client.put("k", "v").await.unwrap_err();
    assert_eq!(error.to_string(), "context deadline exceeded");
    assert!(std::error::Error::source(&error).is_some(), "{error:?}");
}

#[tokio::test]
async fn calls_and_streams_pass_by_an_endpoint_that_never_says_a_word() {
    let server = Server::start(Script {
        watch: vec![vec![Ok(server::created(4)), Ok(server::events(&[5]))]],
        ttls: vec![1],
        ..Script::default()
    })
    .await;
    let mute = Mute::start(0).await;
    // More than half of the calls would go to the server that hangs.
    let endpoints = [mute.endpoint(), mute.endpoint(), server.endpoint()];
    let client = client(&endpoints).await;
    for _ in 0..4 {
        client.put("k", "v").await.unwrap();
        client.get(KeyRange::single("k")).await.unwrap();
        let stream = client.range_stream(RangeRequest::default()).await.unwrap();
        assert_eq!(stream.merge().await.unwrap().count, 3);
    }
    let mut watcher = client.watch(WatchCreateRequest::default());
    assert_eq!(watcher.next().await.unwrap().unwrap().events.len(), 1);
    assert_eq!(client.keep_alive(7).once().await.unwrap().ttl, 1);
}

#[tokio::test]
async fn an_endpoint_that_begins_to_hang_costs_one_call() {
    let (server, mute) = (Server::start(Script::default()).await, Mute::start(1).await);
    let client = client(&[mute.endpoint()]).await;
    let short = client.with_call_timeout(Some(Duration::from_millis(100)));
    let alone = short.put("k", "v").await;
    assert_eq!(alone.unwrap_err().to_string(), "context deadline exceeded");

    let mute = Mute::start(1).await;
    let client = self::client(&[mute.endpoint(), server.endpoint()]).await;
    let client = client.with_call_timeout(Some(Duration::from_millis(1_100)));
    let mut failures = 0;
    for _ in 0..8 {
        failures += usize::from(client.put("k", "v").await.is_err());
    }
    assert!(failures <= 1, "{failures} of 8 calls failed");
}

#[tokio::test]
async fn endpoints_that_are_connected_take_turns() {
    let (first, second) = (
        Server::start(Script::default()).await,
        Server::start(Script::default()).await,
    );
    let client = client(&[first.endpoint(), second.endpoint()]).await;
    while first.calls("put") == 0 || second.calls("put") == 0 {
        client.put("k", "v").await.unwrap();
    }
    let before = (first.calls("put"), second.calls("put"));
    for _ in 0..4 {
        client.put("k", "v").await.unwrap();
    }
    let after = (first.calls("put"), second.calls("put"));
    assert_eq!((after.0 - before.0, after.1 - before.1), (2, 2));
}

#[tokio::test]
async fn a_server_of_another_protocol_is_no_endpoint() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let _ = stream.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await;
        }
    });
    let server = Server::start(Script::default()).await;
    let client = client(&[endpoint, server.endpoint()]).await;
    for _ in 0..4 {
        client.put("k", "v").await.unwrap();
    }
}

#[cfg(unix)]
#[tokio::test]
async fn a_unix_socket_is_an_endpoint() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("server.sock");
    let server = Server::start_unix(Script::default(), &socket);
    let endpoint = format!("unix://{}", socket.display());
    client(&[endpoint]).await.put("k", "v").await.unwrap();
    assert_eq!(server.calls("put"), 1);
}

#[tokio::test]
async fn what_is_too_large_is_not_sent() {
    let server = Server::start(Script::default()).await;
    let config = Config {
        send_bytes_max: 10,
        ..Config::new([server.endpoint()])
    };
    let client = Client::connect(config).await.unwrap();
    let error = client.put("k", "0123456789").await.unwrap_err();
    let expected = "rpc error: code = ResourceExhausted desc = trying to send message larger than max (15 vs. 10)";
    assert_eq!(error.to_string(), expected);
    assert_eq!(server.calls("put"), 0);
}

fn config_with_password(server: &Server) -> Config {
    let credentials = Credentials::Password {
        name: "root".into(),
        password: "pw".into(),
    };
    Config {
        credentials: Some(credentials),
        ..Config::new([server.endpoint()])
    }
}

async fn client_with_password(server: &Server) -> Client {
    let config = config_with_password(server);
    Client::connect(config).await.unwrap()
}

#[tokio::test]
async fn a_password_becomes_a_token_that_is_replaced_when_it_is_stale() {
    let script = Script {
        put: vec![Answer::Refuse(server::stale_token()), Answer::Ok],
        ..Script::default()
    };
    let server = Server::start(script).await;
    let client = client_with_password(&server).await;
    client.put("k", "v").await.unwrap();
    assert_eq!(server.calls("authenticate"), 2);
    assert_eq!(server.tokens(), ["token-1", "token-2"]);
}

#[tokio::test]
async fn many_calls_with_a_stale_token_request_one_new_token() {
    let refused = || Answer::Refuse(server::stale_token());
    let script = Script {
        put: vec![refused(), refused(), refused()],
        ..Script::default()
    };
    let server = Server::start(script).await;
    let client = client_with_password(&server).await;
    let put = || client.put("k", "v");
    tokio::try_join!(put(), put(), put()).unwrap();
    assert_eq!(server.calls("authenticate"), 2);
}

/// The response to a watch with a token that has expired.
fn refused_watch() -> WatchResponse {
    let reason = "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    WatchResponse {
        created: true,
        ..server::canceled(reason)
    }
}

#[tokio::test]
async fn a_slow_login_ends_neither_a_watch_nor_the_renewal_of_a_lease() {
    let events = vec![Ok(server::created(4)), Ok(server::events(&[5]))];
    let script = Script {
        watch: vec![vec![Ok(refused_watch())], events],
        ttls: vec![server::NO_TOKEN, 3],
        silent_login: 2,
        ..Script::default()
    };
    let server = Server::start(script).await;
    let config = Config {
        dial_timeout: Duration::from_secs(1),
        ..config_with_password(&server)
    };
    let client = Client::connect(config).await.unwrap();
    let mut watcher = client.watch(WatchCreateRequest::default());
    let mut keep_alive = client.keep_alive(7);
    let (response, renewed) = tokio::join!(watcher.next(), keep_alive.next());
    assert_eq!(response.unwrap().unwrap().events.len(), 1);
    assert_eq!(renewed.unwrap().unwrap().ttl, 3);
}

#[tokio::test]
async fn streams_replace_a_stale_token() {
    let script = Script {
        watch: vec![
            vec![Ok(refused_watch())],
            vec![Ok(server::created(4)), Ok(server::events(&[5]))],
        ],
        // The first stream is refused, and the token of the second one expires.
        ttls: vec![server::NO_TOKEN, 3, server::NO_TOKEN, server::NO_TOKEN, 3],
        ..Script::default()
    };
    let server = Server::start(script).await;
    let client = client_with_password(&server).await;
    let mut watcher = client.watch(WatchCreateRequest::default());
    assert_eq!(watcher.next().await.unwrap().unwrap().events.len(), 1);
    assert_eq!(server.calls("authenticate"), 2);

    let mut keep_alive = client.keep_alive(7);
    assert_eq!(keep_alive.next().await.unwrap().unwrap().ttl, 3);
    assert_eq!(server.calls("authenticate"), 3);
    assert_eq!(keep_alive.next().await.unwrap().unwrap().ttl, 3);
    assert_eq!(server.calls("authenticate"), 4);
}

#[tokio::test]
async fn a_watcher_without_credentials_is_told_why_it_is_refused() {
    let reason = "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
    let refused = WatchResponse {
        created: true,
        ..server::canceled(reason)
    };
    let script = Script {
        watch: vec![vec![Ok(refused)]],
        ..Script::default()
    };
    let server = Server::start(script).await;
    let client = client(&[server.endpoint()]).await;
    let mut watcher = client.watch(WatchCreateRequest::default());
    let response = watcher.next().await.unwrap().unwrap();
    assert_eq!(crate::cancel_cause(&response).unwrap().to_string(), reason);
}

#[tokio::test]
async fn a_range_comes_in_pieces_and_is_put_together() {
    let server = Server::start(Script::default()).await;
    let request = RangeRequest {
        key: "k".into(),
        ..Default::default()
    };
    let stream = client(&[server.endpoint()])
        .await
        .range_stream(request)
        .await
        .unwrap();
    let whole = stream.merge().await.unwrap();
    assert_eq!((whole.kvs.len(), whole.count, whole.more), (3, 3, true));
    assert_eq!(whole.header.map(|header| header.revision), Some(9));
}

// covers: P-W-02, P-W-05 (the client side)
#[tokio::test]
async fn a_watcher_goes_on_after_its_last_event_when_the_stream_breaks() {
    let first = vec![
        Ok(server::created(4)),
        Ok(server::events(&[5, 6])),
        Err(unavailable()),
    ];
    let second = vec![
        Ok(server::created(9)),
        Ok(server::events(&[7])),
        Ok(server::canceled("gone")),
    ];
    let server = Server::start(Script {
        watch: vec![first, second],
        ..Script::default()
    })
    .await;
    let mut watcher = client(&[server.endpoint()])
        .await
        .watch(WatchCreateRequest::default());
    let mut seen = Vec::new();
    let mut last = WatchResponse::default();
    while let Some(response) = watcher.next().await {
        last = response.unwrap();
        seen.extend(
            last.events
                .iter()
                .map(|event| event.kv.as_ref().unwrap().mod_revision),
        );
    }
    assert_eq!(seen, [5, 6, 7]);
    assert_eq!(server.watch_starts(), [0, 7]);
    assert_eq!(crate::cancel_cause(&last).unwrap().to_string(), "gone");
}

#[tokio::test]
async fn a_watcher_goes_on_when_the_connection_breaks() {
    let first = vec![Ok(server::created(4)), Ok(server::events(&[5]))];
    let second = vec![Ok(server::created(9)), Ok(server::events(&[6]))];
    let script = Script {
        watch: vec![first, second],
        ..Script::default()
    };
    let server = Server::start(script).await;
    let proxy = Proxy::start(server.endpoint()).await;
    let mut watcher = client(&[proxy.endpoint()])
        .await
        .watch(WatchCreateRequest::default());
    watcher.next().await.unwrap().unwrap();
    proxy.cut();
    let response = watcher.next().await.unwrap().unwrap();
    assert_eq!(response.events.len(), 1);
    assert_eq!(server.watch_starts(), [0, 6]);
}

#[tokio::test]
async fn a_watcher_that_requires_a_leader_ends_without_one() {
    let lost = vec![
        Ok(server::created(4)),
        Err(Status::unavailable("etcdserver: no leader")),
    ];
    let server = Server::start(Script {
        watch: vec![lost],
        ..Script::default()
    })
    .await;
    let client = client(&[server.endpoint()]).await.with_require_leader(true);
    let mut watcher = client.watch(WatchCreateRequest::default());
    let error = watcher.next().await.unwrap().unwrap_err();
    assert_eq!(error.api(), Some(ApiError::NoLeader));
    assert!(watcher.next().await.is_none());
}

#[tokio::test]
async fn a_watcher_can_be_asked_for_progress_and_for_its_end() {
    let open = vec![Ok(server::created(4))];
    let server = Server::start(Script {
        watch: vec![open],
        ..Script::default()
    })
    .await;
    let mut watcher = client(&[server.endpoint()])
        .await
        .watch(WatchCreateRequest::default());
    let handle = watcher.handle();
    handle.request_progress().await;
    handle.cancel().await;
    let progress = watcher.next().await.unwrap().unwrap();
    assert!(crate::is_progress_notification(&progress));
    assert!(watcher.next().await.unwrap().unwrap().canceled);
    assert!(watcher.next().await.is_none());
}

#[tokio::test]
async fn a_lease_is_renewed_until_it_is_gone() {
    // A TTL of 0 means that the lease does not exist. A TTL of 1 s means a renewal every third of a
    // second.
    let server = Server::start(Script {
        ttls: vec![1, 1, 0],
        ..Script::default()
    })
    .await;
    let mut keep_alive = client(&[server.endpoint()]).await.keep_alive(7);
    assert_eq!(keep_alive.next().await.unwrap().unwrap().ttl, 1);
    assert_eq!(keep_alive.next().await.unwrap().unwrap().ttl, 1);
    assert!(keep_alive.next().await.unwrap().is_none());
    assert!(keep_alive.next().await.unwrap().is_none());
}

#[tokio::test]
async fn the_first_renewal_is_repeated_if_a_new_stream_may_succeed() {
    let script = Script {
        ttls: vec![server::failure(Code::Cancelled), 3],
        ..Script::default()
    };
    let server = Server::start(script).await;
    let mut keep_alive = client(&[server.endpoint()]).await.keep_alive(7);
    assert_eq!(keep_alive.next().await.unwrap().unwrap().ttl, 3);
}

#[tokio::test]
async fn while_a_lease_exists_no_error_ends_its_renewal() {
    let script = || Script {
        ttls: vec![server::failure(Code::PermissionDenied), 3],
        ..Script::default()
    };
    let server = Server::start(script()).await;
    let keep_alive = client(&[server.endpoint()]).await.keep_alive(7);
    let expiry = Instant::now() + Duration::from_secs(60);
    let renewed = keep_alive.expiring_at(expiry).next().await;
    assert_eq!(renewed.unwrap().unwrap().ttl, 3);

    let server = Server::start(script()).await;
    let mut keep_alive = client(&[server.endpoint()]).await.keep_alive(7);
    assert!(keep_alive.next().await.is_err());
}

#[tokio::test]
async fn renewing_once_says_that_the_lease_is_gone() {
    let server = Server::start(Script {
        ttls: vec![0],
        ..Script::default()
    })
    .await;
    let outcome = client(&[server.endpoint()])
        .await
        .keep_alive(7)
        .once()
        .await;
    assert!(matches!(outcome, Err(Error::Api(ApiError::LeaseNotFound))));
}

#[tokio::test]
async fn futures_may_move_between_threads() {
    fn check(_: impl Send) {}
    let client = client(&[dead_endpoint().await]).await;
    check(client.put("k", "v"));
    check(client.range_stream(RangeRequest::default()));
    check(client.watch(WatchCreateRequest::default()).next());
    check(client.keep_alive(1).next());
}

#[tokio::test]
async fn a_configuration_that_cannot_work_is_refused() {
    let connect = |config| Client::connect(config);
    let none: [&str; 0] = [];
    assert!(matches!(
        connect(Config::new(none)).await,
        Err(Error::NoEndpoint)
    ));
    assert!(matches!(
        connect(Config::new(["a b:1"])).await,
        Err(Error::Endpoint { .. })
    ));
    let limits = Config {
        send_bytes_max: 9,
        recv_bytes_max: 8,
        ..Config::new(["a:1"])
    };
    let error = connect(limits).await.unwrap_err().to_string();
    let expected = "gRPC message recv limit (8 bytes) must be greater than send limit (9 bytes)";
    assert_eq!(error, expected);
}
