//! Calls of other clients, which a proxy passes on.

use std::sync::Arc;
use std::time::Duration;

use ferrod_proto::internal::UNSENT;
use http::uri::{PathAndQuery, Uri};
use http::{Request, Response};
use tokio::time::timeout;
use tonic::body::Body;
use tonic::{ConnectError, Status};
use tower_service::Service;

use crate::Client;
use crate::error::{causes, status_causes};

impl Client {
    /// Passes a call on to the next endpoint as it is: with the metadata of its caller and without
    /// those of this client, and without repeating it. Of the URI, only the path counts.
    ///
    /// # Errors
    /// `Unavailable`, if there is no connection within the dial timeout, or it breaks before the
    /// response begins. Without a connection, the source of the status says why.
    pub async fn forward(&self, call: Request<Body>) -> Result<Response<Body>, Status> {
        let shared = self.shared();
        let limit = shared.config.dial_limit().unwrap_or(Duration::MAX);
        let connection = timeout(limit, shared.pool.connection()).await;
        let mut connection = connection.map_err(|_| unsent(shared.pool.failure()))?;
        let (mut parts, body) = call.into_parts();
        let uri = at(connection.origin(), parts.uri.path_and_query().cloned());
        parts.uri = uri.map_err(|error| Status::invalid_argument(error.to_string()))?;
        match connection.call(Request::from_parts(parts, body)).await {
            Ok(response) => Ok(response.map(Body::new)),
            Err(error) if error.is::<ConnectError>() => Err(Status::unavailable(UNSENT)),
            Err(error) => Err(Status::unavailable(causes(&*error))),
        }
    }
}

fn unsent(failure: Option<Status>) -> Status {
    let mut status = Status::unavailable(UNSENT);
    if let Some(failure) = failure {
        status.set_source(Arc::new(std::io::Error::other(status_causes(&failure))));
    }
    status
}

fn at(origin: Uri, path: Option<PathAndQuery>) -> Result<Uri, http::uri::InvalidUriParts> {
    let mut parts = origin.into_parts();
    parts.path_and_query = path;
    Uri::from_parts(parts)
}
