//! Installs a snapshot received from the leader.

use std::cell::RefCell;
use std::sync::Arc;

use ferrod_mvcc::backend::ReadTxn;
use ferrod_mvcc::{Attachment, View};

use super::Store;
use crate::recover::{self, Attachments};
use crate::{Cluster, ClusterLevel, Error};

impl Store {
    /// Replaces the whole state by the received snapshot with this index, and publishes it. The
    /// effect is the same as that of applying all entries up to this index, but their clients get
    /// no responses.
    ///
    /// # Errors
    /// [`Error::Storage`], [`Error::Malformed`]. The member must stop.
    pub fn install(&mut self, applied_index: u64) -> Result<Arc<View>, Error> {
        // Two closures write to it, one after the other.
        let attachments = RefCell::new(Attachments::default());
        let leases = self.leases.clone();
        let mut state = (Cluster::default(), ClusterLevel::FIRST);
        let mut malformed = None;
        let mut visit = |found: Attachment<'_>| attachments.borrow_mut().visit(found);
        let mut small = |read_txn: &dyn ReadTxn| {
            let read = ClusterLevel::stored(read_txn).and_then(|level| {
                let leases = attachments.take().leases(read_txn)?;
                Ok((leases, (recover::cluster(read_txn)?, level)))
            });
            match read {
                Ok((found, known)) => {
                    // As with applied entries, a reader may see leases that are newer than its
                    // view, but never older ones.
                    *leases.write() = found;
                    state = known;
                    Ok(())
                }
                Err(Error::Storage(error)) => Err(error),
                Err(error) => {
                    malformed = Some(error);
                    // Any error ends the installation.
                    Err(ferrod_mvcc::Error::Poisoned)
                }
            }
        };
        let installed = self
            .keyspace
            .install(applied_index, &mut visit, &mut small)
            .map_err(|error| malformed.take().unwrap_or(Error::Storage(error)));
        let view = installed?;
        let (followed_etcd, level) = (self.follows_etcd(), self.level);
        (self.cluster, self.level) = state;
        // The snapshot of an etcd has no level, and that of a ferrod may be from before it has met
        // the etcd.
        if followed_etcd {
            self.adopt_level(level);
        }
        self.cluster_changed = false;
        self.published.publish(self.cluster.clone(), self.level);
        Ok(view)
    }
}
