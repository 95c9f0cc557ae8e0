//! Decides when a directory gets layout 2, and keeps `member/snap/db` a name of the database in use.

use std::path::{Path, PathBuf};
use std::time::Duration;

use ferrod_config::Config;
use ferrod_datadir::internal::{has_layout_2, refresh_link, use_layout_1, use_layout_2};

/// For so long after an upgrade, 0.1.1 can be put back without any preparation.
const ROLLBACK_TIME: Duration = Duration::from_secs(24 * 3600);
const INTERVAL: Duration = Duration::from_secs(1);

/// Makes the change that is due when a member has been opened.
pub(super) fn settle(config: &Config, is_first_start: bool) {
    if config.cluster_level_max.is_some() {
        change(use_layout_1, &config.data_dir);
    } else if is_first_start || has_layout_2(&config.member_dir()) {
        change(use_layout_2, &config.data_dir);
    }
}

/// The task of a member whose level is not held. It also drops the link to a database that was deleted.
pub(super) async fn run(data_dir: PathBuf) {
    let member = ferrod_datadir::layout::member_dir(&data_dir);
    if !has_layout_2(&member) {
        tokio::time::sleep(ROLLBACK_TIME).await;
        let _logged = tokio::task::spawn_blocking(move || change(use_layout_2, &data_dir)).await;
    }
    loop {
        ferrod_env::beat::wait(INTERVAL).await;
        let member = member.clone();
        let _tried_again = tokio::task::spawn_blocking(move || refresh_link(&member)).await;
    }
}

/// A member must serve on a full disk too, and on one without hard links.
fn change(to: fn(&Path) -> std::io::Result<()>, data_dir: &Path) {
    if let Err(error) = to(data_dir) {
        tracing::warn!(%error, "failed to update member/snap/db, so a copy of it is no backup");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_inherited_directory_changes_after_a_day() {
        let dir = tempfile::tempdir().unwrap();
        let member = dir.path().join("member");
        std::fs::create_dir(&member).unwrap();
        tokio::spawn(run(dir.path().to_owned()));
        tokio::time::sleep(ROLLBACK_TIME - INTERVAL).await;
        assert!(!has_layout_2(&member));
        tokio::time::sleep(2 * INTERVAL).await;
        assert!(has_layout_2(&member));
    }
}
