//! Blocking requests to object storage. They run on a thread of their own, so any thread may make
//! them, and several can be under way.
//!
//! Each part and each page of a list is repeated by itself: `retry.rs` does that, and `backoff.rs`
//! has the limits.

mod backoff;
mod download;
mod failure;
mod listing;
mod page;
mod retry;
mod upload;

use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};
use tokio::runtime::{Builder, Handle};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use backoff::{LONG_SILENCE, Patience};
use retry::{Request, Retries};
pub(crate) use upload::Upload;

use crate::access::BucketAccess;
use crate::error::Error;
use crate::provider::{self, Store};
use crate::secrets::Secrets;

/// How long a cancellation waits for a request that keeps the bucket clean.
const GRACE: Duration = Duration::from_secs(2);
/// As many as S3 takes in one request.
const REMOVED_AT_ONCE: usize = 1000;

/// The objects below a URL. The thread ends with the last clone.
#[derive(Clone)]
pub(crate) struct Bucket {
    store: Store,
    retries: Arc<Retries>,
    /// A member has other things to look after, and other uses for its memory.
    is_of_member: bool,
    runtime: Handle,
    canceled: watch::Sender<bool>,
}

/// A request that is under way, until this is dropped.
pub(crate) struct Pending<T> {
    outcome: mpsc::Receiver<Result<T, Error>>,
    _task: Task,
}

impl<T> Pending<T> {
    pub(crate) fn wait(self) -> Result<T, Error> {
        self.outcome.recv().unwrap_or(Err(Error::Canceled))
    }
}

/// Ends a task when it is dropped.
struct Task(AbortHandle);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Bucket {
    pub(crate) fn open(access: &BucketAccess, creates: bool) -> Result<Bucket, Error> {
        let secrets = Secrets::of(&access.variables);
        let store = provider::connect(access, creates)
            .map_err(|error| Error::Settings(secrets.remove_from(&error.to_string())))?;
        let no_thread = |error| Error::Settings(format!("start a thread: {error}"));
        let (canceled, mut ended) = watch::channel(false);
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(no_thread)?;
        let handle = runtime.handle().clone();
        let thread = std::thread::Builder::new().name("bucket".to_owned());
        let run = move || {
            let _all_dropped = runtime.block_on(ended.wait_for(|_| false));
            // This drops all requests, which wakes their callers. A file system may hang for good.
            runtime.shutdown_background();
        };
        thread.spawn(run).map_err(no_thread)?;
        Ok(Bucket {
            retries: Retries::new(secrets, matches!(store, Store::Cloud(_))),
            store,
            is_of_member: creates,
            runtime: handle,
            canceled,
        })
    }

    /// Fails all requests, now and later.
    pub(crate) fn cancel(&self) {
        self.canceled.send_replace(true);
    }

    pub(crate) fn is_canceled(&self) -> bool {
        *self.canceled.borrow()
    }

    pub(crate) fn hurry(&self) {
        self.retries.hurry();
    }

    pub(crate) fn on_trouble(&self, observer: impl Fn(Option<&Error>) + Send + Sync + 'static) {
        self.retries.observer.get_or_init(|| Box::new(observer));
    }

    pub(crate) fn get(&self, name: &str, is_listed: bool) -> Pending<Bytes> {
        let (store, path) = (self.store.objects(), Path::from(name));
        let mut request = self.request("read", name).of_listed(is_listed);
        self.start(async move {
            let get = || async { store.get(&path).await?.bytes().await };
            request.run(get).await
        })
    }

    pub(crate) fn has(&self, name: &str) -> Result<bool, Error> {
        let (store, name) = (self.store.objects(), name.to_owned());
        let mut request = self.request("look for", &name);
        let head = async move { request.run(|| length_of(&*store, &name)).await };
        Ok(self.start(head).wait()?.is_some())
    }

