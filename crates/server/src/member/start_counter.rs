//! Counts a start once, however many attempts it needs to open the member.

use std::sync::Arc;

use ferrod_config::Config;
use ferrod_peer::LocalIncarnation;
use parking_lot::Mutex;

use crate::error::Error;

/// The current start of the member, once it is counted.
#[derive(Default)]
pub(super) struct StartCounter(Mutex<Option<Arc<LocalIncarnation>>>);

impl StartCounter {
    /// Counts this start, unless that was done already. It is the first write of a start, so it comes
    /// after the checks that the data are of a known version.
    ///
    /// # Errors
    /// If the count cannot be read or written.
    pub(super) fn count(&self, config: &Config) -> Result<Arc<LocalIncarnation>, Error> {
        let mut counted = self.0.lock();
        if let Some(incarnation) = &*counted {
            return Ok(incarnation.clone());
        }
        let member = config.member_dir();
        let incarnation = LocalIncarnation::start(&member).map_err(|source| {
            Error::system(format!("count this start in {}", member.display()), source)
        })?;
        Ok(counted.insert(Arc::new(incarnation)).clone())
    }
}
