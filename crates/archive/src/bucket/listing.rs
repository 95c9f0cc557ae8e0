//! A list of objects that continues after a failed page.

use std::sync::Arc;

use futures_util::TryStreamExt as _;
use futures_util::stream::BoxStream;
use object_store::path::Path;
use object_store::{ObjectMeta, ObjectStore};

use super::Bucket;
use super::retry::Request;
use crate::error::Error;

/// The objects in a folder and below it. Pages are requested when they are needed.
pub(super) struct Listing {
    store: Arc<dyn ObjectStore>,
    request: Request,
    folder: Path,
    objects: Option<BoxStream<'static, object_store::Result<ObjectMeta>>>,
    /// Where `objects` begins.
    after: Option<Path>,
    /// The last name that was returned, or `after`.
    last: Option<Path>,
    /// A list in another order cannot be continued.
    is_sorted: bool,
}

impl Bucket {
    pub(super) fn listing(&self, folder: &str, after: Option<&str>) -> Listing {
        Listing {
            store: self.store.objects(),
            request: self.request("list", folder),
            folder: folder.into(),
            objects: None,
            after: after.map(Path::from),
            last: after.map(Path::from),
            is_sorted: true,
        }
    }
}

impl Listing {
    /// Must not be called again after `None` or an error.
    pub(super) async fn next(&mut self) -> Result<Option<ObjectMeta>, Error> {
        loop {
            let objects = self.objects.get_or_insert_with(|| match &self.after {
                Some(after) => self.store.list_with_offset(Some(&self.folder), after),
                None => self.store.list(Some(&self.folder)),
            });
            match self.request.attempt(objects.try_next()).await {
                Ok(None) => return Ok(None),
                // Not every server knows where to begin a list.
                Ok(Some(object)) if Some(&object.location) <= self.after.as_ref() => {}
                Ok(Some(object)) => {
                    self.is_sorted &= Some(&object.location) > self.last.as_ref();
                    self.last = Some(object.location.clone());
                    return Ok(Some(object));
                }
                Err(failure) if self.is_sorted => {
                    (self.objects, self.after) = (None, self.last.clone());
                    self.request.pause_after(&failure).await?;
                }
                Err(failure) => return Err(self.request.explain(&failure)),
            }
        }
    }
}
