//! The output of `usage`. etcdctl has no such command, so the form is ours.

use std::io::{self, Write};

use bytes::Bytes;
use ferrod_client::proto::usage::{CallerReport, PrefixUsage, UsageReport};
use ferrod_gotext::format_size;
use serde::Serialize;
use serde_json::{Value, json};

use super::json::Base64;
use super::table::TextTable;
use super::{Printable, Style};
use crate::directories::short_name;

const PREFIX_COLUMNS: [&str; 4] = ["keys", "live", "history", "prefix"];
const CALLER_COLUMNS: [&str; 9] = [
    "requests", "writes", "received", "sent", "time", "queued", "refused", "caller", "prefix",
];

/// A prefix and its largest children.
pub(crate) struct PrefixRows(pub(crate) UsageReport);

pub(crate) struct CallerRows(pub(crate) Vec<CallerReport>);

/// Different names are shown differently, also if they are not UTF-8.
fn shown(name: &Bytes) -> String {
    let parts = name.utf8_chunks().map(|chunk| {
        let text = short_name(&name.slice_ref(chunk.valid().as_bytes()), &Bytes::new());
        format!("{text}{}", chunk.invalid().escape_ascii())
    });
    parts.collect()
}

fn shown_prefix(prefix: &Bytes, hex: bool) -> String {
    match hex {
        true => prefix.iter().map(|byte| format!("\\x{byte:02x}")).collect(),
        false => shown(prefix),
    }
}

/// Writes a header and rows whose first `numbers` columns are aligned to the right.
fn write_columns(
    columns: &[&str],
    numbers: usize,
    rows: impl Iterator<Item = Vec<String>>,
    out: &mut dyn Write,
) -> io::Result<()> {
    let header = columns.iter().map(|name| name.to_uppercase()).collect();
    for row in std::iter::once(header).chain(rows) {
        let (numbers, names) = row.split_at(numbers);
        numbers
            .iter()
            .try_for_each(|cell| write!(out, "{cell:>10} "))?;
        let names: Vec<_> = names.iter().map(|name| format!("{name:<30}")).collect();
        writeln!(out, " {}", names.join(" ").trim_end())?;
    }
    Ok(())
}

impl PrefixRows {
    fn rows(&self, hex: bool) -> impl Iterator<Item = Vec<String>> {
        let row = |usage: &PrefixUsage, name| {
            let [live, history] = [usage.live_bytes, usage.history_bytes].map(format_size);
            vec![usage.keys.to_string(), live, history, name]
        };
        let children = self
            .0
            .children
            .iter()
            .map(move |child| row(child, shown_prefix(&child.prefix, hex)));
        let sums = self.0.total.iter().flat_map(move |total| {
            let mut rest = total.clone();
            for child in &self.0.children {
                rest.keys = rest.keys.saturating_sub(child.keys);
                rest.live_bytes = rest.live_bytes.saturating_sub(child.live_bytes);
                rest.history_bytes = rest.history_bytes.saturating_sub(child.history_bytes);
            }
            let has_rest = rest.keys > 0 || rest.history_bytes > 0;
            let rest = has_rest.then(|| row(&rest, "(others)".to_owned()));
            rest.into_iter().chain([row(total, "(total)".to_owned())])
        });
        children.chain(sums)
    }
}

impl Printable for PrefixRows {
    fn simple(&self, style: &Style, out: &mut dyn Write) -> io::Result<()> {
        write_columns(&PREFIX_COLUMNS, 3, self.rows(style.hex), out)
    }

    fn json(&self, _: &Style) -> impl Serialize {
        let one = |usage: &PrefixUsage| {
            json!({
                "prefix": Base64(&usage.prefix),
                "keys": usage.keys,
                "live_bytes": usage.live_bytes,
                "history_bytes": usage.history_bytes,
            })
        };
        json!({
            "total": self.0.total.as_ref().map(one),
            "children": self.0.children.iter().map(one).collect::<Value>(),
            "incomplete": self.0.incomplete,
        })
    }

    fn table(&self) -> Option<TextTable> {
        Some(TextTable::new(&PREFIX_COLUMNS, self.rows(false)))
    }

    fn complaints(&self, _: &Style) -> String {
        let text =
            "Warning: this prefix has too many children; these are the largest of the first ones\n";
        if self.0.incomplete { text } else { "" }.to_owned()
    }
}

impl CallerRows {
    fn rows(&self, hex: bool) -> impl Iterator<Item = Vec<String>> {
        self.0.iter().map(move |row| {
            vec![
                row.requests.to_string(),
                row.writes.to_string(),
                format_size(row.received_bytes),
                format_size(row.sent_bytes),
                format!("{:.1} s", row.microseconds as f64 / 1e6),
                format!("{:.1} s", row.queued_microseconds as f64 / 1e6),
                row.refused.to_string(),
                shown(&row.caller.clone().into()),
                shown_prefix(&row.prefix, hex),
            ]
        })
    }
}

impl Printable for CallerRows {
    fn simple(&self, style: &Style, out: &mut dyn Write) -> io::Result<()> {
        write_columns(&CALLER_COLUMNS, 7, self.rows(style.hex), out)
    }

    fn json(&self, _: &Style) -> impl Serialize {
        let one = |row: &CallerReport| {
            json!({
                "caller": row.caller,
                "prefix": Base64(&row.prefix),
                "requests": row.requests,
                "writes": row.writes,
                "received_bytes": row.received_bytes,
                "sent_bytes": row.sent_bytes,
                "microseconds": row.microseconds,
                "queued_microseconds": row.queued_microseconds,
                "refused": row.refused,
            })
        };
        self.0.iter().map(one).collect::<Value>()
    }

    fn table(&self) -> Option<TextTable> {
        Some(TextTable::new(&CALLER_COLUMNS, self.rows(false)))
    }
}
