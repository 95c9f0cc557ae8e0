//! The last valid version of the members file.

use std::sync::Arc;
use std::time::Duration;

use ferrod_config::internal::MembersFile;
use ferrod_replica::internal::autopilot::Listing;
use parking_lot::Mutex;

const READ_INTERVAL: Duration = Duration::from_secs(1);
/// A change counts when it is read again after this time, because an editor may still be writing.
const SETTLE_TIME: Duration = Duration::from_millis(100);

/// Outlasts the runs of a process.
pub(in crate::member) struct CurrentFile {
    valid: Mutex<Arc<MembersFile>>,
    error: Mutex<Option<String>>,
}

impl CurrentFile {
    pub(in crate::member) fn new(file: MembersFile) -> Arc<CurrentFile> {
        Arc::new(CurrentFile {
            valid: Mutex::new(Arc::new(file)),
            error: Mutex::default(),
        })
    }

    pub(super) fn get(&self) -> Arc<MembersFile> {
        self.valid.lock().clone()
    }

    /// What is wrong with the file on disk.
    pub(super) fn error(&self) -> Option<String> {
        self.error.lock().clone()
    }

    pub(super) fn listing(&self) -> Listing {
        let file = self.get();
        let members = file
            .members
            .iter()
            .map(|(name, url)| (name.clone(), url.to_string()));
        Listing {
            digest: file.digest(),
            voters: file.voters,
            replace_after: file.replace_after,
            avoid_leader: file.avoid_leader.clone(),
            paused: file.paused,
            members: members.collect(),
        }
    }

    /// Reads the file again and again by its path, since Kubernetes exchanges a link to update it.
    pub(in crate::member) async fn follow(self: Arc<Self>) {
        let mut taken = None;
        loop {
            ferrod_env::beat::wait(READ_INTERVAL).await;
            let read = self.read().await;
            if taken.as_ref() == Some(&read) {
                continue;
            }
            tokio::time::sleep(SETTLE_TIME).await;
            if self.read().await == read {
                self.take(read.clone());
                taken = Some(read);
            }
        }
    }

    async fn read(&self) -> Result<MembersFile, String> {
        let file = self.get();
        let read = move || MembersFile::parse(&file.path, std::fs::read(&file.path));
        tokio::task::spawn_blocking(read)
            .await
            .map_err(|error| error.to_string())?
    }

    fn take(&self, read: Result<MembersFile, String>) {
        *self.error.lock() = read.as_ref().err().cloned();
        match read {
            Ok(file) => {
                tracing::info!(
                    voters = file.voters,
                    members = file.to_initial_cluster(),
                    paused = file.paused,
                    digest = format!("{:016x}", file.digest()),
                    "read the members file"
                );
                *self.valid.lock() = Arc::new(file);
            }
            Err(error) => tracing::error!(
                error,
                "the members file is invalid; keeping the last valid one"
            ),
        }
    }
}
