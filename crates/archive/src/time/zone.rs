//! The zone of a time: an offset, a name, or an abbreviation.

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::{Offset, TimeZone};

use super::Unclear;

/// Zones whose abbreviations are understood on any machine. With their rules, `CET` in July is refused,
/// which may mean either offset. `BST`, `CST` and `IST` are each common for several zones.
const WELL_KNOWN: [&str; 10] = [
    "WET0WEST,M3.5.0/1,M10.5.0",
    "CET-1CEST,M3.5.0,M10.5.0/3",
    "EET-2EEST,M3.5.0/3,M10.5.0/4",
    "MSK-3",
    "HKT-8",
    "JST-9",
    "KST-9",
    "EST5EDT,M3.2.0,M11.1.0",
    "MST7MDT,M3.2.0,M11.1.0",
    "PST8PDT,M3.2.0,M11.1.0",
];

#[derive(Clone, Copy)]
pub(super) enum WrittenZone<'t> {
    Local,
    Utc,
    Offset(Offset),
    /// Such as `Europe/Berlin`.
    Name(&'t str),
    Abbreviation(&'t str),
}

impl<'t> WrittenZone<'t> {
    pub(super) fn parse(words: &[&'t str]) -> Option<WrittenZone<'t>> {
        match *words {
            [] => Some(WrittenZone::Local),
            [word] if is_utc(word) => Some(WrittenZone::Utc),
            [word] if word.contains('/') => Some(WrittenZone::Name(word)),
            [word] if word.starts_with(char::is_alphabetic) => {
                Some(WrittenZone::Abbreviation(word))
            }
            [word] => offset(word).map(WrittenZone::Offset),
            // Go, Java and mail repeat the offset as a name.
            [word, name] => {
                let given = offset(word)?;
                let is_abbreviation = (3..=5).contains(&name.len())
                    && name.bytes().all(|byte| byte.is_ascii_alphabetic());
                let repeats = offset(name).map_or(is_abbreviation || name.contains('/'), |named| {
                    named == given
                });
                repeats.then_some(WrittenZone::Offset(given))
            }
            _ => None,
        }
    }

    /// `civil` gets the zone, on which it depends what day it is now.
    pub(super) fn resolve(
        self,
        local: &TimeZone,
        civil: impl Fn(&TimeZone) -> Result<DateTime, Unclear>,
    ) -> Result<Timestamp, Unclear> {
        let zone = match self {
            WrittenZone::Local => local.clone(),
            WrittenZone::Utc => TimeZone::UTC,
            WrittenZone::Offset(offset) => TimeZone::fixed(offset),
            WrittenZone::Name(name) => {
                TimeZone::get(name).map_err(|_| Unclear::Zone(name.to_owned()))?
            }
            WrittenZone::Abbreviation(name) => {
                let known = WELL_KNOWN
                    .iter()
                    .filter_map(|rules| TimeZone::posix(rules).ok());
                let mut zones = std::iter::once(local.clone()).chain(known);
                let time = zones.find_map(|zone| while_called(name, &zone, civil(&zone).ok()?));
                return time.ok_or_else(|| {
                    civil(local)
                        .err()
                        .unwrap_or_else(|| Unclear::Zone(name.to_owned()))
                });
            }
        };
        let time = zone.to_ambiguous_timestamp(civil(&zone)?);
        if zone.is_unknown() {
            return Err(Unclear::NoLocalZone);
        }
        time.unambiguous().map_err(|_| Unclear::ClockChange)
    }
}

pub(super) fn is_utc(word: &str) -> bool {
    ["Z", "UT", "UTC", "GMT"]
        .iter()
        .any(|name| word.eq_ignore_ascii_case(name))
}

fn offset(word: &str) -> Option<Offset> {
    if is_utc(word) {
        return Some(Offset::UTC);
    }
    ["%z", "%:::z"]
        .iter()
        .find_map(|format| strtime::parse(format, word).ok()?.offset())
}

/// The moment at which the clocks of a zone showed this time and this abbreviation.
fn while_called(name: &str, zone: &TimeZone, civil: DateTime) -> Option<Timestamp> {
    let time = zone.to_ambiguous_timestamp(civil);
    [time.earlier(), time.later()]
        .into_iter()
        .flatten()
        .find(|&time| {
            zone.to_datetime(time) == civil
                && zone
                    .to_offset_info(time)
                    .abbreviation()
                    .eq_ignore_ascii_case(name)
        })
}
