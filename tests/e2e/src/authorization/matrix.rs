//! Every request of `requests.rs` by users with different rights.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use ferrod_client::tls::{ClientOptions, ClientTls};
use ferrod_harness::certificates::Certificates;
use ferrod_harness::pages;
use ferrod_harness::users::{Admin, log_in};
use ferrod_harness::{Client, Program, Setup, free_port, run_test};
use ferrod_metrics::Rpc;
use ferrod_proto::authpb::permission::Type;
use ferrod_proto::etcdserverpb::{
    AuthUserAddRequest, AuthUserDeleteRequest, LeaseGrantRequest, LeaseRevokeRequest, PutRequest,
    WatchResponse,
};
use futures_util::future::try_join_all;
use prost::Message;
use tonic::{Code, Status};

use super::requests::{Case, HIGH, KEY, LEASE, LOW, Right, cases};
use super::tunnel;

/// Calls that are allowed may wait for something that never happens.
const WAIT: Duration = Duration::from_secs(2);

/// A caller, as the member sees it.
struct Identity {
    name: &'static str,
    client: Client,
    token: Option<String>,
    rights: &'static [Right],
    /// The error for everything else.
    refusal: (Code, &'static str),
}

/// The user that is named by the certificate of a connection.
const CERTIFIED: &str = "client";

const NO_USER: (Code, &str) = (Code::InvalidArgument, "etcdserver: user name is empty");
const BAD_TOKEN: (Code, &str) = (Code::Unauthenticated, "etcdserver: invalid auth token");
const DENIED: (Code, &str) = (Code::PermissionDenied, "etcdserver: permission denied");

const USER: &[Right] = &[Right::NoBadToken, Right::User];
const READER: &[Right] = &[
    Right::NoBadToken,
    Right::User,
    Right::ReadKey,
    Right::ReadRange,
];
const ONE: &[Right] = &[
    Right::NoBadToken,
    Right::User,
    Right::ReadKey,
    Right::WriteKey,
];
const RANGE: &[Right] = &[
    Right::NoBadToken,
    Right::User,
    Right::ReadKey,
    Right::WriteKey,
    Right::ReadRange,
    Right::WriteRange,
];

impl Identity {
    fn may(&self, case: &Case) -> bool {
        let has = |need: &Right| match need {
            Right::Named(name) => self.name == *name,
            need => self.rights.contains(need),
        };
        self.name == "root" || case.needs.iter().all(has)
    }

    /// Makes a call. Returns the refusal if the caller has not enough rights.
    async fn call(&self, rpc: Rpc, case: &Case) -> Option<Status> {
        let path = format!("/{}/{}", rpc.service(), rpc.method());
        let call = self
            .client
            .call_any(&path, case.message.clone(), self.token.as_deref());
        let refused = match tokio::time::timeout(WAIT, call).await {
            Ok(Ok(response)) if rpc == Rpc::Watch => watch_refusal(&response)?,
            Ok(Ok(_)) | Err(_) => return None,
            Ok(Err(status)) => status,
        };
        let texts = [NO_USER, BAD_TOKEN, DENIED].map(|(_, text)| text);
        texts.contains(&refused.message()).then_some(refused)
    }

