//! `backup retire`: declares that the cluster of a line is gone.

use ferrod_archive::Target;

use super::reading;
use crate::cli::BackupRetire;
use crate::command::text;
use crate::{Error, Terminal};

pub(super) fn run(args: &BackupRetire, terminal: &mut Terminal<'_>) -> Result<(), Error> {
    let selector = reading::selector(args.generation, args.branch.as_deref())?;
    let ([url], true) = (args.words.as_slice(), selector.is_explicit()) else {
        return Err(Error::bad_arguments(
            "backup retire expects one argument <url>, and --generation or --branch",
        ));
    };
    let archive = reading::open(&text(url), &args.bucket)?;
    let descent = archive.descent(reading::cluster(&archive, &args.bucket, None)?)?;
    let head = archive.choose(&descent, &selector, Target::Newest)?;
    if !descent.tips().contains(&head) {
        return Err(Error::Failed(format!(
            "the cluster of generation {} has gone on in a later one: see `backup list`, and name its last",
            head.number
        )));
    }
    if descent.active_tips() == [head] {
        return Err(Error::Failed(
            "this is the only line that is not retired".to_owned(),
        ));
    }
    archive.retire(descent.log_end(head))?;
    Ok(terminal.say(format_args!(
        "Retired: {}. Its files are kept, and {} restores it",
        descent.describe(head),
        descent.flag(head)
    ))?)
}
