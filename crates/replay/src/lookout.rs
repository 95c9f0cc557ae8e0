//! Notices with one or two requests that a backup may have gone on somewhere else.

use ferrod_archive::internal::Descent;
use ferrod_archive::{Archive, Error, Generation};

/// A cluster that was replaced or retired looks like an idle one, so after this many looks without an
/// entry the line is chosen again.
const IDLE_LOOKS_MAX: u32 = 10;

/// What a standby has last seen of the other turns.
#[derive(Debug, Default)]
pub(crate) struct Lookout {
    folders: Vec<Generation>,
    /// One is tried at each look.
    awaited: Vec<Awaited>,
    pub(crate) idle_looks: u32,
}

#[derive(Debug, Clone, Copy)]
enum Awaited {
    FullBackup(Generation),
    Entry(Generation, u64),
}

impl Lookout {
    pub(crate) fn new(descent: &Descent, head: Generation) -> Lookout {
        let ends = descent.may_resume(head).into_iter();
        let entries = ends.map(|end| Awaited::Entry(end.folder, end.moment.index + 1));
        Lookout {
            idle_looks: 0,
            folders: descent.folders().to_vec(),
            awaited: entries
                .chain(descent.unfinished().map(Awaited::FullBackup))
                .collect(),
        }
    }

    pub(crate) fn has_news(&mut self, archive: &Archive, cluster: u64) -> Result<bool, Error> {
        self.idle_looks += 1;
        if self.idle_looks > IDLE_LOOKS_MAX || archive.generations(cluster)? != self.folders {
            return Ok(true);
        }
        let found = match self.awaited.first().copied() {
            None => return Ok(false),
            Some(Awaited::FullBackup(folder)) => archive.full_backups(folder)?,
            Some(Awaited::Entry(folder, index)) => archive.logs_from(folder, index)?,
        };
        self.awaited.rotate_left(1);
        Ok(!found.is_empty())
    }
}
