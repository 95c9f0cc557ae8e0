//! The objects of the small server. s3s-fs stores them as files; where it answers otherwise than S3,
//! or too slowly for gigabytes, this module does.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind, Read as _, Seek as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use s3s::dto::{
    AbortMultipartUploadInput, AbortMultipartUploadOutput, CommonPrefix,
    CompleteMultipartUploadInput, CompleteMultipartUploadOutput, CreateMultipartUploadInput,
    CreateMultipartUploadOutput, DeleteObjectInput, DeleteObjectOutput, DeleteObjectsInput,
    DeleteObjectsOutput, DeletedObject, GetObjectInput, GetObjectOutput, HeadObjectInput,
    HeadObjectOutput, ListObjectsV2Input, ListObjectsV2Output, Object, PutObjectInput,
    PutObjectOutput, UploadPartInput, UploadPartOutput,
};
use s3s::{Body, S3, S3Error, S3Request, S3Response, S3Result, s3_error};
use s3s_fs::FileSystem;

use super::multipart::Multipart;
use super::{BUCKET, lock};

/// S3 returns no more keys in one response.
const PAGE_MAX: i32 = 1000;

#[derive(Debug)]
pub(super) struct Objects {
    files: FileSystem,
    /// The folder of the only bucket.
    folder: PathBuf,
    root: PathBuf,
    uploads_begun: AtomicU64,
    pub(super) uploads: Uploads,
    pub(super) listed_only: ListedOnly,
}

/// Keys that are listed, and have no file.
pub(super) type ListedOnly = Arc<Mutex<BTreeSet<String>>>;

/// The unfinished uploads, by their ids.
pub(super) type Uploads = Arc<Mutex<BTreeMap<String, Multipart>>>;

impl Objects {
    pub(super) fn open(root: &Path) -> anyhow::Result<Objects> {
        let folder = root.join(BUCKET);
        std::fs::create_dir_all(&folder)?;
        let files = FileSystem::new(root).map_err(|error| anyhow::anyhow!("{error:?}"))?;
        Ok(Objects {
            files,
            folder,
            root: root.to_owned(),
            uploads_begun: AtomicU64::new(0),
            uploads: Uploads::default(),
            listed_only: ListedOnly::default(),
        })
    }

    /// Removing what is not there succeeds.
    fn remove(&self, key: &str) -> S3Result<()> {
        match std::fs::remove_file(self.path(key)?) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                Err(S3Error::internal_error(error))
            }
            _ => Ok(()),
        }
    }

    fn take_upload(&self, id: &str) -> S3Result<Multipart> {
        let upload = lock(&self.uploads).remove(id);
        upload.ok_or_else(|| s3_error!(NoSuchUpload))
    }

    fn path(&self, key: &str) -> S3Result<PathBuf> {
        match key.split('/').any(|name| matches!(name, "" | "." | "..")) {
            true => Err(s3_error!(InvalidArgument, "no file can have this key")),
            false => Ok(self.folder.join(key)),
        }
    }
}

fn check_bucket(name: &str) -> S3Result<()> {
    match name {
        BUCKET => Ok(()),
        _ => Err(s3_error!(NoSuchBucket, "The bucket does not exist")),
    }
}

#[tonic::async_trait]
impl S3 for Objects {
    async fn list_objects_v2(
        &self,
        request: S3Request<ListObjectsV2Input>,
    ) -> S3Result<S3Response<ListObjectsV2Output>> {
        check_bucket(&request.input.bucket)?;
        let mut objects = Vec::new();
        collect(&self.folder, "", &mut objects).map_err(S3Error::internal_error)?;
        objects.extend(candidates(&lock(&self.listed_only), &request.input));
        Ok(S3Response::new(page(objects, request.input)))
    }

    async fn get_object(
        &self,
        request: S3Request<GetObjectInput>,
    ) -> S3Result<S3Response<GetObjectOutput>> {
        check_bucket(&request.input.bucket)?;
        let path = self.path(&request.input.key)?;
        let file = std::fs::File::open(&path).ok().filter(|_| path.is_file());
        let mut file = file.ok_or_else(|| s3_error!(NoSuchKey))?;
        let metadata = file.metadata().map_err(S3Error::internal_error)?;
        let length = metadata.len();
        let asked = request.input.range.map(|range| range.check(length));
        let asked = asked.transpose()?;
        let range = asked.clone().unwrap_or(0..length);
        let mut body = Vec::with_capacity((range.end - range.start) as usize);
        file.seek(io::SeekFrom::Start(range.start))
            .and_then(|_| file.take(range.end - range.start).read_to_end(&mut body))
            .map_err(S3Error::internal_error)?;
        Ok(S3Response::new(GetObjectOutput {
            content_length: Some(body.len() as i64),
            content_range: asked.map(|r| format!("bytes {}-{}/{length}", r.start, r.end - 1)),
            body: Some(Body::from(body).into()),
            last_modified: metadata.modified().ok().map(Into::into),
            e_tag: Some(format!("\"{length}\"")),
            ..GetObjectOutput::default()
        }))
    }

