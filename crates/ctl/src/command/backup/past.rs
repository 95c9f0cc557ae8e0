//! The keys at one moment of a backup, for `undo`.

use bytes::Bytes;
use ferrod_client::proto::KeyValue;
use ferrod_mvcc::{KeyRange, RangeQuery, Views};
use ferrod_replay::Replay;

use super::reading::{self, Reading};
use super::signals::Signals;
use crate::cli::{BucketFlags, MomentFlags};
use crate::error::chain;
use crate::{Error, Terminal, temporary};

/// A moment that has been rebuilt in a temporary database.
pub(crate) struct BackupPast {
    replay: Replay,
    views: Views,
}

impl BackupPast {
    /// Blocks. At SIGINT or SIGTERM it fails. If the URL has backups of several
    /// clusters and the flags name none, that of `live_cluster` is read, and of it the line of its `writers`.
    pub(crate) fn open(
        url: &str,
        bucket: &BucketFlags,
        (live_cluster, writers): (u64, Vec<u64>),
        moment: &MomentFlags,
        terminal: &mut Terminal<'_>,
    ) -> Result<BackupPast, Error> {
        let mut reading = Reading::new(url, bucket, moment)?.preferring(live_cluster);
        reading.selector.writers = writers;
        let _signals = Signals::watch(reading.archive.clone(), 0)?;
        let mut replay = reading.replay_in(&temporary::directory()?, terminal)?;
        let views = replay.views()?;
        Ok(BackupPast { replay, views })
    }

    pub(crate) fn revision(&self) -> i64 {
        self.replay.moment().revision
    }

    pub(crate) fn generation(&self) -> u32 {
        self.replay.generation().number
    }

    /// The moment and where it is from, as a part of a sentence.
    pub(crate) fn describe(&self) -> String {
        reading::describe(&self.replay)
    }

    /// The id of the cluster that has written the backup.
    pub(crate) fn cluster(&self) -> u64 {
        self.replay.generation().cluster
    }

    /// The first keys of a range, given as in a request.
    pub(crate) fn page(
        &mut self,
        key: &[u8],
        range_end: &[u8],
        limit: usize,
    ) -> Result<Vec<KeyValue>, Error> {
        let query = RangeQuery {
            limit: limit.try_into().unwrap_or(i64::MAX),
            ..RangeQuery::new(KeyRange::from_request(key, range_end))
        };
        let (mut reader, mut page) = (self.views.reader(), Vec::new());
        let read = reader.range(&reader.view(), &query, &mut |row| {
            page.push(prost::Message::decode(Bytes::copy_from_slice(row.encoded)));
        });
        read.map_err(|error| Error::Failed(chain(&error)))?;
        page.into_iter()
            .collect::<Result<_, _>>()
            .map_err(|error| Error::Failed(chain(&error)))
    }
}
