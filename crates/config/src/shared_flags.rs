//! The flags that must be equal on all members.

use std::collections::BTreeMap;

use crate::Config;

impl Config {
    /// Their values by their names. Of `--auth-token` only the kind counts, since paths may differ.
    #[doc(hidden)]
    #[must_use]
    pub fn shared_flags(&self) -> BTreeMap<String, String> {
        let Config {
            auth, limits, raft, ..
        } = self;
        let flags = [
            ("--max-learners", self.cluster.learners_max.to_string()),
            ("--max-request-bytes", limits.request_bytes_max.to_string()),
            ("--max-txn-ops", limits.txn_ops_max.to_string()),
            (
                "--heartbeat-interval",
                raft.heartbeat_interval.as_millis().to_string(),
            ),
            (
                "--election-timeout",
                raft.election_timeout.as_millis().to_string(),
            ),
            ("--auth-token", auth.token.split(',').take(1).collect()),
            ("--auth-token-ttl", auth.token_ttl.as_secs().to_string()),
        ];
        flags.map(|(flag, value)| (flag.to_owned(), value)).into()
    }
}
