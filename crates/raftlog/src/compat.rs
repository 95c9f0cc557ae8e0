//! Names that earlier releases had. Programs that use them still compile, with a warning that gives
//! the current name.

use std::path::Path;
use std::sync::Arc;

use ferrod_wal::Disk;

use crate::{
    ConfChange, ConfState, DurableLog, Error, ForceNewClusterStats, Identity, RecoveredLog,
    StartingPoint, Term, WalOptions,
};

impl DurableLog {
    #[deprecated(note = "use `recreate`")]
    #[doc(hidden)]
    pub fn begin_again(
        disk: Arc<dyn Disk>,
        dir: &Path,
        options: WalOptions,
        identity: Identity,
        term: Term,
    ) -> Result<DurableLog, Error> {
        DurableLog::recreate(disk, dir, options, identity, term)
    }

    #[deprecated(note = "use `force_new_cluster`")]
    #[doc(hidden)]
    pub fn disown(
        &mut self,
        recovered: &mut RecoveredLog,
        from: &StartingPoint,
        decide: impl FnOnce(&ConfState) -> Vec<ConfChange>,
    ) -> Result<ForceNewClusterStats, Error> {
        self.force_new_cluster(recovered, from, decide)
    }
}
