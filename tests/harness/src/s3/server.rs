//! A small S3 server on a thread of the test, which counts requests and can have faults.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, bail};
use ferrod_tls::{KeyPair, Protocol, ServerOptions, ServerTls};
use http::{Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use s3s::Body;
use s3s::auth::SimpleAuth;
use s3s::dto::StreamingBlob;
use s3s::service::{S3Service, S3ServiceBuilder};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{oneshot, watch};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

use super::faults::{Fault, Faults, Network, Operation};
use super::objects::{ListedOnly, Objects, Uploads};
use super::throttle::{Throttled, Traffic};
use super::{ACCESS_KEY, BUCKET, PREFIX, SECRET_KEY, lock};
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
    /// All requests get status 503.
    Overloaded,
    /// Uploads get status 507.
    Full,
    /// Uploads and deletions get status 403.
    ReadOnly,
    /// Deletions get status 403.
    AppendOnly,
    /// Lists succeed and are empty, as with a wrong addressing style.
    EmptyLists,
    /// Uploads without a checksum get status 400.
    ObjectLock,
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
    /// Those of any kind that got a [`Fault`].
    pub faults: u64,
    /// The bytes of all requests, with their headers.
    pub bytes_in: u64,
    /// The bytes of all answers.
    pub bytes_out: u64,
}

impl Requests {
    /// The number of requests of all kinds.
    pub fn total(&self) -> u64 {
        self.list + self.put + self.get + self.delete
    }
}

/// A running server. Dropping it ends it, and leaves its files.
#[derive(Debug)]
pub struct S3Server {
    root: PathBuf,
    port: u16,
    uploads: Uploads,
    listed_only: ListedOnly,
    shared: Arc<Shared>,
    /// `None` while it is away.
    listening: Mutex<Option<Listening>>,
}

