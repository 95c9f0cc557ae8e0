//! Draws the report.

use bytes::Bytes;
use ferrod_dashboard::internal::{Finding, Severity};
use ferrod_gotext::format_size;
use ratatui::buffer::Buffer;
use ratatui::layout::{Alignment, Constraint, Layout, Rect};
use ratatui::style::{Style, Stylize};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Cell, Paragraph, Row, Table, Widget, Wrap};

use super::callers::CallerRates;
use super::writes::Hottest;
use crate::directories::short_name;
use crate::print::headline;
use crate::sample::MemberRates;

/// Width of the first column, which also takes what is left.
const NAME_WIDTH: u16 = 21;
/// Headers of the other columns with their widths. On a narrow terminal the last ones are left out.
const COLUMNS: [(&str, u16); 13] = [
    ("ROLE", 9),
    ("CALLS/S", 8),
    ("WRITES/S", 8),
    ("REQUEST", 8),
    ("SYNC", 8),
    ("DB", 7),
    ("LAG", 6),
    ("READS/S", 8),
    ("APPLY", 8),
    ("MEMORY", 7),
    ("CPU", 5),
    ("WATCHERS", 8),
    ("VERSION", 8),
];

/// Draws the members, the directories that are written most, and the callers.
pub(super) fn draw(
    members: &[MemberRates],
    hottest: &Hottest,
    callers: &CallerRates,
    area: Rect,
    buffer: &mut Buffer,
) {
    let height = u16::try_from(members.len())
        .unwrap_or(u16::MAX)
        .saturating_add(2);
    let programs = members.iter().map(|member| &member.programs[..]);
    let programs = { programs }
        .find(|lines| !lines.is_empty())
        .unwrap_or_default();
    // The last line may take two, and an empty one follows.
    let programs_height = if programs.is_empty() {
        0
    } else {
        programs.len() + 2
    };
    let parts = [
        Constraint::Length(height),
        Constraint::Length(u16::try_from(programs_height).unwrap_or(u16::MAX)),
        Constraint::Fill(1),
        Constraint::Length(1),
    ];
    let [top, below, middle, bottom] = Layout::vertical(parts).areas(area);
    Paragraph::new(programs.join("\n"))
        .wrap(Wrap { trim: true })
        .render(below, buffer);
    let mut left = area.width.saturating_sub(NAME_WIDTH);
    let columns = COLUMNS.iter().take_while(|(_, width)| {
        let fits = left > *width;
        left = left.saturating_sub(width + 1);
        fits
    });
    let columns: Vec<&(&str, u16)> = columns.collect();
    let widths = columns.iter().map(|(_, width)| Constraint::Length(*width));
    let header = columns.iter().map(|(name, _)| right((*name).to_owned()));
    let header = std::iter::once(Cell::from("MEMBER")).chain(header);
    Table::new(
        members.iter().map(member),
        std::iter::once(Constraint::Fill(1)).chain(widths),
    )
    .header(Row::new(header).style(Style::new().bold()))
    .render(top, buffer);
    let shares = [1, if callers.rows.is_empty() { 0 } else { 2 }];
    let [middle, lower] = Layout::vertical(shares.map(Constraint::Fill)).areas(middle);
    keys(hottest, usize::from(middle.height)).render(middle, buffer);
    if !callers.rows.is_empty() {
        by_caller(callers, usize::from(lower.height)).render(lower, buffer);
    }
    let note = match callers.missing.as_slice() {
        [] => Line::from("Latencies are 99th percentiles of the last second.").dim(),
        missing => Line::from(format!("No callers from {}.", missing.join(", "))).red(),
    };
    note.render(bottom, buffer);
}

/// Draws the worst findings in up to a third of the area. Returns the area below.
pub(super) fn draw_findings(findings: &[Finding], area: Rect, buffer: &mut Buffer) -> Rect {
    if findings.is_empty() {
        return area;
    }
    let line = |finding: &Finding| match finding.severity {
        Severity::Problem => Line::from(headline(finding)).red().bold(),
        Severity::Warning => Line::from(headline(finding)).yellow(),
    };
    let room = usize::from(area.height / 3).saturating_sub(2).max(1);
    let mut lines: Vec<_> = findings.iter().take(room).map(line).collect();
    let note = match findings.len() - lines.len() {
        0 => "`ferroctl doctor` says what to do.".to_owned(),
        more => format!("`ferroctl doctor` shows {more} more, and says what to do."),
    };
    lines.extend([Line::from(note).dim(), Line::default()]);
    let height = Constraint::Length(u16::try_from(lines.len()).unwrap_or(u16::MAX));
    let [above, below] = Layout::vertical([height, Constraint::Fill(1)]).areas(area);
    Paragraph::new(lines).render(above, buffer);
    below
}

/// Names the keys of a terminal, at the end of the last line.
pub(super) fn draw_keys(area: Rect, buffer: &mut Buffer) {
    let [_, bottom] = Layout::vertical([Constraint::Fill(1), Constraint::Length(1)]).areas(area);
    let keys = Line::from(Span::from(" q: quit").dim());
    keys.right_aligned().render(bottom, buffer);
}

