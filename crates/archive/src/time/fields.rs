//! Splits a time into its day, its time of day and its zone.

use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::strtime;
use jiff::{Timestamp, Zoned};

use super::Unclear;
use super::zone::WrittenZone;

/// A month as a number must follow the year: `01/02/2026` has two meanings.
const DATE_FORMATS: [&str; 7] = [
    "%Y-%m-%d", "%Y/%m/%d", "%Y%m%d", "%d %b %Y", "%b %d %Y", "%d %B %Y", "%B %d %Y",
];

pub(super) struct TimeFields<'t> {
    /// The words of the date, with its weekday; none if there is only a time of day.
    day: Vec<&'t str>,
    time: Time,
    zone: WrittenZone<'t>,
}

impl<'t> TimeFields<'t> {
    pub(super) fn split(text: &'t str) -> Option<TimeFields<'t>> {
        let Some((before, rest)) = split_before_time(text) else {
            let mut day = words(text);
            let zone = day.pop_if(|word| super::zone::is_utc(word));
            let zone = WrittenZone::parse(zone.as_slice())?;
            return (!day.is_empty()).then_some(TimeFields {
                day,
                time: Time::midnight(),
                zone,
            });
        };
        let end = rest.find(|c: char| !c.is_ascii_digit() && !":.,".contains(c));
        let (time, after) = rest.split_at(end.unwrap_or(rest.len()));
        let (mut day, mut time, mut after) = (words(before), time_of_day(time)?, words(after));
        if let Some(half) = ["am", "pm"].iter().position(|half| {
            after
                .first()
                .is_some_and(|word| word.eq_ignore_ascii_case(half))
        }) {
            let hour = Some(time.hour()).filter(|hour| (1..=12).contains(hour))?;
            time = time.with().hour(hour % 12 + [0, 12][half]).build().ok()?;
            after.remove(0);
        }
        // `date` and Git print the year after the time.
        day.extend(after.extract_if(.., |word| {
            word.len() == 4 && word.bytes().all(|byte| byte.is_ascii_digit())
        }));
        let zone = WrittenZone::parse(&after)?;
        // `14:05-14:10` is no time with an offset.
        let is_range = day.is_empty() && matches!(zone, WrittenZone::Offset(_));
        (!is_range).then_some(TimeFields { day, time, zone })
    }

    pub(super) fn timestamp(&self, now: &Zoned) -> Result<Timestamp, Unclear> {
        self.zone.resolve(now.time_zone(), |zone| {
            self.civil(zone.to_datetime(now.timestamp()))
        })
    }

    fn civil(&self, now: DateTime) -> Result<DateTime, Unclear> {
        let weekday = self.day.first().and_then(|word| {
            ["%a", "%A"]
                .iter()
                .find_map(|format| strtime::parse(format, word).ok()?.weekday())
        });
        let day = self.day[usize::from(weekday.is_some())..]
            .join(" ")
            .to_lowercase();
        let last_passed = |dates: [Option<Date>; 2]| {
            dates
                .into_iter()
                .flatten()
                .find(|date| date.to_datetime(self.time) <= now)
        };
        let (today, yesterday) = (Some(now.date()), now.date().yesterday().ok());
        let found = match day.as_str() {
            "" => last_passed([today, yesterday]),
            "today" => today,
            "yesterday" => yesterday,
            // The journal prints no year.
            _ => date(&day).or_else(|| {
                last_passed([0, 1].map(|back| date(&format!("{day} {}", now.year() - back))))
            }),
        };
        match found.ok_or(Unclear::Form)? {
            date if weekday.is_some_and(|weekday| weekday != date.weekday()) => {
                Err(Unclear::Weekday)
            }
            date => Ok(date.to_datetime(self.time)),
        }
    }
}

fn words(text: &str) -> Vec<&str> {
    text.split([' ', ',', '(', ')', '[', ']'])
        .filter(|word| !word.is_empty())
        .collect()
}

/// The time of day follows a `T` between digits, or else is the first word with a colon.
fn split_before_time(text: &str) -> Option<(&str, &str)> {
    let is_separator = |three: &[u8]| matches!(three, [b'0'..=b'9', b'T' | b't', b'0'..=b'9']);
    if let Some(at) = text.as_bytes().windows(3).position(is_separator) {
        return Some((&text[..=at], &text[at + 2..]));
    }
    let blank = text[..text.find(':')?].rfind(' ');
    Some(text.split_at(blank.map_or(0, |at| at + 1)))
}

/// Demands the minutes, because ISO 8601 reads `14-05` as an hour with an offset.
fn time_of_day(text: &str) -> Option<Time> {
    let padding = if text.find(':') == Some(1) { "0" } else { "" };
    format!("T{padding}{text}")
        .parse()
        .ok()
        .filter(|_| text.len() >= 4)
}

fn date(text: &str) -> Option<Date> {
    // Without separators, only the length tells the fields apart.
    let is_compact = text.len() == 8 && text.bytes().all(|byte| byte.is_ascii_digit());
    let formats = DATE_FORMATS
        .iter()
        .filter(|format| is_compact == (**format == "%Y%m%d"));
    let mut dates = formats.filter_map(|format| Date::strptime(format, text).ok());
    dates.find(|date| date.year() >= 1000)
}
