//! A cluster that begins with a restored backup. Its keys are in no log, so a member that joins or
//! recovers has them only if it gets a snapshot.

use ferrod_harness::check::history::{Operation, Outcome};
use ferrod_harness::check::{Change, Request, Response};
use ferrod_mvcc::{EntryId, KeySpaceOptions};
use ferrod_proto::etcdserverpb::PutRequest;
use ferrod_proto::mvccpb::KeyValue;
use ferrod_store::{Answer, Store};

use super::World;
use crate::workload;

/// Number of keys in the backup.
const KEYS: i64 = 3;

impl World {
    /// Gives all members the same keys before their first start. For the checkers, a client wrote
    /// them before the run began.
    ///
    /// covers: M-11
    pub(super) fn restore(&mut self) {
        let open =
            |host: &super::Host| Store::open(host.backend.clone(), KeySpaceOptions::default());
        let stores = self
            .hosts
            .values()
            .map(|host| open(host).expect("the memory can always be read"));
        let mut stores: Vec<_> = stores.collect();
        for number in 0..KEYS {
            let revision = number + 2;
            let put = PutRequest {
                key: format!("k{number:02}").into(),
                value: format!("restored.{number}").into(),
                ..PutRequest::default()
            };
            let row = KeyValue {
                key: put.key.clone(),
                value: put.value.clone(),
                create_revision: revision,
                mod_revision: revision,
                version: 1,
                lease: 0,
            };
            let request = Request::Put(put);
            let apply =
                |(store, _): &mut (Store, _)| store.apply(workload::to_log(&request).into());
            let mut results: Vec<_> = stores.iter_mut().map(apply).collect();
            let Some(Ok(Ok(Answer::Put(response)))) = results
                .pop()
                .map(|result| result.map(|result| result.answer))
            else {
                panic!("a new store takes a put");
            };
            let change = Change {
                key: row.key.clone(),
                row: Some(row),
            };
            let pushed = self.invariants.timeline.push(revision, vec![change]);
            pushed.expect("these are the first revisions");
            self.operations.push(Operation {
                client: self.plan.clients,
                request,
                called: 0,
                returned: 0,
                outcome: Outcome::Answered(Response::Put(response)),
            });
        }
        for (mut store, mut flusher) in stores {
            store.publish(EntryId::default());
            flusher.flush().expect("the memory has room");
        }
    }
}
