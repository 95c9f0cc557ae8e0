//! The writes of one apiserver to one resource, in an open loop.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use fastrand::Rng;
use ferrod_proto::etcdserverpb::compare::{CompareTarget, TargetUnion};
use ferrod_proto::etcdserverpb::request_op::Request;
use ferrod_proto::etcdserverpb::{
    Compare, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, TxnRequest,
};

use super::traffic::{APISERVERS, Traffic};
use crate::objects::{Resource, Values};

/// A pod replaces another one, and is written seven times.
const POD_STEPS: u8 = 8;
/// Between two writes of a starting pod.
const POD_PAUSE: Duration = Duration::from_secs(2);

/// An object, as its writer knows it.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Object {
    /// 0 if it does not exist.
    pub(super) revision: i64,
    pub(super) generation: u32,
    is_busy: bool,
    is_starting: bool,
}

/// The objects of a resource, by slot. Each has one apiserver that writes it.
pub(super) type Objects = Rc<RefCell<Vec<Object>>>;

pub(super) fn objects(revisions: &[i64]) -> Objects {
    let object = |&revision| Object {
        revision,
        ..Object::default()
    };
    Rc::new(RefCell::new(revisions.iter().map(object).collect()))
}

/// One write.
#[derive(Debug, Clone, Copy)]
pub(super) struct Write {
    pub(super) due: Duration,
    slot: usize,
    deletes: bool,
}

#[derive(Debug)]
pub(super) struct Writer {
    resource: Resource,
    apiserver: usize,
    objects: Objects,
    values: Rc<Values>,
    rng: Rng,
    rate: f64,
    /// The next write, which waits for its time or for the response to an earlier one.
    next: Write,
    /// Slots of this apiserver that were used in turn so far.
    turns: usize,
    /// Starting pods with their next step; empty if writes are scattered.
    starting: VecDeque<(usize, u8)>,
}

impl Writer {
    pub(super) fn new(
        traffic: &Traffic,
        resource: Resource,
        apiserver: usize,
        objects: Objects,
        values: Rc<Values>,
    ) -> Self {
        let share = objects.borrow().len().div_ceil(APISERVERS);
        let mut writer = Self {
            resource,
            apiserver,
            objects,
            values,
            rng: Rng::with_seed((apiserver * 4 + resource as usize) as u64),
            rate: traffic.rate(resource) / APISERVERS as f64,
            next: Write {
                due: Duration::ZERO,
                slot: 0,
                deletes: false,
            },
            turns: if resource == Resource::Events {
                share
            } else {
                0
            },
            starting: VecDeque::new(),
        };
        if resource == Resource::Pods && !traffic.scatters {
            let count = (writer.rate * POD_PAUSE.as_secs_f64()) as usize;
            for place in 0..count.min(share / 2).max(1) {
                // None begins with the creation, because its pod exists.
                let step = [0, 2, 3, 4, 5, 6, 7][place % 7];
                let slot = writer.start_pod();
                writer.starting.push_back((slot, step));
            }
        }
        writer.advance();
        writer
    }

    /// When the next write is due.
    pub(super) fn due(&self) -> Duration {
        self.next.due
    }

    /// Whether the next write must wait for the response to an earlier one.
    pub(super) fn is_blocked(&self) -> bool {
        let objects = self.objects.borrow();
        objects.get(self.next.slot).is_some_and(|next| next.is_busy)
    }

    /// Takes the next write, with its request.
    pub(super) fn take(&mut self, lease: i64) -> (Write, TxnRequest) {
        let write = self.next;
        let mut objects = self.objects.borrow_mut();
        let mut event = Object::default();
        let object = objects.get_mut(write.slot).unwrap_or(&mut event);
        object.is_busy = true;
        let (key, revision) = (
            self.resource.key(write.slot, object.generation),
            object.revision,
        );
        drop(objects);
        let change = match write.deletes {
            true => Request::RequestDeleteRange(DeleteRangeRequest {
                key: key.clone(),
                ..DeleteRangeRequest::default()
            }),
            false => Request::RequestPut(PutRequest {
                key: key.clone(),
                value: self.values.make(write.slot, write.due),
                lease,
                ..PutRequest::default()
            }),
        };
        self.advance();
        (write, if_unchanged(key, revision, change))
    }

    pub(super) fn acknowledged(&mut self, write: Write, revision: i64) {
        if let Some(object) = self.objects.borrow_mut().get_mut(write.slot) {
            object.is_busy = false;
            object.revision = if write.deletes { 0 } else { revision };
            object.generation += u32::from(write.deletes);
        }
    }

    /// Plans the next write. The pauses are those of independent callers.
    fn advance(&mut self) {
        let pause = -(1.0 - self.rng.f64()).ln() / self.rate;
        let due = self.next.due + Duration::try_from_secs_f64(pause).unwrap_or(Duration::MAX / 2);
        let (slot, deletes) = match (self.resource, self.starting.pop_front()) {
            (_, Some((slot, step))) => {
                let next = if step + 1 < POD_STEPS {
                    (slot, step + 1)
                } else {
                    self.objects.borrow_mut()[slot].is_starting = false;
                    (self.start_pod(), 0)
                };
                self.starting.push_back(next);
                (slot, step == 0)
            }
            (Resource::Pods, None) => (self.random_slot(), false),
            (Resource::Events, None) => (self.turns * APISERVERS + self.apiserver, false),
            (_, None) => (
                self.turns % self.share() * APISERVERS + self.apiserver,
                false,
            ),
        };
        self.turns += 1;
        self.next = Write { due, slot, deletes };
    }

    fn share(&self) -> usize {
        self.objects.borrow().len() / APISERVERS
    }

    fn random_slot(&mut self) -> usize {
        self.rng.usize(..self.share()) * APISERVERS + self.apiserver
    }

    fn start_pod(&mut self) -> usize {
        loop {
            let slot = self.random_slot();
            if !std::mem::replace(&mut self.objects.borrow_mut()[slot].is_starting, true) {
                return slot;
            }
        }
    }
}

/// The only form in which an apiserver writes.
pub(super) fn if_unchanged(key: Bytes, revision: i64, change: Request) -> TxnRequest {
    let op = |request| RequestOp {
        request: Some(request),
    };
    let get = Request::RequestRange(RangeRequest {
        key: key.clone(),
        ..RangeRequest::default()
    });
    TxnRequest {
        compare: vec![Compare {
            key,
            target: CompareTarget::Mod as i32,
            target_union: Some(TargetUnion::ModRevision(revision)),
            ..Compare::default()
        }],
        success: vec![op(change)],
        failure: vec![op(get)],
    }
}
