//! What other threads do for a hub: they read the history, encode deferred events, and free large
//! structures. All of that can take long, or wait for the disk.

use ferrod_env::background::wait_for_disk;
use ferrod_watch::History as _;

use super::store_history::StoreHistory;
use super::{WatchStreams, has_work};

impl WatchStreams {
    /// Like [`WatchStreams::catch_up`], but another thread reads the history and encodes long
    /// responses.
    pub async fn catch_up_without_blocking(&self) -> bool {
        self.encode_elsewhere().await;
        self.read_elsewhere().await;
        self.step();
        self.with_hub(|hub, _| has_work(hub)).unwrap_or(false)
    }

    async fn encode_elsewhere(&self) -> Option<()> {
        let mut encoding = self.with_hub(|hub, _| hub.next_encoding())??;
        let encoding = self.elsewhere(move |history| {
            encoding.run(history);
            encoding
        });
        let encoding = encoding.await?;
        self.with_hub(|hub, _| hub.on_encoded(encoding))
    }

    async fn read_elsewhere(&self) -> Option<()> {
        let read = self.with_hub(|hub, history| hub.next_history_read(history))??;
        let window = self.elsewhere(move |history| history.read(read)).await?;
        self.with_hub(|hub, history| hub.on_history(read, window, history))
    }

    /// Returns `None` if the hub has ended meanwhile. The next one uses the same ids of streams.
    async fn elsewhere<T: Send + 'static>(
        &self,
        work: impl FnOnce(&StoreHistory) -> T + Send + 'static,
    ) -> Option<T> {
        let past_hubs = self.state.lock().past_hubs;
        let history = StoreHistory::new(self.views.reader());
        let result = wait_for_disk(move || work(&history)).await?;
        if self.state.lock().past_hubs == past_hubs {
            return Some(result);
        }
        dispose(Box::new(result));
        None
    }
}

/// Drops a value on another thread.
pub(super) fn dispose(value: Box<dyn Send>) {
    // The work begins without being awaited.
    drop(wait_for_disk(|| drop(value)));
}
