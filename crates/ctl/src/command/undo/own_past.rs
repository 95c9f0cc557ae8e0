//! Makes sure that a backup has the past of the keys that the endpoints show.
//!
//! A gRPC proxy may put a namespace before each key, and does not tell. The backup has the whole names,
//! so an undo through that proxy would find none of its keys there, and delete them all.

use ferrod_client::proto::{ApiError, KeyValue, RangeRequest};
use ferrod_client::{Client, KeyRange};
use ferrod_undo::{Keys, Past};

use super::{Moment, explained};
use crate::Error;
use crate::session::Settings;

/// So many keys of a range are searched for one that is older than the past.
const SAMPLE_KEYS: i64 = 1000;

/// A backup that a plan checks against the present.
pub(super) struct OwnPast<P> {
    backup: P,
    /// `None` if the user has chosen a history, which need not be the cluster's.
    revision: Option<i64>,
}

impl<P: Past> OwnPast<P> {
    /// Refuses a proxy, unless it is seen to give a key the same name as the backup does.
    pub(super) async fn check(
        mut backup: P,
        moment: &Moment,
        keys: &Keys,
        settings: &Settings,
    ) -> Result<OwnPast<P>, Error> {
        for endpoint in &settings.endpoints {
            let client = settings.connect_to(endpoint.trim()).await?;
            if is_proxy(&client).await?
                && !shares_a_key(&client, keys, &mut backup, moment.revision).await?
            {
                return Err(Error::Failed(format!(
                    "{endpoint:?} is a gRPC proxy whose keys were not found in the backup, so it may have a --namespace: \
                     use the endpoint of a member, and put the namespace before each prefix and key"
                )));
            }
        }
        let revision = (!moment.is_chosen).then_some(moment.revision);
        Ok(OwnPast { backup, revision })
    }
}

impl<P: Past> Past for OwnPast<P> {
    fn page(
        &mut self,
        range: KeyRange,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<KeyValue>, ferrod_undo::Error>> + Send {
        self.backup.page(range, limit)
    }

    fn revision_in_cluster(&self) -> Option<i64> {
        self.revision
    }
}

/// A proxy lists itself or its likes instead of the members, without IDs.
async fn is_proxy(client: &Client) -> Result<bool, Error> {
    match client.member_list(false).await {
        Ok(list) => Ok(list.members.iter().all(|member| member.id == 0)),
        Err(error) if error.api() == Some(ApiError::PermissionDenied) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Whether a key of the present is in the backup, and was created at the same revision there.
async fn shares_a_key(
    client: &Client,
    keys: &Keys,
    backup: &mut impl Past,
    revision: i64,
) -> Result<bool, Error> {
    for range in keys.ranges().chain([KeyRange::all()]) {
        let (key, range_end) = range.into_parts();
        let request = RangeRequest {
            key,
            range_end,
            limit: SAMPLE_KEYS,
            keys_only: true,
            ..RangeRequest::default()
        };
        let sample = match client.range(request).await {
            Err(error) if error.api() == Some(ApiError::PermissionDenied) => continue,
            answer => answer?.kvs,
        };
        if let Some(now) = sample
            .into_iter()
            .find(|now| now.create_revision <= revision)
        {
            let then = backup
                .page(KeyRange::single(now.key), 1)
                .await
                .map_err(explained)?;
            return Ok(then
                .iter()
                .any(|then| then.create_revision == now.create_revision));
        }
    }
    Ok(false)
}
