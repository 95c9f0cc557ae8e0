//! A small S3 server on a thread of the test, which counts requests and can have faults.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_tls::{KeyPair, Protocol, ServerOptions, ServerTls};
use http::{Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use s3s::auth::SimpleAuth;
use s3s::service::{S3Service, S3ServiceBuilder};
use s3s::{Body, S3Result};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{oneshot, watch};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

use super::objects::Objects;
use super::{ACCESS_KEY, BUCKET, PREFIX, SECRET_KEY};
use crate::{block_on, free_port};

/// How the server treats its clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    /// It answers.
    Healthy,
    /// Connections are closed, and new ones refused.
    Away,
    /// Each request waits for so long.
    Slow(Duration),
    /// Requests wait until the condition is another one.
    Hanging,
    /// Uploads get status 507.
    Full,
    /// Uploads and deletions get status 403.
    ReadOnly,
    /// Deletions get status 403.
    AppendOnly,
}

/// The requests that have arrived, whatever their answer was.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Requests {
    /// Pages of listings.
    pub list: u64,
    /// Uploads, and each step of one in parts.
    pub put: u64,
    /// Those among `put` that carry a part.
    pub parts: u64,
    /// GET and HEAD of objects.
    pub get: u64,
    /// Deletions of one or many objects, or of an unfinished upload.
    pub delete: u64,
}

/// A running server. Dropping it ends it, and leaves its files.
#[derive(Debug)]
pub struct S3Server {
    root: PathBuf,
    port: u16,
    shared: Arc<Shared>,
    /// `None` while it is away.
    listening: Mutex<Option<Listening>>,
}

#[derive(Debug)]
struct Shared {
    service: S3Service,
    tls: Option<Arc<ServerConfig>>,
    condition: watch::Sender<Condition>,
    requests: Mutex<Requests>,
}

impl S3Server {
    /// Starts a server that keeps its files in `folder`.
    ///
    /// # Errors
    /// If the folder cannot be made, or no port is free.
    pub fn start(folder: &Path) -> Result<S3Server> {
        S3Server::new(folder, None)
    }

    /// Like [`S3Server::start`], with an `https` endpoint.
    ///
    /// # Errors
    /// Also if the certificate cannot be used.
    pub fn start_with_tls(folder: &Path, certificate: &KeyPair) -> Result<S3Server> {
        let tls = ServerTls::new(ServerOptions {
            certificate: certificate.clone(),
            client_certificates: None,
            protocol: Protocol::default(),
        })?;
        let mut config = ServerConfig::clone(&tls.config());
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        S3Server::new(folder, Some(Arc::new(config)))
    }

    fn new(folder: &Path, tls: Option<Arc<ServerConfig>>) -> Result<S3Server> {
        let mut service = S3ServiceBuilder::new(Objects::open(folder)?);
        service.set_auth(SimpleAuth::from_single(ACCESS_KEY, SECRET_KEY));
        let server = S3Server {
            root: folder.to_owned(),
            port: free_port()?,
            shared: Arc::new(Shared {
                service: service.build(),
                tls,
                condition: watch::Sender::new(Condition::Away),
                requests: Mutex::default(),
            }),
            listening: Mutex::default(),
        };
        server.set(Condition::Healthy)?;
        Ok(server)
    }

    /// A prefix in its bucket, for `--backup-url`.
    pub fn url(&self) -> String {
        super::url()
    }

    /// Where it listens, for `--backup-endpoint`.
    pub fn endpoint(&self) -> String {
        let scheme = self.shared.tls.as_ref().map_or("http", |_| "https");
        format!("{scheme}://127.0.0.1:{}", self.port)
    }

    /// The variables with its credentials, region and endpoint.
    pub fn env(&self) -> Vec<(String, String)> {
        super::env(&self.endpoint())
    }

    /// The folder with the objects below [`S3Server::url`], as plain files that a test may change.
    pub fn directory(&self) -> PathBuf {
        self.root.join(BUCKET).join(PREFIX)
    }

