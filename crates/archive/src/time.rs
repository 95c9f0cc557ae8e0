//! Times as people type them.

use jiff::civil::{DateTime, Time};
use jiff::fmt::rfc2822;
use jiff::tz::TimeZone;
use jiff::{Span, SpanRelativeTo, Timestamp, ToSpan as _, Zoned};

use crate::error::Error;

/// Reads a time in the past. One without a zone is in that of `now`, and one without a date is on
/// the last day on which it has passed.
///
/// # Errors
/// [`Error::Settings`], with examples.
pub fn parse_time(text: &str, now: &Zoned) -> Result<Timestamp, Error> {
    let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
    let lower = words.to_lowercase();
    if let Some(time) = absolute(&words).or_else(|| relative(&lower, now)) {
        return Ok(time);
    }
    let in_utc = ["utc", "gmt", "z"]
        .iter()
        .find_map(|zone| lower.strip_suffix(zone));
    let now = in_utc.map_or_else(|| now.clone(), |_| now.with_time_zone(TimeZone::UTC));
    let civil = civil(in_utc.unwrap_or(&lower).trim_end(), now.datetime()).ok_or_else(|| {
        Error::Settings(format!(
            "{text:?} is no time: write 2026-12-28T14:05:00Z, \"2026-12-28 15:05 +01:00\", \"10m ago\", or, \
             in local time, \"2026-12-28 14:05\", \"yesterday 14:05\" or 14:05"
        ))
    })?;
    let time = now.time_zone().to_ambiguous_timestamp(civil).unambiguous();
    time.map_err(|_| {
        Error::Settings(format!(
            "{text:?} is not exactly one moment in the local time zone, whose clocks changed then: add the offset, such as +01:00"
        ))
    })
}

/// A time with an offset or a zone, or seconds since 1970.
fn absolute(text: &str) -> Option<Timestamp> {
    let seconds = text
        .strip_prefix('@')
        .or(Some(text).filter(|text| text.len() == 10));
    if let Some(seconds) = seconds.and_then(|digits| digits.parse().ok()) {
        return Timestamp::from_second(seconds).ok();
    }
    // Go and Git put a blank before the offset, and Go adds the zone's name.
    let joined = match text.split(' ').collect::<Vec<_>>()[..] {
        [date, time, offset] | [date, time, offset, _] => format!("{date}T{time}{offset}"),
        _ => text.to_owned(),
    };
    let of_date = DateTime::strptime("%a %b %e %H:%M:%S UTC %Y", text)
        .and_then(|time| time.to_zoned(TimeZone::UTC));
    let zoned = joined.parse().or_else(|_| rfc2822::parse(text)).or(of_date);
    zoned
        .as_ref()
        .map(Zoned::timestamp)
        .ok()
        .or_else(|| joined.parse().ok())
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

/// A time without a zone.
fn civil(text: &str, now: DateTime) -> Option<DateTime> {
    let time_of_day = |text: &str| {
        let padded = if text.find(':')? == 1 {
            format!("0{text}")
        } else {
            text.to_owned()
        };
        let is_plain = padded
            .bytes()
            .all(|byte| byte.is_ascii_digit() || b":.".contains(&byte));
        padded.parse::<Time>().ok().filter(|_| is_plain)
    };
    let (day, time) = text
        .split_once(' ')
        .or_else(|| text.split_once('t'))
        .unwrap_or((text, "00:00"));
    if let Some(time) = time_of_day(text) {
        let today = now.date().to_datetime(time);
        return if today <= now {
            Some(today)
        } else {
            today.checked_sub(1.day()).ok()
        };
    }
    let date = match day {
        "today" => now.date(),
        "yesterday" => now.date().yesterday().ok()?,
        _ => day.replace('/', "-").parse().ok()?,
    };
    Some(date.to_datetime(time_of_day(time)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn now() -> Zoned {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        "2026-12-28T13:15:00Z"
            .parse::<Timestamp>()
            .unwrap()
            .to_zoned(zone)
    }

    #[test]
    fn many_spellings_mean_the_same_moment() {
        let spellings = [
            "2026-12-28T13:05:00Z",
            "2026-12-28t13:05:00.000z",
            "2026-12-28T13:05Z",
            "20261228T130500.000Z",
            "2026-12-28T14:05:00+01:00",
            "2026-12-28 14:05 +01:00",
            "2026-12-28 08:05:00 -0500",
            "2026-12-28 14:05:00 +0100 CET",
            "2026-12-28 13:05:00 UTC",
            "2026-12-28 13:05 gmt",
            "13:05Z",
            "13:05 UTC",
            "Mon Dec 28 13:05:00 UTC 2026",
            "Mon, 28 Dec 2026 14:05:00 +0100",
            "@1798463100",
            "1798463100",
            "2026-12-28T14:05:00",
            " 2026-12-28  14:05 ",
            "2026/12/28 14:05:00",
            "today 14:05",
            "14:05",
            "14:05:00",
            "10m ago",
            "10 minutes ago",
            "10 Min Ago",
            "600s ago",
            "-10m",
            "10m",
        ];
        for text in spellings {
            let time = parse_time(text, &now()).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(time.to_string(), "2026-12-28T13:05:00Z", "{text}");
        }
    }

    #[test]
    fn a_time_is_in_the_past() {
        let others = [
            ("14:20", "2026-12-27T13:20:00Z"),
            ("9:05", "2026-12-28T08:05:00Z"),
            ("Yesterday 9:05", "2026-12-27T08:05:00Z"),
            ("2 days ago", "2026-12-26T13:15:00Z"),
            ("1h30m ago", "2026-12-28T11:45:00Z"),
            ("2026-07-01", "2026-06-30T22:00:00Z"),
        ];
        for (text, time) in others {
            assert_eq!(
                parse_time(text, &now()).unwrap().to_string(),
                time,
                "{text}"
            );
        }
    }

    #[test]
    fn nothing_is_guessed() {
        let unclear = [
            "",
            "soon",
            "10",
            "1405",
            "+10m",
            "14:05 CST",
            "2026-12-28 14:05 IST",
            "12/01/2026 14:05",
            "2026-02-30 10:00",
            "25:00",
            "2:05 pm",
            "1 month ago",
            "14:05+03:00",
            "99999999999 days ago",
            "\u{1b}[2J",
        ];
        for text in unclear {
            let refusal = parse_time(text, &now()).expect_err(text).to_string();
            assert!(
                refusal.contains("is no time") && !refusal.contains('\u{1b}'),
                "{refusal}"
            );
        }
        for text in ["2026-10-25 02:30", "2026-03-29 02:30"] {
            assert!(
                parse_time(text, &now())
                    .unwrap_err()
                    .to_string()
                    .contains("add the offset")
            );
        }
    }
}
