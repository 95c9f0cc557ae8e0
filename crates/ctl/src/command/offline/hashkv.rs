//! `hashkv`: the hash of the key space in files.

use std::path::Path;
use std::sync::Arc;

use ferrod_mvcc::backend::{Backend, Memory};
use ferrod_mvcc::{EntryId, HashKv, KeySpace, KeySpaceOptions};

use super::{existing, stopped};
use crate::cli::Hashkv;
use crate::error::chain;
use crate::session::Session;
use crate::{Error, help};

/// Prints the hash that `endpoint hashkv` would print: for the data directory of a stopped member,
/// or for a snapshot or another database file of etcd.
///
/// The log of a stopped member may contain newer entries, which do not count. A file is read into
/// memory.
pub(in crate::command) async fn run(
    args: Hashkv,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let [path] = args.words.as_slice() else {
        return Err(Error::Syntax {
            message: format!("accepts 1 arg(s), received {}", args.words.len()),
            usage: help::usage(&session.line.path),
        });
    };
    let style = session.offline_style()?;
    let data_dir = ferrod_datadir::meant_by(Path::new(path));
    let path = match &data_dir {
        Some(data_dir) => data_dir,
        None => existing("stat", path)?,
    };
    let hash = if path.is_dir() {
        let member = stopped::lock(path, session.flags.lock_timeout).await?;
        hash(Arc::new(member.open_backend()?), args.rev)?
    } else {
        hash(Arc::new(read(path, session)?), args.rev)?
    };
    session.show(&hash, &style)
}

/// Copies a database file of etcd.
fn read(path: &Path, session: &mut Session<'_, '_>) -> Result<Memory, Error> {
    let mut database = ferrod_migrate::open_database(path)?;
    ferrod_migrate::verify_if_present(path)?;
    let mut progress = session.terminal.progress("read", database.size());
    let backend = Memory::new();
    // Any index will do, because there is no log.
    let read = database.import(&backend, EntryId { index: 1, term: 1 }, 0, &mut |bytes| {
        progress.set(bytes)
    });
    progress.end();
    read.map_err(|error| Error::Failed(chain(&error)))?;
    Ok(backend)
}

fn hash(backend: Arc<dyn Backend>, revision: i64) -> Result<HashKv, Error> {
    // Reports errors of revisions as etcdutl does.
    let failed = |error: ferrod_mvcc::Error| match error {
        ferrod_mvcc::Error::Compacted | ferrod_mvcc::Error::Future => {
            Error::Failed(format!("mvcc: {error}"))
        }
        error => Error::Failed(chain(&error)),
    };
    let (key_space, _flusher) =
        KeySpace::open(backend, KeySpaceOptions::default(), &mut |_| {}).map_err(failed)?;
    let views = key_space.views();
    let view = views.load();
    views.reader().hash_kv(&view, revision).map_err(failed)
}
