//! What the names of log files say: how far they reach without a hole, and which ones to read.
//!
//! A week has nearly a million files, so they are not kept. They may come in any order.

use std::collections::{BTreeMap, BTreeSet};

use ferrod_archive::{File, Generation};

/// Limits of the files whose turn it is to be read. The last one may exceed the bytes.
const SAMPLE_FILES: usize = 16;
const SAMPLE_BYTES: u64 = 256 << 10;

/// The log files after a full backup.
#[derive(Debug, Clone)]
pub(super) struct Chain {
    /// The last entry of the full backup.
    base: u64,
    /// The entries after each key up to its value are there. Spans neither overlap nor touch.
    spans: BTreeMap<u64, u64>,
    files: u32,
    /// The sample has the last files that end before this entry.
    cursor: u64,
    sample: BTreeSet<(u64, File)>,
    /// The shortest file of each folder.
    shortest: BTreeMap<Generation, File>,
}

impl Chain {
    pub(super) fn new(base: u64, cursor: Option<u64>) -> Chain {
        Chain {
            base,
            spans: BTreeMap::from([(0, base)]),
            files: 0,
            cursor: cursor.unwrap_or(u64::MAX),
            sample: BTreeSet::new(),
            shortest: BTreeMap::new(),
        }
    }

    pub(super) fn add(&mut self, file: File) {
        if file.end.index <= self.base {
            return;
        }
        self.files = self.files.saturating_add(1);
        let (mut low, mut high) = (file.follows(), file.end.index);
        while let Some((&after, &last)) = self.spans.range(..=high).next_back()
            && last >= low
        {
            self.spans.remove(&after);
            (low, high) = (low.min(after), high.max(last));
        }
        self.spans.insert(low, high);
        let shortest = self.shortest.entry(file.generation).or_insert(file);
        *shortest = std::cmp::min_by_key(*shortest, file, |file| (file.bytes, file.end));
        if file.end.index < self.cursor {
            self.sample.insert((file.end.index, file));
            // One more tells whether the round goes on.
            if self.sample.len() > SAMPLE_FILES + 1 {
                self.sample.pop_first();
            }
        }
    }

    pub(super) fn files(&self) -> u32 {
        self.files
    }

    /// The last entry before the first hole.
    pub(super) fn reach(&self) -> u64 {
        self.spans[&0]
    }

    /// The last entry of the first hole, if files follow it.
    pub(super) fn hole_end(&self) -> Option<u64> {
        self.spans.keys().nth(1).copied()
    }

    /// A file of each writer, whose key it shows. A file that was emptied is among them.
    pub(super) fn shortest(&self) -> impl Iterator<Item = File> {
        self.shortest.values().copied()
    }

    /// The files whose turn it is, the newest first, and the cursor of the next chain.
    pub(super) fn sample(&self) -> (Vec<File>, Option<u64>) {
        let (mut files, mut bytes) = (Vec::<File>::new(), 0_u64);
        for (_, file) in self.sample.iter().rev() {
            if files.len() == SAMPLE_FILES || bytes >= SAMPLE_BYTES {
                let cursor = files.last().map(|file| file.end.index);
                return (files, cursor);
            }
            bytes = bytes.saturating_add(file.bytes);
            files.push(*file);
        }
        (files, None)
    }
}

#[cfg(test)]
pub(super) mod tests {
    use ferrod_archive::{FileKind, Moment};

    use super::*;

    pub(crate) fn full(index: u64) -> File {
        File {
            generation: Generation {
                cluster: 1,
                number: 1,
                nonce: 1,
            },
            end: Moment {
                index,
                revision: 1,
                time: jiff::Timestamp::UNIX_EPOCH,
            },
            kind: FileKind::Full,
            bytes: 100,
        }
    }

    fn log(first: u64, last: u64) -> File {
        File {
            kind: FileKind::Log { first },
            ..full(last)
        }
    }

    #[test]
    fn the_first_hole_is_found_in_any_order_and_with_overlaps() {
        let all: Vec<(u64, u64)> = (1..=6)
            .flat_map(|first| (first..=6).map(move |last| (first, last)))
            .collect();
        for number in 0..all.len().pow(3) {
            let files = [0, 1, 2].map(|digit| all[number / all.len().pow(digit) % all.len()]);
            let mut chain = Chain::new(2, None);
            for (first, last) in files {
                chain.add(log(first, last));
            }
            let has = |index| {
                files
                    .iter()
                    .any(|(first, last)| (*first..=*last).contains(&index))
            };
            let reach = (2..=6).find(|index| !has(index + 1)).unwrap();
            let hole_end = (reach..=6).find(|index| has(index + 1));
            assert_eq!(
                (chain.reach(), chain.hole_end()),
                (reach, hole_end),
                "{files:?}"
            );
        }
    }

    #[test]
    fn each_file_has_its_turn_within_the_limits() {
        for (bytes, checks) in [(100, 3), (SAMPLE_BYTES / 2, 24), (u64::MAX, 48)] {
            let (mut cursor, mut read) = (None, Vec::new());
            for _ in 0..checks {
                let mut chain = Chain::new(0, cursor);
                (1..=48).for_each(|index| {
                    chain.add(File {
                        bytes,
                        ..log(index, index)
                    })
                });
                assert_eq!(chain.spans.len(), 1);
                let (files, next) = chain.sample();
                read.extend(files.iter().map(|file| file.end.index));
                cursor = next;
            }
            assert_eq!((read, cursor), ((1..=48).rev().collect(), None));
        }
    }
}