#[derive(Debug)]
struct Shared {
    service: S3Service,
    tls: Option<Arc<ServerConfig>>,
    condition: watch::Sender<Condition>,
    faults: Mutex<Faults>,
    requests: Mutex<Requests>,
    traffic: Arc<Traffic>,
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
        let objects = Objects::open(folder)?;
        let (uploads, listed_only) = (objects.uploads.clone(), objects.listed_only.clone());
        let mut service = S3ServiceBuilder::new(objects);
        service.set_auth(SimpleAuth::from_single(ACCESS_KEY, SECRET_KEY));
        let server = S3Server {
            root: folder.to_owned(),
            port: free_port()?,
            uploads,
            listed_only,
            shared: Arc::new(Shared {
                service: service.build(),
                tls,
                condition: watch::Sender::new(Condition::Away),
                faults: Mutex::new(Faults::none()),
                requests: Mutex::default(),
                traffic: Arc::default(),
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

    /// Adds names below [`S3Server::url`] that only lists show. They cost no files.
    pub fn list_also(&self, names: impl IntoIterator<Item = String>) {
        let keys = names.into_iter().map(|name| format!("{PREFIX}/{name}"));
        lock(&self.listed_only).extend(keys);
    }

    /// The requests since its start.
    pub fn requests(&self) -> Requests {
        Requests {
            bytes_in: self.shared.traffic.bytes_in.load(Ordering::Relaxed),
            bytes_out: self.shared.traffic.bytes_out.load(Ordering::Relaxed),
            ..*lock(&self.shared.requests)
        }
    }

    /// The uploads in parts that were begun, and neither completed nor aborted.
    pub fn unfinished_uploads(&self) -> usize {
        lock(&self.uploads).len()
    }

    /// Changes the network, also for open connections. Faults that were injected and have not
    /// struck yet are forgotten.
    pub fn set_network(&self, network: Network) {
        let rate = network.bytes_per_second.unwrap_or(0);
        (self.shared.traffic.bytes_per_second).store(rate, Ordering::Relaxed);
        let mut faults = lock(&self.shared.faults);
        faults.network = network;
        faults.planned.clear();
    }

    /// Gives a fault to the next `count` requests, or to the next ones with an operation.
    pub fn inject(&self, fault: Fault, count: usize, only: Option<Operation>) {
        let planned = std::iter::repeat_n((only, fault), count);
        lock(&self.shared.faults).planned.extend(planned);
    }

    /// Changes its condition, which holds when this returns.
    ///
    /// # Errors
    /// If it cannot listen again.
    pub fn set(&self, condition: Condition) -> Result<()> {
        let mut listening = lock(&self.listening);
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
        let stream = TokioIo::new(Throttled::new(stream, self.traffic.clone()));
        let service = service_fn(move |request| Arc::clone(&self).transmit(request));
        // Without it, hyper copies each body.
        let connection = http1::Builder::new()
            .writev(true)
            .serve_connection(stream, service);
        Ok(connection.await?)
    }

    /// The part of the network. An error closes the connection.
    async fn transmit(self: Arc<Self>, request: Request<Incoming>) -> Result<Response<Body>> {
        let (operation, mut request) = (Operation::of(&request), request.map(Body::from));
        let fault = lock(&self.faults).choose(operation);
        self.count(operation, fault);
        let delay = lock(&self.faults).network.delay;
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        match fault {
            None => self.answer(operation, request).await,
            Some(Fault::SlowDown) => refuse(request, 503, "SlowDown").await,
            Some(Fault::InternalError) => refuse(request, 500, "InternalError").await,
            Some(Fault::Reset) => bail!("reset"),
            Some(Fault::LostAnswer) => {
                // Some operations take effect only when their answer is read.
                read(self.answer(operation, request).await?.body_mut()).await?;
                bail!("lost")
            }
            Some(Fault::CutAnswer) => {
                let (mut head, mut body) = self.answer(operation, request).await?.into_parts();
                let whole = read(&mut body).await?;
                if whole.is_empty() {
                    bail!("lost");
                }
                (head.headers).insert(http::header::CONTENT_LENGTH, whole.len().into());
                let half = std::io::Result::Ok(whole.slice(..whole.len() / 2));
                let body = StreamingBlob::wrap(tokio_stream::once(half));
                Ok(Response::from_parts(head, body.into()))
            }
            Some(Fault::Hang) => {
                // Only after the body does hyper notice that the client has left.
                read(request.body_mut()).await?;
                std::future::pending().await
            }
        }
    }

    async fn answer(&self, operation: Operation, request: Request<Body>) -> Result<Response<Body>> {
        let mut conditions = self.condition.subscribe();
        let condition = *conditions
            .wait_for(|now| *now != Condition::Hanging)
            .await?;
        let (status, code) = match (condition, operation) {
            (Condition::Overloaded, _) => (503, "SlowDown"),
            (Condition::EmptyLists, Operation::List) => (200, "NoList"),
            (Condition::Full, _) if operation.is_upload() => (507, "StorageFull"),
            (Condition::ReadOnly, _) if operation.is_upload() => (403, "AccessDenied"),
            (Condition::ReadOnly | Condition::AppendOnly, Operation::Delete) => {
                (403, "AccessDenied")
            }
            (Condition::ObjectLock, Operation::Put | Operation::Part)
                if !has_checksum(&request) =>
            {
                (400, "MissingContentMD5")
            }
            _ => {
                if let Condition::Slow(pause) = condition {
                    tokio::time::sleep(pause).await;
                }
                return Ok(self.service.call(request).await?);
            }
        };
        refuse(request, status, code).await
    }

    fn count(&self, operation: Operation, fault: Option<Fault>) {
        let mut requests = lock(&self.requests);
        requests.faults += u64::from(fault.is_some());
        requests.parts += u64::from(operation == Operation::Part);
        requests.put += u64::from(operation.is_upload());
        requests.list += u64::from(operation == Operation::List);
        requests.get += u64::from(operation == Operation::Get);
        requests.delete += u64::from(operation == Operation::Delete);
    }
}

fn has_checksum(request: &Request<Body>) -> bool {
    let mut names = request.headers().keys().map(http::HeaderName::as_str);
    names.any(|name| name == "content-md5" || name.starts_with("x-amz-checksum-"))
}

async fn refuse(mut request: Request<Body>, status: u16, code: &str) -> Result<Response<Body>> {
    // A client that is still sending would see a broken connection in place of the status.
    read(request.body_mut()).await?;
    let status = StatusCode::from_u16(status)?;
    let error = format!("<Error><Code>{code}</Code><Message>{status}</Message></Error>");
    Ok(Response::builder().status(status).body(error.into())?)
}

async fn read(body: &mut Body) -> Result<bytes::Bytes> {
    let whole = body.store_all_unlimited().await;
    whole.map_err(|error| anyhow!(error))
}