    async fn head_object(
        &self,
        request: S3Request<HeadObjectInput>,
    ) -> S3Result<S3Response<HeadObjectOutput>> {
        check_bucket(&request.input.bucket)?;
        if !self.path(&request.input.key)?.is_file() {
            return Err(s3_error!(NoSuchKey));
        }
        self.files.head_object(request).await
    }

    async fn put_object(
        &self,
        request: S3Request<PutObjectInput>,
    ) -> S3Result<S3Response<PutObjectOutput>> {
        check_bucket(&request.input.bucket)?;
        let must_be_new = request.headers.contains_key(http::header::IF_NONE_MATCH);
        if must_be_new && self.path(&request.input.key)?.is_file() {
            return Err(s3_error!(PreconditionFailed));
        }
        self.files.put_object(request).await
    }

    async fn delete_object(
        &self,
        request: S3Request<DeleteObjectInput>,
    ) -> S3Result<S3Response<DeleteObjectOutput>> {
        check_bucket(&request.input.bucket)?;
        self.remove(&request.input.key)?;
        Ok(S3Response::new(DeleteObjectOutput::default()))
    }

    async fn delete_objects(
        &self,
        request: S3Request<DeleteObjectsInput>,
    ) -> S3Result<S3Response<DeleteObjectsOutput>> {
        check_bucket(&request.input.bucket)?;
        let mut deleted = Vec::new();
        for object in request.input.delete.objects {
            self.remove(&object.key)?;
            deleted.push(DeletedObject {
                key: Some(object.key),
                ..DeletedObject::default()
            });
        }
        Ok(S3Response::new(DeleteObjectsOutput {
            deleted: Some(deleted),
            ..DeleteObjectsOutput::default()
        }))
    }

    async fn create_multipart_upload(
        &self,
        request: S3Request<CreateMultipartUploadInput>,
    ) -> S3Result<S3Response<CreateMultipartUploadOutput>> {
        check_bucket(&request.input.bucket)?;
        let upload = Multipart::begin(&self.root).map_err(S3Error::internal_error)?;
        let id = self.uploads_begun.fetch_add(1, Ordering::Relaxed);
        lock(&self.uploads).insert(id.to_string(), upload);
        Ok(S3Response::new(CreateMultipartUploadOutput {
            upload_id: Some(id.to_string()),
            ..CreateMultipartUploadOutput::default()
        }))
    }

    async fn upload_part(
        &self,
        request: S3Request<UploadPartInput>,
    ) -> S3Result<S3Response<UploadPartOutput>> {
        let input = request.input;
        let number @ 1..=10_000 = input.part_number else {
            return Err(s3_error!(InvalidArgument));
        };
        let mut body = input.body.map_or_else(Body::empty, Body::from);
        let part = body.store_all_unlimited().await;
        let part = part.map_err(|_| s3_error!(IncompleteBody))?;
        let mut uploads = lock(&self.uploads);
        let upload = uploads.get_mut(&input.upload_id);
        let upload = upload.ok_or_else(|| s3_error!(NoSuchUpload))?;
        let added = upload.add(number as usize, part);
        added.map_err(S3Error::internal_error)?;
        Ok(S3Response::new(UploadPartOutput {
            e_tag: Some(number.to_string()),
            checksum_sha256: input.checksum_sha256,
            ..UploadPartOutput::default()
        }))
    }

    async fn complete_multipart_upload(
        &self,
        request: S3Request<CompleteMultipartUploadInput>,
    ) -> S3Result<S3Response<CompleteMultipartUploadOutput>> {
        let input = request.input;
        let parts = input.multipart_upload.and_then(|upload| upload.parts);
        let tags = parts.into_iter().flatten().filter_map(|part| part.e_tag);
        let upload = self.take_upload(&input.upload_id)?;
        upload.complete(&tags.collect::<Vec<_>>(), &self.path(&input.key)?)?;
        Ok(S3Response::new(CompleteMultipartUploadOutput {
            e_tag: Some(input.upload_id),
            ..CompleteMultipartUploadOutput::default()
        }))
    }

    async fn abort_multipart_upload(
        &self,
        request: S3Request<AbortMultipartUploadInput>,
    ) -> S3Result<S3Response<AbortMultipartUploadOutput>> {
        self.take_upload(&request.input.upload_id)?;
        Ok(S3Response::new(AbortMultipartUploadOutput::default()))
    }
}

/// Adds the files below a folder, whose keys begin with `prefix`.
fn collect(folder: &Path, prefix: &str, objects: &mut Vec<Object>) -> io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let entry = entry?;
        let key = format!("{prefix}{}", entry.file_name().to_string_lossy());
        // A test may have removed it meanwhile.
        let Ok(metadata) = entry.metadata() else {
            continue;
        };
        if metadata.is_dir() {
            collect(&entry.path(), &format!("{key}/"), objects)?;
            continue;
        }
        objects.push(Object {
            key: Some(key),
            last_modified: Some(metadata.modified()?.into()),
            size: Some(metadata.len().cast_signed()),
            ..Object::default()
        });
    }
    Ok(())
}

