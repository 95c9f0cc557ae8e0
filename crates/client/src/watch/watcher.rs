//! One watcher and its stream.

use std::time::Duration;

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{
    WatchCancelRequest, WatchCreateRequest, WatchProgressRequest, WatchRequest, WatchResponse,
    watch_request::RequestUnion,
};
use http::uri::PathAndQuery;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Status, Streaming};
use tonic_prost::ProstCodec;

use super::assembly::Assembly;
use crate::method::Method;
use crate::progress::CallProgress;
use crate::token::{Token, token_refusal};
use crate::{Client, Error};

const WATCH: Method<WatchRequest, WatchResponse> = Method::repeatable("/etcdserverpb.Watch/Watch");

/// Pause before a broken stream is opened again.
const RECONNECT_PAUSE: Duration = Duration::from_millis(100);

/// Limit of requests that are queued for the stream, or for [`Watcher::next`].
const QUEUE_MAX: usize = 8;

/// Receives every event of a range of keys, in order and exactly once, also across broken
/// connections.
///
/// There is no background task: events that are not read with [`Watcher::next`] wait at the server.
pub struct Watcher {
    client: Client,
    assembly: Assembly,
    stream: Option<OpenStream>,
    controls: (mpsc::Sender<WatchControl>, mpsc::Receiver<WatchControl>),
    ended: bool,
}

struct OpenStream {
    requests: mpsc::Sender<WatchRequest>,
    responses: Streaming<WatchResponse>,
    /// The first response, until it is returned.
    first: Option<WatchResponse>,
    watch_id: i64,
}

enum WatchControl {
    Progress,
    Cancel,
}

/// Controls a watcher while another task waits for its events.
#[derive(Clone)]
pub struct WatchHandle(mpsc::Sender<WatchControl>);

impl WatchHandle {
    /// Requests a progress notification. The server may ignore it.
    pub async fn request_progress(&self) {
        let _ = self.0.send(WatchControl::Progress).await;
    }

    /// Cancels the watch. The server's confirmation is the last response.
    pub async fn cancel(&self) {
        let _ = self.0.send(WatchControl::Cancel).await;
    }
}

/// The event that ended the wait.
enum WatcherInput {
    Control(Option<WatchControl>),
    Message(Result<Option<WatchResponse>, Error>),
}

impl Watcher {
    pub(crate) fn new(client: Client, request: WatchCreateRequest) -> Watcher {
        let assembly = Assembly::new(request);
        Watcher {
            client,
            assembly,
            stream: None,
            controls: mpsc::channel(QUEUE_MAX),
            ended: false,
        }
    }

    /// Returns a handle that can request progress or cancel the watch.
    pub fn handle(&self) -> WatchHandle {
        WatchHandle(self.controls.0.clone())
    }

    /// Returns the next response: events of one or more revisions, a progress notification, or the
    /// end of the watch ([`cancel_cause`](crate::cancel_cause) returns its reason). `None` after
    /// the end.
    ///
    /// Cancel safe: the future may be dropped and `next` called again without losing events.
    ///
    /// # Errors
    /// An error that a new stream would not fix, for instance [`ApiError::NoLeader`] when a leader
    /// is required. After an error `next` returns `None`.
    pub async fn next(&mut self) -> Option<Result<WatchResponse, Error>> {
        while !self.ended {
            let input = match self.wait().await {
                Ok(input) => input,
                Err(error) => WatcherInput::Message(Err(error)),
            };
            match input {
                WatcherInput::Control(control) => self.ask(control).await,
                WatcherInput::Message(Ok(Some(message))) => {
                    if let Some(response) = self.take(message) {
                        return Some(Ok(response));
                    }
                }
                WatcherInput::Message(Ok(None)) => self.reconnect().await,
                WatcherInput::Message(Err(error)) if self.is_outdated(&error) => {
                    self.reconnect().await;
                }
                WatcherInput::Message(Err(error)) if is_final(&error) => {
                    self.ended = true;
                    return Some(Err(error));
                }
                WatcherInput::Message(Err(_)) => self.reconnect().await,
            }
        }
        None
    }

    async fn wait(&mut self) -> Result<WatcherInput, Error> {
        let stream = match &mut self.stream {
            Some(stream) => stream,
            none => none.insert(open(&self.client, self.assembly.restart()).await?),
        };
        if let Some(first) = stream.first.take() {
            return Ok(WatcherInput::Message(Ok(Some(first))));
        }
        Ok(tokio::select! {
            message = stream.responses.message() => WatcherInput::Message(message.map_err(Error::from)),
            control = self.controls.1.recv() => WatcherInput::Control(control),
        })
    }

    /// Whether an open stream was ended because of its login, and a new one may be accepted.
    fn is_outdated(&self, error: &Error) -> bool {
        let refusal = error.api().and_then(|error| token_refusal(error.text()));
        self.stream.is_some() && refusal.is_some_and(|refusal| self.client.recovers_from(refusal))
    }

    fn take(&mut self, message: WatchResponse) -> Option<WatchResponse> {
        if let Some(stream) = self.stream.as_mut().filter(|_| message.created) {
            stream.watch_id = message.watch_id;
        }
        let response = self.assembly.take(message)?;
        self.ended = response.canceled || response.compact_revision != 0;
        Some(response)
    }

    async fn ask(&mut self, control: Option<WatchControl>) {
        let (Some(stream), Some(control)) = (&self.stream, control) else {
            return;
        };
        let request = match control {
            WatchControl::Progress => RequestUnion::ProgressRequest(WatchProgressRequest {}),
            WatchControl::Cancel => RequestUnion::CancelRequest(WatchCancelRequest {
                watch_id: stream.watch_id,
            }),
        };
        // If the stream is closed, its error comes with the next message.
        let _ = stream
            .requests
            .send(WatchRequest {
                request_union: Some(request),
            })
            .await;
    }

    async fn reconnect(&mut self) {
        self.stream = None;
        tokio::time::sleep(RECONNECT_PAUSE).await;
    }
}

/// Opens a stream, and waits for the response to its first request: servers send nothing before it,
/// and may refuse the token then.
async fn open(client: &Client, create: WatchCreateRequest) -> Result<OpenStream, Error> {
    let create = WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    };
    let attempt = |connection, token: &Token| {
        let (requests, outgoing) = mpsc::channel(QUEUE_MAX);
        // The channel has room, and this is the first.
        let _ = requests.try_send(create.clone());
        let request = client.request(ReceiverStream::new(outgoing), None, token);
        let mut grpc = client.grpc(connection);
        async move {
            let path = PathAndQuery::from_static(WATCH.path);
            let codec = ProstCodec::<WatchRequest, WatchResponse>::default();
            let mut responses = grpc.streaming(request, path, codec).await?.into_inner();
            let first = responses.message().await?;
            let reason = first
                .as_ref()
                .map_or("", |first| first.cancel_reason.as_str());
            if let Some(refusal) = token_refusal(reason)
                && client.recovers_from(refusal)
            {
                return Err(Status::unauthenticated(refusal.text()));
            }
            Ok(OpenStream {
                requests,
                responses,
                first,
                watch_id: 0,
            })
        }
    };
    client
        .attempts(WATCH.repeat, &mut CallProgress::default(), attempt)
        .await
}

/// Whether a new stream would return the same error.
fn is_final(error: &Error) -> bool {
    error.api() == Some(ApiError::NoLeader)
        || !matches!(error.code(), Some(Code::Unavailable | Code::Internal))
}
