//! Requests to another member, each a gRPC call to its peer port. Most of them only the leader can
//! answer. A recovering member sends them to all members.
//!
//! Unlike a raft message, a request can be repeated, and the caller waits for the response.
//!
//! A request uses the connection that raft has, if there is one. A new one may be impossible, for
//! example after a certificate has expired.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::MemberUrl;
use ferrod_config::ids::ClusterId;
use ferrod_node::MemberId;
use ferrod_proto::peer::peer_client::PeerClient;
use ferrod_proto::peer::{
    NumberedRequest, NumberedResponse, PeerRequest, PeerResponse, PromoteRequest,
    numbered_response, peer_request,
};
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tonic::Status;
use tonic::codegen::BoxFuture;
use tonic::transport::Channel;

use super::context::PeerContext;
use super::directory::PeerDirectory;
use super::encryption::PeerDialer;
use super::etcd::EtcdRequests;
use super::received::ReceivedBytes;
use super::received_requests::ReceivedRequest;
use ferrod_requests::{
    PeerKind, Peers, PendingResponse, PendingRoles, RequestError, RequestTimeouts, refused,
};

/// Limit of the size of a response. The longest ones have the names of all keys of a lease.
const RESPONSE_BYTES_MAX: usize = 1 << 30;

/// Checks that a request is for this member, and returns its content.
///
/// # Errors
/// If the request is for another member.
pub(crate) fn content_for(
    request: PeerRequest,
    cluster: u64,
    member: u64,
) -> Result<Option<peer_request::Content>, Status> {
    if request.cluster != cluster || request.to != member {
        return Err(Status::failed_precondition(
            "the request is for another member",
        ));
    }
    Ok(request.content)
}

/// Responds to a request of another member.
///
/// # Errors
/// If the request is for another member, or too many requests wait. The caller may repeat it.
pub(crate) async fn respond(
    context: &PeerContext,
    request: PeerRequest,
) -> Result<PeerResponse, Status> {
    let content = content_for(request, context.cluster_id.0, context.local.0)?;
    let content = content.ok_or_else(|| Status::invalid_argument("the request is empty"))?;
    let (reply, response) = oneshot::channel();
    let queued = context
        .requests
        .try_send(ReceivedRequest::Peer { content, reply });
    queued.map_err(|_| Status::resource_exhausted("too many waiting requests"))?;
    let stopping = |_| Status::unavailable("the member is stopping");
    response.await.map_err(stopping)?.map_err(Status::from)
}

/// As [`respond`], for a request that arrived on a connection that this member has opened.
pub(crate) async fn respond_numbered(
    context: &PeerContext,
    request: NumberedRequest,
) -> NumberedResponse {
    let NumberedRequest { number, request } = request;
    let result = match respond(context, request.unwrap_or_default()).await {
        Ok(response) => numbered_response::Result::Response(response),
        Err(status) => numbered_response::Result::Refused(refused(&status)),
    };
    NumberedResponse {
        number,
        result: Some(result),
    }
}

impl PeerDialer {
    /// Sends a request to a member. Tries its URLs in turn until one responds, each for at most
    /// `timeout`.
    ///
    /// # Errors
    /// The error of the member, or of the last connection.
    pub async fn request(
        &self,
        cluster: ClusterId,
        to: MemberId,
        urls: &[String],
        content: peer_request::Content,
        timeout: Duration,
    ) -> Result<PeerResponse, RequestError> {
        let timeouts = RequestTimeouts {
            connect: timeout,
            response: timeout,
        };
        self.request_within(cluster, to, urls, content, timeouts)
            .await
    }

    /// Whether this very member answers at a URL. It is sent an empty request, which it finds invalid,
    /// while any other member refuses it as not its own. `None` if no ferrod tells.
    pub(crate) async fn is_ferrod_member_at(
        &self,
        cluster: ClusterId,
        member: MemberId,
        url: &str,
        timeout: Duration,
    ) -> Option<bool> {
        let request = PeerRequest {
            cluster: cluster.0,
            to: member.0,
            content: None,
        };
        let calling = async {
            call(
                client_of(self.connect_for_requests(url, timeout).await?),
                request,
            )
            .await
        };
        let answer = tokio::time::timeout(timeout, calling).await;
        match answer.ok()?.err()?.code() {
            tonic::Code::InvalidArgument => Some(true),
            tonic::Code::FailedPrecondition => Some(false),
            _ => None,
        }
    }

