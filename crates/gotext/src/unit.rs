//! Sizes and durations with a unit, for settings that etcd takes only as a plain number.

use std::borrow::Cow;

use crate::GoDuration;

/// What to say after Go's error for a duration.
pub const DURATION_HINT: &str = "expected a duration in ms, s, m or h, such as 30s or 1h30m";

/// What to say after Go's error for a URL.
pub const URL_HINT: &str = "expected http://HOST:PORT or https://HOST:PORT";

/// What a plain number counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// A size in bytes.
    Bytes,
    /// A size in MiB.
    Mebibytes,
    /// A duration in milliseconds.
    Milliseconds,
    /// A duration in seconds.
    Seconds,
}

impl Unit {
    /// Rewrites a text such as `8GiB` or `1m` as a plain number, if it is a whole number of this
    /// unit. Any other text stays as it is, and so keeps the meaning or the error that it has in etcd.
    #[must_use]
    pub fn to_plain(self, text: &str) -> Cow<'_, str> {
        let (amount, per_unit) = match self {
            Unit::Bytes => (bytes(text), 1),
            Unit::Mebibytes => (bytes(text), 1 << 20),
            Unit::Milliseconds => (nanoseconds(text), 1_000_000),
            Unit::Seconds => (nanoseconds(text), 1_000_000_000),
        };
        match amount.filter(|amount| amount.is_multiple_of(per_unit)) {
            Some(amount) => (amount / per_unit).to_string().into(),
            None => text.into(),
        }
    }

    /// The valid values, to follow the word "expected".
    #[must_use]
    pub fn expected(self) -> &'static str {
        match self {
            Unit::Bytes => "a number of bytes, or a size such as 500MB or 2GiB",
            Unit::Mebibytes => "a whole number of MiB, such as 100, 100MiB or 2GiB",
            Unit::Milliseconds => "a whole number of milliseconds, such as 500, 500ms or 2s",
            Unit::Seconds => "a whole number of seconds, such as 90, 90s or 1h30m",
        }
    }
}

fn nanoseconds(text: &str) -> Option<u128> {
    let span: GoDuration = text.parse().ok()?;
    // Zero needs no unit, and is then a plain number.
    span.0.try_into().ok().filter(|_| !text.ends_with('0'))
}

/// A fraction of a byte is rounded up, because 0 often means no limit.
fn bytes(text: &str) -> Option<u128> {
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.')?);
    // A lone `G` is left out: it is decimal in Kubernetes, but binary in systemd and Docker.
    let scale: u128 = match unit.trim_start().to_ascii_lowercase().as_str() {
        "b" => 1,
        "kb" => 1_000,
        "mb" => 1_000_000,
        "gb" => 1_000_000_000,
        "tb" => 1_000_000_000_000,
        "ki" | "kib" => 1 << 10,
        "mi" | "mib" => 1 << 20,
        "gi" | "gib" => 1 << 30,
        "ti" | "tib" => 1 << 40,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = [whole, fraction].concat().parse().ok()?;
    let divisor = 10u128.checked_pow(fraction.len().try_into().ok()?)?;
    Some(digits.checked_mul(scale)?.div_ceil(divisor))
}

#[cfg(test)]
mod tests {
    use super::Unit::*;

    #[test]
    fn units_are_converted() {
        for (unit, text, plain) in [
            (Bytes, "8GB", "8000000000"),
            (Bytes, "8Gi", "8589934592"),
            (Bytes, "1.5 mib", "1572864"),
            (Bytes, "010kB", "10000"),
            (Bytes, "0.1B", "1"),
            (Mebibytes, "2GiB", "2048"),
            (Milliseconds, "1.5s", "1500"),
            (Seconds, "1h30m", "5400"),
            (Seconds, "0s", "0"),
        ] {
            assert_eq!(unit.to_plain(text), plain);
        }
    }

    #[test]
    fn plain_numbers_and_doubtful_texts_stay() {
        let huge = format!("{}TB", "9".repeat(38));
        let tiny = format!("0.{}1B", "0".repeat(50));
        let texts = "10 010 -0 0x1B 0b1 1_0 -1 8G -1GB -1s 1.2.3MB .MB 1e3MB 5é 1500us 7d";
        for text in texts.split(' ').chain(["", &huge, &tiny]) {
            for unit in [Bytes, Mebibytes, Milliseconds, Seconds] {
                assert_eq!(unit.to_plain(text), text);
            }
        }
        assert_eq!(Seconds.to_plain("500ms"), "500ms");
        assert_eq!(Mebibytes.to_plain("1MB"), "1MB");
    }
}
