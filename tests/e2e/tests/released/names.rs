//! The names that the crates exported at commit 5a3bd3b, and the methods that were renamed since.
//!
//! covers: P-R-03

#![expect(deprecated, reason = "the old names are what is tested")]

use std::sync::Arc;

use ferrod_mvcc::backend::{Backend, Memory, Room};
use ferrod_mvcc::{EntryId, Options};
use ferrod_proto::etcdserverpb::{InternalRaftRequest, PutRequest, internal_raft_request::Request};
use ferrod_store::Store;
use prost::Message;

/// Compiles only if each name is there.
#[expect(unused_imports, reason = "the imports are the test")]
mod exported {
    mod env {
        use ferrod_env::{
            Clock, Disk, DiskFile, OpenMode, Random, RealClock, RealDisk, RealRandom,
            is_out_of_space, planted,
        };
    }
    mod lease {
        use ferrod_lease::{
            Checkpoint, Deadlines, Error, Grant, Lease, LeaseId, Leases, Pace, Recording, Renewal,
            Ttl,
        };
    }
    mod metrics {
        use ferrod_metrics::{
            ByLabel, Call, ClientRequests, Counters, Disk, Durations, Gauges, Grpc, GrpcCode,
            Health, Histogram, Histograms, IntCounter, IntCounterVec, IntGauge, IntGaugeVec, Lease,
            Method, Metrics, Mvcc, Network, Operation, Options, Outside, Process, ProcessSample,
            Rpc, RpcKind, Scrape, Server, Snapshot, StreamApi, StreamFailure, Success,
            WatchSending,
        };
    }
    mod mvcc {
        use ferrod_mvcc::{
            Attachment, Bucket, Change, ChangeKind, ChangeRef, Changes, CompactionHasher, Deleted,
            Error, Export, ExportHead, Flusher, HashKv, Import, KeyMeta, KeyRange, KeySpace,
            KeyValue, Options, Progress, RangeQuery, RangeResult, Reader, RecordKey, Revision,
            RowRef, SortOrder, SortTarget, View, Views, Wake, WriteTxn,
        };
    }
    mod node {
        use ferrod_node::{
            Action, AppliedChange, Batch, BoxError, CannotHeal, CommittedChange, ConfChange,
            ConfChangeKind, ConfState, Config, Confirmed, Contradiction, Core, Disowned,
            DropReason, Dump, DurableLog, Entry, EntryKind, Error, Executor, Fetch, Forgotten,
            Forward, HEALING_VOTERS_MIN, HardState, Healing, Input, Limits, LogIndex, LogSink,
            MemberId, Next, NoPeers, Node, NodeHandle, Observer, OpenedLog, Pace, Parts, PeerBody,
            PeerMessage, Progress, ProgressCallback, Proposal, ProposalId, ReadCallback,
            ReadFailure, ReadId, ReadyNumber, Recovered, Refusal, Role, Severity, SoftState,
            Standing, StartingPoint, StateMachine, StateMeta, Status, Term, Ticket, Transport,
            Work, WriteStats, dump,
        };
    }
    mod snapshot {
        use ferrod_snapshot::{
            Decoder, Error, Header, Item, Position, Receiver, Row, Sender, Totals,
        };
    }
    mod store {
        use ferrod_store::{
            Alarms, Answer, ApiError, Applied, Cluster, ClusterView, ConfState, Effect, Error,
            Member, MemberChange, Members, SharedLeases, Store, query, read_txn, stored_members,
        };
    }
    mod wal {
        use ferrod_wal::{
            Batch, Error, Identity, Inspection, Options, Record, Recovery, SegmentSeq, Space,
            TornTail, Wal, identify, inspect, read_segment,
        };
    }
    mod watch {
        use ferrod_watch::{
            Body, Change, Create, Error, EventBatch, Events, History, HistoryRead, Hub, KeyRange,
            Kind, Limits, Message, Options, Response, Revision, Sender, Stats, StreamId, WatchId,
            Window,
        };
    }
    mod server {
        use ferrod_server::config::{
            Answer, AutoCompaction, BootstrapError, Checks, Cluster, ClusterState, Compaction,
            Config, DurationError, FeatureGates, Gate, GoDuration, InitialCluster, InitialMember,
            Limits, Listen, MemberUrl, Quota, Raft, Refusal, Scheme, Srv, Stage, StartFacts,
            Startup, Storage, Surroundings, UrlError, Web,
        };
        use ferrod_server::http::{
            Access, AlarmKind, Consistency, Pages, Place, Probe, RaftStatus,
        };
        use ferrod_server::ids::{ClusterId, added_member_id, cluster_id, initial_member_id};
        use ferrod_server::logging::{
            Error, Format, Json, Level, Log, LogLayer, Note, Output, Rotation, Settings,
            error_chain, json, start,
        };
        use ferrod_server::peer::{WireError, decode};
        use ferrod_server::version::{
            ETCD_MIN_CLUSTER_VERSION, ETCD_MINOR_VERSION, ETCD_VERSION, FERROD_VERSION, arch,
            git_sha, os, report, runtime,
        };
    }
}

