//! Applies a plan in guarded transactions.
//!
//! A transaction changes each key that it has a condition on. One without an answer is therefore sent
//! again. If the first has taken effect, the second fails, and its keys are found to be as the plan
//! wants them. Only a restored key that a client deletes in between is written twice: no condition
//! tells a key that is missing again from one that has stayed missing.

use std::iter::Peekable;
use std::num::NonZeroUsize;

use ferrod_client::proto::ApiError;
use ferrod_client::txn::Txn;
use ferrod_client::{Client, KeyRange};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::change::{KeyUndo, UndoAction};
use crate::error::Error;
use crate::leases::{self, LostLeases};
use crate::retry::{is_too_large, until_answered};
use crate::spool::PlannedKeys;

/// Within etcd's defaults for `--max-txn-ops` and `--max-request-bytes`.
const KEYS_MAX: usize = 128;
const BYTES_MAX: usize = 1 << 20;

/// Keys that are read at the same time, after a transaction has failed.
const READS_MAX: usize = 16;

/// What has become of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyOutcome {
    /// The key is as the plan wants it.
    Done,
    /// The key was written without its lease, which has ended since the plan was made.
    Detached,
    /// The key was not written, because its lease has ended since the plan was made.
    LeaseEnded,
    /// The key was not written, because another client has changed it since the plan was made.
    ChangedMeanwhile,
    /// The key was not written, because a request with it alone exceeds a limit of the client or
    /// of the server.
    TooLarge,
}

/// Applies the changes of a plan in the order of their keys, except those with [`UndoAction::Skip`].
#[derive(Debug)]
pub struct Writer<'a> {
    client: Client,
    changes: Peekable<PlannedKeys<'a>>,
    lost_leases: LostLeases,
    /// Parts of transactions that have failed; the last is sent next.
    again: Vec<Vec<Pending>>,
    /// These shrink to what the server accepts.
    keys_max: usize,
    bytes_max: usize,
}

#[derive(Debug)]
struct Pending {
    change: KeyUndo,
    /// [`KeyOutcome::Done`] or [`KeyOutcome::Detached`].
    success: KeyOutcome,
}

type Settled = Vec<(KeyUndo, KeyOutcome)>;

