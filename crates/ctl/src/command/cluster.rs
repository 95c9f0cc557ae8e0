//! `cluster init` and `cluster recover`. They use the peer port, because a login needs a quorum. The
//! members make all checks; this asks, waits and prints.

use std::time::Duration;

use ferrod_client::internal::PageError;
use futures_util::FutureExt as _;
use futures_util::future::select_ok;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::cli::{ClusterCommand, ClusterInit, ClusterRecover};
use crate::print::ClusterOutcome::{self, Begun, Growing, Refused, Waiting};
use crate::print::{ClusterReport, Format};
use crate::session::{Session, Settings};
use crate::{Error, Terminal};

const PAUSE: Duration = Duration::from_millis(200);
const PROBE_TIMEOUT: Duration = Duration::from_secs(15);
/// A member may wait for others, and these for their buckets.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(45);
/// The least time for a new cluster to get its voters.
const GROWTH_TIME: Duration = Duration::from_secs(60);
/// The least time for a survivor to restart, which reads its whole database.
const RESTART_TIME: Duration = Duration::from_secs(10 * 60);

pub(super) async fn run(
    command: ClusterCommand,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let (ClusterCommand::Init(ClusterInit { words, .. })
    | ClusterCommand::Recover(ClusterRecover { words, .. })) = &command;
    if !words.is_empty() {
        return Err(Error::bad_arguments(
            "cluster commands take no arguments: give a peer URL as --endpoints",
        ));
    }
    let settings = session.settings(&[])?;
    if settings.endpoints.is_empty() {
        return Err(ferrod_client::Error::NoEndpoint.into());
    }
    if !matches!(settings.style.format, Format::Simple | Format::Json) {
        return Err(Error::bad_arguments(
            "cluster commands print only the formats simple and json",
        ));
    }
    let mut members = PeerPorts {
        settings: &settings,
        terminal: session.terminal,
    };
    let report = match &command {
        ClusterCommand::Init(args) => members.init(args).await?,
        ClusterCommand::Recover(args) => members.recover(args).await?,
    };
    session.show(&report, &settings.style)?;
    match report.has_failed() {
        true => Err(Error::Failed(report.message())),
        false => Ok(()),
    }
}

struct PeerPorts<'a, 'b> {
    settings: &'a Settings,
    terminal: &'a mut Terminal<'b>,
}

impl PeerPorts<'_, '_> {
    async fn init(&mut self, args: &ClusterInit) -> Result<ClusterReport, Error> {
        let flags = json!({ "ignore_backups": args.ignore_backups });
        let report = self
            .repeat("init", &flags, &[Waiting], Duration::ZERO)
            .await?;
        self.follow(report, &[Waiting, Growing], GROWTH_TIME).await
    }

    async fn recover(&mut self, args: &ClusterRecover) -> Result<ClusterReport, Error> {
        let lost = args
            .lost
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty());
        let flags = json!({ "lost": Vec::from_iter(lost), "yes": args.yes });
        let report = self.ask("recover", &flags).await;
        self.follow(report, &[Waiting], RESTART_TIME).await
    }

    /// Waits for the end of what a member has begun, if anything.
    async fn follow(
        &mut self,
        report: ClusterReport,
        unfinished: &[ClusterOutcome],
        least: Duration,
    ) -> Result<ClusterReport, Error> {
        if report.outcome != Begun {
            return Ok(report);
        }
        self.terminal.complain(report.message() + "\n")?;
        self.repeat("progress", &json!({}), unfinished, least).await
    }

    /// Repeats a request for `--command-timeout`, or for `least` if that is longer.
    async fn repeat(
        &mut self,
        name: &str,
        flags: &Value,
        unfinished: &[ClusterOutcome],
        least: Duration,
    ) -> Result<ClusterReport, Error> {
        let (began, mut shown) = (Instant::now(), String::new());
        loop {
            let mut report = self.ask(name, flags).await;
            if !unfinished.contains(&report.outcome) {
                return Ok(report);
            }
            if began.elapsed() >= self.settings.timeout.max(least) {
                report.outcome = Waiting;
                return Ok(report);
            }
            if shown != report.message() {
                shown = report.message();
                self.terminal.announce(&shown)?;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Sends a request once, to the endpoint that answers first.
    async fn ask(&self, name: &str, flags: &Value) -> ClusterReport {
        let probes = self.settings.endpoints.iter().map(|endpoint| {
            let probe = self.post(endpoint, "standing", String::new(), PROBE_TIMEOUT);
            probe
                .map(move |answer| answer.map(|_| endpoint))
                .boxed_local()
        });
        let asking = async {
            let (endpoint, _) = select_ok(probes).await?;
            let json = self
                .post(endpoint, name, flags.to_string(), RESPONSE_TIMEOUT)
                .await?;
            serde_json::from_str(&json).map_err(|_| no_peer_url(endpoint))
        };
        asking.await.unwrap_or_else(|failure| failure)
    }

    async fn post(
        &self,
        endpoint: &str,
        name: &str,
        body: String,
        limit: Duration,
    ) -> Result<String, ClusterReport> {
        let path = format!("/autopilot/{name}");
        let response = self
            .settings
            .post_to(endpoint.trim(), &path, body, limit)
            .await;
        match response {
            Ok((200, json)) => Ok(json),
            Ok(_) => Err(no_peer_url(endpoint)),
            Err(PageError::Config(error)) => {
                Err(ClusterReport::without_members(Refused, error.with_cause()))
            }
            Err(error) => Err(ClusterReport::without_members(
                Waiting,
                format!("{endpoint}: {error}"),
            )),
        }
    }
}

fn no_peer_url(endpoint: &str) -> ClusterReport {
    let text = format!(
        "{endpoint} is not the peer URL of a ferrod with --members-file: give --endpoints a URL from that file"
    );
    ClusterReport::without_members(Refused, text)
}
