//! `snapshot`: backups in files.

mod restore;
mod save;
mod source;
mod status;
mod stopped;

pub(super) use restore::run as restore;
pub(super) use save::save;
pub(super) use status::run as status;