/// Enough of these keys for a page and its end. Of a folder, one key is enough.
fn candidates(keys: &BTreeSet<String>, input: &ListObjectsV2Input) -> Vec<Object> {
    let prefix = input.prefix.as_deref().unwrap_or_default();
    let after = (input.continuation_token.as_deref()).or(input.start_after.as_deref());
    let mut from = format!("{}\0", after.unwrap_or_default().max(prefix));
    let next = || {
        let key = keys.range(from.clone()..).next()?;
        from = match key.strip_prefix(prefix)?.split_once('/') {
            Some((folder, _)) if input.delimiter.is_some() => {
                format!("{prefix}{folder}/{}", char::MAX)
            }
            _ => format!("{key}\0"),
        };
        Some(Object {
            key: Some(key.clone()),
            last_modified: Some(std::time::UNIX_EPOCH.into()),
            size: Some(1000),
            ..Object::default()
        })
    };
    std::iter::from_fn(next)
        .take(PAGE_MAX as usize + 1)
        .collect()
}

/// The response to a listing. Its token is the last key that it has covered.
fn page(mut objects: Vec<Object>, input: ListObjectsV2Input) -> ListObjectsV2Output {
    objects.sort_by(|a, b| a.key.cmp(&b.key));
    let prefix = input.prefix.as_deref().unwrap_or_default();
    let after = (input.continuation_token.as_deref()).or(input.start_after.as_deref());
    let delimiter = input.delimiter.as_deref().filter(|text| !text.is_empty());
    let limit = input.max_keys.unwrap_or(PAGE_MAX).min(PAGE_MAX);
    let (mut contents, mut folders) = (Vec::new(), Vec::new());
    let (mut count, mut last, mut is_truncated) = (0, None, false);
    for object in objects {
        let key = object.key.clone().unwrap_or_default();
        let Some(rest) = key.strip_prefix(prefix).filter(|_| Some(&*key) > after) else {
            continue;
        };
        let end = delimiter.and_then(|delimiter| Some(rest.find(delimiter)? + delimiter.len()));
        let folder = end.map(|end| CommonPrefix {
            prefix: Some(key[..prefix.len() + end].to_owned()),
        });
        if folder.is_none() || folder.as_ref() != folders.last() {
            if count >= limit {
                is_truncated = true;
                break;
            }
            count += 1;
            match folder {
                Some(folder) => folders.push(folder),
                None => contents.push(object),
            }
        }
        last = Some(key);
    }
    ListObjectsV2Output {
        name: Some(input.bucket),
        prefix: input.prefix,
        delimiter: input.delimiter,
        max_keys: Some(limit),
        key_count: Some(count),
        contents: Some(contents),
        common_prefixes: Some(folders),
        is_truncated: Some(is_truncated),
        next_continuation_token: last.filter(|_| is_truncated),
        ..ListObjectsV2Output::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All pages of a listing, with two names on each.
    fn pages(prefix: &str, delimiter: &str, start_after: Option<&str>) -> Vec<String> {
        let keys = ["b/1", "a/x/2", "a/x/1", "a-", "a/1", "a/y/1", "a/z", "ab"];
        let object = |key: &str| Object {
            key: Some(key.to_owned()),
            ..Object::default()
        };
        let (mut pages, mut token) = (Vec::new(), None);
        loop {
            let input = ListObjectsV2Input::builder()
                .bucket(BUCKET.to_owned())
                .prefix(Some(prefix.to_owned()))
                .delimiter(Some(delimiter.to_owned()))
                .start_after(start_after.map(str::to_owned))
                .continuation_token(token)
                .max_keys(Some(2));
            let output = page(keys.map(object).into(), input.build().unwrap());
            let keys = output.contents.unwrap().into_iter().map(|o| o.key);
            let folders = output.common_prefixes.unwrap().into_iter();
            let names = keys.chain(folders.map(|folder| folder.prefix)).flatten();
            pages.push(names.collect::<Vec<_>>().join(" "));
            token = output.next_continuation_token;
            if token.is_none() {
                return pages;
            }
        }
    }

    #[test]
    fn listings_are_those_of_s3() {
        assert_eq!(pages("a/", "", None), ["a/1 a/x/1", "a/x/2 a/y/1", "a/z"]);
        assert_eq!(pages("a/", "/", None), ["a/1 a/x/", "a/z a/y/"]);
        assert_eq!(pages("a", "/", None), ["a- a/", "ab"]);
        assert_eq!(pages("a/", "", Some("a/x/1")), ["a/x/2 a/y/1", "a/z"]);
        assert_eq!(pages("c", "/", None), [""]);
    }
}
