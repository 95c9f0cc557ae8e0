//! Users or roles change between the moment at which a caller is recognised and its request.

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchResponse};

use super::server::{self, Answer, OLD_REVISION, Script, Server, old_revision};
use crate::{Client, Config, Credentials};

/// A certificate, a simple token, and a password.
fn logins() -> [Option<Credentials>; 3] {
    let (name, password) = ("alice".to_owned(), "secret".to_owned());
    [
        None,
        Some(Credentials::Token("abc.7".to_owned())),
        Some(Credentials::Password { name, password }),
    ]
}

async fn connect(script: Script, credentials: Option<Credentials>) -> (Server, Client) {
    let server = Server::start(script).await;
    let config = Config {
        credentials,
        call_timeout: None,
        ..Config::new([server.endpoint()])
    };
    (server, Client::connect(config).await.unwrap())
}

fn refused_puts(count: usize) -> Script {
    Script {
        put: (0..count).map(|_| Answer::Refuse(old_revision())).collect(),
        ..Script::default()
    }
}

#[tokio::test]
async fn a_write_is_repeated_with_each_login() {
    for login in logins() {
        let (server, client) = connect(refused_puts(5), login).await;
        client.put("k", "v").await.unwrap();
        assert_eq!(server.calls("put"), 6);
    }
}

#[tokio::test]
async fn a_signed_token_stays_old() {
    let token = Credentials::Token("head.claims.signature".to_owned());
    let (server, client) = connect(refused_puts(1), Some(token)).await;
    let error = client.put("k", "v").await.unwrap_err();
    assert_eq!(error.api(), Some(ApiError::AuthOldRevision));
    assert_eq!(server.calls("put"), 1);
}

#[tokio::test]
async fn watches_and_keep_alives_go_on_with_each_login() {
    for login in logins() {
        let reason =
            "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old";
        let refused = WatchResponse {
            created: true,
            ..server::canceled(reason)
        };
        let script = Script {
            watch: vec![
                vec![Ok(refused)],
                vec![Err(old_revision())],
                vec![Ok(server::created(4)), Ok(server::events(&[5]))],
            ],
            ttls: vec![OLD_REVISION, 3],
            ..Script::default()
        };
        let (_server, client) = connect(script, login).await;
        let mut watcher = client.watch(WatchCreateRequest::default());
        assert_eq!(watcher.next().await.unwrap().unwrap().events.len(), 1);
        assert_eq!(client.keep_alive(7).once().await.unwrap().ttl, 3);
    }
}
