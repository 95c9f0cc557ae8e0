//! Membership changes: whether they are allowed, and how they are stored.

use ferrod_mvcc::backend::Bucket;
use ferrod_proto::ApiError;

use super::Store;
use crate::conf_state::{CONF_STATE, StoredConfState};
use crate::{Error, Member};

/// A membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberChange {
    /// Adds a voter, or a learner without checking the number of learners.
    Add(Member),
    /// Adds a learner, unless there are already this many. The limit is a setting of the member
    /// that proposes the change. It is part of the entry, because all members must decide alike.
    AddLearner(Member, usize),
    /// Makes a learner a voter.
    Promote(u64),
    /// Removes a member for good.
    Remove(u64),
    /// Changes the peer URLs only.
    Update(Member),
}

impl Store {
    /// The configuration stored with the last applied entry; empty in a new store.
    ///
    /// # Errors
    /// [`Error::Malformed`], [`Error::Storage`].
    pub fn conf_state(&mut self) -> Result<StoredConfState, Error> {
        let row = self
            .keyspace
            .get_row(Bucket::Meta, CONF_STATE)
            .map_err(Error::Storage)?;
        row.map_or_else(
            || Ok(StoredConfState::default()),
            |row| StoredConfState::read(&row),
        )
    }

    /// Checks whether a change is allowed in the current state.
    ///
    /// # Errors
    /// The API error for the client.
    pub fn check_member_change(&self, change: &MemberChange) -> Result<(), ApiError> {
        let members = &self.cluster.members;
        let taken_by_another = |id: u64, urls: &[String]| {
            members
                .present
                .values()
                .any(|other| other.id != id && other.peer_urls.iter().any(|url| urls.contains(url)))
        };
        let (MemberChange::Add(Member { id, .. })
        | MemberChange::AddLearner(Member { id, .. }, _)
        | MemberChange::Promote(id)
        | MemberChange::Remove(id)
        | MemberChange::Update(Member { id, .. })) = change;
        if members.removed.contains(id) {
            return Err(ApiError::MemberNotFound);
        }
        let known = members.present.get(id);
        let learners = || members.present.values().filter(|m| m.is_learner).count();
        match (change, known) {
            (MemberChange::Add(_) | MemberChange::AddLearner(..), Some(_)) => {
                Err(ApiError::MemberExists)
            }
            (MemberChange::Add(member) | MemberChange::AddLearner(member, _), None)
                if taken_by_another(*id, &member.peer_urls) =>
            {
                Err(ApiError::PeerUrlsExist)
            }
            (MemberChange::AddLearner(_, max), None) if learners() >= *max => {
                Err(ApiError::TooManyLearners)
            }
            (MemberChange::Add(_) | MemberChange::AddLearner(..), None) => Ok(()),
            (_, None) => Err(ApiError::MemberNotFound),
            (MemberChange::Promote(_), Some(member)) if !member.is_learner => {
                Err(ApiError::NotLearner)
            }
            (MemberChange::Update(member), Some(_)) if taken_by_another(*id, &member.peer_urls) => {
                Err(ApiError::PeerUrlsExist)
            }
            _ => Ok(()),
        }
    }

    /// Stores an allowed change together with the resulting configuration. Both become durable with
    /// the applied index, in one step.
    ///
    /// # Errors
    /// [`Error::Malformed`] if a member has no JSON form.
    pub fn apply_member_change(
        &mut self,
        change: MemberChange,
        conf_state: &StoredConfState,
    ) -> Result<(), Error> {
        match change {
            MemberChange::Add(member) => self.put_member(member)?,
            MemberChange::AddLearner(member, _) => self.put_member(Member {
                is_learner: true,
                ..member
            })?,
            MemberChange::Promote(id) => {
                if let Some(member) = self.cluster.members.present.get(&id).cloned() {
                    self.put_member(Member {
                        is_learner: false,
                        ..member
                    })?;
                }
            }
            MemberChange::Update(Member { id, peer_urls, .. }) => {
                if let Some(member) = self.cluster.members.present.get(&id).cloned() {
                    self.put_member(Member {
                        peer_urls,
                        ..member
                    })?;
                }
            }
            MemberChange::Remove(id) => {
                self.cluster.members.present.remove(&id);
                self.cluster.members.removed.insert(id);
                self.keyspace
                    .delete_row(Bucket::Members, &Member::row_key(id));
                let value = bytes::Bytes::from_static(b"removed");
                self.keyspace
                    .put_row(Bucket::MembersRemoved, &Member::row_key(id), value);
            }
        }
        self.cluster_changed = true;
        let row = serde_json::to_vec(conf_state).map_err(|e| Error::Malformed {
            what: "configuration".into(),
            reason: e.to_string(),
        })?;
        self.put_meta(CONF_STATE, row.into());
        Ok(())
    }

    pub(super) fn put_member(&mut self, member: Member) -> Result<(), Error> {
        let row = serde_json::to_vec(&member).map_err(|e| Error::Malformed {
            what: format!("member {:x}", member.id),
            reason: e.to_string(),
        })?;
        self.keyspace
            .put_row(Bucket::Members, &Member::row_key(member.id), row.into());
        self.cluster.members.present.insert(member.id, member);
        Ok(())
    }
}
