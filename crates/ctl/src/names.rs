//! The names under which the program can be started.

/// The program name under which commands are available that etcdctl does not have.
pub(crate) const FERROCTL: &str = "ferroctl";
pub(crate) const ETCDUTL: &str = "etcdutl";
pub(crate) const ETCDCTL: &str = "etcdctl";
