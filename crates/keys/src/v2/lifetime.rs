//! The leases behind TTLs.
//!
//! A file with a TTL has a lease of its own, and a directory with a TTL shares one with the files
//! in it. A client that repeats its TTL, as a heartbeat does, renews the lease that it has.
//! Otherwise each heartbeat would leave an unused lease behind until its end.

use ferrod_proto::ApiError;
use ferrod_proto::etcdserverpb::{LeaseGrantRequest, LeaseTimeToLiveRequest};

use crate::calls::{CallError, V3Calls};
use crate::key_path::KeyPath;

/// A lease with its full TTL left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Lifetime {
    pub(super) lease: i64,
    pub(super) seconds: i64,
}

impl Lifetime {
    /// Renews the present lease of a file or directory if it has this TTL and nothing else uses it,
    /// or grants a new one.
    ///
    /// Only call this when the change is possible. Otherwise a client that tries in vain to take
    /// over a lock would keep it alive.
    ///
    /// # Errors
    /// Those of the calls.
    pub(super) async fn begin<C: V3Calls>(
        calls: &C,
        path: &KeyPath,
        seconds: u64,
        present: i64,
        is_refresh: bool,
    ) -> Result<Lifetime, CallError> {
        let ttl = i64::try_from(seconds).unwrap_or(i64::MAX);
        if present != 0 && is_own(calls, path, ttl, present).await? {
            let seconds = calls.renew(present).await?;
            if seconds > 0 {
                return Ok(Lifetime {
                    lease: present,
                    seconds,
                });
            }
        }
        calls.prepare_grant(path.key()).await;
        let grant = || {
            let id = calls.new_lease_id(ttl, is_refresh);
            calls.grant(LeaseGrantRequest { ttl, id })
        };
        let granted = match grant().await {
            // Another request has drawn the same id.
            Err(error) if error.is(ApiError::LeaseExists) => grant().await?,
            granted => granted?,
        };
        Ok(Lifetime {
            lease: granted.id,
            seconds: granted.ttl,
        })
    }
}

async fn is_own<C: V3Calls>(
    calls: &C,
    path: &KeyPath,
    ttl: i64,
    lease: i64,
) -> Result<bool, CallError> {
    let request = LeaseTimeToLiveRequest {
        id: lease,
        keys: true,
    };
    let found = match calls.tentative().time_to_live(request).await {
        // Other keys have the same lease, and the client may not read all of them.
        Err(error) if error.is_denied() => return Ok(false),
        found => found?,
    };
    Ok(found.granted_ttl == ttl && found.keys.iter().all(|key| path.contains(key)))
}
