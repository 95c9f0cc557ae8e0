//! The windows of a continuous backup.

use std::io::{self, Write};

use ferrod_archive::BackupWindow;
use ferrod_archive::internal::Descent;
use ferrod_gotext::format_size;
use serde::Serialize;

use super::table::TextTable;
use super::{Printable, Style};

/// What `backup list` prints.
#[derive(Debug, Default, Serialize)]
pub(crate) struct BackupWindows {
    windows: Vec<Row>,
}

#[derive(Debug, Serialize)]
struct Row {
    cluster: String,
    generation: u32,
    first_revision: i64,
    last_revision: i64,
    first_time: String,
    last_time: String,
    full_backups: usize,
    log_files: usize,
    bytes: u64,
    branch: String,
    began: &'static str,
    parent: Option<Parent>,
    state: &'static str,
    #[serde(skip)]
    descent: String,
}

#[derive(Debug, Serialize)]
struct Parent {
    cluster: String,
    generation: u32,
    revision: i64,
}

impl BackupWindows {
    pub(crate) fn add(&mut self, window: &BackupWindow, descent: &Descent) {
        let head = window.head();
        let beginning = descent.beginning(head);
        let parent = beginning.parent.map(|parent| parent.folder.cluster);
        let elsewhere = parent.filter(|cluster| *cluster != head.cluster);
        let elsewhere = elsewhere.map_or_else(String::new, |id| format!(" of cluster {id:x}"));
        let fork = descent.fork(head);
        let fork = fork.map_or_else(String::new, |at| {
            format!(", forked after revision {}", at.revision)
        });
        let unconfirmed = match descent.replaced_tips().contains(&head) {
            true => "; not confirmed by `backup retire`",
            false => "",
        };
        let (first, last) = (window.first(), window.last());
        let files = window.full_backups().iter().chain(window.logs());
        self.windows.push(Row {
            cluster: format!("{:x}", window.generation().cluster),
            generation: window.generation().number,
            first_revision: first.revision,
            last_revision: last.revision,
            first_time: format!("{:.3}", first.time),
            last_time: format!("{:.3}", last.time),
            full_backups: window.full_backups().len(),
            log_files: window.logs().len(),
            bytes: files.map(|file| file.bytes).sum(),
            branch: format!("{:08x}", head.nonce),
            began: beginning.how.name(),
            parent: beginning.parent.map(|parent| Parent {
                cluster: format!("{:x}", parent.folder.cluster),
                generation: parent.folder.number,
                revision: parent.moment.revision,
            }),
            state: match (descent.tips().contains(&head), descent.is_retired(head)) {
                (false, _) => "continued",
                (true, true) => "retired",
                (true, false) => "current",
            },
            descent: format!("{beginning}{elsewhere}{fork}{unconfirmed}"),
        });
    }
}

impl Printable for BackupWindows {
    fn simple(&self, _: &Style, out: &mut dyn Write) -> io::Result<()> {
        self.windows.iter().try_for_each(|row| {
            writeln!(
                out,
                "cluster {}, generation {}: from revision {} at {} to revision {} at {}, {}; branch {}, {}, {}",
                row.cluster,
                row.generation,
                row.first_revision,
                row.first_time,
                row.last_revision,
                row.last_time,
                format_size(row.bytes), row.branch, row.state, row.descent
            )
        })
    }

    fn json(&self, _: &Style) -> impl Serialize {
        self
    }

    fn table(&self) -> Option<TextTable> {
        let columns = [
            "cluster",
            "generation",
            "revisions",
            "from",
            "to",
            "full backups",
            "log files",
            "size",
            "branch",
            "state",
            "descent",
        ];
        let rows = self.windows.iter().map(|row| {
            vec![
                row.cluster.clone(),
                row.generation.to_string(),
                format!("{} to {}", row.first_revision, row.last_revision),
                row.first_time.clone(),
                row.last_time.clone(),
                row.full_backups.to_string(),
                row.log_files.to_string(),
                format_size(row.bytes),
                row.branch.clone(),
                row.state.to_owned(),
                row.descent.clone(),
            ]
        });
        Some(TextTable::new(&columns, rows))
    }
}
