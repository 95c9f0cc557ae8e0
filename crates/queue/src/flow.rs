//! Whose a request is.

use std::sync::Arc;

/// A caller or a prefix.
pub(crate) type Name = Arc<[u8]>;

/// The requests of one caller for one prefix. Cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flow(Arc<(Name, Name)>);

impl Flow {
    /// The queue only compares these names.
    pub fn new(caller: &[u8], prefix: &[u8]) -> Flow {
        Flow(Arc::new((caller.into(), prefix.into())))
    }

    pub(crate) fn caller(&self) -> &Name {
        &self.0.0
    }

    pub(crate) fn prefix(&self) -> &Name {
        &self.0.1
    }
}
