//! Listens for the members of a running cluster, before a founder creates its own.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use ferrod_config::MemberUrl;
use ferrod_http::listener::Acceptor;
use ferrod_http::{is_grpc, reply};
use ferrod_node::MemberId;
use ferrod_proto::peer::Envelope;
use ferrod_proto::peer::envelope::Content;
use futures_util::FutureExt as _;
use http::header::{CONNECTION, HOST};
use http::uri::Authority;
use http::{HeaderValue, Request, StatusCode};
use hyper::body::Incoming;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tonic::Streaming;
use tonic::body::Body;
use tonic::codec::Codec as _;
use tonic_prost::ProstCodec;

use crate::caller::Caller;
use crate::encryption::PeerHandshakes;
use crate::other_cluster::OtherCluster;
use crate::thread::PeerRequestHandler;
use crate::{backoff, etcd, protocol, waiting};

/// Time is counted in these steps, so that a pause of this process does not count.
const STEP: Duration = Duration::from_millis(100);
/// Steps within which every running member calls. etcd does so ten times a second.
const STEPS_MIN: u128 = backoff::LONGEST.as_millis() / STEP.as_millis() + 1;
/// Limit of steps while callers connect without saying who they are. The check of a certificate may
/// have to pass over two dead name servers.
const STEPS_MAX: u128 = 130;

/// A member without data whose flags name no other one.
#[derive(Debug, Clone)]
pub struct Founder {
    /// The id that it would have.
    pub local: MemberId,
    /// The peer URLs that it advertises.
    pub urls: Vec<MemberUrl>,
}

impl Founder {
    /// Returns the cluster of the first member that calls one of these sockets; `None` if none does.
    pub async fn listen(
        self,
        sockets: Vec<(Acceptor, Option<Arc<PeerHandshakes>>)>,
    ) -> Option<OtherCluster> {
        let (found, mut callers) = mpsc::channel(1);
        let answer = self.handler(found);
        let mut serving = JoinSet::new();
        for (listener, handshakes) in sockets {
            serving.spawn(waiting::serve(listener, handshakes, answer.clone()).boxed());
        }
        // Each connection has a reference.
        let without_connections = Arc::strong_count(&answer);
        let mut quiet_steps = 0;
        for _ in 0..STEPS_MAX {
            if let Ok(Some(Caller { cluster, urls, .. })) =
                tokio::time::timeout(STEP, callers.recv()).await
            {
                return Some(OtherCluster {
                    cluster,
                    urls,
                    has_data: false,
                });
            }
            // A caller that has given up on a slow connection needs time to call again.
            let is_quiet = Arc::strong_count(&answer) <= without_connections;
            quiet_steps = if is_quiet { quiet_steps + 1 } else { 0 };
            if quiet_steps >= STEPS_MIN {
                break;
            }
        }
        serving.shutdown().await;
        None
    }

    fn handler(self, found: mpsc::Sender<Caller>) -> Arc<PeerRequestHandler> {
        Arc::new(move |request| {
            let (local, found) = (self.local.0, found.clone());
            let is_misled =
                called_host(&request).is_some_and(|host| self.is_foreign_name(host.host()));
            Box::pin(async move {
                if let Some(caller) = caller_of(request).await
                    && (!is_misled || caller.to == Some(local))
                {
                    let _not_the_first = found.try_send(caller);
                }
                let mut page =
                    reply::text(StatusCode::SERVICE_UNAVAILABLE, "the member is starting\n");
                page.headers_mut()
                    .insert(CONNECTION, HeaderValue::from_static("close"));
                Ok(page.map(Body::new))
            })
        })
    }

    /// Whether a host is the name of another member, whose former address this one may have got.
    fn is_foreign_name(&self, host: &str) -> bool {
        let is_address = host.starts_with('[') || host.parse::<IpAddr>().is_ok();
        let is_own = |url: &MemberUrl| url.host().eq_ignore_ascii_case(host);
        !is_address && host != "localhost" && !self.urls.iter().any(is_own)
    }
}

fn called_host(request: &Request<Incoming>) -> Option<Authority> {
    let header = || Authority::try_from(request.headers().get(HOST)?.as_bytes()).ok();
    request.uri().authority().cloned().or_else(header)
}

async fn caller_of(request: Request<Incoming>) -> Option<Caller> {
    if !is_grpc(&request) || request.uri().path() != protocol::TALK {
        return etcd::caller(request.headers());
    }
    let decoder = ProstCodec::<Envelope, Envelope>::default().decoder();
    let mut envelopes = Streaming::new_request(decoder, request.into_body(), None, None);
    match envelopes.message().await.ok()??.content? {
        Content::Hello(hello) => Some(Caller::from(&protocol::read_hello(hello)?)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    /// The cluster that a founder finds after a request with these headers.
    async fn found(headers: &str) -> Option<u64> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut stream = TcpStream::connect(listener.local_addr().unwrap())
            .await
            .unwrap();
        let request = format!("GET /raft/stream/message/2 HTTP/1.1\r\n{headers}\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let founder = Founder {
            local: MemberId(1),
            urls: MemberUrl::parse_list("http://m1:2380").unwrap(),
        };
        Some(founder.listen(vec![(listener.into(), None)]).await?.cluster)
    }

    #[tokio::test]
    async fn a_caller_that_has_given_up_gets_another_chance() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let slow = TcpStream::connect(address).await.unwrap();
        let calling = async {
            tokio::time::sleep(15 * STEP).await;
            drop(slow);
            tokio::time::sleep(3 * STEP).await;
            let mut stream = TcpStream::connect(address).await.unwrap();
            let request =
                b"GET /raft HTTP/1.1\r\nx-server-from: 2\r\nx-etcd-cluster-id: ab\r\n\r\n";
            stream.write_all(request).await.unwrap();
            stream
        };
        let founder = Founder {
            local: MemberId(1),
            urls: Vec::new(),
        };
        let (found, _open) = tokio::join!(founder.listen(vec![(listener.into(), None)]), calling);
        assert!(found.is_some());
    }

    #[tokio::test]
    async fn only_a_member_that_means_this_url_counts() {
        let etcd = |host| {
            format!(
                "host: {host}:2380\r\nx-server-from: 2\r\nx-raft-to: 9\r\nx-etcd-cluster-id: ab"
            )
        };
        let (own, address, foreign) = (etcd("m1"), etcd("127.0.0.1"), etcd("other"));
        let all = tokio::join!(
            found(&own),
            found(&address),
            found(&foreign),
            found("host: m1:2380")
        );
        assert_eq!(all, (Some(0xab), Some(0xab), None, None));
    }
}
