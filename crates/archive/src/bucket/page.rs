//! The beginning of a list.

use object_store::ObjectMeta;

use super::Bucket;
use crate::error::Error;

/// As many as S3 gives for one request.
const PAGE_OBJECTS: usize = 1000;

impl Bucket {
    /// As [`Bucket::list`], but only the first page. Also returns whether that is all. A server that
    /// does not sort its lists must be read to the end.
    pub(crate) fn page<T: Send + 'static>(
        &self,
        folder: &str,
        after: Option<&str>,
        parse: fn(&ObjectMeta) -> Option<T>,
    ) -> Result<(Vec<T>, bool), Error> {
        let mut listing = self.listing(folder, after);
        let page = async move {
            let (mut found, mut last, mut is_sorted) = (Vec::new(), None, true);
            while let Some(object) = listing.next().await? {
                found.extend(parse(&object));
                is_sorted &= last.as_ref() < Some(&object.location);
                last = Some(object.location);
                if is_sorted && found.len() == PAGE_OBJECTS {
                    return Ok((found, false));
                }
            }
            Ok((found, true))
        };
        self.start(page).wait()
    }
}