impl<'a> Writer<'a> {
    pub(crate) fn new(
        client: Client,
        changes: PlannedKeys<'a>,
        lost_leases: LostLeases,
    ) -> Writer<'a> {
        Writer {
            client,
            changes: changes.peekable(),
            lost_leases,
            again: Vec::new(),
            keys_max: KEYS_MAX,
            bytes_max: BYTES_MAX,
        }
    }

    /// Sets the number of keys in a transaction, instead of 128. They get the same revision, which
    /// some watchers do not expect.
    #[must_use]
    pub fn with_keys_max(self, keys_max: NonZeroUsize) -> Writer<'a> {
        let keys_max = keys_max.get();
        Writer { keys_max, ..self }
    }

    /// Sends one transaction, and returns the changes that it has settled, which may be none.
    /// Returns `None` at the end of the plan.
    ///
    /// # Errors
    /// If the cluster refuses a change for another reason than those in [`KeyOutcome`], or stays
    /// away. After an error, or if the future is dropped, the transaction may or may not take
    /// effect. Do not go on with this writer then, but make a new plan.
    pub async fn next(&mut self) -> Result<Option<Vec<(KeyUndo, KeyOutcome)>>, Error> {
        let batch = match self.again.pop() {
            Some(batch) => batch,
            None => self.read_batch()?,
        };
        if batch.is_empty() {
            return Ok(None);
        }
        let txn = Txn::when(batch.iter().map(|one| one.change.guard()))
            .then(batch.iter().map(|one| one.change.operation()));
        let answer = until_answered(|| self.client.txn(txn.clone())).await;
        Ok(Some(match answer {
            Ok(answer) if answer.succeeded => {
                let done = batch.into_iter().map(|one| (one.change, one.success));
                done.collect()
            }
            Ok(_) => self.drop_changed(batch).await?,
            Err(error) => self.refused(batch, error).await?,
        }))
    }

    fn read_batch(&mut self) -> Result<Vec<Pending>, Error> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while batch.len() < self.keys_max {
            let fits = |change: &KeyUndo| bytes + change.request_bytes() <= self.bytes_max;
            let next = self
                .changes
                .next_if(|next| batch.is_empty() || next.as_ref().map_or(true, fits));
            let Some(change) = next.transpose()? else {
                break;
            };
            if change.action != UndoAction::Skip {
                bytes += change.request_bytes();
                let success = KeyOutcome::Done;
                batch.push(Pending { change, success });
            }
        }
        Ok(batch)
    }

    /// Settles the keys whose guard has failed, and keeps the others for another transaction.
    async fn drop_changed(&mut self, batch: Vec<Pending>) -> Result<Settled, Error> {
        let client = &self.client;
        let examine = |one: Pending| async move {
            let key = KeyRange::single(one.change.key.clone());
            let found = until_answered(|| client.get(key.clone())).await?;
            let outcome = match found.kvs.first() {
                now if one.change.is_current(now) => None,
                now if one.change.is_done(now) => Some(one.success),
                _ => Some(KeyOutcome::ChangedMeanwhile),
            };
            Ok::<_, Error>((one, outcome))
        };
        let examined = stream::iter(batch).map(examine).buffered(READS_MAX);
        let examined: Vec<_> = examined.try_collect().await?;
        let (mut settled, mut rest) = (Vec::new(), Vec::new());
        for (one, outcome) in examined {
            match outcome {
                Some(outcome) => settled.push((one.change, outcome)),
                None => rest.push(one),
            }
        }
        if settled.is_empty() {
            // A missing key has been created and deleted again, and that could go on forever.
            return Ok(self.split(rest, KeyOutcome::ChangedMeanwhile));
        }
        self.keep(rest);
        Ok(settled)
    }

    async fn refused(
        &mut self,
        batch: Vec<Pending>,
        error: ferrod_client::Error,
    ) -> Result<Settled, Error> {
        match error.api() {
            Some(ApiError::LeaseNotFound) => return self.drop_leases(batch).await,
            Some(ApiError::TooManyOps) if batch.len() > 1 => self.keys_max = batch.len() / 2,
            // The halves lead to the key, so that the error can name it.
            Some(ApiError::PermissionDenied) => {
                if let [only] = &batch[..] {
                    return Err(Error::MayNotWrite(only.change.key.clone()));
                }
            }
            _ if is_too_large(&error) => {
                if batch.len() > 1 {
                    let bytes = batch.iter().map(|one| one.change.request_bytes());
                    self.bytes_max = bytes.sum::<usize>() / 2;
                }
            }
            _ => return Err(error.into()),
        }
        Ok(self.split(batch, KeyOutcome::TooLarge))
    }

    /// Adapts the changes whose lease has ended since the plan was made.
    async fn drop_leases(&mut self, mut batch: Vec<Pending>) -> Result<Settled, Error> {
        let named = batch.iter().map(|one| one.change.lease).collect();
        let lost = match &batch[..] {
            [only] if only.change.lease == 0 => {
                return Err(ferrod_client::Error::Api(ApiError::LeaseNotFound).into());
            }
            [_] => named,
            _ => leases::lost(&self.client, named).await?,
        };
        if lost.is_empty() {
            // It has been granted again, with the same id.
            return Ok(self.split(batch, KeyOutcome::LeaseEnded));
        }
        for one in &mut batch {
            if lost.contains(&one.change.lease) {
                self.lost_leases.apply(&mut one.change);
                one.success = KeyOutcome::Detached;
            }
        }
        let (skipped, rest): (Vec<_>, _) =
            { batch.into_iter() }.partition(|one| one.change.action == UndoAction::Skip);
        self.keep(rest);
        let settle = |one: Pending| (one.change, KeyOutcome::LeaseEnded);
        Ok(skipped.into_iter().map(settle).collect())
    }

    /// Keeps the halves of a batch. A single change is settled with the outcome `alone` instead.
    fn split(&mut self, mut batch: Vec<Pending>, alone: KeyOutcome) -> Settled {
        if batch.len() == 1 {
            return batch.into_iter().map(|one| (one.change, alone)).collect();
        }
        self.keep(batch.split_off(batch.len() / 2));
        self.keep(batch);
        Vec::new()
    }

    fn keep(&mut self, batch: Vec<Pending>) {
        if !batch.is_empty() {
            self.again.push(batch);
        }
    }
}
