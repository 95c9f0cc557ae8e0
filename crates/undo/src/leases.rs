//! Keys whose lease no longer exists.

use std::collections::BTreeSet;

use bytes::Bytes;
use ferrod_client::Client;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::change::{KeyUndo, UndoAction};
use crate::error::Error;
use crate::retry::until_answered;

/// Leases that are asked for at the same time.
const CALLS_MAX: usize = 32;

/// What happens to a key whose lease has expired or was revoked.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum LostLeases {
    /// The key is left as it is now. Its owner is gone, so no client would delete it again.
    #[default]
    Skip,
    /// The key is written without a lease, so it never expires.
    Detach,
}

impl LostLeases {
    /// Adapts a change whose lease is gone.
    pub(crate) fn apply(self, change: &mut KeyUndo) {
        change.lease = 0;
        match self {
            LostLeases::Skip => (change.action, change.value) = (UndoAction::Skip, Bytes::new()),
            LostLeases::Detach => change.is_detached = true,
        }
    }
}

/// Those of these leases that do not exist. 0, which means no lease, is never among them.
pub(crate) async fn lost(
    client: &Client,
    mut leases: BTreeSet<i64>,
) -> Result<BTreeSet<i64>, Error> {
    leases.remove(&0);
    let ask = |id| async move {
        let answer = until_answered(|| client.lease_time_to_live(id, false)).await?;
        Ok::<_, Error>((answer.ttl < 0).then_some(id))
    };
    let answers = stream::iter(leases).map(ask).buffer_unordered(CALLS_MAX);
    let answers: Vec<Option<i64>> = answers.try_collect().await?;
    Ok(answers.into_iter().flatten().collect())
}
