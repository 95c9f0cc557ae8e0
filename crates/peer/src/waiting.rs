//! The peer service of a recovering member that has no log yet and waits for the answers of the
//! others.
//!
//! Other members may also be recovering and wait for this one. So it answers their question with
//! this state. All other calls are refused, and the callers try again later.
//!
//! A process that waits for another reason refuses that question too.

use std::sync::Arc;

use ferrod_http::listener::Acceptor;
use ferrod_http::reply;
use ferrod_proto::peer::peer_server::{Peer, PeerServer};
use ferrod_proto::peer::{
    AlsoRecovering, Envelope, PeerRequest, PeerResponse, SnapshotChunk, SnapshotReply,
    peer_request, peer_response,
};
use ferrod_wal::Identity;
use futures_util::FutureExt as _;
use http::StatusCode;
use tokio::task::JoinSet;
use tonic::body::Body;
use tonic::{Request, Response, Status, Streaming};

use super::autopilot::AutopilotHandler;
use super::encryption::{self, PeerHandshakes};
use super::received::{CountingStream, ReceivedBytes, WRITE_TIMEOUT};
use super::replies::Replies;
use super::requests::content_for;
use super::reverse_calls::SnapshotChunks;
use super::snapshot::SnapshotReplies;
use super::thread;

const WHY: &str = "this member is recovering and waits for the others";

/// Answers calls until the future is dropped, or the listening socket fails. With `handshakes`, the
/// connections use TLS.
///
/// Call this only while no part of the member runs that could vote, and after its recovery marker
/// is on disk.
pub async fn wait(listener: Acceptor, handshakes: Option<Arc<PeerHandshakes>>, identity: Identity) {
    wait_as(listener, handshakes, Waiter::Recovering(identity), None).await;
}

/// Like [`wait`], for any process whose log does not talk to the others.
#[doc(hidden)]
pub async fn wait_as(
    listener: Acceptor,
    handshakes: Option<Arc<PeerHandshakes>>,
    waiter: Waiter,
    autopilot: Option<AutopilotHandler>,
) {
    serve(
        listener,
        handshakes,
        thread::with_autopilot(waiter.into_handler(), autopilot),
    )
    .await;
}

/// Serves the peer port of a member without a log, until the future is dropped or the socket fails.
pub(crate) async fn serve(
    listener: Acceptor,
    handshakes: Option<Arc<PeerHandshakes>>,
    answer: Arc<thread::PeerRequestHandler>,
) {
    // Dropped with this future, because the answers are wrong as soon as the member has a log.
    let mut answering = JoinSet::new();
    while let Ok((stream, remote)) = thread::accept(&listener).await {
        while answering.try_join_next().is_some() {}
        let (answer, handshakes) = (answer.clone(), handshakes.clone());
        let task = async move {
            let accepted = encryption::accept(handshakes.as_deref(), stream, remote).await;
            if let Some(stream) = accepted {
                // An error concerns only this caller.
                let stream = CountingStream::new(stream, ReceivedBytes::default(), WRITE_TIMEOUT);
                let _ended = thread::serve_connection(stream, answer).await;
            }
        };
        answering.spawn(task.boxed());
    }
}

/// Who waits.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub enum Waiter {
    /// A member that has lost its log.
    Recovering(Identity),
    /// A member that may be a copy, removed or wrong. Callers only learn who it is not.
    Undecided(Identity),
    /// A process that is no member yet.
    Empty,
}

impl Waiter {
    pub(crate) fn why(self) -> &'static str {
        match self {
            Waiter::Recovering(_) => WHY,
            Waiter::Undecided(_) => "this member checks whether it may use its directory",
            Waiter::Empty => "this process has no data and waits to be added",
        }
    }

    fn into_handler(self) -> Arc<thread::PeerRequestHandler> {
        let why = self.why();
        let page = move |_| async move {
            reply::text(StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n")).map(Body::new)
        };
        thread::answer_by(PeerServer::new(self), page)
    }
}

#[tonic::async_trait]
impl Peer for Waiter {
    type TalkStream = Replies;
    type SendSnapshotStream = SnapshotReplies;
    type FetchSnapshotStream = SnapshotChunks;

    async fn call(&self, request: Request<PeerRequest>) -> Result<Response<PeerResponse>, Status> {
        let (cluster, member) = match self {
            Waiter::Recovering(own) | Waiter::Undecided(own) => (own.cluster, own.member),
            Waiter::Empty => (0, 0),
        };
        let content = content_for(request.into_inner(), cluster, member)?;
        match content {
            Some(peer_request::Content::Recover(_)) if matches!(self, Waiter::Recovering(_)) => {
                Ok(Response::new(PeerResponse {
                    content: Some(peer_response::Content::AlsoRecovering(AlsoRecovering {})),
                }))
            }
            _ => Err(Status::unavailable(self.why())),
        }
    }