    async fn request_within(
        &self,
        cluster: ClusterId,
        to: MemberId,
        urls: &[String],
        content: peer_request::Content,
        timeouts: RequestTimeouts,
    ) -> Result<PeerResponse, RequestError> {
        let mut last = Status::unavailable("no URL is known");
        for url in urls {
            let request = PeerRequest {
                cluster: cluster.0,
                to: to.0,
                content: Some(content.clone()),
            };
            let calling = async {
                let channel = self.connect_for_requests(url, timeouts.connect).await?;
                call(client_of(channel), request).await
            };
            match tokio::time::timeout(timeouts.response, calling).await {
                Ok(Ok(response)) => return Ok(response),
                Ok(Err(status)) => last = status,
                Err(_) => last = Status::unavailable(format!("{url} does not answer")),
            }
        }
        Err(last.into())
    }

    pub(crate) fn connect_for_requests(
        &self,
        url: &str,
        timeout: Duration,
    ) -> BoxFuture<Channel, Status> {
        let endpoint = self.endpoint(url, ReceivedBytes::default());
        Box::pin(async move {
            let (endpoint, connector) = endpoint.map_err(Status::unavailable)?;
            let endpoint = endpoint.connect_timeout(timeout);
            let connected = endpoint.connect_with_connector(connector).await;
            connected.map_err(|error| Status::unavailable(ferrod_logging::error_chain(&error)))
        })
    }
}

fn client_of(channel: Channel) -> PeerClient<Channel> {
    PeerClient::new(channel).max_decoding_message_size(RESPONSE_BYTES_MAX)
}

fn call(mut client: PeerClient<Channel>, request: PeerRequest) -> BoxFuture<PeerResponse, Status> {
    Box::pin(async move { client.call(request).await.map(tonic::Response::into_inner) })
}

/// Sends requests to the current leader over a connection that is reused, and to other members.
pub struct LeaderClient {
    cluster: ClusterId,
    directory: Arc<PeerDirectory>,
    dialer: PeerDialer,
    /// Timeout for connecting and for the response.
    timeout: Duration,
    client: Mutex<Option<(MemberId, PeerClient<Channel>)>>,
    etcd: EtcdRequests,
    context: std::sync::Weak<crate::PeerContext>,
}

impl LeaderClient {
    /// Without a connection at first. No request to the leader takes longer than `timeout`.
    pub fn new(
        cluster: ClusterId,
        directory: Arc<PeerDirectory>,
        dialer: PeerDialer,
        timeout: Duration,
    ) -> LeaderClient {
        LeaderClient {
            etcd: EtcdRequests::new(cluster, dialer.clone()),
            cluster,
            directory,
            dialer,
            timeout,
            client: Mutex::new(None),
            context: std::sync::Weak::new(),
        }
    }

    /// Lets it tell the starts that this member knows.
    #[doc(hidden)]
    #[must_use]
    pub fn with_context(self, context: &Arc<crate::PeerContext>) -> LeaderClient {
        LeaderClient {
            context: Arc::downgrade(context),
            ..self
        }
    }

    /// Returns the dialer, which opens the connections.
    pub fn dialer(&self) -> &PeerDialer {
        &self.dialer
    }

    /// Sends a request to the member that is believed to be the leader.
    ///
    /// # Errors
    /// The error of the leader, or of the connection.
    pub async fn call(
        &self,
        leader: MemberId,
        content: peer_request::Content,
    ) -> Result<PeerResponse, RequestError> {
        if self.directory.kinds().is_etcd(leader) {
            return self.call_etcd(leader, content, self.timeout).await;
        }
        let deadline = tokio::time::Instant::now() + self.timeout;
        if let Some(response) = self.call_connected(leader, &content, self.timeout).await {
            return Ok(response?);
        }
        let client = self.client(leader)?;
        let request = PeerRequest {
            cluster: self.cluster.0,
            to: leader.0,
            content: Some(content),
        };
        let calling = tokio::time::timeout_at(deadline, call(client, request)).await;
        let response =
            calling.unwrap_or_else(|_| Err(Status::unavailable("the leader does not answer")));
        if response.is_err() {
            self.disconnect(leader);
        }
        Ok(response?)
    }

    /// Sends a request to any member, also to one that can only be reached over a connection that
    /// it has opened.
    ///
    /// # Errors
    /// As [`PeerDialer::request`].
    pub async fn call_member(
        &self,
        to: MemberId,
        urls: &[String],
        content: peer_request::Content,
        timeouts: RequestTimeouts,
    ) -> Result<PeerResponse, RequestError> {
        if self.directory.kinds().is_etcd(to) {
            return self.call_etcd(to, content, timeouts.response).await;
        }
        match self.call_connected(to, &content, timeouts.response).await {
            Some(response) => Ok(response?),
            None => {
                let dialer = &self.dialer;
                dialer
                    .request_within(self.cluster, to, urls, content, timeouts)
                    .await
            }
        }
    }

