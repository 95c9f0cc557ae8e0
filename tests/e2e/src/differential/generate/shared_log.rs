//! Operations for one of several clients that use the same cluster at the same time.

use ferrod_proto::authpb::Permission;
use ferrod_proto::etcdserverpb::{AlarmRequest, CompactionRequest, LeaseGrantRequest};

use super::{ALARMED, Generator, LONG_TTL, Op};

impl Generator {
    /// The next operation, most of which go through the log. Unlike [`Generator::next`], this also
    /// compacts at revisions that both delete and write.
    pub(crate) fn next_for_log(&mut self) -> Op {
        if let Some(op) = self.queue.pop_front() {
            return op;
        }
        match self.rng.u32(0..1000) {
            0..330 => Op::Put(self.put()),
            330..760 => Op::Txn(self.txn()),
            760..830 => Op::Delete(self.delete()),
            830..860 => Op::Range(self.range()),
            860..870 => Op::Compact(self.compact()),
            870..875 => Op::Compact(CompactionRequest {
                revision: self.revision,
                physical: false,
            }),
            875..910 => Op::Grant(self.grant()),
            910..920 => Op::Grant(LeaseGrantRequest {
                ttl: self.pick(&[-3, 0, 1, 2, 3]),
                ..self.grant()
            }),
            920..965 => self.revoke(),
            965..985 => Op::KeepAlive(self.lease()),
            985..998 => Op::TimeToLive {
                lease: self.lease(),
                keys: self.rng.bool(),
            },
            _ => self.brief_alarm(),
        }
    }

    /// Remembers the effects of an operation that has succeeded at this revision.
    pub(crate) fn learn_success(&mut self, op: &Op, revision: i64) {
        self.revision = self.revision.max(revision);
        match op {
            Op::Compact(request) => self.compacted = request.revision,
            Op::Grant(request) if request.ttl >= LONG_TTL || self.one_in(2) => {
                self.leases.push(request.id);
            }
            _ => {}
        }
    }

    /// Forgets a lease whose end was asked for. Another client may have been faster.
    pub(crate) fn forget_lease(&mut self, id: i64) {
        self.leases.retain(|lease| *lease != id);
    }

    /// A permission for some of the keys.
    pub(crate) fn permission(&mut self) -> Permission {
        let key = self.key();
        Permission {
            perm_type: self.pick(&[0, 1, 2, 2, 2]),
            range_end: self.range_end(&key),
            key,
        }
    }

    /// Raises an alarm, and disarms it two operations later.
    fn brief_alarm(&mut self) -> Op {
        let alarm = self.rng.i32(0..4);
        let request = |action| AlarmRequest {
            action,
            member_id: ALARMED,
            alarm,
        };
        let next = [Op::Txn(self.txn()), self.revoke(), Op::Alarm(request(2))];
        self.queue.extend(next);
        Op::Alarm(request(1))
    }
}
