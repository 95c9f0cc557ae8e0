//! The output of `usage`. etcdctl has no such command, so the form is ours.

use std::io::{self, Write};

use bytes::Bytes;
use ferrod_client::proto::usage::{CallerReport, PrefixUsage, QuotaUsage, UsageReport};
use ferrod_gotext::format_size;
use serde::Serialize;
use serde_json::{Value, json};

use super::json::Base64;
use super::table::TextTable;
use super::{Printable, Style};
use crate::directories::short_name;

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

/// A sentence for each quota that is used to 80 % or more.
fn quota_warnings(report: &UsageReport) -> impl Iterator<Item = String> {
    report
        .fullest
        .iter()
        .chain(&report.memory)
        .filter_map(|quota| {
            let percent = quota
                .used_bytes
                .saturating_mul(100)
                .checked_div(quota.limit_bytes)?;
            let limit = format_size(quota.limit_bytes);
            (percent >= 80).then(|| match shown(&quota.prefix).as_str() {
                "" => {
                    format!("keys and leases have used {percent}% of the memory quota of {limit}")
                }
                prefix => format!("{prefix} has used {percent}% of its limit of {limit}"),
            })
        })
}

impl PrefixRows {
    fn columns(&self) -> &'static [&'static str] {
        match self.0.quotas.is_empty() {
            true => &["keys", "live", "history", "prefix"],
            false => &["keys", "live", "history", "limit", "prefix"],
        }
    }

    /// The cell with the limit of a prefix, if there is such a column.
    fn limit(&self, prefix: &Bytes) -> Option<String> {
        let quota = self.0.quotas.iter().find(|quota| quota.prefix == prefix);
        let cell = quota.map_or("-".to_owned(), |quota| format_size(quota.limit_bytes));
        (!self.0.quotas.is_empty()).then_some(cell)
    }

    fn rows(&self, hex: bool) -> impl Iterator<Item = Vec<String>> {
        let row = move |usage: &PrefixUsage, name| {
            let [live, history] = [usage.live_bytes, usage.history_bytes].map(format_size);
            let numbers = [usage.keys.to_string(), live, history].into_iter();
            numbers
                .chain(self.limit(&usage.prefix))
                .chain([name])
                .collect()
        };
        let children = self
            .0
            .children
            .iter()
            .map(move |child| row(child, shown_prefix(&child.prefix, hex)));
        let sums = self.0.total.iter().flat_map(move |total| {
            let mut rest = PrefixUsage {
                prefix: Bytes::new(),
                ..*total
            };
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
        write_columns(
            self.columns(),
            self.columns().len() - 1,
            self.rows(style.hex),
            out,
        )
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
            "quotas": self.0.quotas.iter().map(of_quota).collect::<Value>(),
            "fullest": self.0.fullest.iter().map(of_quota).collect::<Value>(),
            "memory": self.0.memory.as_ref().map(of_quota),
        })
    }

    fn table(&self) -> Option<TextTable> {
        Some(TextTable::new(self.columns(), self.rows(false)))
    }

    fn complaints(&self, _: &Style) -> String {
        let text = "this prefix has too many children; these are the largest of the first ones";
        let warnings = quota_warnings(&self.0).chain(self.0.incomplete.then(|| text.to_owned()));
        warnings
            .map(|warning| format!("Warning: {warning}\n"))
            .collect()
    }
}

fn of_quota(quota: &QuotaUsage) -> Value {
    json!({
        "prefix": Base64(&quota.prefix),
        "used_bytes": quota.used_bytes,
        "limit_bytes": quota.limit_bytes,
    })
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
