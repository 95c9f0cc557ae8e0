//! Writes whose responses contain rows. The memory and the time that they take when they are
//! applied do not follow from their size, so both are bounded here.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use ferrod_env::steps;
use ferrod_mvcc::Reader;
use ferrod_proto::etcdserverpb::{RequestOp, TxnRequest, request_op};
use ferrod_replica::ResponseMeter;
use ferrod_store::trial::{self, Excess};
use ferrod_store::{Answer, authorize};
use http::Response;
use tonic::Status;

use super::dispatch::Call;
use super::propose::{LogRequest, mismatched};
use super::reply::{self, ReplyBody};
use super::status;
use crate::limits::read_kind::ReadKind;

/// A write waits no longer for its rows to be fetched.
const FETCH_TIMEOUT: Duration = Duration::from_millis(250);

impl Call {
    /// Proposes a write of the user, and responds with its rows, which count as unsent from the
    /// moment when they are read. Waits first if the client has not read earlier ones.
    ///
    /// # Errors
    /// As [`Call::propose`]; `ResourceExhausted` if the write was applied without its response.
    pub(super) async fn propose_for_rows<Q: LogRequest>(
        &self,
        request: Q,
    ) -> Result<Response<ReplyBody>, Status> {
        let (engine, unsent) = (&self.worker.engine, &self.limits.unsent_of_writes);
        let rows: Arc<dyn ResponseMeter> = Arc::new(unsent.begin());
        let proposed = self.propose_metered(request.into_request(), Some(&rows));
        let answer = proposed.await?;
        let bytes = answer.row_bytes();
        let mut response = match answer {
            Answer::TooLong(_) => return Err(status::applied_without_response()),
            answer => Q::response_in(answer).ok_or_else(mismatched)?,
        };
        engine.fill(Q::header_of(&mut response));
        let encode = move || ferrod_framing::encode_frame(&response);
        let frame = match bytes {
            ..=steps::STEP_BYTES => encode()?,
            _ => Box::pin(steps::compute(bytes, encode))
                .await
                .ok_or_else(status::stopped)??,
        };
        let unsent = unsent.add(frame.len());
        Ok(reply::encoded_message(VecDeque::from([frame]), unsent))
    }

    /// Tries the reads of a transaction that writes, see [`trial`].
    ///
    /// # Errors
    /// `ResourceExhausted` with the limit that it exceeds; those of a read.
    pub(super) async fn try_txn(&self, request: &TxnRequest) -> Result<(), Status> {
        let request = Arc::new(request.clone());
        if self.try_on_newest_view(&request).await.is_err() {
            // This member may lag behind a delete, or behind a grant of rights.
            self.worker.barrier(self.options.timeout).await?;
            self.try_on_newest_view(&request).await?;
        }
        Ok(())
    }

    /// Whether a write should [fetch its rows](Call::fetch_rows) first.
    pub(super) fn is_cold(&self) -> bool {
        self.worker.engine.views.is_cold()
    }

    /// Brings the rows that a write will read into memory. Then only this call waits for the disk,
    /// and not all later writes behind the thread that applies it. Returns their size, unless they are many.
    pub(super) async fn fetch_rows(&self, request: TxnRequest) -> Option<usize> {
        let engine = &self.worker.engine;
        let is_allowed = {
            let cluster = engine.cluster.load();
            let user = cluster.auth.requester(&self.user);
            authorize::txn(&user, &engine.leases.read(), &request).is_ok()
        };
        if !is_allowed {
            return None;
        }
        let fetch = move |reader: &mut Reader| trial::response_bytes(reader, &request);
        let fetching = self.look_up(ReadKind::Fetch, fetch);
        // The write reads by itself what is missing then.
        tokio::time::timeout(FETCH_TIMEOUT, fetching)
            .await
            .ok()?
            .ok()
    }

    /// As [`Call::fetch_rows`], for a write that is no transaction.
    pub(super) async fn fetch_rows_of(&self, op: request_op::Request) {
        let txn = TxnRequest {
            success: vec![RequestOp { request: Some(op) }],
            ..TxnRequest::default()
        };
        self.fetch_rows(txn).await;
    }

    async fn try_on_newest_view(&self, request: &Arc<TxnRequest>) -> Result<(), Status> {
        let engine = &self.worker.engine;
        // No row reaches the client from here, and the log checks the rights again.
        let right = self.begin_read(|user| authorize::txn(user, &engine.leases.read(), request));
        drop(right.await?);
        let request = request.clone();
        let run = move |reader: &mut Reader| trial::run(reader, &request);
        let tried = self.look_up(ReadKind::Trial, run).await?;
        match tried.map_err(|error| status::of_store(&engine.recovery, error))? {
            None => Ok(()),
            Some(Excess::Response(bytes)) => Err(status::response_too_long(bytes)),
            Some(Excess::KeptValues) => Err(status::txn_keeps_too_much()),
        }
    }
}
