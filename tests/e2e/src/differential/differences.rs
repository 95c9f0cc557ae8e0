//! The complete list of responses in which ferrod differs from etcd, on purpose or because of a
//! library.
//!
//! Some requests are never sent, because etcd crashes on them or answers them wrongly.
//! `generate.rs` lists these.

use ferrod_proto::etcdserverpb::RangeRequest;

use super::answer::Answer;
use super::op::Op;

/// The request for etcd in place of `op`, if etcd answers `op` wrongly.
///
/// etcd sorts each part of a streamed range separately and continues after its last key, so keys
/// are lost. ferrod sorts the whole range, as both do without a stream. With an explicit order both
/// refuse.
pub(crate) fn for_reference(op: &Op) -> Option<Op> {
    match op {
        Op::RangeStream(range) if range.sort_order == 0 && range.sort_target != 0 => {
            let refused = has_filters(range);
            (!refused).then(|| Op::Range(range.clone()))
        }
        _ => None,
    }
}

fn has_filters(range: &RangeRequest) -> bool {
    let bounds = [
        range.min_mod_revision,
        range.max_mod_revision,
        range.min_create_revision,
        range.max_create_revision,
    ];
    bounds != [0; 4]
}

/// Whether two answers may differ.
pub(crate) fn excuses(op: &Op, reference: &Answer, subject: &Answer) -> bool {
    match (op, reference, subject) {
        // If the bytes are no message, or the method does not exist, the text comes from the gRPC
        // library. Only the code belongs to the API.
        (Op::Raw { .. }, Answer::Failed(wanted, _), Answer::Failed(got, _)) => wanted == got,
        // Soon after a compaction, the hash of its revision is the one from before the compaction.
        // Until then, and after a restart, it is that of the remaining rows. `compact_revision`
        // shows which one it is.
        (Op::HashKv(revision), Answer::HashKv(wanted), Answer::HashKv(got)) => {
            *revision != 0 && wanted.compact_revision != got.compact_revision
        }
        _ => false,
    }
}