/// Compiles only if each method has the signature that it had.
#[expect(dead_code, reason = "the types are the test")]
mod methods {
    use std::time::Duration;

    use ferrod_env::sim::{LinkFaults, SimNetwork};
    use ferrod_mvcc::{CompactionHasher, Flusher, Wake};
    use ferrod_node::*;
    use ferrod_store::{ApiError, MemberChange, Store};
    use ferrod_watch::{Change, EventBatch};

    fn of_node(handle: &NodeHandle, core: &mut Core, member: MemberId, state: StateMeta) -> bool {
        handle.leader_gone(member);
        handle.hasten(1_u32);
        handle.state_offered(member, Ok(state));
        handle.state_sent(member, LogIndex(1), true);
        handle.trust_from(LogIndex(1));
        core.give_up(&mut Vec::<Action>::new());
        core.reads_alone() && core.is_copying() && core.is_suspect()
    }

    fn of_log(log: &mut DurableLog, recovered: &mut Recovered) -> Result<Disowned, LogError> {
        let _begin_again: fn(_, &std::path::Path, _, _, Term) -> _ = DurableLog::begin_again;
        log.disown(recovered, &StartingPoint::default(), |_| Vec::new())
    }

    const PROPOSE_AS: fn(&NodeHandle, Proposal) -> Result<(), DropReason> = NodeHandle::propose_as;
    const REST: fn(&mut Flusher, Duration) -> Wake = Flusher::rest;
    const HASHER_REST: fn(&mut CompactionHasher, Duration) = CompactionHasher::rest;
    const JUDGE: fn(&Store, &MemberChange) -> Result<(), ApiError> = Store::judge_member_change;
    const CHANGES: fn(&EventBatch) -> &[Change] = EventBatch::changes;
    const SET_USUAL: fn(&mut SimNetwork<()>, LinkFaults) = SimNetwork::set_usual;
}

#[test]
fn a_payload_is_applied_and_its_entry_named() {
    let (mut store, _flusher) = Store::open(Arc::new(Memory::new()), Options::default()).unwrap();
    let put = PutRequest {
        key: "key".into(),
        ..PutRequest::default()
    };
    let entry = InternalRaftRequest {
        id: 7,
        request: Some(Request::Put(put)),
        ..InternalRaftRequest::default()
    };
    let (id, applied) = store.apply_payload(entry.encode_to_vec().into()).unwrap();
    assert!(id == 7 && applied.answer.is_ok());
    let view = store.publish(EntryId { index: 5, term: 3 });
    assert_eq!(
        (view.revision(), view.applied_index(), view.applied_term()),
        (2, 5, 3)
    );
}

#[test]
fn a_backend_is_full_and_has_room_again() {
    let backend = Memory::new();
    backend.set_full(true);
    assert_eq!(backend.room(1).unwrap(), Room::None);
    backend.set_full(false);
    assert_eq!(backend.room(1).unwrap(), Room::Enough);
}

/// Commit 3d8b71d2 had this conversion.
#[test]
fn an_error_of_ring_is_converted() {
    let error = ferrod_auth::NoRandomNumbers::from(ring::error::Unspecified);
    assert_eq!(error.to_string(), "the system has no random numbers");
}
