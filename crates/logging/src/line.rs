//! The text of one event.

use std::fmt::{self, Write};
use std::panic::Location;

use crate::escape::escape_controls;
use crate::value::quoted;
use crate::{Level, LogFormat};

/// One event, ready to be written.
#[derive(Debug)]
pub(crate) struct Line<'e> {
    pub(crate) level: Level,
    pub(crate) timestamp: &'e str,
    /// The part of the server that logged the event, if it has a name in the log.
    pub(crate) logger: Option<&'e str>,
    pub(crate) caller: &'e str,
    pub(crate) message: &'e str,
    /// Names with values in JSON.
    pub(crate) fields: &'e [(String, String)],
    /// The source of an event of level error and above; empty for other events.
    pub(crate) stacktrace: &'e str,
}

impl Line<'_> {
    /// The line in this format, with its line feed.
    pub(crate) fn text(&self, format: LogFormat) -> String {
        let mut text = String::with_capacity(256);
        match format {
            LogFormat::Json => self.write_json(&mut text),
            LogFormat::Console => self.write_console(&mut text),
        }
        .expect("a String takes any text");
        escape_controls(&text).into_owned()
    }

    fn write_json(&self, out: &mut String) -> fmt::Result {
        write!(
            out,
            r#"{{"level":"{}","ts":"{}""#,
            self.level, self.timestamp
        )?;
        if let Some(logger) = self.logger {
            write!(out, r#","logger":{}"#, quoted(logger))?;
        }
        write!(out, r#","caller":{}"#, quoted(self.caller))?;
        write!(out, r#","msg":{}"#, quoted(self.message))?;
        for (name, value) in self.fields {
            write!(out, ",{}:{value}", quoted(name))?;
        }
        if !self.stacktrace.is_empty() {
            write!(out, r#","stacktrace":{}"#, quoted(self.stacktrace))?;
        }
        out.write_str("}\n")
    }

    fn write_console(&self, out: &mut String) -> fmt::Result {
        write!(out, "{}\t{}", self.timestamp, self.level)?;
        if let Some(logger) = self.logger {
            write!(out, "\t{}", on_one_line(logger))?;
        }
        write!(out, "\t{}\t{}", self.caller, on_one_line(self.message))?;
        if !self.fields.is_empty() {
            out.write_char('\t')?;
            write_object(out, self.fields)?;
        }
        if !self.stacktrace.is_empty() {
            write!(out, "\n{}", self.stacktrace)?;
        }
        out.write_char('\n')
    }
}

/// Writes fields as one JSON object.
pub(crate) fn write_object(out: &mut impl Write, fields: &[(String, String)]) -> fmt::Result {
    out.write_char('{')?;
    for (place, (name, value)) in fields.iter().enumerate() {
        let comma = if place > 0 { "," } else { "" };
        write!(out, "{comma}{}:{value}", quoted(name))?;
    }
    out.write_char('}')
}

/// Replaces control characters, so that no message can look like several lines.
fn on_one_line(text: &str) -> String {
    text.chars()
        .map(|c| if c.is_control() { ' ' } else { c })
        .collect()
}

/// The source of an event as `folder/file.rs:line`. A file directly in `src` gets the folder name
/// of its crate.
pub(crate) fn short_place(file: &str, line: u32) -> String {
    let mut parts = file.rsplit(['/', '\\']);
    let name = parts.next().unwrap_or(file);
    let folder = match parts.next() {
        Some("src") => parts.next(),
        other => other,
    };
    match folder {
        Some(folder) => format!("{folder}/{name}:{line}"),
        None => format!("{name}:{line}"),
    }
}

/// [`short_place`] of a location.
pub(crate) fn short_location(location: &Location<'_>) -> String {
    short_place(location.file(), location.line())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line<'e>(fields: &'e [(String, String)], logger: Option<&'e str>) -> Line<'e> {
        Line {
            level: Level::Info,
            timestamp: "2026-01-02T03:04:05.000006Z",
            logger,
            caller: "server/serve.rs:12",
            message: "added \"member\"\nx",
            fields,
            stacktrace: "",
        }
    }

    #[test]
    fn json_has_the_keys_of_etcd_in_its_order() {
        let fields = [
            ("peer-urls".to_owned(), r#"["http://a:1"]"#.to_owned()),
            ("took".to_owned(), r#""1.5ms""#.to_owned()),
        ];
        assert_eq!(
            line(&fields, Some("raft")).text(LogFormat::Json),
            "{\"level\":\"info\",\"ts\":\"2026-01-02T03:04:05.000006Z\",\"logger\":\"raft\",\
             \"caller\":\"server/serve.rs:12\",\"msg\":\"added \\\"member\\\"\\nx\",\
             \"peer-urls\":[\"http://a:1\"],\"took\":\"1.5ms\"}\n"
        );
    }

    #[test]
    fn console_has_tabs_and_stays_on_one_line() {
        let fields = [
            ("a".to_owned(), "1".to_owned()),
            ("b".to_owned(), "true".to_owned()),
        ];
        assert_eq!(
            line(&fields, None).text(LogFormat::Console),
            "2026-01-02T03:04:05.000006Z\tinfo\tserver/serve.rs:12\tadded \"member\" x\t\
             {\"a\":1,\"b\":true}\n"
        );
        assert_eq!(
            line(&[], Some("raft")).text(LogFormat::Console),
            "2026-01-02T03:04:05.000006Z\tinfo\traft\tserver/serve.rs:12\tadded \"member\" x\n"
        );
    }

    #[test]
    fn no_field_controls_a_terminal() {
        let name = "é\u{9b}2J\u{202e}";
        let fields = [("user".to_owned(), quoted(name))];
        for format in [LogFormat::Json, LogFormat::Console] {
            let text = line(&fields, None).text(format);
            assert!(text.contains(r#""user":"é\u009b2J\u202e""#), "{text}");
        }
        let json = line(&fields, None).text(LogFormat::Json);
        let json: serde_json::Value = serde_json::from_str(&json).unwrap();
        assert_eq!(json["user"], name);
    }

    #[test]
    fn a_stacktrace_comes_last() {
        let mut line = line(&[], None);
        line.stacktrace = "here";
        let text = line.text(LogFormat::Json);
        assert!(text.ends_with(",\"stacktrace\":\"here\"}\n"), "{text}");
    }

    #[test]
    fn places_are_short() {
        assert_eq!(
            short_place("crates/server/src/serve.rs", 12),
            "server/serve.rs:12"
        );
        assert_eq!(
            short_place("crates/server/src/config/load.rs", 3),
            "config/load.rs:3"
        );
        assert_eq!(short_place("main.rs", 1), "main.rs:1");
        assert_eq!(short_place("C:\\x\\src\\main.rs", 1), "x/main.rs:1");
    }
}
