//! What a program without the feature `offline` answers to `undo --from`.

use ferrod_undo::History;

use super::Moment;
use crate::cli::Undo;
use crate::{Error, Terminal};

pub(super) fn open(
    _url: &str,
    _args: &Undo,
    _cluster: u64,
    _terminal: &mut Terminal<'_>,
) -> Result<(History, Moment), Error> {
    let text = "this program was built without the reader of backups (feature `offline`)";
    Err(Error::Unsupported(text.to_owned()))
}
