//! Remembers for a day which members were replaced, so that the repair does not hide its cause.
//!
//! Each member notes what it sees in `member/replaced`, a JSON list, because the next to lose its data may
//! be the leader.

use std::path::PathBuf;

use ferrod_datadir::{Contents, StateFile, layout};
use ferrod_engine::Engine;
use ferrod_node::MemberId;
use serde::{Deserialize, Serialize};

const FILE: StateFile = StateFile::named(layout::REPLACED);
const DAY_SECONDS: u64 = 86_400;

#[derive(Clone, Serialize, Deserialize)]
struct Replacement {
    id: u64,
    name: String,
    /// In seconds since 1970.
    time: i64,
}

pub(super) struct Replacements {
    dir: PathBuf,
    recent: Vec<Replacement>,
}

impl Replacements {
    pub(super) fn read(dir: PathBuf) -> Replacements {
        let recent = match FILE.read(&dir) {
            Ok(Contents::Valid(recent)) => recent,
            _ => Vec::new(),
        };
        Replacements { dir, recent }
    }

    /// Adds these, and shows those of the last day.
    pub(super) async fn update(&mut self, engine: &Engine, replaced: Vec<(MemberId, String)>) {
        let (time, is_news) = (engine.unix_seconds(), !replaced.is_empty());
        self.recent
            .retain(|it| it.time.abs_diff(time) < DAY_SECONDS);
        self.recent
            .extend(replaced.into_iter().map(|(id, name)| Replacement {
                id: id.0,
                name,
                time,
            }));
        let shown = self
            .recent
            .iter()
            .map(|it| (MemberId(it.id).to_string(), it.name.clone()));
        engine.metrics.autopilot.show_replaced(shown.collect());
        let (dir, recent) = (self.dir.clone(), self.recent.clone());
        if is_news
            && let Ok(Err(error)) =
                tokio::task::spawn_blocking(move || FILE.write(&dir, &recent)).await
        {
            tracing::warn!(%error, "failed to note that a member was replaced");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_1_is_read() {
        let dir = tempfile::tempdir().unwrap();
        let text = concat!(
            "ferrod replaced 1 dfbd025c\n",
            r#"[{"id":7,"name":"m1","time":9}]"#
        );
        std::fs::write(FILE.path(dir.path()), text).unwrap();
        let read = &Replacements::read(dir.path().to_owned()).recent[0];
        assert_eq!((read.id, &*read.name, read.time), (7, "m1", 9));
    }
}
