//! Blocking requests to object storage. They run on a thread of their own, so any thread may make
//! them, and several can be under way.

mod download;
mod upload;

use std::error::Error as _;
use std::sync::{Arc, mpsc};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, future, stream};
use object_store::client::HttpError;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore, ObjectStoreExt as _};
use tokio::runtime::{Builder, Handle};
use tokio::sync::watch;

pub(crate) use upload::Upload;

use crate::access::BucketAccess;
use crate::error::{Cause, Error};
use crate::provider;
use crate::secrets::Secrets;

/// As many as S3 takes in one request.
const REMOVED_AT_ONCE: usize = 1000;

/// The objects below a URL. The thread ends with the last clone.
#[derive(Clone)]
pub(crate) struct Bucket {
    store: Arc<dyn ObjectStore>,
    secrets: Arc<Secrets>,
    runtime: Handle,
    canceled: watch::Sender<bool>,
}

/// A request that is under way.
pub(crate) struct Pending<T>(mpsc::Receiver<Result<T, Error>>);

impl<T> Pending<T> {
    pub(crate) fn wait(self) -> Result<T, Error> {
        self.0.recv().unwrap_or(Err(Error::Canceled))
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
            let _canceled_or_dropped = runtime.block_on(ended.wait_for(|canceled| *canceled));
            // This drops all requests, which wakes their callers. A file system may hang for good.
            runtime.shutdown_background();
        };
        thread.spawn(run).map_err(no_thread)?;
        Ok(Bucket {
            store,
            secrets: Arc::new(secrets),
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

    pub(crate) fn get(&self, name: &str) -> Pending<Bytes> {
        let (store, path) = (self.store.clone(), Path::from(name));
        self.start("read", name, async move {
            store.get(&path).await?.bytes().await
        })
    }

    pub(crate) fn has(&self, name: &str) -> Result<bool, Error> {
        let (store, path) = (self.store.clone(), Path::from(name));
        let head = async move {
            match store.head(&path).await {
                Err(object_store::Error::NotFound { .. }) => Ok(false),
                found => found.map(|_| true),
            }
        };
        self.start("look for", name, head).wait()
    }

    /// The objects in a folder and below it whose names sort after `after`, in any order.
    pub(crate) fn list<T: Send + 'static>(
        &self,
        folder: &str,
        after: Option<&str>,
        parse: fn(&ObjectMeta) -> Option<T>,
    ) -> Result<Vec<T>, Error> {
        let (store, path) = (self.store.clone(), Path::from(folder));
        let after = after.map(Path::from);
        let list = async move {
            let objects = match &after {
                Some(after) => store.list_with_offset(Some(&path), after),
                None => store.list(Some(&path)),
            };
            let parsed = objects.try_filter_map(|object| future::ok(parse(&object)));
            parsed.try_collect().await
        };
        self.start("list", folder, list).wait()
    }

    /// The names of the folders in a folder.
    pub(crate) fn folders(&self, folder: &str) -> Result<Vec<String>, Error> {
        let (store, path) = (self.store.clone(), Path::from(folder));
        let list = async move { store.list_with_delimiter(Some(&path)).await };
        let folders = self.start("list", folder, list).wait()?.common_prefixes;
        let names = folders.iter().filter_map(Path::filename);
        Ok(names.map(str::to_owned).collect())
    }

    /// Removes some objects of a folder, and returns their number. Others may remove them too.
    pub(crate) fn remove(
        &self,
        folder: &str,
        is_chosen: impl Fn(&ObjectMeta) -> bool + Send + 'static,
    ) -> Result<u64, Error> {
        let (store, path) = (self.store.clone(), Path::from(folder));
        let remove = async move {
            let chosen = store
                .list(Some(&path))
                .try_filter(move |object| future::ready(is_chosen(object)));
            let mut steps = chosen
                .map_ok(|object| object.location)
                .chunks(REMOVED_AT_ONCE);
            let mut count = 0;
            while let Some(step) = steps.next().await {
                let mut removed = store.delete_stream(stream::iter(step).boxed());
                while let Some(result) = removed.next().await {
                    match result {
                        Ok(_) => count += 1,
                        Err(object_store::Error::NotFound { .. }) => {}
                        Err(error) => return Err(error),
                    }
                }
            }
            Ok(count)
        };
        self.start("remove old files in", folder, remove).wait()
    }

    fn start<T: Send + 'static>(
        &self,
        verb: &'static str,
        name: &str,
        request: impl Future<Output = object_store::Result<T>> + Send + 'static,
    ) -> Pending<T> {
        let (tell, told) = mpsc::channel();
        let (secrets, name) = (self.secrets.clone(), name.to_owned());
        self.runtime.spawn(async move {
            let result = request.await;
            let _gone = tell.send(result.map_err(|error| explain(verb, &name, &error, &secrets)));
        });
        Pending(told)
    }
}

fn explain(verb: &str, name: &str, error: &object_store::Error, secrets: &Secrets) -> Error {
    if verb == "read" && matches!(error, object_store::Error::NotFound { .. }) {
        return Error::file(name, "is missing");
    }
    let sources = || std::iter::successors(error.source(), |error| (*error).source());
    // The outer errors repeat the inner ones, but not the innermost of a connection.
    let is_unreachable = sources().any(|error| error.is::<HttpError>());
    let innermost = sources().last();
    let reason = secrets.remove_from(&innermost.unwrap_or(error).to_string());
    let is_denied = ["code: 401", "code: 403", "Permission denied"]
        .iter()
        .any(|words| reason.contains(words));
    let (cause, verdict) = match (is_unreachable, is_denied) {
        (true, _) => (Cause::Unreachable, "the bucket cannot be reached"),
        (false, true) => (
            Cause::Denied,
            "access is denied, check the credentials and the clock",
        ),
        (false, false) => (Cause::Refused, "the bucket refuses"),
    };
    let name = if name.is_empty() { "the backups" } else { name };
    Error::Bucket {
        cause,
        text: format!("{verb} {name}: {verdict}: {reason}"),
    }
}
