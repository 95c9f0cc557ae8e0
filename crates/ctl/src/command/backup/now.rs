//! `backup now`: asks the member that ships for a full backup, and waits until it has read it back.

use std::time::Duration;

use ferrod_client::Code;
use ferrod_client::proto::ApiError;
use ferrod_client::proto::backup::{FullBackup, WriteFullResponse};
use ferrod_gotext::{format_size, quote};
use tokio::time::Instant;

use crate::cli::BackupNow;
use crate::command::endpoint::endpoints;
use crate::print::Format;
use crate::session::{Session, Settings};
use crate::{Error, Terminal};

/// How long no member may ship, as during an election.
const SEARCH_TIME: Duration = Duration::from_secs(5);
const SEARCH_PAUSE: Duration = Duration::from_millis(500);

pub(super) async fn run(args: &BackupNow, session: &mut Session<'_, '_>) -> Result<(), Error> {
    if !args.words.is_empty() {
        return Err(Error::bad_arguments(
            "backup now takes no URL: it asks the cluster at --endpoints, which has --backup-url",
        ));
    }
    let settings = session.settings(&[])?.discovered().await?;
    if !matches!(settings.style.format, Format::Simple | Format::Json) {
        return Err(Error::bad_arguments(
            "backup now prints only the formats simple and json",
        ));
    }
    let mut search = Search {
        settings: &settings,
        terminal: session.terminal,
        last_contact: Instant::now(),
        has_line: false,
    };
    let limit = settings.given_timeout.unwrap_or(Duration::MAX);
    let ended = tokio::time::timeout(limit, search.run()).await;
    if search.has_line {
        session.terminal.complain("\n")?;
    }
    let late =
        "the full backup is not complete after --command-timeout; if it has begun, it goes on";
    let backup = ended.map_err(|_| Error::Failed(late.to_owned()))??;
    session.show(&backup, &settings.style)
}

struct Search<'a, 'b> {
    settings: &'a Settings,
    terminal: &'a mut Terminal<'b>,
    /// When a member has last worked on the request.
    last_contact: Instant,
    /// Whether a line of progress has been begun.
    has_line: bool,
}

impl Search<'_, '_> {
    async fn run(&mut self) -> Result<FullBackup, Error> {
        // The given endpoints come first, because the advertised ones may be out of reach.
        let mut candidates = self.settings.endpoints.clone();
        for url in endpoints(self.settings, true).await? {
            if !candidates.contains(&url) {
                candidates.push(url);
            }
        }
        loop {
            let (began, mut refusals) = (Instant::now(), String::new());
            for endpoint in &candidates {
                match self.ask(endpoint.trim()).await {
                    Ok(backup) => return Ok(backup),
                    Err(error) => {
                        refusals +=
                            &format!("\n  {}: {}", quote(endpoint.as_bytes()), refusal(error)?)
                    }
                }
            }
            if began > self.last_contact + SEARCH_TIME {
                return Err(Error::Failed(format!(
                    "no member that can be reached ships a continuous backup; that is the leader's task:{refusals}"
                )));
            }
            tokio::time::sleep(SEARCH_PAUSE).await;
        }
    }

    async fn ask(&mut self, endpoint: &str) -> Result<FullBackup, ferrod_client::Error> {
        let client = self.settings.connect_to(endpoint).await?;
        let mut ticket = 0;
        loop {
            let response = client.write_full_backup(ticket).await?;
            if let Some(backup) = response.backup {
                return Ok(backup);
            }
            (ticket, self.last_contact) = (response.ticket, Instant::now());
            self.show(&response);
        }
    }

    fn show(&mut self, response: &WriteFullResponse) {
        if self.terminal.shows_progress() {
            let [written, read] = [response.written_bytes, response.read_bytes].map(format_size);
            let line = format!("\rwritten {written}, read back {read}    ");
            self.has_line |= self.terminal.complain(line).is_ok();
        }
    }
}

/// Why an endpoint has written no backup. It is an error if no other endpoint would.
fn refusal(error: ferrod_client::Error) -> Result<String, Error> {
    use ferrod_client::Error::{Api, Status};
    match error {
        Status {
            code: Code::Aborted,
            text,
        } => Err(Error::Failed(format!("the full backup has failed: {text}"))),
        Api(ApiError::PermissionDenied | ApiError::UserNameIsEmpty) => Err(error.into()),
        Status {
            code: Code::FailedPrecondition,
            text,
        } => Ok(text),
        Status {
            code: Code::Unimplemented,
            ..
        } => Ok("this is etcd, a proxy, or an older ferrod".to_owned()),
        error => Ok(error.with_cause()),
    }
}
