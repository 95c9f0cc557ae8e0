//! Writes a full backup to the bucket, and then removes what is no longer needed.

use std::time::Duration;

use ferrod_archive::{File, Generation, Moment, Retention};
use ferrod_config::{BackupRetention, ContinuousBackup};
use ferrod_gotext::{GoDuration, format_size};
use ferrod_requests::flush_applied;
use ferrod_snapshot::Sender;

use super::records::timestamp;
use super::report::Failure;
use super::{Shared, wait_for};
use crate::HELD_ROWS_MAX;

/// Writes the state of this member, as the stream that a lagging member would get. Its context is
/// the hash of the state, if that is still known.
pub(super) fn write(shared: &Shared, generation: Generation) -> Result<File, Failure> {
    let engine = &shared.engine;
    let began = engine.clock.now();
    let flushed = flush_applied(&engine.views, engine.limits.request_timeout);
    if wait_for(flushed) != Some(true) {
        return Err(Failure::local("the database was not flushed in time"));
    }
    let unreadable = |error: ferrod_snapshot::Error| {
        if let ferrod_snapshot::Error::Storage(error) = &error {
            engine.recovery.check_error(error);
        }
        Failure::local(ferrod_logging::error_chain(&error))
    };
    let export = engine.views.export(HELD_ROWS_MAX);
    let export = export.map_err(|error| unreadable(error.into()))?;
    let end = Moment {
        index: export.head().applied.index,
        revision: export.head().revision,
        time: timestamp(engine.clock.wall()),
    };
    let after = shared.log.get(end.index).and_then(|applied| applied.after);
    let context = after.map_or_else(Vec::new, |(_, hash)| hash.to_le_bytes().to_vec());
    let expected_bytes = engine.views.sizes().map_or(0, |sizes| sizes.used_bytes);
    let mut writer = shared.archive.write_full(generation, end, expected_bytes)?;
    for chunk in Sender::new(export, context.into()) {
        let chunk = chunk.map_err(unreadable)?;
        writer.write(&chunk)?;
        shared.requests.add_written(chunk.len());
    }
    let file = writer.finish()?;
    shared.report.uploaded(&file);
    tracing::info!(
        url = shared.settings.url,
        name = file.name(),
        revision = end.revision,
        size = format_size(file.bytes),
        took = %GoDuration::from(engine.clock.now().saturating_sub(began)),
        "wrote a full backup"
    );
    Ok(file)
}

/// Removes what has expired.
pub(super) fn tidy(shared: &Shared, generation: Generation) -> Result<(), Failure> {
    let archive = &shared.archive;
    if let Some(retention) = retention(&shared.settings)
        && let files @ 1.. = archive.remove_ancestors(
            &archive.descent(generation.cluster)?,
            generation,
            retention,
        )?
    {
        tracing::info!(
            url = shared.settings.url,
            files,
            "removed old files of the backup"
        );
    }
    Ok(())
}

/// Each kind of limit implies the other, for full backups that come at their interval.
pub(super) fn retention(settings: &ContinuousBackup) -> Option<Retention> {
    let interval = settings.interval.max(Duration::from_secs(1));
    match settings.keep {
        BackupRetention::All => None,
        BackupRetention::Newest(count) => Some(Retention {
            full_backups: count,
            age: interval.saturating_mul(count.saturating_sub(1).try_into().unwrap_or(u32::MAX)),
        }),
        BackupRetention::Younger(age) => Some(Retention {
            full_backups: (age.as_secs() / interval.as_secs())
                .try_into()
                .unwrap_or(usize::MAX),
            age,
        }),
    }
}
