//! etcd's services and others on one address.

use std::future::poll_fn;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use http::{Request, Response};
use tonic::body::Body;
use tower_service::Service;

use super::EtcdService;

/// Answers etcd's calls, and passes all other requests to `S`. See [`EtcdService::beside`].
#[derive(Debug, Clone)]
pub struct Beside<S> {
    etcd: EtcdService,
    other: S,
}

impl<S> Beside<S> {
    pub(super) fn new(etcd: EtcdService, other: S) -> Beside<S> {
        Beside { etcd, other }
    }
}

impl<S> Service<Request<Body>> for Beside<S>
where
    S: Service<Request<Body>, Response = Response<Body>> + Clone + Send + 'static,
    S::Future: Send,
{
    type Response = Response<Body>;
    type Error = S::Error;
    type Future = BoxFuture<'static, Result<Response<Body>, S::Error>>;

    /// Always ready, so that etcd's calls never wait for the other service.
    fn poll_ready(&mut self, _cx: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Self::Future {
        if EtcdService::serves(request.uri().path()) {
            let response = self.etcd.call(request);
            return Box::pin(async {
                let Ok(response) = response.await;
                Ok(response)
            });
        }
        let mut other = self.other.clone();
        Box::pin(async move {
            poll_fn(|cx| other.poll_ready(cx)).await?;
            other.call(request).await
        })
    }
}
