//! `dashboard`: serves the page on loopback, for a browser that has none of ferroctl's credentials.
//!
//! The overview comes from a survey, so it outlives any one member. The calls of the page are made by
//! gRPC, because the members' JSON gateway may be off, and takes no user from a certificate.

mod calls;
mod entrance;

use std::convert::Infallible;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ferrod_client::{Client, Code, Error as CallError};
use ferrod_dashboard::internal::{OVERVIEW_PATH, Relay, findings, known_slot, overview_json};
use ferrod_env::RealRandom;
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;

use crate::Error;
use crate::cli::Dashboard;
use crate::interrupt::Interrupt;
use crate::print::headline;
use crate::session::Session;
use crate::survey::{Survey, Surveyor};
use entrance::Entrance;

/// Pause after a connection could not be accepted, usually for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

type Body = UnsyncBoxBody<Bytes, Infallible>;

/// What all connections share.
struct Site {
    entrance: Entrance,
    surveyor: Surveyor,
    /// Tells where to send calls.
    latest: Mutex<Survey>,
    user: Option<String>,
    call_timeout: Duration,
}

/// Serves until a signal ends it.
pub(super) async fn run(args: Dashboard, session: &mut Session<'_, '_>) -> Result<(), Error> {
    if !args.words.is_empty() {
        return Err(Error::bad_arguments(
            "dashboard takes no arguments; name members with --endpoints",
        ));
    }
    let port = u16::try_from(args.port)
        .map_err(|_| Error::bad_arguments("--port must be between 0 and 65535"))?;
    let settings = session.settings(&[])?.discovered().await?;
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
    let listener =
        listener.map_err(|error| Error::Failed(format!("listen on 127.0.0.1:{port}: {error}")))?;
    let (user, call_timeout) = (settings.user().map(str::to_owned), settings.timeout);
    let surveyor = Surveyor::live(settings);
    let survey = surveyor.survey().await;
    // A wrong endpoint or certificate shows here already. A cluster that is down may come back.
    for finding in findings(&survey.overview) {
        session
            .terminal
            .complain(format_args!("{}\n", headline(&finding)))?;
    }
    let entrance = Entrance::new(&RealRandom::new()?);
    let mut interrupt = Interrupt::new()?;
    session
        .terminal
        .complain("Open this address, and keep it secret: it has your rights. Ctrl-C ends it.\n")?;
    session.terminal.say(entrance.url(listener.local_addr()?))?;
    session.terminal.flush()?;
    let site = Arc::new(Site {
        entrance,
        surveyor,
        latest: Mutex::new(survey),
        user,
        call_timeout,
    });
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => drop(tokio::spawn(site.clone().serve(stream))),
                Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
            },
            () = interrupt.received() => return Ok(()),
        }
    }
}

impl Site {
    async fn serve(self: Arc<Self>, stream: TcpStream) {
        let service = service_fn(move |request| {
            let site = self.clone();
            async move { Ok::<_, Infallible>(site.answer(request).await) }
        });
        let connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .serve_connection(TokioIo::new(stream), service);
        // An error concerns only this connection.
        let _ended = connection.await;
    }

    async fn answer(&self, request: Request<Incoming>) -> Response<Body> {
        let (request, body) = request.into_parts();
        let path = match self.entrance.admit(&request) {
            Ok(path) => path,
            Err(reason) => return text(StatusCode::FORBIDDEN, reason),
        };
        let query = request.uri.query();
        let answered = match (&request.method, path, ferrod_gateway::method(path)) {
            (&Method::GET, OVERVIEW_PATH, _) => Ok(self.overview(known_slot(query)).await),
            (&Method::GET, "/usage", _) => {
                async { calls::usage(&self.client(None).await?, query).await }.await
            }
            (&Method::POST, _, Some(method)) => {
                let member = query.and_then(|query| query.strip_prefix("member="));
                async { calls::call(&self.client(member).await?, method, body).await }.await
            }
            _ => Ok(match ferrod_dashboard::file(path) {
                Some(file) => file.map(Body::new),
                None => text(StatusCode::NOT_FOUND, "There is no such page."),
            }),
        };
        answered.unwrap_or_else(|error| calls::refusal(&error))
    }

    async fn overview(&self, known_slot: u64) -> Response<Body> {
        let survey = self.surveyor.survey_after(known_slot).await;
        let relay = Relay {
            user: self.user.clone(),
        };
        let overview = overview_json(survey.overview.clone(), known_slot, Some(relay));
        *self.latest.lock().await = survey;
        json(StatusCode::OK, Full::from(overview).boxed_unsync())
    }

    /// A client for the member with this id, or else for one that serves.
    async fn client(&self, member: Option<&str>) -> Result<Client, CallError> {
        let survey = self.latest.lock().await;
        let endpoint = match member {
            Some(id) => survey
                .answers_of(id)
                .map(|answers| answers.endpoint.clone()),
            None => survey.best_endpoint().map(str::to_owned),
        };
        drop(survey);
        let endpoint = endpoint.ok_or_else(|| {
            calls::status(
                Code::Unavailable,
                "ferroctl cannot reach the member for this request",
            )
        })?;
        let client = self.surveyor.client(&endpoint).await?;
        // Calls for one member are maintenance, which takes as long as the database is large.
        Ok(client.with_call_timeout(member.is_none().then_some(self.call_timeout)))
    }
}

fn text(status: StatusCode, text: &'static str) -> Response<Body> {
    response(
        status,
        "text/plain; charset=utf-8",
        Full::from(text).boxed_unsync(),
    )
}

fn json(status: StatusCode, body: Body) -> Response<Body> {
    response(status, "application/json", body)
}

fn response(status: StatusCode, content_type: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    let headers = [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "no-store")];
    response
        .headers_mut()
        .extend(headers.map(|(name, value)| (name, HeaderValue::from_static(value))));
    response
}