fn member(rates: &MemberRates) -> Row<'static> {
    if let Some(error) = &rates.error {
        // The other columns are narrow, so the reason takes the place of the name. The findings have it in full.
        let error = if error.starts_with("rpc error") {
            "does not answer"
        } else {
            error
        };
        let text = format!("{}: {error}", rates.endpoint);
        return Row::new([Cell::from(text)]).style(Style::new().red());
    }
    let cells = [
        rates.role.to_owned(),
        number(rates.calls),
        number(rates.writes),
        latency(rates.request),
        latency(rates.sync),
        format_size(rates.db_bytes.max(0.0) as u64),
        number(rates.lag),
        number(rates.reads),
        latency(rates.apply),
        format_size(rates.memory_bytes.max(0.0) as u64),
        format!("{:.0}%", rates.cpu * 100.0),
        number(rates.watchers),
        rates.version.clone(),
    ];
    let name = Cell::from(rates.endpoint.clone());
    let row = Row::new(std::iter::once(name).chain(cells.map(right)));
    match rates.role {
        "leader" => row.style(Style::new().bold()),
        "no leader" => row.style(Style::new().red()),
        _ => row,
    }
}

fn keys(hottest: &Hottest, height: usize) -> Table<'static> {
    let (rows, note) = match hottest {
        Hottest::Unknown(reason) => (Vec::new(), format!("WRITTEN MOST: {reason}")),
        Hottest::Directories(directories) => {
            let row = |(name, rate): &(String, f64)| {
                Row::new([right(format!("{rate:.1}")), Cell::from(name.clone())])
            };
            let shown = directories.iter().take(height);
            (shown.map(row).collect(), "WRITTEN MOST".to_owned())
        }
    };
    let header = Row::new([right("WRITES/S".to_owned()), Cell::from(note)]);
    Table::new(rows, [Constraint::Length(10), Constraint::Fill(1)])
        .header(header.style(Style::new().bold()))
}

fn by_caller(callers: &CallerRates, height: usize) -> Table<'static> {
    let rate = |count: u64| count as f64 / callers.seconds;
    let rows = callers.rows.iter().take(height).map(|row| {
        let mean = |micros: u64| match row.requests {
            0 => "-".to_owned(),
            requests => format!("{:.1}ms", micros as f64 / requests as f64 / 1e3),
        };
        let numbers = [
            number(rate(row.requests)),
            format_size(rate(row.received_bytes) as u64),
            format_size(rate(row.sent_bytes) as u64),
            mean(row.microseconds),
            mean(row.queued_microseconds),
            number(rate(row.refused)),
        ];
        let names = [row.caller.clone().into(), row.prefix.clone()];
        let names = names.map(|name| Cell::from(short_name(&name, &Bytes::new())));
        Row::new(numbers.map(right).into_iter().chain(names))
    });
    let numbers = ["CALLS/S", "IN/S", "OUT/S", "MEAN", "QUEUED", "REFUSED/S"]
        .map(|name| right(name.to_owned()));
    let header = numbers
        .into_iter()
        .chain(["CALLER", "PREFIX"].map(Cell::from));
    let widths = [7, 6, 6, 8, 8, 9]
        .map(Constraint::Length)
        .into_iter()
        .chain([Constraint::Fill(1); 2]);
    Table::new(rows, widths).header(Row::new(header).style(Style::new().bold()))
}

fn right(text: String) -> Cell<'static> {
    Cell::from(Line::from(text).alignment(Alignment::Right))
}

fn number(value: f64) -> String {
    format!("{value:.0}")
}

fn latency(seconds: Option<f64>) -> String {
    match seconds {
        None => "-".to_owned(),
        Some(seconds) if seconds < 1.0 => format!("<{:.1}ms", seconds * 1000.0),
        Some(seconds) => format!("<{seconds:.1}s"),
    }
}

/// The lines of a drawing, for output that is no terminal.
pub(super) fn text(buffer: &Buffer) -> String {
    let area = buffer.area;
    let line = |y| {
        let cells = (area.left()..area.right()).map(|x| buffer[(x, y)].symbol());
        cells.collect::<String>().trim_end().to_owned()
    };
    let lines: Vec<String> = (area.top()..area.bottom()).map(line).collect();
    let filled = lines.iter().filter(|line| !line.is_empty());
    filled.cloned().collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_as_text() {
        let members = [
            MemberRates {
                endpoint: "127.0.0.1:2379".to_owned(),
                role: "leader",
                version: "3.7.4".to_owned(),
                writes: 1200.4,
                sync: Some(0.002),
                db_bytes: 25e6,
                ..MemberRates::default()
            },
            MemberRates {
                endpoint: "127.0.0.1:3379".to_owned(),
                error: Some("does not answer".to_owned()),
                ..MemberRates::default()
            },
        ];
        let hottest = Hottest::Directories(vec![("/registry/leases/".to_owned(), 12.34)]);
        let area = Rect::new(0, 0, 150, 10);
        let mut buffer = Buffer::empty(area);
        draw(
            &members,
            &hottest,
            &CallerRates::default(),
            area,
            &mut buffer,
        );
        let text = text(&buffer);
        let lines: Vec<&str> = text.lines().collect();
        let words: Vec<&str> = lines[1].split_whitespace().collect();
        let expected = "127.0.0.1:2379 leader 0 1200 - <2.0ms 25 MB 0 0 - 0 B 0% 0 3.7.4";
        assert_eq!(words.join(" "), expected);
        assert!(
            lines[2].starts_with("127.0.0.1:3379: does not answer"),
            "{text}"
        );
        assert!(lines[4].ends_with("12.3 /registry/leases/"), "{text}");

        let narrow = Rect::new(0, 0, 80, 10);
        let mut buffer = Buffer::empty(narrow);
        draw(
            &members,
            &hottest,
            &CallerRates::default(),
            narrow,
            &mut buffer,
        );
        let text = super::text(&buffer);
        assert!(
            text.starts_with("MEMBER") && text.contains("SYNC"),
            "{text}"
        );
        assert!(
            text.contains("127.0.0.1:2379 ") && !text.contains("VERSION"),
            "{text}"
        );
    }
}
