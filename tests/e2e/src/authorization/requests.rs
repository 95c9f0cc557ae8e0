//! For each RPC, requests with the rights that they need.

use ferrod_metrics::Rpc;
use ferrod_proto::authpb;
use ferrod_proto::etcdserverpb::{
    AlarmRequest, AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest,
    AuthRoleGrantPermissionRequest, AuthRoleRevokePermissionRequest, AuthUserAddRequest,
    AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGetRequest,
    AuthUserGrantRoleRequest, AuthUserRevokeRoleRequest, CompactionRequest, Compare,
    DeleteRangeRequest, DowngradeRequest, LeaseGrantRequest, LeaseKeepAliveRequest,
    LeaseRevokeRequest, LeaseTimeToLiveRequest, MemberAddRequest, MemberPromoteRequest,
    MemberRemoveRequest, MemberUpdateRequest, MoveLeaderRequest, PutRequest, RangeRequest,
    RequestOp, TxnRequest, WatchCreateRequest, WatchRequest, alarm_request::AlarmAction,
    request_op, watch_request::RequestUnion,
};
use ferrod_proto::v3electionpb::{
    CampaignRequest, LeaderKey, LeaderRequest, ProclaimRequest, ResignRequest,
};
use ferrod_proto::v3lockpb::{LockRequest, UnlockRequest};
use prost::Message;

/// The key that some users may access, and the range that contains it.
pub(super) const KEY: &str = "k/1";
pub(super) const LOW: &str = "k/";
pub(super) const HIGH: &str = "k0";
/// A lease to which [`KEY`] is attached.
pub(super) const LEASE: i64 = 77;

/// Something that a user may have to be allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Right {
    /// A token must be valid, if there is one.
    NoBadToken,
    /// To be a user.
    User,
    ReadKey,
    WriteKey,
    ReadRange,
    WriteRange,
    /// To be the user of this name.
    Named(&'static str),
    Root,
}

/// A request that needs all of these rights.
pub(super) struct Case {
    pub(super) name: &'static str,
    pub(super) message: Vec<u8>,
    pub(super) needs: &'static [Right],
}

fn case(name: &'static str, message: &impl Message, needs: &'static [Right]) -> Case {
    Case {
        name,
        message: message.encode_to_vec(),
        needs,
    }
}

fn range(key: &str, end: &str) -> RangeRequest {
    RangeRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        ..RangeRequest::default()
    }
}

fn put() -> PutRequest {
    PutRequest {
        key: KEY.into(),
        value: "v".into(),
        ..PutRequest::default()
    }
}

fn delete(key: &str, end: &str) -> DeleteRangeRequest {
    DeleteRangeRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        prev_kv: false,
    }
}

fn op(request: request_op::Request) -> Vec<RequestOp> {
    vec![RequestOp {
        request: Some(request),
    }]
}

fn success(request: request_op::Request) -> TxnRequest {
    TxnRequest {
        success: op(request),
        ..TxnRequest::default()
    }
}

fn watch(key: &str, end: &str) -> WatchRequest {
    let create = WatchCreateRequest {
        key: key.to_owned().into(),
        range_end: end.to_owned().into(),
        ..WatchCreateRequest::default()
    };
    WatchRequest {
        request_union: Some(RequestUnion::CreateRequest(create)),
    }
}

const USER: &[Right] = &[Right::User];
const READ: &[Right] = &[Right::ReadKey];
const WRITE: &[Right] = &[Right::WriteKey];
const READ_WRITE: &[Right] = &[Right::ReadKey, Right::WriteKey];
const READ_RANGE: &[Right] = &[Right::ReadRange];
const WRITE_RANGE: &[Right] = &[Right::WriteRange];
const RANGE: &[Right] = &[Right::ReadRange, Right::WriteRange];
const ROOT: &[Right] = &[Right::Root];

