//! Waits for changes of a file or directory.

use bytes::Bytes;
use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::WatchCreateRequest;
use ferrod_proto::mvccpb::Event;
use futures_util::{StreamExt, stream};

use super::error::{V2Error, V2Fault};
use super::options::V2Options;
use super::watched::{Watched, event};
use crate::calls::{V3Calls, WatchResponseStream};
use crate::key_path::{KeyPath, KeySpan};
use crate::reading::Reading;
use crate::requests::first;
use crate::responses::HttpBodyParts;

/// A client that waits.
pub(super) struct Waiting {
    /// The revision at which it began to wait.
    pub(super) revision: i64,
    /// A line for each event.
    pub(super) events: HttpBodyParts,
}

/// Waits for the next event, or for all.
///
/// # Errors
/// The response to the client.
pub(super) async fn wait<C: V3Calls>(
    calls: &C,
    path: &KeyPath,
    options: &V2Options,
) -> Result<Waiting, V2Error> {
    let watched = Watched {
        path: path.clone(),
        is_recursive: options.recursive,
    };
    let (span, revision) = readable_span(calls, &watched).await?;
    let start = match options.wait_index {
        0 => revision + 1,
        index => index,
    };
    let compacted = calls.member().compacted;
    if start < compacted {
        let cause = format!("the requested history has been cleared [{compacted}/{start}]");
        return Err(V2Error::new(V2Fault::HistoryCleared, cause, revision));
    }
    let request = WatchCreateRequest {
        key: span.low,
        range_end: span.high,
        start_revision: start,
        prev_kv: true,
        ..WatchCreateRequest::default()
    };
    let responses = calls.watch(request).await?;
    let events = lines(calls.clone(), watched, responses);
    Ok(Waiting {
        revision,
        events: match options.stream {
            true => Box::pin(events),
            false => Box::pin(events.take(1)),
        },
    })
}

/// Chooses the keys to watch, and returns the present revision.
///
/// The file and its directory are far from each other in the order of keys, so a range of both has
/// others in between. If the client may not read these, it gets only the events of one of the two.
async fn readable_span<C: V3Calls>(
    calls: &C,
    watched: &Watched,
) -> Result<(KeySpan, i64), V2Error> {
    let path = &watched.path;
    // Also without `recursive`, because a directory ends with the last key in it.
    let both = KeySpan {
        low: path.key(),
        high: path.below().high,
    };
    let spans = match path.is_root() {
        true => vec![path.below()],
        false => vec![both, path.below(), path.file()],
    };
    let mut reading = Reading::serializable(calls);
    for span in spans {
        let denied_count = reading.denied_count();
        reading.range(first(span.clone())).await?;
        if reading.denied_count() == denied_count {
            return Ok((span, reading.revision()));
        }
    }
    let denied = reading.denied().await;
    let denied = denied.unwrap_or_else(|| ApiError::PermissionDenied.into());
    Err(denied.into())
}

/// Ends when the watch does, for example because the member stops. Clients then wait again.
fn lines<C: V3Calls>(
    calls: C,
    watched: Watched,
    responses: WatchResponseStream,
) -> impl stream::Stream<Item = Bytes> + Send {
    let revisions = responses
        .take_while(|response| std::future::ready(!response.canceled))
        .flat_map(|response| stream::iter(by_revision(response.events)));
    revisions.filter_map(move |events| {
        let (calls, watched) = (calls.clone(), watched.clone());
        async move {
            let event = event(&calls, &watched, &events).await?;
            Some(Bytes::from(super::json_line(&event)))
        }
    })
}

/// Splits events into those of each revision.
fn by_revision(events: Vec<Event>) -> Vec<Vec<Event>> {
    let revision = |event: &Event| event.kv.as_ref().map(|kv| kv.mod_revision);
    let revisions = events.chunk_by(|a, b| revision(a) == revision(b));
    revisions.map(<[Event]>::to_vec).collect()
}
