//! Files in the commands that work without a server, with the errors of etcdutl.

use std::ffi::OsStr;
use std::io;
use std::path::Path;

use ferrod_bolt::Error as Unreadable;

use crate::Error;

/// Many file systems have this directory at their root, even when they are new.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

/// The path of a file that must exist. `operation` is what etcdutl does first with the file, and
/// names in its error.
pub(super) fn existing<'w>(operation: &str, word: &'w OsStr) -> Result<&'w Path, Error> {
    let path = Path::new(word);
    std::fs::metadata(path).map_err(|error| system(operation, path, &error))?;
    Ok(path)
}

/// The error for a file that is no readable database.
pub(super) fn unreadable(path: &Path, error: &Unreadable) -> Error {
    match error {
        Unreadable::Io { source, .. } => system("open", path, source),
        Unreadable::InUse => Error::Failed(format!(
            "{} is in use: stop the etcd that has opened it, or save a snapshot from it",
            path.display()
        )),
        _ => Error::Failed(format!("{}: {error}", path.display())),
    }
}

/// An error of the system in the form of Go's.
pub(super) fn system(operation: &str, path: &Path, error: &io::Error) -> Error {
    let reason = match error.kind() {
        io::ErrorKind::NotFound => "no such file or directory".to_owned(),
        io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        io::ErrorKind::StorageFull => "no space left on device".to_owned(),
        _ => error.to_string(),
    };
    Error::Failed(format!("{operation} {}: {reason}", path.display()))
}
