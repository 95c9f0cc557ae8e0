//! A change of a file or directory, and the rules that decide whether it is possible.

use bytes::Bytes;
use ferrod_proto::mvccpb::KeyValue;

use super::error::{V2Error, V2Fault};
use super::node::V2Action;
use super::options::V2Options;
use super::path_state::{PathState, Place};
use crate::key_path::KeyPath;

/// A change of a file or directory.
#[derive(Debug)]
pub(super) struct V2Change {
    pub(super) path: KeyPath,
    pub(super) action: V2Action,
    pub(super) options: V2Options,
}

/// What a possible change does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum V2Step {
    PutFile,
    PutDirectory,
    DeleteFile,
    DeleteDirectory,
}

impl V2Change {
    /// The change that a PUT request means.
    pub(super) fn put(path: KeyPath, mut options: V2Options) -> V2Change {
        let compares = options.prev_value.is_some() || options.prev_index > 0;
        let action = match options.prev_exist {
            Some(false) => {
                // There is nothing to compare with, and nothing to refresh.
                (options.prev_value, options.prev_index) = (None, 0);
                options.refresh = false;
                V2Action::Create
            }
            _ if compares => V2Action::CompareAndSwap,
            Some(true) => V2Action::Update,
            None => V2Action::Set,
        };
        V2Change {
            path,
            action,
            options,
        }
    }

    /// The change that a DELETE request means.
    pub(super) fn delete(path: KeyPath, mut options: V2Options) -> V2Change {
        (options.ttl, options.refresh) = (None, false);
        let compares = options.prev_value.is_some() || options.prev_index > 0;
        let action = match compares {
            true => V2Action::CompareAndDelete,
            false => V2Action::Delete,
        };
        V2Change {
            path,
            action,
            options,
        }
    }

    /// Whether the change needs an existing file or directory.
    pub(super) fn must_exist(&self) -> bool {
        self.options.refresh || !matches!(self.action, V2Action::Set | V2Action::Create)
    }

    /// The state in which most such changes succeed; `None` if it must be read first.
    pub(super) fn expected_state(&self, revision: i64) -> Option<PathState> {
        let options = &self.options;
        // The lease of a TTL depends on the current lease, and the content of a directory may have
        // to move to the same lease.
        if options.ttl.is_some() || options.recursive || options.dir {
            return None;
        }
        let file = KeyValue {
            value: options.prev_value.clone().unwrap_or_default(),
            mod_revision: options.prev_index,
            ..KeyValue::default()
        };
        let file = self.must_exist().then_some(file);
        Some(PathState::expected(&self.path, file, revision))
    }

    /// Decides whether the change is possible in this state.
    ///
    /// # Errors
    /// The response to the client.
    pub(super) fn check(&self, state: &PathState) -> Result<V2Step, V2Error> {
        let refuse =
            |fault, path: &KeyPath| Err(V2Error::new(fault, path.to_string(), state.revision));
        let target = &state.target;
        if self.path.is_root() {
            return refuse(V2Fault::RootIsReadOnly, &self.path);
        }
        if let Some(file) = state.file_above() {
            return refuse(V2Fault::NotADirectory, &file.path);
        }
        if self.must_exist() && target.shows_file && !target.exists() {
            return refuse(V2Fault::KeyNotFound, &state.first_missing().path);
        }
        if self.action == V2Action::Create && target.exists() {
            return refuse(V2Fault::KeyExists, &self.path);
        }
        let fault = match target.is_directory() {
            true => match self.check_directory(target) {
                Ok(step) => return Ok(step),
                Err(fault) => fault,
            },
            // A file is never replaced by a directory, because its value would be lost.
            false if self.makes_directory() && target.file.is_some() => V2Fault::NotADirectory,
            false => return self.check_file(target, state.revision),
        };
        refuse(fault, &self.path)
    }

    fn makes_directory(&self) -> bool {
        use V2Action::{Create, Set, Update};
        self.options.dir && matches!(self.action, Set | Create | Update)
    }

    fn check_directory(&self, target: &Place) -> Result<V2Step, V2Fault> {
        let options = &self.options;
        match self.action {
            // Only its TTL can change, for which it needs a marker. Another value at this key is
            // not overwritten.
            V2Action::Update if options.value.is_empty() && target.can_be_marked() => {
                Ok(V2Step::PutDirectory)
            }
            V2Action::Delete if options.recursive => Ok(V2Step::DeleteDirectory),
            V2Action::Delete if options.dir => match target.content {
                Some(_) => Err(V2Fault::DirectoryNotEmpty),
                None => Ok(V2Step::DeleteDirectory),
            },
            _ => Err(V2Fault::NotAFile),
        }
    }

    fn check_file(&self, target: &Place, revision: i64) -> Result<V2Step, V2Error> {
        if let Some(file) = &target.file
            && let Some(cause) = self.mismatch(&file.value, file.mod_revision)
        {
            return Err(V2Error::new(V2Fault::CompareFailed, cause, revision));
        }
        Ok(match self.action {
            V2Action::Delete | V2Action::CompareAndDelete => V2Step::DeleteFile,
            _ if self.makes_directory() => V2Step::PutDirectory,
            _ => V2Step::PutFile,
        })
    }

    /// Describes what differs from `prevValue` and `prevIndex`.
    fn mismatch(&self, value: &Bytes, index: i64) -> Option<String> {
        let options = &self.options;
        let mut causes = Vec::new();
        if let Some(wanted) = options
            .prev_value
            .as_ref()
            .filter(|wanted| *wanted != value)
        {
            let text = String::from_utf8_lossy;
            causes.push(format!("[{} != {}]", text(wanted), text(value)));
        }
        if options.prev_index > 0 && options.prev_index != index {
            causes.push(format!("[{} != {index}]", options.prev_index));
        }
        (!causes.is_empty()).then(|| causes.join(" "))
    }
}