/// The requests for an RPC, for a user of this name. There is no `_` arm, so that a new one must be
/// tested.
pub(super) fn cases(rpc: Rpc, who: &str) -> Vec<Case> {
    let single = |message: &dyn ErasedMessage, needs| {
        vec![Case {
            name: "",
            message: message.encoded(),
            needs,
        }]
    };
    let named = |what: &str| format!("{LOW}{what}-{who}");
    let leader = || LeaderKey {
        name: "k".into(),
        key: KEY.into(),
        rev: 1,
        lease: LEASE,
    };
    match rpc {
        Rpc::Range => ranges(),
        Rpc::RangeStream => vec![
            case("key", &range(KEY, ""), READ),
            case("range", &range(LOW, HIGH), READ_RANGE),
            case("everything", &range("\0", "\0"), ROOT),
        ],
        Rpc::Put => puts(),
        Rpc::DeleteRange => deletes(),
        Rpc::Txn => txns(),
        Rpc::Compact => single(&CompactionRequest::default(), ROOT),
        Rpc::Watch => vec![
            case("key", &watch(KEY, ""), READ),
            case("range", &watch(LOW, HIGH), READ_RANGE),
            case("a longer range", &watch(LOW, "k1"), ROOT),
            case("from a key on", &watch(KEY, "\0"), ROOT),
            case("everything", &watch("", "\0"), ROOT),
        ],
        Rpc::LeaseGrant => single(&LeaseGrantRequest { ttl: 60, id: 0 }, USER),
        Rpc::LeaseRevoke => single(&LeaseRevokeRequest { id: LEASE }, WRITE),
        Rpc::LeaseTimeToLive => vec![
            case(
                "",
                &LeaseTimeToLiveRequest {
                    id: LEASE,
                    keys: false,
                },
                USER,
            ),
            case(
                "keys",
                &LeaseTimeToLiveRequest {
                    id: LEASE,
                    keys: true,
                },
                READ,
            ),
        ],
        Rpc::LeaseLeases => single(&(), READ),
        Rpc::LeaseKeepAlive => single(&LeaseKeepAliveRequest { id: LEASE }, WRITE),
        Rpc::MemberAdd => single(&MemberAddRequest::default(), ROOT),
        Rpc::MemberRemove => single(&MemberRemoveRequest { id: 1 }, ROOT),
        Rpc::MemberUpdate => single(
            &MemberUpdateRequest {
                id: 1,
                ..Default::default()
            },
            ROOT,
        ),
        Rpc::MemberPromote => single(&MemberPromoteRequest { id: 1 }, ROOT),
        Rpc::MemberList | Rpc::Status => single(&(), USER),
        Rpc::Alarm => {
            let raise = AlarmRequest {
                action: AlarmAction::Deactivate as i32,
                ..AlarmRequest::default()
            };
            vec![
                case("get", &AlarmRequest::default(), USER),
                case("deactivate", &raise, ROOT),
            ]
        }
        Rpc::Defragment | Rpc::Hash | Rpc::HashKv | Rpc::Snapshot => single(&(), ROOT),
        Rpc::MoveLeader => single(&MoveLeaderRequest { target_id: 1 }, ROOT),
        Rpc::Downgrade => single(&DowngradeRequest::default(), ROOT),
        // Once more in `matrix`, because it ends the test.
        Rpc::AuthDisable => Vec::new(),
        Rpc::AuthEnable | Rpc::UserList | Rpc::RoleList => single(&(), ROOT),
        Rpc::AuthStatus => single(&(), &[Right::NoBadToken]),
        Rpc::Authenticate => single(&(), &[]),
        Rpc::UserAdd => single(
            &AuthUserAddRequest {
                name: "new".to_owned(),
                ..Default::default()
            },
            ROOT,
        ),
        Rpc::UserGet => vec![
            case(
                "self",
                &AuthUserGetRequest {
                    name: "reader".to_owned(),
                },
                &[Right::Named("reader")],
            ),
            case(
                "other",
                &AuthUserGetRequest {
                    name: "root".to_owned(),
                },
                ROOT,
            ),
        ],
        Rpc::UserDelete => single(
            &AuthUserDeleteRequest {
                name: "none".to_owned(),
            },
            ROOT,
        ),
        Rpc::UserChangePassword => {
            let name = "none".to_owned();
            single(
                &AuthUserChangePasswordRequest {
                    name,
                    ..Default::default()
                },
                ROOT,
            )
        }
        Rpc::UserGrantRole => single(&AuthUserGrantRoleRequest::default(), ROOT),
        Rpc::UserRevokeRole => single(&AuthUserRevokeRoleRequest::default(), ROOT),
        Rpc::RoleAdd => single(
            &AuthRoleAddRequest {
                name: "new".to_owned(),
            },
            ROOT,
        ),
        Rpc::RoleGet => vec![
            case(
                "own",
                &AuthRoleGetRequest {
                    role: "reader".to_owned(),
                },
                &[Right::Named("reader")],
            ),
            case(
                "other",
                &AuthRoleGetRequest {
                    role: "root".to_owned(),
                },
                ROOT,
            ),
        ],
        Rpc::RoleDelete => single(
            &AuthRoleDeleteRequest {
                role: "none".to_owned(),
            },
            ROOT,
        ),
        Rpc::RoleGrantPermission => {
            let permission = authpb::Permission {
                key: KEY.into(),
                ..Default::default()
            };
            let name = "none".to_owned();
            single(
                &AuthRoleGrantPermissionRequest {
                    name,
                    perm: Some(permission),
                },
                ROOT,
            )
        }
        Rpc::RoleRevokePermission => single(&AuthRoleRevokePermissionRequest::default(), ROOT),
        Rpc::HealthCheck | Rpc::HealthList | Rpc::HealthWatch => single(&(), &[]),
        Rpc::Lock => single(
            &LockRequest {
                name: named("lock").into(),
                lease: 0,
            },
            RANGE,
        ),
        Rpc::Unlock => single(&UnlockRequest { key: KEY.into() }, WRITE),
        Rpc::ElectionCampaign => {
            let name = named("campaign").into();
            single(
                &CampaignRequest {
                    name,
                    ..Default::default()
                },
                RANGE,
            )
        }
        Rpc::ElectionProclaim => single(
            &ProclaimRequest {
                leader: Some(leader()),
                ..Default::default()
            },
            READ_WRITE,
        ),
        Rpc::ElectionResign => single(
            &ResignRequest {
                leader: Some(leader()),
            },
            READ_WRITE,
        ),
        Rpc::ElectionLeader | Rpc::ElectionObserve => single(
            &LeaderRequest {
                name: named("campaign").into(),
            },
            READ_RANGE,
        ),
    }
}