    fn call_etcd(
        &self,
        to: MemberId,
        content: peer_request::Content,
        timeout: Duration,
    ) -> PendingResponse<'_> {
        Box::pin(async move { within(timeout, self.etcd.call(&self.url_of(to)?, content)).await })
    }

    fn url_of(&self, member: MemberId) -> Result<MemberUrl, Status> {
        let peer = self.directory.get(member);
        let peer = peer.ok_or_else(|| Status::unavailable("the member is not known"))?;
        peer.next_member_url().map_err(Status::unavailable)
    }

    /// Sends a request over a connection that is open anyway, whichever member has opened
    /// it. Returns `None` if there is none, or that of this member ends before the response.
    async fn call_connected(
        &self,
        to: MemberId,
        content: &peer_request::Content,
        timeout: Duration,
    ) -> Option<Result<PeerResponse, Status>> {
        let peer = self.directory.get(to)?;
        let request = PeerRequest {
            cluster: self.cluster.0,
            to: to.0,
            content: Some(content.clone()),
        };
        let calling = async {
            if let Some(calls) = peer.reverse_calls() {
                return Some(calls.call(request).await);
            }
            let mut shared = peer.channel();
            let channel = shared.borrow_and_update().clone()?;
            tokio::select! {
                response = call(client_of(channel), request) => Some(response),
                _ = shared.changed() => None,
            }
        };
        let silent = |_| Some(Err(Status::unavailable("the member does not answer")));
        tokio::time::timeout(timeout, calling)
            .await
            .unwrap_or_else(silent)
    }

    fn client(&self, leader: MemberId) -> Result<PeerClient<Channel>, Status> {
        let mut current = self.client.lock();
        if let Some((to, client)) = &*current
            && *to == leader
        {
            return Ok(client.clone());
        }
        let url = self.directory.get(leader).and_then(|peer| peer.next_url());
        let url = url.ok_or_else(|| Status::unavailable("the leader's URL is not known"))?;
        let endpoint = self.dialer.endpoint(&url, ReceivedBytes::default());
        let (endpoint, connector) = endpoint.map_err(Status::unavailable)?;
        let endpoint = endpoint.connect_timeout(self.timeout);
        let client = client_of(endpoint.connect_with_connector_lazy(connector));
        *current = Some((leader, client.clone()));
        Ok(client)
    }

    /// Drops the connection, so that the next request tries the next URL of the leader.
    pub fn disconnect(&self, leader: MemberId) {
        self.client.lock().take_if(|(to, _)| *to == leader);
    }
}

async fn within<T>(
    timeout: Duration,
    request: impl Future<Output = Result<T, RequestError>>,
) -> Result<T, RequestError> {
    let response = tokio::time::timeout(timeout, request).await;
    response.unwrap_or_else(|_| Err(Status::unavailable("the member does not answer").into()))
}

impl Peers for LeaderClient {
    fn known_starts(&self) -> Vec<u64> {
        self.context.upgrade().map_or_else(Vec::new, |context| {
            [
                context.incarnation.current().to_wire().nonces,
                context.peer_incarnations.nonces(),
            ]
            .concat()
        })
    }

    fn kind(&self, member: MemberId) -> Option<PeerKind> {
        self.directory.kinds().of(member)
    }

    fn etcd_version(&self, member: MemberId) -> Option<String> {
        self.directory.kinds().etcd_version(member)
    }

    fn roles_at_etcd(&self, member: MemberId) -> PendingRoles<'_> {
        Box::pin(async move { within(self.timeout, self.etcd.roles(&self.url_of(member)?)).await })
    }

    fn active_since(&self, member: MemberId) -> Option<Duration> {
        self.directory.get(member)?.active_since()
    }

    fn call(&self, to: MemberId, content: peer_request::Content) -> PendingResponse<'_> {
        Box::pin(LeaderClient::call(self, to, content))
    }

    fn promote<'p>(
        &'p self,
        leader: MemberId,
        learner: MemberId,
        token: Option<&'p str>,
    ) -> PendingResponse<'p> {
        if !self.directory.kinds().is_etcd(leader) {
            let request = PromoteRequest { member: learner.0 };
            return Peers::call(self, leader, peer_request::Content::Promote(request));
        }
        Box::pin(async move {
            within(
                self.timeout,
                self.etcd.promote(&self.url_of(leader)?, learner.0, token),
            )
            .await
        })
    }

    fn call_member<'a>(
        &'a self,
        to: MemberId,
        urls: &'a [String],
        content: peer_request::Content,
        timeouts: RequestTimeouts,
    ) -> PendingResponse<'a> {
        Box::pin(LeaderClient::call_member(self, to, urls, content, timeouts))
    }

    fn disconnect(&self, member: MemberId) {
        LeaderClient::disconnect(self, member);
    }

    fn with_own_connection(&self, timeout: Duration) -> Arc<dyn Peers> {
        let (directory, dialer) = (self.directory.clone(), self.dialer.clone());
        Arc::new(LeaderClient::new(self.cluster, directory, dialer, timeout))
    }
}
