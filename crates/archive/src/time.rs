//! Times as people type them, and as programs print them.
//!
//! Every word must be understood. General parsers skip or guess the name of a zone, and a time that is
//! read an hour late restores the state after the accident.

mod fields;
#[cfg(test)]
mod tests;
mod zone;

use jiff::fmt::rfc2822;
use jiff::{Span, SpanRelativeTo, Timestamp, Zoned};

use crate::error::Error;
use fields::TimeFields;

/// Reads a time in the past. One without a zone is in that of `now`, and one without a date or a year
/// is the last such time that has passed.
///
/// # Errors
/// [`Error::Settings`], with the cause or with examples.
pub fn parse_time(text: &str, now: &Zoned) -> Result<Timestamp, Error> {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    if let Some(time) = since_1970(&words).or_else(|| relative(&words.to_lowercase(), now)) {
        return Ok(time);
    }
    let time = TimeFields::split(&words)
        .ok_or(Unclear::Form)
        .and_then(|fields| fields.timestamp(now))
        .or_else(|cause| by_standard(&words).ok_or(cause));
    time.map_err(|cause| Error::Settings(format!("{text:?} {cause}")))
}

/// Why a text is refused, as the rest of a sentence.
#[derive(Debug, thiserror::Error)]
enum Unclear {
    #[error(
        "is no time: write 2026-12-28T14:05:00Z, \"2026-12-28 15:05 +01:00\", \"10m ago\", or, \
         in local time, \"2026-12-28 14:05\", \"yesterday 14:05\" or 14:05"
    )]
    Form,
    #[error("has the wrong weekday for its date")]
    Weekday,
    #[error(
        "names the time zone {0:?}, which is ambiguous, unknown here, or not in effect on that day: \
         write a date and an offset, such as \"2026-12-28 15:05 +01:00\""
    )]
    Zone(String),
    #[error(
        "is in local time, but this machine lacks the zone that TZ names: add the offset, such as +01:00, or UTC"
    )]
    NoLocalZone,
    #[error(
        "is not exactly one moment in its time zone, whose clocks changed then: add the offset, such as +01:00"
    )]
    ClockChange,
}

/// The rarer forms of ISO 8601 and RFC 2822, if their offset is beyond doubt: `14-05` has none, and
/// RFC 2822 takes an unknown name for UTC.
fn by_standard(text: &str) -> Option<Timestamp> {
    let bare = text.split(['[', '(']).next()?.trim_end();
    if bare.rsplit(' ').next()?.starts_with(['+', '-']) {
        return rfc2822::parse(text).ok().map(|time| time.timestamp());
    }
    let has_offset = bare.contains(['Z', 'z', '+']) || bare.matches(':').count() > 2;
    text.parse::<Timestamp>().ok().filter(|_| has_offset)
}

/// `@1798463100`, or ten digits alone.
fn since_1970(text: &str) -> Option<Timestamp> {
    let seconds = text
        .strip_prefix('@')
        .or(Some(text).filter(|text| text.len() == 10))?;
    Timestamp::from_second(seconds.parse().ok()?).ok()
}

/// `10m ago`, `2 hours ago`, `-1h30m` or `10m`.
fn relative(text: &str, now: &Zoned) -> Option<Timestamp> {
    // `14:05:00` would be read as a duration too.
    let span: Span = text
        .parse()
        .ok()
        .filter(|_| !text.contains(':') && !text.starts_with('+'))?;
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
    now.timestamp().checked_sub(duration.abs()).ok()
}
