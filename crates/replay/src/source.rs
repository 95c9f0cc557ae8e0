//! The backup of one cluster.

use ferrod_archive::{Archive, Catalog, Error, RestorePlan, Target};

/// The files to rebuild a moment from.
#[derive(Debug, Clone)]
pub struct ClusterBackup {
    pub(crate) archive: Archive,
    pub(crate) cluster: u64,
    pub(crate) generation: Option<u32>,
}

impl ClusterBackup {
    /// The files of a cluster, or only those of its generation with this number.
    #[must_use]
    pub fn new(archive: Archive, cluster: u64, generation: Option<u32>) -> ClusterBackup {
        ClusterBackup {
            archive,
            cluster,
            generation,
        }
    }

    /// A plan that may lack older full backups, because a list of all files can take minutes.
    pub(crate) fn quick_plan(&self, target: Target) -> Result<RestorePlan, Error> {
        match target {
            Target::Newest => self.plan_in(self.archive.recent_catalog(self.cluster)?, target),
            Target::Revision(_) | Target::Time(_) => self.plan(target),
        }
    }

    pub(crate) fn plan(&self, target: Target) -> Result<RestorePlan, Error> {
        self.plan_in(self.archive.catalog(self.cluster)?, target)
    }

    fn plan_in(&self, catalog: Catalog, target: Target) -> Result<RestorePlan, Error> {
        let Some(number) = self.generation else {
            return catalog.plan(target);
        };
        let catalog = catalog.only(number);
        match catalog.last_file() {
            Some(_) => catalog.plan(target),
            None => Err(Error::Moment(format!(
                "the backup has no generation {number}"
            ))),
        }
    }
}
