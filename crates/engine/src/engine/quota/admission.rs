//! Refuses a request that exceeds a quota by prefix or of memory, when it has its turn.

use ferrod_auth::AuthInfo;
use ferrod_proto::Code;
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_requests::RequestError;
use ferrod_store::authorize;

use crate::engine::Engine;
use crate::quotas::{Quota, Quotas};

/// Clients choose the names of children, and an error travels in a header.
const QUOTED_BYTES_MAX: usize = 256;

impl Engine {
    /// The quotas by prefix and of memory.
    #[doc(hidden)]
    pub fn quotas(&self) -> &Quotas {
        &self.state().quotas
    }

    /// Checks any request before it is proposed.
    pub(in crate::engine) fn check_quotas(
        &self,
        by: &AuthInfo,
        request: &Request,
    ) -> Result<(), RequestError> {
        let (quotas, view) = (self.quotas(), self.views.load());
        if let Request::LeaseGrant(_) = request {
            quotas.memory.count_leases(self.leases.read().len());
        }
        let tombstones = self.tombstones_of(&view, request);
        let deletable = match tombstones.keys {
            keys @ (0 | 1) => keys,
            // A lease cannot end in parts, and must not outlive its TTL.
            keys if tombstones.is_of_lease => keys,
            keys => quotas.memory.deletable(&view, keys, tombstones.key_bytes),
        };
        let metrics = &self.metrics.queue;
        let (refused, text) = match quotas.exceeded_by(&view, request) {
            Some(Quota::Prefix(prefix)) => {
                let prefix = String::from_utf8_lossy(&prefix[..prefix.len().min(QUOTED_BYTES_MAX)]);
                (&metrics.refused_by_prefix_quota, format!("etcdserver: prefix quota exceeded: {}", prefix.escape_debug()))
            }
            Some(Quota::Memory) => (
                &metrics.refused_by_memory_quota,
                "etcdserver: memory quota exceeded: delete keys and compact, or give the members more memory".to_owned(),
            ),
            None if deletable < tombstones.keys => (
                &metrics.refused_by_memory_quota,
                format!("etcdserver: memory quota exceeded: delete at most {deletable} keys at a time, and compact after each part"),
            ),
            None if self.overfills_lease(&view, request) => (
                &metrics.refused_by_memory_quota,
                "etcdserver: memory quota exceeded: the lease has too many keys; use several leases".to_owned(),
            ),
            None => return self.check_disk_for(&view, tombstones),
        };
        // Who may not write there learns nothing about the usage.
        authorize::entry(
            &self.cluster.load().auth.requester(by),
            &self.leases.read(),
            request,
        )
        .map_err(authorize::api_error)?;
        refused.inc();
        Err(RequestError::peer(Code::ResourceExhausted, text))
    }
}
