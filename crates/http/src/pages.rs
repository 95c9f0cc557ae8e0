//! Finds the page for a request.

use std::sync::Arc;

use ferrod_config::version;
use ferrod_env::steps::{self, Work};
use ferrod_metrics::Metrics;
use http::header::{CONTENT_ENCODING, VARY};
use http::{HeaderValue, Method, Request, StatusCode};

use crate::access::CorsHeaders;
use crate::checks::RequestedChecks;
use crate::query::Query;
use crate::reply::{self, JSON, Reply};
use crate::{Access, Probe, clean_path, descriptors, gzip, health, process, profile, vars};

/// The pages that a listener serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageSet {
    /// All pages, with the restrictions of [`Access`].
    Clients,
    /// The same, for requests over TLS. They may use any host name, because a certificate proves
    /// the name of the server.
    ClientsWithTls,
    /// Only the metrics and health pages, without restrictions.
    Metrics,
}

/// The HTTP pages of a server.
#[derive(Debug)]
pub struct Pages<P> {
    probe: P,
    metrics: Arc<Metrics>,
    access: Access,
    /// Whether clients may profile the process.
    profiles: bool,
}

impl<P: Probe> Pages<P> {
    /// Pages that show the member behind `probe`.
    pub fn new(probe: P, metrics: Arc<Metrics>, access: Access, profiles: bool) -> Pages<P> {
        Pages {
            probe,
            metrics,
            access,
            profiles,
        }
    }

    /// Answers a request without reading its body.
    pub async fn answer<B>(&self, page_set: PageSet, request: &Request<B>) -> Reply {
        if page_set == PageSet::Metrics {
            if let Some(redirect) = clean_path::redirect(request) {
                return redirect;
            }
            let page = self.shared_page(page_set, request);
            return page.await.unwrap_or_else(reply::not_found);
        }
        match self.admit(page_set, request) {
            Err(answered) => *answered,
            Ok(cors) => {
                let mut reply = match clean_path::redirect(request) {
                    Some(redirect) => redirect,
                    None => self.client_page(request).await,
                };
                cors.add_to(&mut reply);
                reply
            }
        }
    }

    /// Checks a request of a client, for a page or for another HTTP interface. Returns the CORS
    /// headers for its response.
    ///
    /// # Errors
    /// The response, if the host name is refused, or the request has the method `OPTIONS`.
    pub fn admit<B>(
        &self,
        page_set: PageSet,
        request: &Request<B>,
    ) -> Result<CorsHeaders, Box<Reply>> {
        if page_set == PageSet::Clients
            && let Some(refusal) = self.access.refuse_host(request)
        {
            return Err(Box::new(refusal));
        }
        let cors = self.access.cors(request);
        if request.method() == Method::OPTIONS {
            let mut reply = reply::empty(StatusCode::OK);
            cors.add_to(&mut reply);
            return Err(Box::new(reply));
        }
        Ok(cors)
    }

    async fn client_page<B>(&self, request: &Request<B>) -> Reply {
        let is_get = request.method() == Method::GET;
        match request.uri().path() {
            "/version" | "/debug/vars" if !is_get => reply::only_get(),
            "/version" => self.version(),
            "/debug/vars" => {
                let limit = descriptors::limit();
                let json = HeaderValue::from_static("application/json; charset=utf-8");
                let raft = self.probe.raft_status().await;
                reply::reply(StatusCode::OK, json, vars::text(&raft, limit))
            }
            path if self.profiles && path.starts_with("/debug/pprof") => {
                let query = Query::new(request.uri().query());
                profile::answer(path, &query).await
            }
            _ => {
                let page = self.shared_page(PageSet::Clients, request);
                page.await.unwrap_or_else(reply::not_found)
            }
        }
    }

    /// The pages that belong to both sets.
    async fn shared_page<B>(&self, page_set: PageSet, request: &Request<B>) -> Option<Reply> {
        let path = request.uri().path();
        if path == "/metrics" {
            steps::turn(Work::Report).await;
            return Some(self.metrics_page(request));
        }
        let checks = RequestedChecks::from_path(path);
        if path != "/health" && checks.is_none() {
            return None;
        }
        if request.method() != Method::GET {
            return Some(reply::only_get());
        }
        let query = Query::new(request.uri().query());
        let server = &self.metrics.server;
        if let Some(requested) = checks {
            return Some(requested.answer(&self.probe, &query, &server.health).await);
        }
        let (reply, good) = health::answer(&self.probe, page_set != PageSet::Metrics, &query).await;
        if good {
            server.health_success.inc();
        } else {
            server.health_failures.inc();
        }
        Some(reply)
    }

    fn metrics_page<B>(&self, request: &Request<B>) -> Reply {
        let scrape = &self.metrics.scrape;
        scrape.in_flight.inc();
        if let Some(sample) = process::sample() {
            self.metrics.process.set(&sample);
        }
        self.probe.refresh(&self.metrics);
        let text = self.metrics.text();
        let plain = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
        let mut reply = if gzip::is_accepted(request.headers()) {
            let mut reply = reply::reply(StatusCode::OK, plain, gzip::compress(text.as_bytes()));
            let gzip = HeaderValue::from_static("gzip");
            reply.headers_mut().insert(CONTENT_ENCODING, gzip);
            reply
        } else {
            reply::reply(StatusCode::OK, plain, text)
        };
        let vary = HeaderValue::from_static("accept-encoding");
        reply.headers_mut().insert(VARY, vary);
        scrape.served_total.inc();
        scrape.in_flight.dec();
        reply
    }

    fn version(&self) -> Reply {
        let server = version::ETCD_VERSION;
        let cluster = self.probe.cluster_version();
        let cluster = cluster.as_deref().unwrap_or("not_decided");
        let storage = self.probe.storage_version();
        let storage = storage.as_deref().unwrap_or("unknown");
        let body = format!(
            r#"{{"etcdserver":"{server}","etcdcluster":"{cluster}","storage":"{storage}"}}"#
        );
        reply::reply(StatusCode::OK, JSON, body)
    }
}

#[cfg(test)]
mod tests;