/// A message whose type is not known any more.
trait ErasedMessage {
    fn encoded(&self) -> Vec<u8>;
}

impl<M: Message> ErasedMessage for M {
    fn encoded(&self) -> Vec<u8> {
        self.encode_to_vec()
    }
}

fn ranges() -> Vec<Case> {
    let local = RangeRequest {
        serializable: true,
        ..range(KEY, "")
    };
    vec![
        case("key", &range(KEY, ""), READ),
        case("serializable", &local, READ),
        case("range", &range(LOW, HIGH), READ_RANGE),
        case("a longer range", &range(LOW, "k1"), ROOT),
        case("from a key on", &range(KEY, "\0"), ROOT),
        case("everything", &range("\0", "\0"), ROOT),
        case("an empty range", &range(KEY, "a"), READ),
        case("an empty range elsewhere", &range("x", "a"), ROOT),
    ]
}

fn puts() -> Vec<Case> {
    let with_lease = |key: &str| PutRequest {
        key: key.to_owned().into(),
        lease: LEASE,
        ..put()
    };
    vec![
        case("", &put(), WRITE),
        case(
            "previous value",
            &PutRequest {
                prev_kv: true,
                ..put()
            },
            READ_WRITE,
        ),
        case("with a lease", &with_lease(KEY), WRITE),
        // Otherwise the user `owner` could delete a key of another user by revoking its lease.
        case("foreign lease", &with_lease("own"), ROOT),
    ]
}

fn deletes() -> Vec<Case> {
    let previous = |key, end| DeleteRangeRequest {
        prev_kv: true,
        ..delete(key, end)
    };
    vec![
        case("key", &delete(KEY, ""), WRITE),
        case("range", &delete(LOW, HIGH), WRITE_RANGE),
        case("from a key on", &delete(KEY, "\0"), ROOT),
        case("previous value", &previous(KEY, ""), READ_WRITE),
        case("previous values", &previous(LOW, HIGH), RANGE),
    ]
}

fn txns() -> Vec<Case> {
    use request_op::Request;
    let compare = |key: &str, end: &str| TxnRequest {
        compare: vec![Compare {
            key: key.to_owned().into(),
            range_end: end.to_owned().into(),
            ..Compare::default()
        }],
        ..TxnRequest::default()
    };
    let unused = TxnRequest {
        failure: op(Request::RequestPut(put())),
        ..TxnRequest::default()
    };
    let nested = success(Request::RequestTxn(success(Request::RequestTxn(
        unused.clone(),
    ))));
    let nested_read = success(Request::RequestRange(range(LOW, HIGH)));
    let both = TxnRequest {
        success: op(Request::RequestRange(range(LOW, HIGH))),
        ..unused.clone()
    };
    let foreign_lease = PutRequest {
        key: "own".into(),
        lease: LEASE,
        ..put()
    };
    let previous = DeleteRangeRequest {
        prev_kv: true,
        ..delete(KEY, "")
    };
    vec![
        case("empty", &TxnRequest::default(), USER),
        case("compare a key", &compare(KEY, ""), READ),
        case("compare a range", &compare(LOW, HIGH), READ_RANGE),
        case("compare everything", &compare("\0", "\0"), ROOT),
        case(
            "read",
            &success(Request::RequestRange(range(KEY, ""))),
            READ,
        ),
        case("branch that does not run", &unused, WRITE),
        case("nested", &nested, WRITE),
        case(
            "nested read",
            &success(Request::RequestTxn(nested_read)),
            READ_RANGE,
        ),
        case(
            "read and write",
            &both,
            &[Right::ReadRange, Right::WriteKey],
        ),
        case(
            "previous value",
            &success(Request::RequestDeleteRange(previous)),
            READ_WRITE,
        ),
        case(
            "foreign lease",
            &success(Request::RequestPut(foreign_lease)),
            ROOT,
        ),
    ]
}
