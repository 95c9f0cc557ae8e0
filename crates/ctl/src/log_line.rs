//! Log lines of the program, on standard error.

use std::time::SystemTime;

use serde::{Serialize, Serializer};

/// The level of a log line.
#[derive(Debug, Clone, Copy, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LineLevel {
    Info,
    Warn,
    Fatal,
}

#[derive(Serialize)]
struct Line<'a> {
    level: LineLevel,
    ts: String,
    caller: &'static str,
    msg: &'a str,
    #[serde(flatten)]
    fields: Fields<'a>,
}

/// Names and values, in this order.
struct Fields<'a>(&'a [(&'a str, &'a str)]);

impl Serialize for Fields<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().copied())
    }
}

/// A log line about an environment variable, with a line feed at its end.
pub(crate) fn about_variable(level: LineLevel, msg: &str, variable: &str) -> String {
    let fields = [("environment-variable", variable)];
    line(level, "ctl/environment.rs", msg, &fields)
}

/// A log line with these fields, and a line feed at its end.
pub(crate) fn line(
    level: LineLevel,
    caller: &'static str,
    msg: &str,
    fields: &[(&str, &str)],
) -> String {
    let line = Line {
        level,
        ts: humantime::format_rfc3339_micros(now()).to_string(),
        caller,
        msg,
        fields: Fields(fields),
    };
    // Only maps with keys that are not strings can fail, and there is none.
    serde_json::to_string(&line).unwrap_or_default() + "\n"
}

/// A log line of etcdutl, with a line feed at its end: columns separated by tabs, and the fields at
/// the end.
pub(crate) fn console(msg: &str, fields: &[(&str, serde_json::Value)]) -> String {
    let time = humantime::format_rfc3339_seconds(now());
    let fields: Vec<String> = fields
        .iter()
        .map(|(name, value)| format!("\"{name}\": {value}"))
        .collect();
    format!("{time}\tinfo\tctl\t{msg}\t{{{}}}\n", fields.join(", "))
}

pub(crate) fn now() -> SystemTime {
    #[expect(
        clippy::disallowed_methods,
        reason = "a log line carries the time of day"
    )]
    SystemTime::now()
}