    async fn talk(&self, _: Request<Streaming<Envelope>>) -> Result<Response<Replies>, Status> {
        Err(Status::unavailable(self.why()))
    }

    async fn send_snapshot(
        &self,
        _: Request<Streaming<SnapshotChunk>>,
    ) -> Result<Response<SnapshotReplies>, Status> {
        Err(Status::unavailable(self.why()))
    }

    async fn fetch_snapshot(
        &self,
        _: Request<Streaming<SnapshotReply>>,
    ) -> Result<Response<SnapshotChunks>, Status> {
        Err(Status::unavailable(self.why()))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ferrod_node::MemberId;
    use ferrod_proto::peer::{CompareRequest, RecoverRequest};
    use tokio::net::TcpListener;

    use super::*;
    use crate::encryption::PeerDialer;
    use ferrod_config::ids::ClusterId;
    use ferrod_requests::RequestError;
    use ferrod_tls::sets::{Set, make};
    use ferrod_tls::{
        ClientCertificates, ClientOptions, ClientTls, Protocol, ServerOptions, ServerTls,
    };

    const IDENTITY: Identity = Identity {
        cluster: 7,
        member: 2,
    };

    struct TestService {
        url: String,
        dialer: PeerDialer,
        _waiting: JoinSet<()>,
    }

    impl TestService {
        async fn begin() -> TestService {
            TestService::with("http", PeerDialer::default(), None).await
        }

        async fn with(
            scheme: &str,
            dialer: PeerDialer,
            handshakes: Option<PeerHandshakes>,
        ) -> TestService {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let url = format!("{scheme}://{}", listener.local_addr().unwrap());
            let mut waiting = JoinSet::new();
            let handshakes = handshakes.map(Arc::new);
            waiting.spawn(wait(Acceptor::from(listener), handshakes, IDENTITY));
            TestService {
                url,
                dialer,
                _waiting: waiting,
            }
        }

        async fn call(
            &self,
            cluster: u64,
            member: u64,
            content: peer_request::Content,
        ) -> Result<PeerResponse, RequestError> {
            let urls = [self.url.clone()];
            let timeout = Duration::from_secs(60);
            let (cluster, member) = (ClusterId(cluster), MemberId(member));
            let dialer = &self.dialer;
            dialer
                .request(cluster, member, &urls, content, timeout)
                .await
        }
    }

    fn recover() -> peer_request::Content {
        peer_request::Content::Recover(RecoverRequest { member: 3, last: 0 })
    }

    /// covers: D-02, P-M-02
    #[tokio::test]
    async fn it_answers_each_recover_request() {
        let service = TestService::begin().await;
        for _ in 0..3 {
            let response = service.call(7, 2, recover()).await.unwrap();
            assert_eq!(
                response.content,
                Some(peer_response::Content::AlsoRecovering(AlsoRecovering {}))
            );
        }
    }

    /// covers: D-02, S-02
    #[tokio::test]
    async fn over_tls_it_answers_only_members() {
        let folder = tempfile::tempdir().unwrap();
        let files = make(Set::Cfssl, folder.path()).unwrap();
        let server = ServerTls::new(ServerOptions {
            certificate: files.server.clone(),
            client_certificates: Some(ClientCertificates {
                trusted_ca_file: Some(files.ca.clone()),
                ..ClientCertificates::default()
            }),
            protocol: Protocol::default(),
        });
        let handshakes = PeerHandshakes::new(Arc::new(server.unwrap()), true);
        let dialer = |certificate| {
            let tls = ClientTls::new(ClientOptions {
                trusted_ca_file: Some(files.ca.clone()),
                certificate,
                ..ClientOptions::default()
            });
            PeerDialer::new(Some(tls.unwrap()))
        };
        let member = dialer(Some(files.client.clone()));
        let mut service = TestService::with("https", member, Some(handshakes)).await;
        assert!(service.call(7, 2, recover()).await.is_ok());
        for stranger in [dialer(None), PeerDialer::default()] {
            service.dialer = stranger;
            assert!(service.call(7, 2, recover()).await.is_err());
        }
    }

    /// covers: D-02, P-M-02
    #[tokio::test]
    async fn it_refuses_other_requests_and_other_members() {
        let service = TestService::begin().await;
        let compare = peer_request::Content::Compare(CompareRequest {});
        let refusals = [
            service.call(7, 2, compare).await,
            service.call(7, 3, recover()).await,
            service.call(8, 2, recover()).await,
        ];
        let texts = refusals.map(|refusal| refusal.unwrap_err().to_string());
        let other = "the request is for another member";
        assert_eq!(texts, [WHY, other, other]);
    }
}
