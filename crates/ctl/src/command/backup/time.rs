//! `--to-time`, by the clock and the time zone of this machine.

use ferrod_env::{Clock as _, RealClock};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::Error;

/// Reads a time as people write it.
pub(crate) fn parse_time(text: &str) -> Result<Timestamp, Error> {
    let now = Timestamp::try_from(RealClock::new().wall());
    let now = now.map_err(|error| Error::Failed(format!("read the clock: {error}")))?;
    Ok(ferrod_archive::parse_time(
        text,
        &now.to_zoned(local_zone()),
    )?)
}

/// A machine without a zone has UTC. But if `TZ` names one whose rules are missing, as all are in the
/// image, UTC would be a wrong guess.
fn local_zone() -> TimeZone {
    TimeZone::try_system().unwrap_or_else(|_| match std::env::var_os("TZ") {
        Some(name) if name != "UTC" && name != "Etc/UTC" => TimeZone::unknown(),
        _ => TimeZone::UTC,
    })
}