    async fn check(&self, rpc: Rpc, case: &Case) -> Result<()> {
        let place = format!("{rpc:?} {} by {}", case.name, self.name);
        match (self.may(case), self.call(rpc, case).await) {
            (true, None) => Ok(()),
            (true, Some(refused)) => bail!("{place} is refused: {}", refused.message()),
            (false, None) => bail!("{place} is allowed"),
            (false, Some(refused)) => {
                // As in etcd, these services pass the text on, but not the code.
                let inner = rpc.service().starts_with("v3") && refused.code() == Code::Unknown;
                let is_right = refused.message() == self.refusal.1
                    && (inner || refused.code() == self.refusal.0);
                ensure!(
                    is_right,
                    "{place}: {:?} {}",
                    refused.code(),
                    refused.message()
                );
                Ok(())
            }
        }
    }
}

/// Calls a method over the JSON gateway as a user without the right to it, at all of its paths.
async fn check_json(url: &str, rpc: Rpc, identity: &Identity, case: &Case) -> Result<()> {
    let grpc_path = format!("/{}/{}", rpc.service(), rpc.method());
    let token = identity.token.as_ref();
    let token = token.map_or_else(String::new, |token| format!("authorization: {token}\r\n"));
    // A refused watcher does not end its stream.
    let headers = format!("{token}grpc-timeout: 1S\r\n");
    for (path, method) in ferrod_gateway::paths().filter(|(_, method)| method.path == grpc_path) {
        let mut json = Vec::new();
        ferrod_gateway::encode(method.request, &case.message, &mut json)?;
        let page = pages::ask_with(url, "POST", &path, &headers, &json).await?;
        let (text, name) = (page.text(), identity.name);
        ensure!(
            text.contains(identity.refusal.1),
            "{path} {} by {name}: {text}",
            case.name
        );
    }
    Ok(())
}

/// A refused watcher has the reason in a response.
fn watch_refusal(response: &[u8]) -> Option<Status> {
    let response = WatchResponse::decode(response).ok()?;
    let reason = response.cancel_reason.strip_prefix("rpc error: code = ")?;
    let (code, text) = reason.split_once(" desc = ")?;
    let codes = [NO_USER, BAD_TOKEN, DENIED].map(|(code, _)| code);
    let code = codes
        .into_iter()
        .find(|known| format!("{known:?}") == code)?;
    Some(Status::new(code, text))
}

/// Makes every request as every kind of caller. All that a caller has no right to must be refused,
/// with etcd's errors.
///
/// # Errors
/// The first wrong verdict.
pub fn matrix(ferrod: &Path) -> Result<()> {
    let certificates = Certificates::new()?;
    run_test(async |folder| {
        let tls_port = free_port()?;
        let server = &certificates.files.server;
        let setup = Setup::new(Program::new(ferrod), folder)?;
        let urls = format!("{},https://127.0.0.1:{tls_port}", setup.endpoint());
        let setup = setup
            .flag("--bcrypt-cost=4")
            .flag("--client-cert-auth")
            .flag(format!("--listen-client-urls={urls}"))
            .flag(format!("--cert-file={}", server.cert.display()))
            .flag(format!("--key-file={}", server.key.display()))
            .flag(format!(
                "--trusted-ca-file={}",
                certificates.files.ca.display()
            ));
        let member = setup.start()?;
        let tls = ClientTls::new(ClientOptions {
            trusted_ca_file: Some(certificates.files.ca.clone()),
            // Its common name is `client`.
            certificate: Some(certificates.files.client.clone()),
            ..ClientOptions::default()
        })?;
        let tunnel = Client::connect(&tunnel::open(tls_port, tls).await?).await?;
        let client = Client::connect(&setup.endpoint()).await?;
        let admin = Admin::enable(client).await?;
        let identities = identities(&admin, tunnel).await?;
        for &rpc in Rpc::ALL {
            if is_missing(&admin, rpc).await {
                continue;
            }
            for identity in &identities {
                for case in cases(rpc, identity.name) {
                    if rpc.service() == "etcdserverpb.Lease" || case.name.contains("lease") {
                        attach_key(&admin).await?;
                    }
                    identity.check(rpc, &case).await?;
                }
            }
            let has_certificate = |identity: &&Identity| identity.name.contains(CERTIFIED);
            let with_tokens = identities.iter().filter(|one| !has_certificate(one));
            let refused = with_tokens.flat_map(|identity| {
                let cases = cases(rpc, identity.name).into_iter();
                let refused = cases.filter(|case| !identity.may(case));
                refused.map(move |case| (identity, case))
            });
            let url = setup.endpoint();
            let over_json =
                refused.map(async |(identity, case)| check_json(&url, rpc, identity, &case).await);
            try_join_all(over_json).await?;
        }
        let disable = Case {
            name: "",
            message: Vec::new(),
            needs: &[Right::Root],
        };
        for identity in identities.iter().filter(|identity| identity.name != "root") {
            identity.check(Rpc::AuthDisable, &disable).await?;
        }
        admin.call("AuthDisable", ()).await?;
        // Now tokens are ignored.
        for identity in &identities {
            for case in cases(Rpc::Range, identity.name) {
                let refused = identity.call(Rpc::Range, &case).await;
                ensure!(refused.is_none(), "{} is refused", identity.name);
            }
        }
        member.stop()?;
        Ok(())
    })
}

/// Makes the lease with its only key again, because allowed requests may have changed them.
async fn attach_key(admin: &Admin) -> Result<()> {
    let token = admin.token.as_deref();
    let revoke = LeaseRevokeRequest { id: LEASE }.encode_to_vec();
    let path = "/etcdserverpb.Lease/LeaseRevoke";
    // It may not exist.
    let _missing = admin.client.call_any(path, revoke, token).await;
    let grant = LeaseGrantRequest {
        id: LEASE,
        ttl: 3600,
    };
    let put = PutRequest {
        key: KEY.into(),
        lease: LEASE,
        ..PutRequest::default()
    };
    for (path, message) in [
        ("/etcdserverpb.Lease/LeaseGrant", grant.encode_to_vec()),
        ("/etcdserverpb.KV/Put", put.encode_to_vec()),
    ] {
        admin.client.call_any(path, message, token).await?;
    }
    Ok(())
}

/// Whether this version does not have an RPC yet.
async fn is_missing(admin: &Admin, rpc: Rpc) -> bool {
    if !rpc.service().starts_with("v3") && rpc != Rpc::Downgrade {
        return false;
    }
    let path = format!("/{}/{}", rpc.service(), rpc.method());
    let call = admin
        .client
        .call_any(&path, Vec::new(), admin.token.as_deref());
    let called = tokio::time::timeout(WAIT, call).await;
    matches!(called, Ok(Err(status)) if status.code() == Code::Unimplemented)
}

async fn identities(admin: &Admin, tunnel: Client) -> Result<Vec<Identity>> {
    admin.add_user("stranger").await?;
    admin.add_user_with("reader", Type::Read, LOW, HIGH).await?;
    admin.add_user_with("one", Type::Readwrite, KEY, "").await?;
    admin
        .add_user_with("owner", Type::Readwrite, "own", "")
        .await?;
    // Two ranges that touch count as one.
    admin
        .add_user_with("range", Type::Readwrite, LOW, "k/3")
        .await?;
    admin.grant("range", Type::Readwrite, "k/3", HIGH).await?;
    let certified = AuthUserAddRequest {
        name: "client".to_owned(),
        options: Some(ferrod_proto::authpb::UserAddOptions { no_password: true }),
        ..AuthUserAddRequest::default()
    };
    admin.call("UserAdd", certified).await?;
    admin.grant_role("client", "range").await?;
    admin.add_user("deleted").await?;
    let ended = log_in(&admin.client, "deleted").await?;
    let name = "deleted".to_owned();
    admin
        .call("UserDelete", AuthUserDeleteRequest { name })
        .await?;

    let identity = |name, token, rights, refusal| Identity {
        name,
        client: admin.client.clone(),
        token,
        rights,
        refusal,
    };
    let forged = Some("0123456789abcdef0123456789abcdef.7".to_owned());
    let mut all = vec![
        identity("anonymous", None, &[Right::NoBadToken], NO_USER),
        identity("forged", forged, &[], BAD_TOKEN),
        identity("deleted", Some(ended), &[], BAD_TOKEN),
        identity("root", admin.token.clone(), &[], DENIED),
    ];
    for (name, rights) in [
        ("stranger", USER),
        ("reader", READER),
        ("one", ONE),
        ("owner", USER),
        ("range", RANGE),
    ] {
        let token = log_in(&admin.client, name).await?;
        all.push(identity(name, Some(token), rights, DENIED));
    }
    all.push(Identity {
        name: CERTIFIED,
        client: tunnel.clone(),
        token: None,
        rights: RANGE,
        refusal: DENIED,
    });
    // A token counts more than the certificate, even if it is wrong.
    all.push(Identity {
        name: "forged client",
        client: tunnel,
        token: Some("x".to_owned()),
        rights: &[],
        refusal: BAD_TOKEN,
    });
    Ok(all)
}
