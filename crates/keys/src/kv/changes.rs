//! Streams changes, one a line: `17 put /config/url`, `18 delete /config/url`.

use std::fmt::Write;

use bytes::Bytes;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{WatchCreateRequest, WatchResponse};
use ferrod_proto::mvccpb::event::EventType;
use futures_util::StreamExt;
use http::{Response, StatusCode};

use super::KvError;
use super::name::{Query, encode, end_of_prefix};
use crate::calls::{CallError, V3Calls};
use crate::requests::one;
use crate::responses::{HttpBody, PLAIN, response};

pub(super) async fn stream<C: V3Calls>(
    calls: &C,
    key: Bytes,
    query: &Query,
) -> Result<Response<HttpBody>, KvError> {
    let mut range = one(key);
    if query.prefix {
        range.range_end = end_of_prefix(&range.key);
    }
    let mut watch = WatchCreateRequest {
        key: range.key.clone(),
        range_end: range.range_end.clone(),
        start_revision: query.watch.unwrap_or(0),
        ..WatchCreateRequest::default()
    };
    // Errors must be known before the response begins.
    (range.limit, range.keys_only, range.serializable) = (1, true, true);
    let found = calls.range(range).await?;
    if watch.start_revision == 0 {
        watch.start_revision = found.header.map_or(0, |header| header.revision) + 1;
    }
    if watch.start_revision < calls.member().compacted {
        return Err(CallError::from(ApiError::Compacted).into());
    }
    let responses = calls.watch(watch).await?;
    let responses = responses.take_while(|response| std::future::ready(!response.canceled));
    let calls = calls.clone();
    let lines = responses.then(move |response| {
        let (calls, bytes) = (calls.clone(), size_of_val(&response.events[..]));
        async move { calls.convert(bytes, move || lines(&response)).await.ok() }
    });
    let lines = lines.scan((), |(), lines| std::future::ready(lines));
    let lines = lines.filter(|lines| std::future::ready(!lines.is_empty()));
    let body = HttpBody::Parts(Box::pin(lines));
    Ok(response(StatusCode::OK, PLAIN, body))
}

fn lines(response: &WatchResponse) -> Bytes {
    let mut lines = String::new();
    for event in &response.events {
        let Some(kv) = &event.kv else { continue };
        let kind = match event.r#type == EventType::Delete as i32 {
            true => "delete",
            false => "put",
        };
        // Markers of directories are no values.
        if !kv.key.ends_with(b"/") {
            writeln!(lines, "{} {kind} {}", kv.mod_revision, encode(&kv.key))
                .expect("a String takes all that is written");
        }
    }
    lines.into()
}
