//! Reads files and directories.

use ferrod_proto::ApiError;

use super::error::{V2Error, V2Fault};
use super::listing::Listing;
use super::node::{V2Action, V2Event, V2Node};
use super::options::V2Options;
use super::path_state::PathState;
use super::write::Written;
use crate::calls::{CallError, V3Calls};
use crate::key_path::KeyPath;
use crate::reading::Reading;
use crate::requests::{first, one};

/// Attempts to read a directory while old revisions are compacted.
const ATTEMPTS_MAX: usize = 3;

/// Reads a file or a directory.
///
/// # Errors
/// The response to the client.
pub(super) async fn get<C: V3Calls>(
    calls: &C,
    path: &KeyPath,
    options: &V2Options,
) -> Result<Written, V2Error> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        let mut reading = match options.quorum {
            true => Reading::linearizable(calls),
            false => Reading::serializable(calls),
        };
        match read(&mut reading, path, options).await {
            Err(Unreadable::Compacted) if attempts < ATTEMPTS_MAX => {}
            Err(error) => return Err(error.into()),
            Ok(mut node) => {
                node.find_ttls(calls).await;
                let event = V2Event {
                    action: V2Action::Get,
                    node: Some(node),
                    prev_node: None,
                };
                return Ok(Written {
                    event,
                    revision: reading.revision(),
                });
            }
        }
    }
}

/// Why a node could not be read.
pub(super) enum Unreadable {
    /// The revision of the first read was compacted before the last one.
    Compacted,
    Refused(V2Error),
}

impl From<CallError> for Unreadable {
    fn from(error: CallError) -> Unreadable {
        match error.is(ApiError::Compacted) {
            true => Unreadable::Compacted,
            false => Unreadable::Refused(error.into()),
        }
    }
}

impl From<Unreadable> for V2Error {
    fn from(error: Unreadable) -> V2Error {
        match error {
            Unreadable::Compacted => CallError::from(ApiError::Compacted).into(),
            Unreadable::Refused(error) => error,
        }
    }
}

async fn read<C: V3Calls>(
    reading: &mut Reading<'_, C>,
    path: &KeyPath,
    options: &V2Options,
) -> Result<V2Node, Unreadable> {
    let mut file = None;
    if !path.is_root() {
        file = reading.range(one(path.key())).await?.kvs.pop();
    }
    if let Some(file) = &file
        && reading.range(first(path.below())).await?.kvs.is_empty()
    {
        return Ok(V2Node::file(file));
    }
    let (listing, bytes) = Listing::read(reading, path, options.recursive).await?;
    if listing.is_empty() && path.is_root() {
        if let Some(denied) = reading.denied().await {
            return Err(denied.into());
        }
    } else if listing.is_empty() {
        return Err(Unreadable::Refused(missing(reading, path).await?));
    }
    let convert = move || listing.into_node();
    let mut node = reading.calls().convert(bytes, convert).await?;
    node.value = file.map(|file| String::from_utf8_lossy(&file.value).into_owned());
    Ok(node)
}

/// The error if there is neither a file nor a directory.
async fn missing<C: V3Calls>(
    reading: &mut Reading<'_, C>,
    path: &KeyPath,
) -> Result<V2Error, Unreadable> {
    // The client may read neither the file nor the directory.
    if reading.denied_count() > 1
        && let Some(denied) = reading.denied().await
    {
        return Ok(denied.into());
    }
    let state = PathState::read(reading, path).await?;
    let (fault, place) = match state.file_above() {
        Some(file) => (V2Fault::NotADirectory, file),
        None => (V2Fault::KeyNotFound, state.first_missing()),
    };
    Ok(V2Error::new(fault, &place.path, state.revision))
}
