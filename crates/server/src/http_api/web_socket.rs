//! WebSocket connections to the JSON gateway. Programs in browsers use them for streams, because
//! they cannot send a request in parts.
//!
//! Each message of the client is a part of the request body, and each line of the response is a
//! message. As browsers cannot set headers, the token is in the subprotocol or in a cookie.

mod counted_socket;

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use ferrod_http::{DrainedBody, reply as page};
use futures_util::stream::{SplitSink, SplitStream, poll_fn};
use futures_util::{SinkExt, StreamExt};
use http::header::{
    AUTHORIZATION, CONNECTION, COOKIE, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY,
    SEC_WEBSOCKET_PROTOCOL, UPGRADE,
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode, Uri};
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Message, Utf8Bytes};

use super::gateway;
use counted_socket::{BegunMessage, CountedSocket};
use ferrod_grpc::internal::InProcessClient;
use ferrod_grpc::internal::reply::{self, ReplyBody};

type WebSocket = WebSocketStream<CountedSocket<TokioIo<Upgraded>>>;

/// The rest of a connection that has become a WebSocket.
type Session = Pin<Box<dyn Future<Output = ()> + Send>>;

/// Keeps the session of a connection until hyper has handed over the socket.
#[derive(Clone, Default)]
pub(crate) struct SessionSlot {
    session: Arc<Mutex<Option<Session>>>,
}

impl SessionSlot {
    /// The session, if the connection has become a WebSocket.
    pub(crate) fn take(&self) -> Option<Session> {
        self.session.lock().take()
    }
}

/// Whether the client wants to use the connection as a WebSocket for a method of the gateway.
pub(crate) fn is_requested<B>(request: &Request<B>) -> bool {
    has_word(request.headers(), CONNECTION, "upgrade")
        && has_word(request.headers(), UPGRADE, "websocket")
        && ferrod_gateway::method(request.uri().path()).is_some()
}

/// Whether a header with a list has this word.
fn has_word(headers: &HeaderMap, name: HeaderName, wanted: &str) -> bool {
    headers
        .get_all(name)
        .iter()
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','))
        .any(|word| word.trim().eq_ignore_ascii_case(wanted))
}

/// Answers the request for a WebSocket. The session begins after this response.
pub(crate) fn accept(
    client: InProcessClient,
    mut request: Request<DrainedBody>,
    slot: &SessionSlot,
) -> Response<ReplyBody> {
    let key = request.headers().get(SEC_WEBSOCKET_KEY);
    let Some(key) = key.filter(|_| request.method() == Method::GET) else {
        return reply::page(page::text(StatusCode::BAD_REQUEST, "Bad Request\n"));
    };
    let accept = derive_accept_key(key.as_bytes());
    let mut response = reply::http_status(StatusCode::SWITCHING_PROTOCOLS);
    let headers = response.headers_mut();
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
    if let Ok(accept) = HeaderValue::try_from(accept) {
        headers.insert(SEC_WEBSOCKET_ACCEPT, accept);
    }
    if subprotocol(request.headers()).is_some_and(|text| text.starts_with("Bearer")) {
        let bearer = HeaderValue::from_static("Bearer");
        headers.insert(SEC_WEBSOCKET_PROTOCOL, bearer);
    }
    let session = Box::pin(serve(
        client,
        request.uri().clone(),
        token(request.headers()),
        hyper::upgrade::on(&mut request),
    ));
    *slot.session.lock() = Some(session);
    response
}

fn subprotocol(headers: &HeaderMap) -> Option<&str> {
    headers.get(SEC_WEBSOCKET_PROTOCOL)?.to_str().ok()
}

/// The header with the token of the client, from the cookie `token` or the subprotocol
/// `Bearer, TOKEN`.
fn token(headers: &HeaderMap) -> Option<HeaderValue> {
    let cookies = headers.get_all(COOKIE).iter();
    let cookies = cookies.filter_map(|value| value.to_str().ok());
    let cookie = cookies
        .flat_map(|value| value.split(';'))
        .find_map(|cookie| cookie.trim().strip_prefix("token="));
    let of_protocol = || {
        subprotocol(headers)?
            .split_once("Bearer,")
            .map(|found| found.1)
    };
    let token = cookie.or_else(of_protocol)?;
    HeaderValue::try_from(format!("Bearer {}", token.trim())).ok()
}

/// Makes the call of a WebSocket, until it or the client ends.
async fn serve(client: InProcessClient, uri: Uri, token: Option<HeaderValue>, upgrade: OnUpgrade) {
    let Ok(upgraded) = upgrade.await else { return };
    let bytes_max = client.request_bytes_max().saturating_mul(2);
    let limits = WebSocketConfig::default()
        .max_message_size(Some(bytes_max))
        .max_frame_size(Some(bytes_max));
    let (begun, unfinished) = (BegunMessage::default(), client.unfinished().request());
    let socket = CountedSocket::new(TokioIo::new(upgraded), begun.clone(), unfinished);
    let socket = WebSocketStream::from_raw_socket(socket, Role::Server, Some(limits)).await;
    let (sink, source) = socket.split();
    let (parts, mut received) = mpsc::channel(1);
    // A call with a single request does not wait for more.
    let is_stream = ferrod_gateway::method(uri.path()).is_some_and(|it| it.streams_requests);
    let count_max = if is_stream { usize::MAX } else { 1 };
    let body = poll_fn(move |cx| received.poll_recv(cx)).take(count_max);
    let body = StreamBody::new(body.map(|part| Ok::<_, Infallible>(Frame::data(part))));
    let mut request = Request::new(body);
    *request.method_mut() = Method::POST;
    *request.uri_mut() = uri;
    if let Some(token) = token {
        request.headers_mut().insert(AUTHORIZATION, token);
    }
    tokio::select! {
        () = receive(source, &begun, parts) => {}
        () = async { send(&client, gateway::answer(client.clone(), request).await, sink).await } => {}
    }
}

/// Passes on the messages of the client, until it closes the connection.
async fn receive(
    mut source: SplitStream<WebSocket>,
    begun: &BegunMessage,
    parts: mpsc::Sender<Bytes>,
) {
    while let Some(Ok(message)) = source.next().await {
        begun.end_with(&message);
        if message.is_text() || message.is_binary() {
            // Further messages have no meaning if the call has read all that it wants.
            let _unread = parts.send(message.into_data()).await;
        }
    }
}

/// Sends each line of a response as a message, and closes the connection.
async fn send(
    client: &InProcessClient,
    response: Response<ReplyBody>,
    mut sink: SplitSink<WebSocket, Message>,
) {
    let mut body = response.into_body();
    // Each part of the body is a whole line.
    while let Some(Ok(frame)) = body.frame().await {
        let Ok(mut line) = frame.into_data() else {
            break;
        };
        let mut text = line.copy_to_bytes(line.remaining());
        if text.ends_with(b"\n") {
            text.truncate(text.len() - 1);
        }
        let (len, unsent) = (text.len(), client.count_unsent(text.len()));
        // JSON is always UTF-8.
        let text = Utf8Bytes::try_from(text).unwrap_or_default();
        if sink.send(Message::Text(text)).await.is_err() {
            return;
        }
        if let Some(unsent) = unsent {
            unsent.note_sent(len);
        }
    }
    let _gone = sink.close().await;
}
