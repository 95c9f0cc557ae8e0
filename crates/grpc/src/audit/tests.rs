use std::path::Path;

use ferrod_env::RealClock;
use ferrod_logging::{Output, Rotation};
use ferrod_metrics::MetricsOptions;
use ferrod_proto::authpb::Permission;
use ferrod_proto::etcdserverpb::request_op::Request as Op;
use ferrod_proto::etcdserverpb::{compare::TargetUnion, *};
use ferrod_proto::v3electionpb::{CampaignRequest, LeaderKey, ProclaimRequest};
use serde_json::{Value, json};

use super::*;

const SECRET: &str = "hidden";

fn start(path: &Path, reads: bool) -> AuditLog {
    let config = ferrod_config::AuditLogConfig {
        output: Output::File(path.to_owned()),
        rotation: Rotation::default(),
        reads,
    };
    let metrics = Arc::new(Metrics::new(MetricsOptions::default()));
    AuditLog::start(&config, Arc::new(RealClock::new()), metrics).unwrap()
}

fn call(rpc: Rpc, request: &impl Audited) -> Arc<AuditedCall> {
    let call = AuditedCall::new(rpc, None);
    call.set_subject(request);
    Arc::new(call)
}

fn result(code: GrpcCode) -> CallResult {
    CallResult {
        code,
        error: None,
        revision: Some(7),
    }
}

/// The lines of a file without their times.
fn lines(path: &Path) -> Vec<Value> {
    let text = std::fs::read_to_string(path).unwrap();
    let parse = |line: &str| {
        let mut line: Value = serde_json::from_str(line).unwrap();
        assert!(line["ts"].take().is_string());
        line.as_object_mut().unwrap().remove("ts");
        line
    };
    text.lines().map(parse).collect()
}

#[test]
fn a_record_says_who_has_changed_what() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("audit");
    let audit_log = start(&path, false);
    let put = PutRequest {
        key: "a".into(),
        value: SECRET.into(),
        lease: 255,
        ..PutRequest::default()
    };
    let by_name = AuditedCall::new(Rpc::Put, Some(([127, 0, 0, 1], 5).into()));
    by_name.set_user("root".into());
    by_name.set_subject(&put);
    audit_log.record(Arc::new(by_name), result(GrpcCode::Ok));
    let refused = CallResult {
        error: Some("etcdserver: permission denied".to_owned()),
        revision: None,
        ..result(GrpcCode::PermissionDenied)
    };
    audit_log.record(call(Rpc::Range, &RangeRequest::default()), refused);
    let without_user = CallResult {
        error: Some("etcdserver: user name is empty".to_owned()),
        revision: None,
        ..result(GrpcCode::InvalidArgument)
    };
    let range = call(Rpc::Range, &RangeRequest::default());
    audit_log.record(range, without_user);
    // Nothing changes here.
    let range = call(Rpc::Range, &RangeRequest::default());
    audit_log.record(range, result(GrpcCode::Ok));
    let txn = call(Rpc::Txn, &TxnRequest::default());
    audit_log.record(txn, result(GrpcCode::Ok));
    audit_log.flush();
    assert_eq!(
        lines(&path),
        [
            json!({
                "user": "root", "client": "127.0.0.1:5", "method": "/etcdserverpb.KV/Put",
                "request": {"key": "a", "lease": "ff"}, "code": "OK", "revision": 7,
            }),
            json!({
                "client": "unix", "method": "/etcdserverpb.KV/Range",
                "code": "PermissionDenied", "error": "etcdserver: permission denied",
            }),
            json!({
                "client": "unix", "method": "/etcdserverpb.KV/Range",
                "code": "InvalidArgument", "error": "etcdserver: user name is empty",
            }),
        ]
    );
}

#[test]
fn reads_are_recorded_on_demand() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("audit");
    let audit_log = start(&path, true);
    let range = RangeRequest {
        key: "a".into(),
        range_end: "b".into(),
        ..RangeRequest::default()
    };
    audit_log.record(call(Rpc::Range, &range), result(GrpcCode::Ok));
    audit_log.flush();
    assert_eq!(
        lines(&path)[0]["request"],
        json!({"key": "a", "range_end": "b"})
    );
}

