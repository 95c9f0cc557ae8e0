//! What the files of one cluster can restore, judged by their names.

use crate::names::{File, Generation, Moment};

/// The files of one cluster.
#[derive(Debug, Clone)]
pub struct Catalog {
    /// By generation, the newest last, and in each by their ends.
    pub(crate) files: Vec<File>,
    windows: Vec<BackupWindow>,
}

/// Files that restore every moment from the first of their full backups to the end of their log.
#[derive(Debug, Clone)]
pub struct BackupWindow {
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

impl Catalog {
    pub(crate) fn new(mut files: Vec<File>) -> Catalog {
        files.sort_unstable();
        files.dedup();
        let mut generations: Vec<&[File]> = files
            .chunk_by(|a, b| a.generation == b.generation)
            .collect();
        // Of two that began at the same time, the one that went on is the newer.
        generations.sort_by_key(|files| (files[0].generation.number, files[files.len() - 1].end));
        Catalog {
            windows: generations
                .iter()
                .flat_map(|files| windows(files))
                .collect(),
            files: generations.concat(),
        }
    }

    /// The windows, the oldest first.
    #[must_use]
    pub fn windows(&self) -> &[BackupWindow] {
        &self.windows
    }

    /// The same with only the generations that have this number.
    #[must_use]
    pub fn only(&self, number: u32) -> Catalog {
        let files = self
            .files
            .iter()
            .filter(|file| file.generation.number == number);
        Catalog::new(files.copied().collect())
    }

    /// The file with the newest entry.
    #[must_use]
    pub fn last_file(&self) -> Option<File> {
        self.files.last().copied()
    }

    /// Whether the newest entry is in a window.
    #[must_use]
    pub fn is_unbroken_at_its_end(&self) -> bool {
        let of_window = self
            .windows
            .last()
            .map(|window| (window.generation(), window.last().index));
        of_window
            == self
                .files
                .last()
                .map(|file| (file.generation, file.end.index))
    }
}

/// The windows of one generation.
fn windows(files: &[File]) -> Vec<BackupWindow> {
    let (full, mut logs): (Vec<File>, Vec<File>) = files.iter().partition(|file| file.is_full());
    logs.sort_by_key(|file| (file.follows(), std::cmp::Reverse(file.end.index)));
    let mut logs = logs.into_iter().peekable();
    let mut windows: Vec<BackupWindow> = Vec::new();
    for full in full {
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
                    full: vec![full],
                    logs: chain,
                });
            }
        }
    }
    windows
}
