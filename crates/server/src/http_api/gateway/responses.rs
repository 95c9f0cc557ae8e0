//! The responses of a stream as lines of JSON.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use ferrod_gateway::{error_body, http_status};
use ferrod_proto::schema::ServiceMethod;
use futures_util::stream::{self, BoxStream};

use http::StatusCode;
use tokio::time::{Sleep, sleep};
use tonic::Status;

use super::requests::Refusal;
use ferrod_grpc::internal::ResponseMessages;

/// A line with one response or error.
pub(super) struct Line {
    /// The HTTP status, if this is the first line.
    pub(super) status: StatusCode,
    pub(super) text: Bytes,
}

/// The responses of a call, in the form `{"result":..}`. An error `{"error":..}` ends them.
pub(super) struct JsonResponses {
    method: &'static ServiceMethod,
    /// `None` after the last one.
    responses: Option<Result<ResponseMessages, Status>>,
    refusal: Refusal,
    /// The end of the timeout of the client.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl JsonResponses {
    pub(super) fn new(
        method: &'static ServiceMethod,
        responses: Result<ResponseMessages, Status>,
        refusal: Refusal,
        timeout: Option<Duration>,
    ) -> JsonResponses {
        JsonResponses {
            method,
            responses: Some(responses),
            refusal,
            deadline: timeout.map(|timeout| Box::pin(sleep(timeout))),
        }
    }

    fn poll_response(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        let polled = match &mut self.responses {
            None => return Poll::Ready(Ok(None)),
            Some(Err(status)) => return Poll::Ready(Err(status.clone())),
            Some(Ok(responses)) => responses.poll_next(cx),
        };
        // The call has just read its requests.
        if let Some(refused) = self.refusal.take() {
            return Poll::Ready(Err(refused));
        }
        if polled.is_pending()
            && let Some(deadline) = &mut self.deadline
            && deadline.as_mut().poll(cx).is_ready()
        {
            return Poll::Ready(Err(super::deadline_exceeded()));
        }
        polled
    }

    pub(super) fn into_lines(self) -> BoxStream<'static, Line> {
        Box::pin(stream::unfold(self, |mut responses| async {
            let line = responses.next_line().await.transpose()?;
            if line.is_err() {
                responses.responses = None;
            }
            Some((line.unwrap_or_else(|status| error_line(&status)), responses))
        }))
    }

    async fn next_line(&mut self) -> Result<Option<Line>, Status> {
        let Some(response) = poll_fn(|cx| self.poll_response(cx)).await? else {
            return Ok(None);
        };
        let method = self.method;
        let line = crate::http_api::convert(response.len(), move || result_line(method, &response));
        line.await?.map(Some)
    }
}

fn result_line(method: &ServiceMethod, response: &[u8]) -> Result<Line, Status> {
    let mut text = Vec::with_capacity(response.len() * 3 / 2 + 128);
    text.extend_from_slice(br#"{"result":"#);
    ferrod_gateway::encode(method.response, response, &mut text)
        .map_err(|error| Status::internal(error.to_string()))?;
    text.extend_from_slice(b"}\n");
    Ok(Line {
        status: StatusCode::OK,
        text: text.into(),
    })
}

fn error_line(status: &Status) -> Line {
    let code = status.code() as i32;
    let error = error_body(code, status.message());
    Line {
        status: http_status(code),
        text: [br#"{"error":"#, &error[..], b"}\n"].concat().into(),
    }
}