#[test]
fn a_tentative_call_is_recorded_only_if_it_is_allowed() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("audit");
    let audit_log = start(&path, false);
    for code in [GrpcCode::PermissionDenied, GrpcCode::Ok] {
        let call = AuditedCall::new(Rpc::Put, None).tentative();
        audit_log.record(Arc::new(call), result(code));
    }
    audit_log.flush();
    let lines = lines(&path);
    assert_eq!(lines.len(), 1);
    assert_eq!(lines[0]["code"], "OK");
}

#[test]
fn a_transaction_shows_which_ranges_it_deletes() {
    let delete = |range_end: &'static str| RequestOp {
        request: Some(Op::RequestDeleteRange(DeleteRangeRequest {
            key: "a".into(),
            range_end: range_end.into(),
            prev_kv: false,
        })),
    };
    let txn = TxnRequest {
        success: vec![delete(""), delete("b")],
        ..TxnRequest::default()
    };
    let shown = txn.subject();
    assert_eq!(
        shown.fields(),
        [
            ("deletes", json!(["a"])),
            ("deleted_ranges", json!([["a", "b"]])),
        ]
    );
    assert!(!shown.only_reads());
}

#[test]
fn no_value_and_no_password_is_recorded() {
    fn shown(request: &impl Audited) -> String {
        format!("{:?}", request.subject().fields())
    }
    let put = PutRequest {
        key: "a".into(),
        value: SECRET.into(),
        ..PutRequest::default()
    };
    let inner = TxnRequest {
        failure: vec![RequestOp {
            request: Some(Op::RequestPut(put.clone())),
        }],
        ..TxnRequest::default()
    };
    let txn = TxnRequest {
        compare: vec![Compare {
            key: "c".into(),
            target_union: Some(TargetUnion::Value(SECRET.into())),
            ..Compare::default()
        }],
        success: vec![RequestOp {
            request: Some(Op::RequestTxn(inner)),
        }],
        ..TxnRequest::default()
    };
    let (name, password) = ("u".to_owned(), SECRET.to_owned());
    let leader = Some(LeaderKey {
        key: "k".into(),
        ..LeaderKey::default()
    });
    let texts = [
        shown(&put),
        shown(&txn),
        shown(&AuthenticateRequest {
            name: name.clone(),
            password: password.clone(),
        }),
        shown(&AuthUserAddRequest {
            name: name.clone(),
            password: password.clone(),
            hashed_password: password.clone(),
            options: None,
        }),
        shown(&AuthUserChangePasswordRequest {
            name,
            password: password.clone(),
            hashed_password: password,
        }),
        shown(&CampaignRequest {
            name: "e".into(),
            value: SECRET.into(),
            ..CampaignRequest::default()
        }),
        shown(&ProclaimRequest {
            leader,
            value: SECRET.into(),
        }),
        shown(&AuthRoleGrantPermissionRequest {
            name: "r".to_owned(),
            perm: Some(Permission {
                key: "k".into(),
                ..Permission::default()
            }),
        }),
    ];
    for text in texts {
        assert!(text.len() > 2 && !text.contains(SECRET), "{text}");
    }
}

/// The kernel has a file that is always full.
#[cfg(target_os = "linux")]
#[test]
fn a_full_disk_loses_records_and_they_are_counted() {
    let audit_log = start(Path::new("/dev/full"), false);
    for _ in 0..3 {
        audit_log.record(
            call(Rpc::Defragment, &DefragmentRequest {}),
            result(GrpcCode::Ok),
        );
    }
    audit_log.flush();
    assert_eq!(audit_log.lost.load(Ordering::Relaxed), 3);
    assert_eq!(audit_log.metrics.audit.lost_records_total.get(), 3);
    let record = Record {
        at: SystemTime::UNIX_EPOCH,
        call: call(Rpc::Defragment, &DefragmentRequest {}),
        result: result(GrpcCode::Ok),
    };
    assert!(record.line(3).ends_with(r#""lost-records":3}"#));
}
