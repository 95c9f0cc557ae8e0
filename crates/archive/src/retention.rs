//! Removes the files that no kept moment needs.

use std::cmp::Reverse;
use std::time::Duration;

use jiff::SignedDuration;

use crate::archive::Archive;
use crate::error::Error;
use crate::names::File;

/// What is kept: all from the oldest full backup on that one of both limits demands.
///
/// So neither a wrong clock nor many full backups in a short time can remove the past.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// The number of full backups. The newest one is always kept, and so is the one before the first
    /// of a generation.
    pub full_backups: usize,
    /// How far the moments reach back from the newest full backup.
    pub age: Duration,
}

impl Retention {
    /// The oldest full backup to keep, among all of a cluster. `None` if all are kept.
    fn oldest_kept(self, mut full: Vec<File>) -> Option<File> {
        let age = SignedDuration::try_from(self.age).unwrap_or(SignedDuration::MAX);
        full.sort_by_key(|file| Reverse((file.generation.number, file.end)));
        let newest = *full.first()?;
        // A cluster that has begun again without its data must not remove them at once.
        let is_young = full
            .get(1)
            .is_some_and(|file| file.generation != newest.generation);
        let count = self.full_backups.max(if is_young { 2 } else { 1 });
        let mut beyond_count = full.into_iter().skip(count - 1);
        beyond_count.find(|file| newest.end.time.duration_since(file.end.time) >= age)
    }
}

impl Archive {
    /// Removes the files of a cluster that no kept moment needs, and returns their number. The memory
    /// that this takes does not depend on the number of log files.
    ///
    /// # Errors
    /// Those of the requests.
    pub fn remove_expired(&self, cluster: u64, retention: Retention) -> Result<u64, Error> {
        let generations = self.generations(cluster)?;
        let mut full = Vec::new();
        for generation in &generations {
            full.extend(self.full_backups(*generation)?);
        }
        let Some(kept) = retention.oldest_kept(full) else {
            return Ok(0);
        };
        // The log file that ends at the full backup lets the next leader recognise the generation.
        let is_expired =
            move |file: File| file.generation != kept.generation || file.end.index < kept.end.index;
        let mut removed = 0;
        for generation in generations {
            if generation == kept.generation || generation.number < kept.generation.number {
                // In this order, no window is ever listed that lacks its log.
                for folder in ["full", "log"] {
                    removed += self.remove(&format!("{generation}/{folder}"), is_expired)?;
                }
            }
        }
        Ok(removed)
    }
}
