//! What a program without the feature `offline` answers to `--from` and `--to-time` of `undo`.

use ferrod_undo::ClusterPast;

use super::Moment;
use crate::cli::Undo;
use crate::{Error, Terminal};

fn missing(flag: &str) -> Error {
    Error::Unsupported(format!(
        "this program was built without {flag} (feature `offline`)"
    ))
}

pub(super) fn unix_micros(_text: &str) -> Result<i64, Error> {
    Err(missing("--to-time"))
}

pub(super) fn open_backup(
    _url: &str,
    _args: &Undo,
    _cluster: (u64, Vec<u64>),
    _terminal: &mut Terminal<'_>,
) -> Result<(ClusterPast, Moment), Error> {
    Err(missing("--from"))
}
