//! What the HTTP interfaces of all runtimes share, apart from the engine.

use std::sync::Arc;
use std::time::SystemTime;

use ferrod_config::Config;
use ferrod_keys::v2::V2Statistics;

use super::basic_auth::BasicTokens;
use crate::dashboard::{MemberReports, Reporter};
use crate::http_history::HttpHistory;

/// The state of the HTTP interfaces.
pub(crate) struct HttpState {
    /// Counts the requests of v2 clients; `None` if the v2 API is off.
    pub(super) v2: Option<V2Statistics>,
    /// The tokens of users that send their passwords with each HTTP request.
    pub(super) basic_tokens: BasicTokens,
    /// Makes room for the writes of `/v2` and `/kv`.
    pub(crate) history: Arc<HttpHistory>,
    /// Collects what the dashboard shows about other members.
    pub(crate) reports: MemberReports,
}

impl HttpState {
    pub(crate) fn new(config: &Config, started: SystemTime, reporter: Arc<Reporter>) -> HttpState {
        HttpState {
            v2: config.web.v2.then(|| V2Statistics::new(started)),
            basic_tokens: BasicTokens::default(),
            history: Arc::default(),
            reports: MemberReports::new(reporter),
        }
    }
}
