//! The backup of one cluster.

use ferrod_archive::Archive;
use ferrod_archive::internal::LineSelector;

/// The files to rebuild a moment from.
#[derive(Debug, Clone)]
pub struct ClusterBackup {
    pub(crate) archive: Archive,
    pub(crate) cluster: u64,
    /// Otherwise a standby goes on with the cluster that takes the place of this one.
    pub(crate) is_named: bool,
    pub(crate) selector: LineSelector,
}

impl ClusterBackup {
    /// The files of a cluster, or only those of its generation with this number.
    #[must_use]
    pub fn new(archive: Archive, cluster: u64, generation: Option<u32>) -> ClusterBackup {
        let selector = LineSelector {
            generation,
            ..LineSelector::default()
        };
        ClusterBackup::of_line(archive, cluster, true, selector)
    }

    /// The files of one line of a cluster.
    #[doc(hidden)]
    #[must_use]
    pub fn of_line(
        archive: Archive,
        cluster: u64,
        is_named: bool,
        selector: LineSelector,
    ) -> ClusterBackup {
        ClusterBackup {
            archive,
            cluster,
            is_named,
            selector,
        }
    }
}
