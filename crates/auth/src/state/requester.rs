//! Checks the rights of users.

use super::{Account, AuthState};
use crate::key_set::{KeySet, Ties};
use crate::user::ROOT;
use crate::{AuthInfo, Error, KeyAccess};

/// The user of a request. While authentication is disabled, every request is allowed.
#[derive(Debug, Clone, Copy)]
pub struct Requester<'s> {
    state: &'s AuthState,
    info: &'s AuthInfo,
    /// `None` if there is no such user.
    account: Option<&'s Account>,
    covers: fn(&KeySet, &[u8], &[u8]) -> bool,
}

impl<'s> Requester<'s> {
    pub(super) fn new(state: &'s AuthState, info: &'s AuthInfo) -> Requester<'s> {
        let account = state.is_enabled.then(|| state.users.get(&info.username));
        Requester {
            state,
            info,
            account: account.flatten(),
            covers: KeySet::covers,
        }
    }

    /// Judges a range whose end is before its start as etcd does, which denies some of them
    /// although the user has the permission for their first key.
    #[must_use]
    pub fn as_in_etcd(self) -> Requester<'s> {
        Requester {
            covers: |set, key, end| set.covers_as_in_etcd(key, end, Ties::ByEnd),
            ..self
        }
    }

    /// As [`Requester::as_in_etcd`], for versions up to 3.6, which deny other ones.
    #[must_use]
    pub fn as_in_etcd_3_6(self) -> Requester<'s> {
        Requester {
            covers: |set, key, end| set.covers_as_in_etcd(key, end, Ties::Last),
            ..self
        }
    }

    /// Checks that the request has a user, who may do anything that needs no other right.
    ///
    /// # Errors
    /// [`Error::UserNameEmpty`].
    pub fn check_known(&self) -> Result<(), Error> {
        if self.state.is_enabled && !self.info.is_known() {
            return Err(Error::UserNameEmpty);
        }
        Ok(())
    }

    /// Checks that the user has the role `root`.
    ///
    /// As in etcd, this holds regardless of when the user was recognised.
    ///
    /// # Errors
    /// [`Error::UserNameEmpty`], [`Error::UserNotFound`], [`Error::PermissionDenied`].
    pub fn check_root(&self) -> Result<(), Error> {
        if !self.state.is_enabled {
            return Ok(());
        }
        if self.info.username.is_empty() {
            return Err(Error::UserNameEmpty);
        }
        let account = self.account.ok_or(Error::UserNotFound)?;
        if account.is_root() {
            Ok(())
        } else {
            Err(Error::PermissionDenied)
        }
    }

    /// Checks the access to all keys of a range, see [`Permission`](crate::Permission) for the
    /// meaning of `range_end`.
    ///
    /// # Errors
    /// [`Error::UserNameEmpty`], [`Error::OldRevision`], [`Error::PermissionDenied`].
    pub fn check_keys(&self, access: KeyAccess, key: &[u8], range_end: &[u8]) -> Result<(), Error> {
        self.check_known()?;
        if self.state.is_enabled && self.info.revision < self.state.revision {
            return Err(Error::OldRevision);
        }
        self.check_rights(access, key, range_end)
    }

    /// Checks the access to many keys. `first_from` returns the first of them that is not below a
    /// given key.
    ///
    /// The keys in one range of the user's rights take one step together.
    ///
    /// # Errors
    /// Those of [`Requester::check_keys`].
    pub fn check_each<'k>(
        &self,
        access: KeyAccess,
        first_from: impl Fn(&[u8]) -> Option<&'k [u8]>,
    ) -> Result<(), Error> {
        self.check_each_found(access, first_from)
    }

    /// Like [`Requester::check_each`], with keys of any type.
    ///
    /// # Errors
    /// Those of [`Requester::check_keys`].
    pub fn check_each_found<K: AsRef<[u8]>>(
        &self,
        access: KeyAccess,
        first_from: impl Fn(&[u8]) -> Option<K>,
    ) -> Result<(), Error> {
        let mut next = first_from(b"");
        while let Some(found) = next {
            let key = found.as_ref();
            self.check_keys(access, key, b"")?;
            let account = self.account.filter(|account| !account.is_root());
            let end = account.and_then(|account| account.keys(access).end_of_range_with(key));
            next = end.and_then(|end| first_from(end));
        }
        Ok(())
    }

    /// Like [`Requester::check_keys`], regardless of when the user was recognised. For requests
    /// that are already running, such as watches.
    ///
    /// # Errors
    /// [`Error::PermissionDenied`].
    pub fn check_rights(
        &self,
        access: KeyAccess,
        key: &[u8],
        range_end: &[u8],
    ) -> Result<(), Error> {
        if !self.state.is_enabled {
            return Ok(());
        }
        let account = self.account.ok_or(Error::PermissionDenied)?;
        if account.is_root() || (self.covers)(account.keys(access), key, range_end) {
            Ok(())
        } else {
            Err(Error::PermissionDenied)
        }
    }

    /// Checks after a read that no user or role has changed since the user was recognised. The
    /// right to read may have been revoked before the state that was read.
    ///
    /// # Errors
    /// [`Error::UserNameEmpty`], [`Error::OldRevision`].
    pub fn check_unchanged(&self) -> Result<(), Error> {
        self.check_known()?;
        if self.state.is_enabled && self.info.revision != self.state.revision {
            return Err(Error::OldRevision);
        }
        Ok(())
    }

    /// Whether this is the user with a name.
    #[must_use]
    pub fn is(&self, name: &str) -> bool {
        self.account.is_some() && self.info.username == name
    }

    /// Whether the user has a role.
    #[must_use]
    pub fn has_role(&self, role: &str) -> bool {
        self.account
            .is_some_and(|account| account.user.roles.contains(role))
    }
}

impl Account {
    fn keys(&self, access: KeyAccess) -> &KeySet {
        match access {
            KeyAccess::Read => &self.readable,
            KeyAccess::Write => &self.writable,
        }
    }

    fn is_root(&self) -> bool {
        self.user.roles.contains(ROOT)
    }
}
