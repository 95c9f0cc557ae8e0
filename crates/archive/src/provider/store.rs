//! Single attempts to write, to a cloud or to a directory.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use object_store::local::LocalFileSystem;
use object_store::multipart::{MultipartStore, PartId};
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{MultipartId, ObjectStore, ObjectStoreExt as _, Result};

use super::directory::StagedFile;

/// The client of a provider.
pub(crate) trait Cloud: ObjectStore + MultipartStore {}

impl<T: ObjectStore + MultipartStore> Cloud for T {}

/// The objects below a URL.
#[derive(Clone)]
pub(crate) enum Store {
    Cloud(Arc<Clients>),
    Directory(Arc<dyn ObjectStore>, PathBuf),
}

/// A bucket with S3's Object Lock demands checksums, and some servers refuse them. So they are sent
/// once the bucket has asked for them.
pub(crate) struct Clients {
    plain: Arc<dyn Cloud>,
    with_checksums: Option<Arc<dyn Cloud>>,
    needs_checksums: AtomicBool,
}

/// An upload in parts that has begun.
#[derive(Clone)]
pub(crate) enum Multipart {
    Cloud {
        clients: Arc<Clients>,
        /// All steps of an upload have checksums, or none.
        client: Arc<dyn Cloud>,
        path: Path,
        id: MultipartId,
    },
    File(Arc<StagedFile>),
}

impl Store {
    pub(super) fn cloud<C: Cloud>(plain: C, with_checksums: Option<C>, prefix: &Path) -> Store {
        let below = |client| Arc::new(PrefixStore::new(client, prefix.clone())) as Arc<dyn Cloud>;
        Store::Cloud(Arc::new(Clients {
            plain: below(plain),
            with_checksums: with_checksums.map(below),
            needs_checksums: AtomicBool::new(false),
        }))
    }

    pub(super) fn directory(dir: PathBuf) -> Result<Store> {
        let files = LocalFileSystem::new()
            .with_fsync(true)
            .with_automatic_cleanup(true);
        let files = PrefixStore::new(files, Path::from_absolute_path(&dir)?);
        Ok(Store::Directory(Arc::new(files), dir))
    }

    /// For reading, listing and removing.
    pub(crate) fn objects(&self) -> Arc<dyn ObjectStore> {
        match self {
            Store::Cloud(clients) => clients.current(),
            Store::Directory(files, _) => files.clone(),
        }
    }

    pub(crate) async fn put(&self, name: &str, content: Bytes) -> Result<()> {
        match self {
            Store::Cloud(clients) => loop {
                let client = clients.current();
                match client.put(&name.into(), content.clone().into()).await {
                    Err(error) if clients.learn_from(&error) => {}
                    outcome => return outcome.map(drop),
                }
            },
            Store::Directory(_, dir) => {
                let (dir, name) = (dir.clone(), name.to_owned());
                let write = move || {
                    let file = StagedFile::create(&dir, &name)?;
                    file.write_at(0, &content)?;
                    file.commit()
                };
                on_disk(write).await
            }
        }
    }

    pub(crate) async fn begin(&self, name: &str) -> Result<Multipart> {
        match self {
            Store::Cloud(clients) => {
                let (client, path) = (clients.current(), Path::from(name));
                Ok(Multipart::Cloud {
                    id: client.create_multipart(&path).await?,
                    clients: clients.clone(),
                    client,
                    path,
                })
            }
            Store::Directory(_, dir) => {
                let (dir, name) = (dir.clone(), name.to_owned());
                let file = on_disk(move || StagedFile::create(&dir, &name)).await?;
                Ok(Multipart::File(Arc::new(file)))
            }
        }
    }
}

impl Clients {
    fn current(&self) -> Arc<dyn Cloud> {
        match &self.with_checksums {
            Some(client) if self.needs_checksums.load(Ordering::Relaxed) => client.clone(),
            _ => self.plain.clone(),
        }
    }

    /// Returns whether this is the first demand for checksums.
    fn learn_from(&self, error: &object_store::Error) -> bool {
        let text = error.to_string().to_ascii_lowercase();
        let demands = ["content-md5", "contentmd5", "object lock"];
        demands.iter().any(|words| text.contains(words))
            && !self.needs_checksums.swap(true, Ordering::Relaxed)
    }
}

impl Multipart {
    pub(crate) async fn put(&self, part_idx: usize, offset: u64, part: Bytes) -> Result<PartId> {
        match self.clone() {
            Multipart::Cloud {
                clients,
                client,
                path,
                id,
            } => {
                let sent = client.put_part(&path, &id, part_idx, part.into()).await;
                sent.inspect_err(|error| _ = clients.learn_from(error))
            }
            Multipart::File(file) => {
                on_disk(move || file.write_at(offset, &part)).await?;
                Ok(PartId {
                    content_id: String::new(),
                })
            }
        }
    }

    pub(crate) async fn complete(&self, parts: Vec<PartId>) -> Result<()> {
        match self.clone() {
            Multipart::Cloud {
                client, path, id, ..
            } => client.complete_multipart(&path, &id, parts).await.map(drop),
            Multipart::File(file) => on_disk(move || file.commit()).await,
        }
    }

    pub(crate) async fn abort(&self) -> Result<()> {
        match self.clone() {
            Multipart::Cloud {
                client, path, id, ..
            } => client.abort_multipart(&path, &id).await,
            Multipart::File(file) => on_disk(move || file.discard()).await,
        }
    }
}

async fn on_disk<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T> {
    let done = tokio::task::spawn_blocking(work).await?;
    done.map_err(|error| object_store::Error::Generic {
        store: "directory",
        source: error.into(),
    })
}
