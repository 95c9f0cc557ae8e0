//! Random changes of users and roles, compared with a model that asks for each single key.

use std::collections::{BTreeMap, BTreeSet};

use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

use super::*;

const USERS: [&str; 4] = ["root", "ann", "bob", ""];
const ROLES: [&str; 4] = ["root", "r", "s", ""];
const KEYS: [&str; 5] = ["a", "b", "c", "d", ""];
const ENDS: [&str; 7] = ["", "\0", "a", "b", "c", "d", "z"];

/// The rules in etcd's documentation, implemented as simply as possible.
#[derive(Default)]
struct Model {
    is_enabled: bool,
    changes: u64,
    users: BTreeMap<&'static str, BTreeSet<&'static str>>,
    /// Kind, key and end of each permission.
    roles: BTreeMap<&'static str, Vec<(i32, &'static str, &'static str)>>,
}

#[derive(Debug, Clone, Copy)]
enum Change {
    Enable,
    Disable,
    AddUser(&'static str),
    DeleteUser(&'static str),
    NewPassword(&'static str),
    GrantRole(&'static str, &'static str),
    RevokeRole(&'static str, &'static str),
    AddRole(&'static str),
    DeleteRole(&'static str),
    Grant(&'static str, i32, &'static str, &'static str),
    Revoke(&'static str, &'static str, &'static str),
}

fn pick(random: &mut SmallRng, all: &[&'static str]) -> &'static str {
    all[random.random_range(0..all.len())]
}

impl Change {
    fn random(random: &mut SmallRng) -> Change {
        let (user, role) = (pick(random, &USERS), pick(random, &ROLES));
        let (key, end) = (pick(random, &KEYS), pick(random, &ENDS));
        match random.random_range(0..24) {
            0 => Change::Enable,
            1 => Change::Disable,
            2..5 => Change::AddUser(user),
            5 => Change::DeleteUser(user),
            6 => Change::NewPassword(user),
            7..11 => Change::GrantRole(user, role),
            11 => Change::RevokeRole(user, role),
            12..15 => Change::AddRole(role),
            15 => Change::DeleteRole(role),
            16..22 => Change::Grant(role, random.random_range(0..4), key, end),
            _ => Change::Revoke(role, key, end),
        }
    }

    fn apply(self, state: &mut AuthState) -> Result<(), Error> {
        match self {
            Change::Enable => state.enable().map(drop),
            Change::Disable => {
                state.disable();
                Ok(())
            }
            Change::AddUser(user) => state.add_user(user, None, false),
            Change::DeleteUser(user) => state.delete_user(user),
            Change::NewPassword(user) => state.change_password(user, None),
            Change::GrantRole(user, role) => state.grant_role(user, role).map(drop),
            Change::RevokeRole(user, role) => state.revoke_role(user, role),
            Change::AddRole(role) => state.add_role(role),
            Change::DeleteRole(role) => state.delete_role(role).map(drop),
            Change::Grant(role, kind, key, range_end) => {
                let (key, range_end) = (key.into(), range_end.into());
                let permission = Permission {
                    kind,
                    key,
                    range_end,
                };
                state.grant_permission(role, permission)
            }
            Change::Revoke(role, key, end) => {
                state.revoke_permission(role, key.as_bytes(), end.as_bytes())
            }
        }
    }
}

impl Model {
    fn apply(&mut self, change: Change) -> Result<(), Error> {
        let is_new = match change {
            Change::Enable => {
                if !self.is_enabled {
                    let root = self.users.get("root").ok_or(Error::RootUserMissing)?;
                    if !root.contains("root") {
                        return Err(Error::RootRoleMissing);
                    }
                }
                self.is_enabled = true;
                false
            }
            Change::Disable => std::mem::take(&mut self.is_enabled),
            Change::AddUser("") => return Err(Error::UserNameEmpty),
            Change::AddUser(user) if self.users.contains_key(user) => {
                return Err(Error::UserExists);
            }
            Change::AddUser(user) => self.users.insert(user, BTreeSet::new()).is_none(),
            Change::DeleteUser("root") | Change::DeleteRole("root") if self.is_enabled => {
                return Err(Error::InvalidManagement);
            }
            Change::RevokeRole("root", "root") if self.is_enabled => {
                return Err(Error::InvalidManagement);
            }
            Change::DeleteUser(user) => {
                self.users.remove(user).ok_or(Error::UserNotFound)?;
                true
            }
            Change::NewPassword(user) => {
                self.users.get(user).ok_or(Error::UserNotFound)?;
                true
            }
            Change::GrantRole(user, role) => {
                let roles = self.users.get_mut(user).ok_or(Error::UserNotFound)?;
                if role != "root" && !self.roles.contains_key(role) {
                    return Err(Error::RoleNotFound);
                }
                roles.insert(role)
            }
            Change::RevokeRole(user, role) => {
                let roles = self.users.get_mut(user).ok_or(Error::UserNotFound)?;
                if !roles.remove(role) {
                    return Err(Error::RoleNotGranted);
                }
                true
            }
            Change::AddRole("") => return Err(Error::RoleNameEmpty),
            Change::AddRole(role) if self.roles.contains_key(role) => {
                return Err(Error::RoleExists);
            }
            Change::AddRole(role) => self.roles.insert(role, Vec::new()).is_none(),
            Change::DeleteRole(role) => {
                self.roles.remove(role).ok_or(Error::RoleNotFound)?;
                self.users.values_mut().for_each(|roles| {
                    roles.remove(role);
                });
                true
            }
            Change::Grant(_, _, key, end)
                if key.is_empty() || (!end.is_empty() && end != "\0" && end <= key) =>
            {
                return Err(Error::InvalidManagement);
            }
            Change::Grant(role, kind, key, end) => {
                let permissions = self.roles.get_mut(role).ok_or(Error::RoleNotFound)?;
                match permissions.iter_mut().find(|known| known.1 == key) {
                    Some(first) if first.2 == end => first.0 = kind,
                    _ => permissions.push((kind, key, end)),
                }
                true
            }
            Change::Revoke(role, key, end) => {
                let permissions = self.roles.get_mut(role).ok_or(Error::RoleNotFound)?;
                let before = permissions.len();
                permissions.retain(|known| (known.1, known.2) != (key, end));
                if permissions.len() == before {
                    return Err(Error::PermissionNotGranted);
                }
                true
            }
        };
        self.changes += u64::from(is_new);
        Ok(())
    }

    fn check(&self, user: &str, access: KeyAccess, key: &str, end: &str) -> Result<(), Error> {
        if !self.is_enabled {
            return Ok(());
        }
        let roles = self.users.get(user).ok_or(Error::PermissionDenied)?;
        let permissions = roles
            .iter()
            .filter_map(|role| self.roles.get(role))
            .flatten();
        let kind = match access {
            KeyAccess::Read => 0,
            KeyAccess::Write => 1,
        };
        let allowing: Vec<_> = permissions
            .filter(|known| [kind, 2].contains(&known.0))
            .collect();
        let is_allowed =
            |one: &String| allowing.iter().any(|(_, key, end)| contains(key, end, one));
        // No range begins or ends between these keys. An empty range needs the right to its first
        // key.
        let bounds = KEYS.iter().chain(&["z"]).filter(|key| !key.is_empty());
        let all = bounds.flat_map(|key| [(*key).to_owned(), format!("{key}\0")]);
        let mut needed: Vec<String> = all.filter(|one| contains(key, end, one)).collect();
        needed.push(key.to_owned());
        if roles.contains("root") || needed.iter().all(is_allowed) {
            Ok(())
        } else {
            Err(Error::PermissionDenied)
        }
    }
}

fn contains(key: &str, end: &str, one: &str) -> bool {
    match end {
        "" => one == key,
        "\0" => one >= key,
        end => key <= one && one < end,
    }
}

/// covers: P-A-03, C-07
#[test]
fn rights_are_those_of_the_model() {
    for seed in 0..300 {
        let mut random = SmallRng::seed_from_u64(seed);
        let (mut state, mut model) = (AuthState::default(), Model::default());
        for step in 0..120 {
            let change = Change::random(&mut random);
            let place = format!("seed {seed}, step {step}: {change:?}");
            let before = state.clone();
            let result = change.apply(&mut state);
            assert_eq!(result, model.apply(change), "{place}");
            assert!(result.is_ok() || state == before, "{place}");
            assert_eq!(state.revision(), 1 + model.changes, "{place}");
            for _ in 0..8 {
                let user = pick(&mut random, &USERS);
                let (key, end) = (pick(&mut random, &KEYS[..4]), pick(&mut random, &ENDS));
                let access = [KeyAccess::Read, KeyAccess::Write][random.random_range(0..2)];
                let info = AuthInfo {
                    username: user.to_owned(),
                    revision: state.revision(),
                };
                let checked =
                    state
                        .requester(&info)
                        .check_keys(access, key.as_bytes(), end.as_bytes());
                let expected = model.check(user, access, key, end);
                assert_eq!(
                    checked, expected,
                    "{place}; {user:?} {access:?} {key:?} {end:?}"
                );
            }
        }
        check_restored(&state);
    }
}

/// A state that is read from its rows has the same rights.
fn check_restored(state: &AuthState) {
    let users = state
        .user_names()
        .map(|name| (name.to_owned(), state.user(name).unwrap().clone()));
    let roles = state
        .role_names()
        .map(|name| (name.to_owned(), state.role(name).unwrap().clone()));
    let restored = AuthState::restore(state.is_enabled(), state.revision(), users, roles);
    assert_eq!(restored, *state);
}

fn enabled() -> AuthState {
    let mut state = AuthState::default();
    for user in ["root", "ann"] {
        state.add_user(user, None, false).unwrap();
    }
    state.grant_role("root", "root").unwrap();
    state.add_role("r").unwrap();
    let [key, range_end] = ["a", ""].map(Into::into);
    let permission = Permission {
        kind: Permission::READ,
        key,
        range_end,
    };
    state.grant_permission("r", permission).unwrap();
    state.grant_role("ann", "r").unwrap();
    assert_eq!(state.enable(), Ok(true));
    assert_eq!(state.enable(), Ok(false));
    state
}

fn info(username: &str, revision: u64) -> AuthInfo {
    AuthInfo {
        username: username.to_owned(),
        revision,
    }
}

/// covers: S-07
#[test]
fn who_is_not_recognised_may_do_nothing() {
    let state = enabled();
    let anonymous = AuthInfo::default();
    let anonymous = state.requester(&anonymous);
    assert_eq!(anonymous.check_known(), Err(Error::UserNameEmpty));
    assert_eq!(anonymous.check_root(), Err(Error::UserNameEmpty));
    assert_eq!(
        anonymous.check_keys(KeyAccess::Read, b"a", b""),
        Err(Error::UserNameEmpty)
    );
    assert!(!anonymous.is("") && !anonymous.has_role("r"));
    // This user was deleted, or the certificate has the name of no user.
    let other = info("zoe", state.revision());
    let other = state.requester(&other);
    assert_eq!(other.check_root(), Err(Error::UserNotFound));
    assert_eq!(
        other.check_keys(KeyAccess::Read, b"a", b""),
        Err(Error::PermissionDenied)
    );
}

#[test]
fn a_change_makes_requests_old() {
    let mut state = enabled();
    let ann = info("ann", state.revision());
    assert_eq!(
        state.requester(&ann).check_keys(KeyAccess::Read, b"a", b""),
        Ok(())
    );
    assert_eq!(state.requester(&ann).check_unchanged(), Ok(()));
    assert_eq!(state.check_login("ann", state.revision()), Ok(()));
    let root = info("root", state.revision());
    state.add_role("s").unwrap();
    let old = Err(Error::OldRevision);
    assert_eq!(
        state.requester(&ann).check_keys(KeyAccess::Read, b"a", b""),
        old
    );
    assert_eq!(state.requester(&ann).check_unchanged(), old);
    assert_eq!(
        state
            .requester(&ann)
            .check_rights(KeyAccess::Read, b"a", b""),
        Ok(())
    );
    assert_eq!(state.check_login("ann", state.revision() - 1), old);
    // As in etcd, the role `root` does not become old.
    assert_eq!(state.requester(&root).check_root(), Ok(()));
    let member = AuthInfo::of_member();
    assert_eq!(state.requester(&member).check_root(), Ok(()));
    assert_eq!(
        state
            .requester(&member)
            .check_keys(KeyAccess::Write, b"a", b"\0"),
        Ok(())
    );
}

#[test]
fn nothing_is_checked_while_authentication_is_disabled() {
    let mut state = enabled();
    assert!(state.disable() && !state.disable());
    let anonymous = AuthInfo::default();
    let anonymous = state.requester(&anonymous);
    assert_eq!(anonymous.check_root(), Ok(()));
    assert_eq!(anonymous.check_keys(KeyAccess::Write, b"a", b"\0"), Ok(()));
    assert_eq!(anonymous.check_unchanged(), Ok(()));
    assert_eq!(
        state.check_login("ann", state.revision()),
        Err(Error::NotEnabled)
    );
}

#[test]
fn a_user_without_a_password_never_gets_one() {
    let mut state = AuthState::default();
    let hash = || Some(PasswordHash::from_stored(b"$2a$"));
    state.add_user("ann", hash(), true).unwrap();
    let before = state.revision();
    state.change_password("ann", hash()).unwrap();
    assert_eq!(state.revision(), before + 1);
    assert_eq!(state.user("ann").unwrap().password, None);
}

#[test]
fn a_change_copies_no_other_user_or_role() {
    let mut state = AuthState::default();
    for number in 0..100 {
        state.add_user(&format!("a{number}"), None, true).unwrap();
        state.add_role(&format!("a{number}")).unwrap();
    }
    // This also shows that the state keeps its auto traits.
    let published = std::panic::catch_unwind(|| state.clone()).unwrap();
    state.add_user("new", None, true).unwrap();
    state.add_role("new").unwrap();
    let users = published.user_names().zip(state.user_names());
    let roles = published.role_names().zip(state.role_names());
    let shared = users
        .chain(roles)
        .filter(|(old, new)| std::ptr::eq(*old, *new));
    assert_eq!(shared.count(), 200);
}