    /// The objects in a folder and below it whose names sort after `after`, in any order.
    pub(crate) fn list<T: Send + 'static>(
        &self,
        folder: &str,
        after: Option<&str>,
        parse: fn(&ObjectMeta) -> Option<T>,
    ) -> Result<Vec<T>, Error> {
        self.fold(folder, after, Vec::new(), move |all, object| {
            all.extend(parse(object))
        })
    }

    /// As [`Bucket::list`], with the memory of one page.
    pub(crate) fn fold<S: Send + 'static>(
        &self,
        folder: &str,
        after: Option<&str>,
        mut state: S,
        mut step: impl FnMut(&mut S, &ObjectMeta) + Send + 'static,
    ) -> Result<S, Error> {
        let mut listing = self.listing(folder, after);
        let fold = async move {
            while let Some(object) = listing.next().await? {
                step(&mut state, &object);
            }
            Ok(state)
        };
        self.start(fold).wait()
    }

    /// The names of the folders in a folder.
    pub(crate) fn folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        let (store, path) = (self.store.objects(), Path::from(folder));
        let mut request = self.request("list", folder);
        let list = async move { request.run(|| store.list_with_delimiter(Some(&path))).await };
        let folders = self.start(list).wait()?.common_prefixes;
        let names = folders.iter().filter_map(Path::filename);
        Ok(names.map(str::to_owned).collect())
    }

    /// Removes some objects of a folder, and returns their number. Others may remove them too.
    pub(crate) fn remove(
        &self,
        folder: &str,
        is_chosen: impl Fn(&ObjectMeta) -> bool + Send + 'static,
    ) -> Result<u64, Error> {
        let (store, mut listing) = (self.store.objects(), self.listing(folder, None));
        let request = self.request("remove old files in", folder);
        let mut request = request.silent_for(LONG_SILENCE);
        let remove = async move {
            let (mut chosen, mut count) = (Vec::new(), 0);
            while let Some(object) = listing.next().await? {
                if is_chosen(&object) {
                    chosen.push(object.location);
                }
                if chosen.len() == REMOVED_AT_ONCE {
                    count += request.run(|| remove_all(&*store, chosen.clone())).await?;
                    chosen.clear();
                }
            }
            Ok(count + request.run(|| remove_all(&*store, chosen.clone())).await?)
        };
        self.start(remove).wait()
    }

    fn request(&self, verb: &'static str, name: &str) -> Request {
        self.retries.request(verb, name, self.patience())
    }

    /// A member tries again by itself.
    fn patience(&self) -> Patience {
        match self.is_of_member {
            true => Patience::Brief,
            false => Patience::Long,
        }
    }

    fn start<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Pending<T> {
        self.start_with_grace(None, work)
    }

    fn start_with_grace<T: Send + 'static>(
        &self,
        grace: Option<Duration>,
        work: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Pending<T> {
        let (tell, outcome) = mpsc::channel();
        let _task = self.spawn(grace, tell, work);
        Pending { outcome, _task }
    }

    /// After a cancellation, the work may go on for the time of `grace`.
    fn spawn<T: Send + 'static>(
        &self,
        grace: Option<Duration>,
        tell: mpsc::Sender<Result<T, Error>>,
        work: impl Future<Output = Result<T, Error>> + Send + 'static,
    ) -> Task {
        let mut canceled = self.canceled.subscribe();
        let ended = async move {
            drop(canceled.wait_for(|canceled| *canceled).await);
            if let Some(grace) = grace {
                tokio::time::sleep(grace).await;
            }
        };
        let task = self.runtime.spawn(async move {
            let outcome = tokio::select! {
                biased;
                () = ended => Err(Error::Canceled),
                outcome = work => outcome,
            };
            let _gone = tell.send(outcome);
        });
        Task(task.abort_handle())
    }
}

async fn length_of(store: &dyn ObjectStore, name: &str) -> object_store::Result<Option<u64>> {
    match store.head(&name.into()).await {
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        found => found.map(|object| Some(object.size)),
    }
}

async fn remove_all(store: &dyn ObjectStore, paths: Vec<Path>) -> object_store::Result<u64> {
    let mut removed = store.delete_stream(stream::iter(paths).map(Ok).boxed());
    let mut count = 0;
    while let Some(result) = removed.next().await {
        match result {
            Ok(_) => count += 1,
            Err(object_store::Error::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(count)
}
