//! Spans in which every moment can be restored.

use crate::names::{File, Generation, Moment};

/// Files that restore every moment from the first of their full backups to the end of their log.
#[derive(Debug, Clone)]
pub struct BackupWindow {
    head: Generation,
    /// At least one, in order.
    pub(crate) full: Vec<File>,
    /// An unbroken log from the first full backup on, in order. Files may overlap.
    pub(crate) logs: Vec<File>,
}

impl BackupWindow {
    /// The generation of the files.
    #[must_use]
    pub fn generation(&self) -> Generation {
        self.full[0].generation
    }

    /// The last turn of its line.
    #[doc(hidden)]
    #[must_use]
    pub fn head(&self) -> Generation {
        self.head
    }

    /// The oldest moment.
    #[must_use]
    pub fn first(&self) -> Moment {
        self.full[0].end
    }

    /// The newest moment.
    #[must_use]
    pub fn last(&self) -> Moment {
        let ends = self.full.last().into_iter().chain(self.logs.last());
        ends.map(|file| file.end).fold(self.first(), Moment::max)
    }

    /// The full backups, in order.
    #[must_use]
    pub fn full_backups(&self) -> &[File] {
        &self.full
    }

    /// The log files, in order.
    #[must_use]
    pub fn logs(&self) -> &[File] {
        &self.logs
    }
}

/// The windows of one line, whose full backups are in order.
pub(crate) fn windows(head: Generation, full: &[File], logs: &[File]) -> Vec<BackupWindow> {
    let mut logs = logs.to_vec();
    logs.sort_by_key(|file| (file.follows(), std::cmp::Reverse(file.end.index)));
    let mut logs = logs.into_iter().peekable();
    let mut windows: Vec<BackupWindow> = Vec::new();
    for &full in full {
        match windows.last_mut() {
            Some(window) if full.end.index <= window.last().index => window.full.push(full),
            _ => {
                let (mut reached, mut chain) = (full.end.index, Vec::new());
                while let Some(log) = logs.next_if(|log| log.follows() <= reached) {
                    // Two members may have written the same entries.
                    if log.end.index > reached {
                        reached = log.end.index;
                        chain.push(log);
                    }
                }
                windows.push(BackupWindow {
                    head,
                    full: vec![full],
                    logs: chain,
                });
            }
        }
    }
    windows
}
