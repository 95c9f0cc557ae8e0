//! The requests that find the files for `--to-time` in a week of steady writes.
//!
//! The index files are real. Log files and full backups are only names, so nothing is replayed.

use anyhow::{Result, ensure};
use ferrod_archive::internal::{FILES_PER_INDEX, LineSelector};
use ferrod_archive::{Archive, BucketAccess, File, FileKind, Generation, Moment, Target};
use jiff::Timestamp;

use super::bucket::BucketService;
use super::{BackupBench, Compared};
use crate::measure::{Demand, measure};

const FILE_INTERVAL_MILLIS: i64 = 700;
/// At full scale.
const FILES_PER_DAY: f64 = 86_400_000.0 / FILE_INTERVAL_MILLIS as f64;
const FOLDER: Generation = Generation {
    cluster: 1,
    number: 1,
    nonce: 1,
};
const LISTS: Demand = Demand::Below {
    must: 130.0,
    aim: 10.0,
};

pub(super) fn run(bench: &BackupBench<'_>) -> Result<Vec<Compared>> {
    let day = (FILES_PER_DAY * bench.options.scale).ceil().max(2.0) as u64;
    let logs = Vec::from_iter((1..=7 * day).map(|first| file(FileKind::Log { first }, first)));
    let full = Vec::from_iter((0..7).map(|days| file(FileKind::Full, days * day + 1)));
    let bucket = bench.bucket(BucketService::S3)?;
    let s3 = bucket.s3()?;
    s3.list_also(logs.iter().chain(&full).map(File::name));
    let mut access = BucketAccess::new(s3.url());
    access.variables = s3.env().into_iter().collect();

    // The worst time is the last one before a full backup.
    let target = Target::Time(file(FileKind::Full, 4 * day).end.time);
    let lists = |name| {
        let (archive, before) = (Archive::open(&access)?, s3.requests().list);
        ensure!(archive.clusters()? == [FOLDER.cluster]);
        let plan = archive.plan(FOLDER.cluster, &LineSelector::default(), target)?;
        ensure!(
            plan.bases[0].end == full[3].end && plan.logs.len() as u64 >= day - 1,
            "the plan does not reach the time"
        );
        let lists = measure(name, "1", (s3.requests().list - before) as f64);
        Ok(Compared::new(lists, None).demand(LISTS))
    };
    let unindexed = lists("LIST requests without index files")?;
    let writer = Archive::create(&access)?;
    for files in logs.as_chunks::<FILES_PER_INDEX>().0 {
        writer.write_index(files)?;
    }
    Ok(vec![lists("LIST requests")?, unindexed])
}

/// Each log file has one entry.
fn file(kind: FileKind, index: u64) -> File {
    let revision = index.cast_signed();
    let time = Timestamp::from_millisecond(revision * FILE_INTERVAL_MILLIS);
    let time = time.expect("it is soon after 1970");
    File {
        generation: FOLDER,
        end: Moment {
            index,
            revision,
            time,
        },
        kind,
        bytes: 1000,
    }
}
