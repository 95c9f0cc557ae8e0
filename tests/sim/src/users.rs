//! Users whose rights change while their requests are under way, in a part of the seeds.
//!
//! An administrator changes users, roles and permissions at random. In the end, `rights.rs` repeats
//! all of this from the log and judges what the members have decided.

mod rights;

use std::time::Duration;

use fastrand::Rng;
use ferrod_auth::{AuthInfo, AuthState, ROOT};
use ferrod_proto::authpb::{Permission, UserAddOptions};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::etcdserverpb::{
    AuthDisableRequest, AuthEnableRequest, AuthRoleAddRequest, AuthRoleDeleteRequest,
    AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
    AuthUserDeleteRequest, AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest,
};
use ferrod_store::ClusterLevel;

pub(super) use rights::{Decision, Decisions, ReadDecision};

const USERS: [&str; 3] = [ROOT, "u", "v"];
const ROLES: [&str; 3] = ["r", "s", ROOT];
/// Ranges that roles may have. No two begin with the same key, some overlap, and some touch.
const RANGES: [(&str, &str); 8] = [
    ("k", "l"),
    ("k00", ""),
    ("k01", "k03"),
    ("k02", "k05"),
    ("k03", ""),
    ("k04", "\0"),
    ("k05", "k08"),
    ("k08", "k12"),
];

/// The user of a client. Half of the clients may do everything, so that the cluster always has
/// work.
pub(super) fn user_of(client: usize) -> &'static str {
    [ROOT, "u", ROOT, "v"][client % 4]
}

/// The user of a request as a member recognises it when the request arrives.
pub(super) fn recognise(name: &str, auth: &AuthState) -> AuthInfo {
    match auth.is_enabled() {
        true => AuthInfo {
            username: name.to_owned(),
            revision: auth.revision(),
        },
        false => AuthInfo::default(),
    }
}

/// Changes users and their rights, and keeps what the members decide.
pub(super) struct Users {
    rng: Rng,
    pub(super) decisions: Decisions,
}

impl Users {
    pub(super) fn new(seed: u64) -> Users {
        Users {
            rng: Rng::with_seed(seed ^ 0xa0_7117),
            decisions: Decisions::default(),
        }
    }

    /// Time until the next change.
    pub(super) fn pause(&mut self) -> Duration {
        Duration::from_millis(self.rng.u64(1..400))
    }

    /// The member that is asked for the next change.
    pub(super) fn choose(&mut self, members: &[u64]) -> Option<u64> {
        self.rng.choice(members).copied()
    }

    /// The next change, and who asks for it. Now and then that is a user who may not do so.
    pub(super) fn next(&mut self, auth: &AuthState) -> (AuthInfo, Request) {
        let name = match self.rng.u8(0..10) {
            0 => self.one_of(USERS),
            _ => ROOT.to_owned(),
        };
        (recognise(&name, auth), self.change(auth))
    }

    fn one_of(&mut self, names: [&str; 3]) -> String {
        names[self.rng.usize(0..names.len())].to_owned()
    }

    fn change(&mut self, auth: &AuthState) -> Request {
        let (user, role) = (self.one_of(USERS), self.one_of(ROLES));
        let (key, range_end) = RANGES[self.rng.usize(0..RANGES.len())];
        // Authentication can only be enabled with this user.
        match auth.user(ROOT) {
            None => return add_user(ROOT.to_owned()),
            Some(root) if !root.roles.contains(ROOT) => {
                let (user, role) = (ROOT.to_owned(), ROOT.to_owned());
                return Request::AuthUserGrantRole(AuthUserGrantRoleRequest { user, role });
            }
            Some(_) if !auth.is_enabled() && self.rng.bool() => {
                return Request::AuthEnable(AuthEnableRequest {});
            }
            Some(_) => {}
        }
        match self.rng.u8(0..100) {
            0..15 => add_user(user),
            15..18 => Request::AuthUserDelete(AuthUserDeleteRequest { name: user }),
            18..30 => Request::AuthRoleAdd(AuthRoleAddRequest { name: role }),
            30..33 => Request::AuthRoleDelete(AuthRoleDeleteRequest { role }),
            33..50 => Request::AuthUserGrantRole(AuthUserGrantRoleRequest { user, role }),
            50..60 => Request::AuthUserRevokeRole(AuthUserRevokeRoleRequest { name: user, role }),
            60..85 => Request::AuthRoleGrantPermission(AuthRoleGrantPermissionRequest {
                name: role,
                perm: Some(Permission {
                    perm_type: self.rng.i32(0..3),
                    key: key.into(),
                    range_end: range_end.into(),
                }),
            }),
            // From there on, rights are checked by etcd's rules.
            85..87 => ClusterLevel::ETCD_PEERS.to_request(),
            87..98 => Request::AuthRoleRevokePermission(AuthRoleRevokePermissionRequest {
                role,
                key: key.into(),
                range_end: range_end.into(),
            }),
            _ => Request::AuthDisable(AuthDisableRequest {}),
        }
    }
}

fn add_user(name: String) -> Request {
    Request::AuthUserAdd(AuthUserAddRequest {
        name,
        options: Some(UserAddOptions { no_password: true }),
        ..AuthUserAddRequest::default()
    })
}
