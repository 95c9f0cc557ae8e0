//! What a member that calls says about itself, in either protocol.

use ferrod_proto::peer::Hello;

/// A member that wants to exchange raft messages with this one.
#[derive(Debug, Clone)]
pub(crate) struct Caller {
    pub(crate) cluster: u64,
    pub(crate) from: u64,
    /// The member that it expects here, if it says so.
    pub(crate) to: Option<u64>,
    /// Its own peer URLs.
    pub(crate) urls: Vec<String>,
}

impl From<&Hello> for Caller {
    fn from(hello: &Hello) -> Caller {
        Caller {
            cluster: hello.cluster,
            from: hello.from,
            to: Some(hello.to),
            urls: hello.peer_urls.clone(),
        }
    }
}
