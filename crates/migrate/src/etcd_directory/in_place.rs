//! Converts the directory of one stopped etcd while the rest of its cluster may go on.
//!
//! To raft this is a restart. So nothing may change that the others can see: no lease is made up, no
//! entry is added, and no copy of the log stays that could run again.

use ferrod_config::check_peer_release;
use ferrod_datadir::{Directories, layout};
use ferrod_gotext::format_size;
use ferrod_mvcc::Bucket;
use ferrod_raftlog::{ConfState, Identity, LogIndex};
use ferrod_snapshot::EtcdDatabase;
use ferrod_store::{Member, MinorVersion};

use super::{State, etcd_log, membership};
use crate::error::Error;
use crate::exchange::{self, ConversionProgress, ConversionStep, Exchange};
use crate::import;

const CLUSTER_VERSION: &[u8] = b"clusterVersion";

/// A stopped member of etcd 3.6 or 3.7. Its files have only been read, and etcd cannot start while
/// this value exists.
pub struct EtcdMember {
    dirs: Directories,
    database: EtcdDatabase,
    state: State,
    conf: ConfState,
    version: MinorVersion,
}

impl EtcdMember {
    /// Reads everything but the keys.
    ///
    /// # Errors
    /// If etcd runs, its files are damaged, or its cluster has another version.
    pub fn read(dirs: &Directories) -> Result<EtcdMember, Error> {
        let (member_dir, wal_dir) = (dirs.member_dir(), dirs.wal_dir());
        let mut database = import::open_database(&layout::etcd_database(&member_dir))?;
        let version = cluster_version(&database, dirs)?;
        if ferrod_datadir::is_initialized(dirs)? {
            return Err(Error::Unsupported(format!(
                "{} has a log of ferrod: each member needs a --wal-dir of its own",
                wal_dir.display()
            )));
        }
        let log = etcd_log::read(&wal_dir, LogIndex(database.applied().0))?;
        let state = State::new(&database, log)?;
        let snap_dir = layout::etcd_snap_dir(&member_dir);
        let conf = membership::settle(&mut database, &snap_dir, &wal_dir)?;
        Ok(EtcdMember {
            dirs: dirs.clone(),
            database,
            state,
            conf,
            version,
        })
    }

    /// The ids of the cluster and the member.
    #[must_use]
    pub fn identity(&self) -> Identity {
        self.state.identity
    }

    /// The version of the cluster.
    #[must_use]
    pub fn cluster_version(&self) -> MinorVersion {
        self.version
    }

    /// Whether authentication is enabled.
    #[must_use]
    pub fn has_auth(&self) -> bool {
        self.database.is_auth_enabled()
    }

    /// The other members.
    #[must_use]
    pub fn peers(&self) -> Vec<Member> {
        let rows = self.database.rows(Bucket::Members);
        let members = rows.filter_map(|(_, row)| serde_json::from_slice::<Member>(row).ok());
        let is_other = |member: &Member| member.id != self.state.identity.member;
        members.filter(is_other).collect()
    }

    /// Turns the directory into one of ferrod. `quota` is the limit of the new database, which would
    /// stop the writes of the whole cluster.
    ///
    /// # Errors
    /// [`Error`]. etcd can still start on the directory then, unless the disk has failed while files
    /// were moved: see [`resume`](crate::resume).
    pub fn convert(
        self,
        quota: Option<u64>,
        progress: ConversionProgress<'_>,
    ) -> Result<(), Error> {
        let EtcdMember {
            dirs,
            mut database,
            state,
            conf,
            ..
        } = self;
        let _lock = exchange::lock(&dirs)?;
        if !ferrod_datadir::is_etcds(&dirs)? {
            return Err(Error::AlreadyMigrated(dirs.data_dir));
        }
        let log_bytes = state.entries.iter().map(|entry| entry.payload.len() as u64);
        let bytes = [database.size(), log_bytes.sum()];
        Exchange::run(&dirs, bytes, progress, |new, progress| {
            let mut copied = |bytes, total| progress(ConversionStep::Copied { bytes, total });
            let member_dir = new.member();
            super::begin_at_etcds_level(&mut database, &member_dir)?;
            state.mark_if_restored(&database, &member_dir)?;
            let used =
                import::import_exactly(&mut database, &member_dir, state.applied(), &mut copied)?;
            check_quota(used, quota)?;
            state.write_log(&new.log(), conf)
        })
    }
}

/// Refuses a version with which ferrod cannot be a member.
fn cluster_version(database: &EtcdDatabase, dirs: &Directories) -> Result<MinorVersion, Error> {
    let version = stored_version(database);
    let dir = dirs.data_dir.display();
    let all_at_once =
        format!("stop all members and run `ferroctl migrate --data-dir {dir}` on each");
    // Until all members have answered the first leader, the version is 3.0.
    let Some(version) = version.filter(|version| version.to_string() != "3.0") else {
        return Err(Error::NeedsEtcd(format!(
            "its cluster has not agreed on a version yet: start etcd on all members once more, or {all_at_once}"
        )));
    };
    // The files do not say which patch release has written them.
    match check_peer_release(&format!("{version}.{}", u32::MAX), false) {
        Ok(_) => Ok(version),
        Err(_) if version < MinorVersion::FIRST => Err(Error::NeedsEtcd(format!(
            "its cluster has version {version}, and only members of 3.6 and 3.7 can change to ferrod one at a time: first upgrade \
             the cluster to the newest etcd 3.6, or {all_at_once}"
        ))),
        Err(_) => Err(Error::NeedsEtcd(format!(
            "its cluster has version {version}, which is newer than this ferrod: first downgrade the cluster to etcd 3.7"
        ))),
    }
}

pub(super) fn stored_version(database: &EtcdDatabase) -> Option<MinorVersion> {
    let mut rows = database.rows(Bucket::Cluster);
    let (_, text) = rows.find(|(key, _)| key[..] == *CLUSTER_VERSION)?;
    MinorVersion::parse(std::str::from_utf8(text).ok()?)
}

fn check_quota(used: u64, quota: Option<u64>) -> Result<(), Error> {
    match quota.filter(|quota| used >= *quota) {
        None => Ok(()),
        Some(quota) => Err(Error::Unsupported(format!(
            "its data take {} in ferrod, and the quota is {}, so this member would stop the writes of the whole cluster: raise \
             --quota-backend-bytes, or compact the history in etcd",
            format_size(used),
            format_size(quota)
        ))),
    }
}
