//! The replicated state: users, roles, and whether authentication is enabled.

mod requester;

#[cfg(test)]
mod tests;

use rpds::RedBlackTreeMapSync;

use crate::key_set::KeySet;
use crate::user::ROOT;
use crate::{AuthInfo, Error, KeyAccess, PasswordHash, Permission, User, UserRole};
pub use requester::Requester;

/// Users, roles, and whether authentication is enabled.
///
/// It changes only by the entries of a log, so it is the same on every member. Cloning is cheap,
/// because the clones share their maps, of which a change copies one path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthState {
    is_enabled: bool,
    revision: u64,
    users: RedBlackTreeMapSync<String, Account>,
    roles: RedBlackTreeMapSync<String, UserRole>,
}

/// A user with the rights that follow from the roles.
#[derive(Debug, PartialEq, Eq)]
struct Account {
    user: User,
    readable: KeySet,
    writable: KeySet,
}

impl Default for AuthState {
    fn default() -> AuthState {
        AuthState::restore(false, AuthState::FIRST_REVISION, [], [])
    }
}

impl AuthState {
    /// The auth revision of a cluster in which users and roles were never changed.
    pub const FIRST_REVISION: u64 = 1;

    /// Creates the state from stored users and roles.
    #[must_use]
    pub fn restore(
        is_enabled: bool,
        revision: u64,
        users: impl IntoIterator<Item = (String, User)>,
        roles: impl IntoIterator<Item = (String, UserRole)>,
    ) -> AuthState {
        let mut state = AuthState {
            is_enabled,
            revision,
            users: RedBlackTreeMapSync::default(),
            roles: roles.into_iter().collect(),
        };
        for (name, user) in users {
            state.put_user(name, user);
        }
        state
    }

    /// Whether requests need a user.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// The number of changes of users and roles.
    #[must_use]
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The user with this name.
    #[must_use]
    pub fn user(&self, name: &str) -> Option<&User> {
        self.users.get(name).map(|account| &account.user)
    }

    /// The names of all users, in order.
    pub fn user_names(&self) -> impl Iterator<Item = &str> {
        self.users.keys().map(String::as_str)
    }

    /// The role with this name.
    #[must_use]
    pub fn role(&self, name: &str) -> Option<&UserRole> {
        self.roles.get(name)
    }

    /// The names of all roles, in order.
    pub fn role_names(&self) -> impl Iterator<Item = &str> {
        self.roles.keys().map(String::as_str)
    }

    /// Enables authentication. Returns whether this is a change, which does not increase the
    /// revision.
    ///
    /// # Errors
    /// [`Error::RootUserMissing`], [`Error::RootRoleMissing`].
    pub fn enable(&mut self) -> Result<bool, Error> {
        if self.is_enabled {
            return Ok(false);
        }
        let root = self.user(ROOT).ok_or(Error::RootUserMissing)?;
        if !root.roles.contains(ROOT) {
            return Err(Error::RootRoleMissing);
        }
        self.is_enabled = true;
        Ok(true)
    }

    /// Disables authentication. Returns whether this is a change.
    pub fn disable(&mut self) -> bool {
        let was_enabled = std::mem::take(&mut self.is_enabled);
        self.revision += u64::from(was_enabled);
        was_enabled
    }

    /// Adds a user without roles. `password` is ignored for a user without one.
    ///
    /// # Errors
    /// [`Error::UserNameEmpty`], [`Error::UserExists`].
    pub fn add_user(
        &mut self,
        name: &str,
        password: Option<PasswordHash>,
        no_password: bool,
    ) -> Result<(), Error> {
        if name.is_empty() {
            return Err(Error::UserNameEmpty);
        }
        if self.users.contains_key(name) {
            return Err(Error::UserExists);
        }
        let user = User {
            password: password.filter(|_| !no_password),
            no_password,
            roles: Default::default(),
        };
        self.change_user(name, user);
        Ok(())
    }

    /// Deletes a user.
    ///
    /// # Errors
    /// [`Error::InvalidManagement`] for `root` while authentication is enabled;
    /// [`Error::UserNotFound`].
    pub fn delete_user(&mut self, name: &str) -> Result<(), Error> {
        if self.is_enabled && name == ROOT {
            return Err(Error::InvalidManagement);
        }
        if !self.users.remove_mut(name) {
            return Err(Error::UserNotFound);
        }
        self.revision += 1;
        Ok(())
    }

    /// Changes the password of a user; `None` locks the user out. A user without a password stays
    /// without one.
    ///
    /// # Errors
    /// [`Error::UserNotFound`].
    pub fn change_password(
        &mut self,
        name: &str,
        password: Option<PasswordHash>,
    ) -> Result<(), Error> {
        let user = self.user(name).ok_or(Error::UserNotFound)?.clone();
        let password = password.filter(|_| !user.no_password);
        self.change_user(name, User { password, ..user });
        Ok(())
    }

    /// Grants a role to a user. Returns whether this is a change.
    ///
    /// # Errors
    /// [`Error::UserNotFound`]; [`Error::RoleNotFound`], except for the role `root`, which need not
    /// exist.
    pub fn grant_role(&mut self, name: &str, role: &str) -> Result<bool, Error> {
        let mut user = self.user(name).ok_or(Error::UserNotFound)?.clone();
        if role != ROOT && !self.roles.contains_key(role) {
            return Err(Error::RoleNotFound);
        }
        let is_new = user.roles.insert(role.to_owned());
        if is_new {
            self.change_user(name, user);
        }
        Ok(is_new)
    }

