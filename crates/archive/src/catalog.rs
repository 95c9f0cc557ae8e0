//! What the files of one cluster can restore, judged by their names.

use crate::archive::Archive;
use crate::descent::{Descent, LineSelector};
use crate::error::Error;
use crate::names::{File, Generation};
use crate::plan::RestorePlan;
use crate::target::Target;
use crate::window::{BackupWindow, windows};

/// The files of one cluster.
#[derive(Debug, Clone)]
pub struct Catalog {
    /// With all files that were listed.
    descent: Descent,
    only: Option<u32>,
    windows: Vec<BackupWindow>,
}

impl Archive {
    /// Lists all files of a cluster.
    pub fn catalog(&self, cluster: u64) -> Result<Catalog, Error> {
        self.list_logs(self.descent(cluster)?, |_| 0)
    }

    /// Lists only the newest full backup of each generation, and the log after it.
    pub fn recent_catalog(&self, cluster: u64) -> Result<Catalog, Error> {
        let descent = self.descent(cluster)?;
        let newest = |head| descent.full_backups(head).pop();
        let bases: Vec<File> = descent.heads().into_iter().filter_map(newest).collect();
        self.list_logs(descent, |number| {
            let own = bases.iter().filter(|it| it.generation.number == number);
            own.map(|it| it.end.index).min().unwrap_or(0)
        })
    }

    /// The list of a directory that is being written may have a file and lack the one before it. So
    /// this second list ends where the first one did.
    fn list_logs(
        &self,
        mut descent: Descent,
        first: impl Fn(u32) -> u64,
    ) -> Result<Catalog, Error> {
        for turn in descent.turns.values_mut() {
            let (from, end) = (first(turn.folder.number), turn.log_end().index);
            turn.full.retain(|file| file.end.index >= from);
            if from <= end && (from < turn.listed_from || self.is_directory) {
                (turn.listed_from, turn.logs) = (from, self.logs_from(turn.folder, from)?);
                turn.logs.retain(|file| file.end.index <= end);
            }
        }
        Ok(Catalog::new(descent, None))
    }
}

impl Catalog {
    pub(crate) fn new(descent: Descent, only: Option<u32>) -> Catalog {
        let of_line = |head| {
            windows(
                head,
                &descent.full_backups(head),
                &descent.listed_logs(head),
            )
        };
        Catalog {
            windows: heads(&descent, only)
                .into_iter()
                .flat_map(of_line)
                .collect(),
            descent,
            only,
        }
    }

    /// The windows, the oldest first. Each branch of a fork has its own.
    #[must_use]
    pub fn windows(&self) -> &[BackupWindow] {
        &self.windows
    }

    /// How they descend from each other.
    #[doc(hidden)]
    #[must_use]
    pub fn descent(&self) -> &Descent {
        &self.descent
    }

    /// The same with only the generations that have this number.
    #[must_use]
    pub fn only(&self, number: u32) -> Catalog {
        Catalog::new(self.descent.clone(), Some(number))
    }

    /// The file with the newest entry.
    #[must_use]
    pub fn last_file(&self) -> Option<File> {
        let head = heads(&self.descent, self.only).pop()?;
        let files = self.descent.full_backups(head).into_iter();
        files
            .chain(self.descent.last_log(head))
            .max_by_key(|file| file.end)
    }

    /// Whether the newest entry is in a window.
    #[must_use]
    pub fn is_unbroken_at_its_end(&self) -> bool {
        self.windows
            .last()
            .map(|it| (it.head().number, it.last().index))
            == self
                .last_file()
                .map(|it| (it.generation.number, it.end.index))
    }

    /// Plans with the line that has the moment.
    ///
    /// # Errors
    /// [`Error::Moment`], which says what can be restored instead.
    pub fn plan(&self, target: Target) -> Result<RestorePlan, Error> {
        let selector = LineSelector {
            generation: self.only,
            ..LineSelector::default()
        };
        let descent = &self.descent;
        let explain = |it| Error::Moment(descent.explain(it, target, &|_| None).to_string());
        let head = descent.choose(&selector, target).map_err(explain)?;
        descent.plan(
            head,
            target,
            &descent.full_backups(head),
            &descent.listed_logs(head),
        )
    }
}

fn heads(descent: &Descent, only: Option<u32>) -> Vec<Generation> {
    let mut heads = descent.heads();
    heads.retain(|head| only.is_none_or(|number| head.number == number));
    heads
}
