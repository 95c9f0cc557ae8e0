//! What a damaged member can read about its cluster from its own disk and configuration.

use std::path::Path;

use ferrod_config::{Config, MemberUrl};
use ferrod_datadir::DataDir;
use ferrod_env::RealDisk;
use ferrod_mvcc::backend::{Lmdb, LmdbOptions};
use ferrod_node::{ConfChangeKind, Dump, RECOVERY_VOTERS_MIN, Term};
use ferrod_store::Member;
use ferrod_wal::Identity;

/// Whether the cluster has enough voters for a quorum without this one, as far as this member can
/// tell.
pub(super) fn has_peers(config: &Config, dir: &DataDir, backend_is_readable: bool) -> bool {
    let evidence = LocalEvidence::gather(config, dir, backend_is_readable);
    // With a members file, a member that has lost its identity gets a new one.
    let keeps_id = evidence.identity.is_some() || config.members_file.is_none();
    keeps_id
        && evidence
            .voters
            .is_some_and(|voters| voters >= RECOVERY_VOTERS_MIN)
}

/// What this member can read about its cluster from its own disk and configuration.
pub(super) struct LocalEvidence {
    /// The member to which the log belongs.
    pub(super) identity: Option<Identity>,
    /// Number of voters.
    pub(super) voters: Option<usize>,
    /// The highest term in the readable part of the log.
    pub(super) term: Term,
    /// Possible peer URLs of the other members.
    pub(super) urls: Vec<MemberUrl>,
}

impl LocalEvidence {
    /// Reads log, database and flags. The database is only read if `backend_is_readable`.
    pub(super) fn gather(
        config: &Config,
        dir: &DataDir,
        backend_is_readable: bool,
    ) -> LocalEvidence {
        let dump = ferrod_node::dump(&RealDisk, &dir.wal);
        let identity = ferrod_wal::identify(&RealDisk, &dir.wal).ok().flatten();
        let mut members = Vec::new();
        let mut voters = None;
        // LMDB trusts its file, so all pages are checked first.
        if backend_is_readable && dir.backend.exists() && Lmdb::check(&dir.backend).is_ok() {
            members = stored_members(&dir.backend);
            voters = Some(members.iter().filter(|m| !m.is_learner).count());
        }
        let initial = config.initial_cluster().ok();
        let voters = voters
            .filter(|voters| *voters > 0)
            .or_else(|| dump.configuration().map(|conf| conf.voters.len()))
            .or_else(|| initial.as_ref().map(|initial| initial.members.len()));
        members.extend(logged_members(&dump));
        let local = identity.map(|identity| identity.member);
        let others = members.iter().filter(|member| Some(member.id) != local);
        let urls = others.flat_map(|member| &member.peer_urls);
        let mut urls: Vec<_> = urls.filter_map(|url| MemberUrl::parse(url).ok()).collect();
        for member in initial.iter().flat_map(|initial| &initial.members) {
            if initial.as_ref().is_some_and(|i| i.local != member.id) {
                urls.extend(member.peer_urls.iter().cloned());
            }
        }
        urls.sort();
        urls.dedup();
        let hard_state = dump.log.hard_state();
        let last = dump.log.entries().last().map(|entry| entry.term);
        LocalEvidence {
            identity,
            voters,
            term: hard_state.term.max(last.unwrap_or_default()),
            urls,
        }
    }
}

/// The members in a database without damage.
fn stored_members(path: &Path) -> Vec<Member> {
    let stored = Lmdb::open(path, LmdbOptions::for_quota(0))
        .map_err(ferrod_store::Error::Storage)
        .and_then(|lmdb| ferrod_store::stored_members(&lmdb));
    stored
        .map(|members| members.present.into_values().collect())
        .unwrap_or_default()
}

/// The members in the membership changes of the log.
fn logged_members(dump: &Dump) -> Vec<Member> {
    let changes = dump.log.entries().iter().filter_map(|entry| entry.change());
    let present = changes.filter(|change| change.kind != ConfChangeKind::Remove);
    present
        .filter_map(|change| serde_json::from_slice(&change.context).ok())
        .collect()
}