    /// Revokes a role of a user.
    ///
    /// # Errors
    /// [`Error::InvalidManagement`] for the role `root` of `root` while authentication is enabled;
    /// [`Error::UserNotFound`]; [`Error::RoleNotGranted`].
    pub fn revoke_role(&mut self, name: &str, role: &str) -> Result<(), Error> {
        if self.is_enabled && name == ROOT && role == ROOT {
            return Err(Error::InvalidManagement);
        }
        let mut user = self.user(name).ok_or(Error::UserNotFound)?.clone();
        if !user.roles.remove(role) {
            return Err(Error::RoleNotGranted);
        }
        self.change_user(name, user);
        Ok(())
    }

    /// Adds a role without permissions.
    ///
    /// # Errors
    /// [`Error::RoleNameEmpty`], [`Error::RoleExists`].
    pub fn add_role(&mut self, name: &str) -> Result<(), Error> {
        if name.is_empty() {
            return Err(Error::RoleNameEmpty);
        }
        if self.roles.contains_key(name) {
            return Err(Error::RoleExists);
        }
        self.change_role(name, UserRole::default());
        Ok(())
    }

    /// Deletes a role and revokes it from all users. Returns the names of these users.
    ///
    /// # Errors
    /// [`Error::InvalidManagement`] for `root` while authentication is enabled;
    /// [`Error::RoleNotFound`].
    pub fn delete_role(&mut self, name: &str) -> Result<Vec<String>, Error> {
        if self.is_enabled && name == ROOT {
            return Err(Error::InvalidManagement);
        }
        if !self.roles.remove_mut(name) {
            return Err(Error::RoleNotFound);
        }
        let holders = self.holders(name);
        for (holder, mut user) in holders.clone() {
            user.roles.remove(name);
            self.put_user(holder, user);
        }
        self.revision += 1;
        Ok(holders.into_iter().map(|(holder, _)| holder).collect())
    }

    /// Grants a permission to a role. If the role has one with the same range, its kind is
    /// replaced.
    ///
    /// # Errors
    /// [`Error::InvalidManagement`] for an empty range; [`Error::RoleNotFound`].
    pub fn grant_permission(&mut self, name: &str, permission: Permission) -> Result<(), Error> {
        if !Permission::is_range(&permission.key, &permission.range_end) {
            return Err(Error::InvalidManagement);
        }
        let mut role = self.role(name).ok_or(Error::RoleNotFound)?.clone();
        role.grant(permission);
        self.change_role(name, role);
        Ok(())
    }

    /// Revokes the permissions of a role with exactly this range.
    ///
    /// # Errors
    /// [`Error::RoleNotFound`], [`Error::PermissionNotGranted`].
    pub fn revoke_permission(
        &mut self,
        name: &str,
        key: &[u8],
        range_end: &[u8],
    ) -> Result<(), Error> {
        let mut role = self.role(name).ok_or(Error::RoleNotFound)?.clone();
        if !role.revoke(key, range_end) {
            return Err(Error::PermissionNotGranted);
        }
        self.change_role(name, role);
        Ok(())
    }

    /// Checks that a user may still get the token for which the password was compared at
    /// `revision`.
    ///
    /// # Errors
    /// [`Error::NotEnabled`]; [`Error::OldRevision`] if the password must be compared again,
    /// because users have changed meanwhile.
    pub fn check_login(&self, name: &str, revision: u64) -> Result<(), Error> {
        if !self.is_enabled {
            return Err(Error::NotEnabled);
        }
        if revision != self.revision {
            return Err(Error::OldRevision);
        }
        self.user(name).map(drop).ok_or(Error::AuthenticationFailed)
    }

    /// Checks a login in etcd's form, whose proposer finds out afterwards whether the password has
    /// changed.
    ///
    /// # Errors
    /// [`Error::NotEnabled`], [`Error::AuthenticationFailed`].
    pub fn check_login_as_in_etcd(&self, name: &str) -> Result<(), Error> {
        if !self.is_enabled {
            return Err(Error::NotEnabled);
        }
        let user = self.user(name).filter(|user| !user.no_password);
        user.map(drop).ok_or(Error::AuthenticationFailed)
    }

    /// The user of a request, with the rights of the present roles.
    #[must_use]
    pub fn requester<'s>(&'s self, info: &'s AuthInfo) -> Requester<'s> {
        Requester::new(self, info)
    }

    fn change_user(&mut self, name: &str, user: User) {
        self.put_user(name.to_owned(), user);
        self.revision += 1;
    }

    fn change_role(&mut self, name: &str, role: UserRole) {
        self.roles.insert_mut(name.to_owned(), role);
        for (holder, user) in self.holders(name) {
            self.put_user(holder, user);
        }
        self.revision += 1;
    }

    fn holders(&self, role: &str) -> Vec<(String, User)> {
        let holders = self.users.iter();
        let holders = holders.filter(|(_, account)| account.user.roles.contains(role));
        let copy = |(name, account): (&String, &Account)| (name.clone(), account.user.clone());
        holders.map(copy).collect()
    }

    /// Stores a user with the rights that follow from the present roles.
    fn put_user(&mut self, name: String, user: User) {
        let rights = |access| {
            let roles = user.roles.iter().filter_map(|role| self.roles.get(role));
            KeySet::of(roles.flat_map(|role| &role.permissions), access)
        };
        let account = Account {
            readable: rights(KeyAccess::Read),
            writable: rights(KeyAccess::Write),
            user,
        };
        self.users.insert_mut(name, account);
    }
}
