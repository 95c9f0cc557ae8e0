//! `backup list`: the windows that can be restored, and their descent.

use ferrod_archive::Target;
use ferrod_archive::internal::LineSelector;

use super::reading;
use crate::Error;
use crate::cli::BackupList;
use crate::command::text;
use crate::print::{BackupWindows, Format, Style};
use crate::session::Session;

pub(super) fn run(args: &BackupList, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let [url] = args.words.as_slice() else {
        return Err(Error::bad_arguments(
            "backup list expects one argument <url>",
        ));
    };
    let style = Style {
        format: Format::parse(&session.flags.write_out)?,
        hex: false,
        value_only: false,
    };
    let archive = reading::open(&text(url), &args.bucket)?;
    session
        .terminal
        .announce("listing the files of the backup")?;
    let mut windows = BackupWindows::default();
    let (found, named) = reading::clusters(&archive, &args.bucket)?;
    for cluster in named.map_or(found, |named| vec![named]) {
        let catalog = archive.catalog(cluster)?;
        catalog
            .windows()
            .iter()
            .for_each(|window| windows.add(window, catalog.descent()));
        let chosen = archive.choose(catalog.descent(), &LineSelector::default(), Target::Newest);
        if let Err(error) = chosen.and_then(|_| catalog.plan(Target::Newest)) {
            session
                .terminal
                .complain(format_args!("Warning: cluster {cluster:x}: {error}\n"))?;
        }
    }
    session.show(&windows, &style)
}
