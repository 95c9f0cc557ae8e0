//! Both ends of a call, for tests: a test plays the clients and the member.

use bytes::Bytes;
use ferrod_framing::{Encoding, frame};
use futures_util::stream::unfold;
use http::{HeaderMap, Response};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message;
use tokio::sync::mpsc;
use tonic::Status;
use tonic::body::Body;

use super::member_stream::{ResponseFuture, StreamOpener};
use super::messages::{Messages, Part};
use super::streamed_call::{ClientMessages, MessageOut, StreamedCall};

const BYTES_MAX: usize = 64 << 20;

/// A member, which gets the streams that the proxy opens.
pub(super) struct TestMember {
    opened: mpsc::UnboundedReceiver<TestStream>,
    opener: mpsc::UnboundedSender<TestStream>,
}

/// The member's end of a stream.
pub(super) struct TestStream {
    pub(super) headers: HeaderMap,
    requests: Messages,
    responses: mpsc::UnboundedSender<Bytes>,
}

impl TestMember {
    pub(super) fn new() -> TestMember {
        let (opener, opened) = mpsc::unbounded_channel();
        TestMember { opened, opener }
    }

    /// For a client with this token.
    pub(super) fn opener(&self, token: &'static str) -> StreamOpener {
        let opener = self.opener.clone();
        let call = move |headers, body| -> ResponseFuture {
            let (responses, response) = mpsc::unbounded_channel();
            let _ = opener.send(TestStream {
                headers,
                requests: messages(body),
                responses,
            });
            Box::pin(async { Ok(Response::new(body_of(response))) })
        };
        let headers = HeaderMap::from_iter([("token".parse().unwrap(), token.parse().unwrap())]);
        StreamOpener::by(headers, call, BYTES_MAX)
    }

    /// The next stream that is opened.
    pub(super) async fn stream(&mut self) -> TestStream {
        self.opened.recv().await.unwrap()
    }

    pub(super) fn has_new_stream(&self) -> bool {
        !self.opened.is_empty()
    }
}

impl TestStream {
    /// The next request, or `None` if the proxy has ended the call.
    pub(super) async fn request<M: Message + Default>(&mut self) -> Option<M> {
        match self.requests.next().await?.unwrap() {
            Part::Message(message) => Some(M::decode(message).unwrap()),
            Part::Trailers(_) => None,
        }
    }

    pub(super) fn respond(&self, message: &impl Message) {
        // The proxy may have ended the call.
        let _ = self
            .responses
            .send(frame(&message.encode_to_vec()).unwrap());
    }
}

/// A client. Its call is served only while fewer than two messages wait for it.
pub(super) struct TestClient {
    requests: mpsc::UnboundedSender<Bytes>,
    responses: mpsc::Receiver<Result<MessageOut, Status>>,
    serving: tokio::task::JoinHandle<()>,
}

impl TestClient {
    pub(super) fn new<C: StreamedCall>(begin: impl FnOnce(ClientMessages) -> C) -> TestClient {
        let (requests, body) = mpsc::unbounded_channel();
        let mut call = begin(ClientMessages::new(messages(body_of(body))));
        let (answers, responses) = mpsc::channel(1);
        let serving = tokio::spawn(async move {
            while let Ok(free) = answers.reserve().await {
                let answer = call.next().await;
                let has_ended = answer.is_err();
                free.send(answer);
                if has_ended {
                    return;
                }
            }
        });
        TestClient {
            requests,
            responses,
            serving,
        }
    }

    pub(super) fn send(&self, request: &impl Message) {
        let request = frame(&request.encode_to_vec()).unwrap();
        self.requests.send(request).unwrap();
    }

    pub(super) async fn next<M: Message + Default>(&mut self) -> Result<M, Status> {
        let answer = self.responses.recv().await.unwrap();
        answer.map(|message| message.decode())
    }

    /// Ends the call.
    pub(super) async fn leave(self) {
        self.serving.abort();
        let _canceled = self.serving.await;
    }
}

fn messages(body: Body) -> Messages {
    Messages::new(body, Encoding::Identity, BYTES_MAX)
}

fn body_of(messages: mpsc::UnboundedReceiver<Bytes>) -> Body {
    let frames = unfold(messages, |mut messages| async move {
        let message = messages.recv().await?;
        Some((Ok::<_, Status>(Frame::data(message)), messages))
    });
    Body::new(StreamBody::new(frames))
}