    /// The requests since its start.
    pub fn requests(&self) -> Requests {
        let requests = self.shared.requests.lock();
        *requests.unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes its condition, which holds when this returns.
    ///
    /// # Errors
    /// If it cannot listen again.
    pub fn set(&self, condition: Condition) -> Result<()> {
        let listening = self.listening.lock();
        let mut listening = listening.unwrap_or_else(PoisonError::into_inner);
        if condition == Condition::Away {
            *listening = None;
        }
        self.shared.condition.send_replace(condition);
        if condition != Condition::Away && listening.is_none() {
            *listening = Some(Listening::start(self.port, Arc::clone(&self.shared))?);
        }
        Ok(())
    }
}

/// The thread with the listener and all connections. Dropping it closes them.
#[derive(Debug)]
struct Listening(Option<(oneshot::Sender<()>, JoinHandle<Result<()>>)>);

impl Listening {
    fn start(port: u16, shared: Arc<Shared>) -> Result<Listening> {
        let listener = std::net::TcpListener::bind(("127.0.0.1", port)).context("listen as S3")?;
        listener.set_nonblocking(true)?;
        let (stop, mut stopped) = oneshot::channel();
        let accept = async move {
            let listener = TcpListener::from_std(listener)?;
            loop {
                tokio::select! {
                    _ = &mut stopped => return Ok(()),
                    accepted = listener.accept() => if let Ok((stream, _)) = accepted {
                        tokio::spawn(Arc::clone(&shared).connection(stream));
                    },
                }
            }
        };
        let thread = std::thread::spawn(|| block_on(accept));
        Ok(Listening(Some((stop, thread))))
    }
}

impl Drop for Listening {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.0.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

impl Shared {
    async fn connection(self: Arc<Self>, stream: TcpStream) -> Result<()> {
        stream.set_nodelay(true)?;
        match self.tls.clone().map(TlsAcceptor::from) {
            Some(tls) => self.serve(tls.accept(stream).await?).await,
            None => self.serve(stream).await,
        }
    }

    async fn serve(self: Arc<Self>, stream: impl AsyncRead + AsyncWrite + Unpin) -> Result<()> {
        let service = service_fn(move |request| Arc::clone(&self).answer(request));
        let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
        Ok(connection.await?)
    }

    async fn answer(self: Arc<Self>, request: Request<Incoming>) -> S3Result<Response<Body>> {
        let kind = Kind::of(&request);
        self.count(kind);
        let mut conditions = self.condition.subscribe();
        let condition = conditions.wait_for(|now| *now != Condition::Hanging).await;
        let condition = condition.map_or(Condition::Healthy, |condition| *condition);
        let mut request = request.map(Body::from);
        let (status, code) = match (condition, kind) {
            (Condition::Full, Kind::Put | Kind::Part) => {
                (StatusCode::INSUFFICIENT_STORAGE, "StorageFull")
            }
            (Condition::ReadOnly, Kind::Put | Kind::Part | Kind::Delete)
            | (Condition::AppendOnly, Kind::Delete) => (StatusCode::FORBIDDEN, "AccessDenied"),
            _ => {
                if let Condition::Slow(pause) = condition {
                    tokio::time::sleep(pause).await;
                }
                return self.service.call(request).await;
            }
        };
        // A client that is still sending would see a broken connection in place of the status.
        let _ = request.body_mut().store_all_unlimited().await;
        let error = format!("<Error><Code>{code}</Code><Message>{status}</Message></Error>");
        let mut response = Response::new(Body::from(error));
        *response.status_mut() = status;
        Ok(response)
    }

    fn count(&self, kind: Kind) {
        let mut requests = self.requests.lock().unwrap_or_else(PoisonError::into_inner);
        requests.parts += u64::from(kind == Kind::Part);
        match kind {
            Kind::List => requests.list += 1,
            Kind::Put | Kind::Part => requests.put += 1,
            Kind::Get => requests.get += 1,
            Kind::Delete => requests.delete += 1,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    List,
    Put,
    Part,
    Get,
    Delete,
}

impl Kind {
    fn of(request: &Request<Incoming>) -> Kind {
        let query = request.uri().query().unwrap_or_default();
        let has = |name| (query.split('&')).any(|pair| pair.split('=').next() == Some(name));
        match *request.method() {
            Method::GET if has("list-type") => Kind::List,
            Method::GET | Method::HEAD => Kind::Get,
            Method::DELETE => Kind::Delete,
            _ if has("delete") => Kind::Delete,
            _ if has("partNumber") => Kind::Part,
            _ => Kind::Put,
        }
    }
}
