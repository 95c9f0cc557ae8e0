//! `top`: findings, members, rates and latencies in a terminal, refreshed every second.
//!
//! The numbers of members come from `/metrics`, so it works with etcd, too. ferrod also reports its
//! callers. With other servers, the directories that are written most come from a watch.

mod callers;
pub(super) mod programs;
mod view;
mod writes;

use std::io::IsTerminal;
use std::sync::Arc;
use std::time::Duration;

use ferrod_dashboard::internal::{Finding, findings};
use ratatui::buffer::Buffer;
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEvent, KeyEventKind, KeyModifiers};
use ratatui::layout::Rect;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};

use super::endpoint::endpoints;
use crate::Error;
use crate::cli::Top;
use crate::interrupt::Interrupt;
use crate::print::Format;
use crate::sample::{MemberRates, Sample};
use crate::session::{Session, Settings};
use crate::survey::Surveyor;
use callers::{CallerRates, Reports};
use writes::{Hottest, Writes};

const PERIOD: Duration = Duration::from_secs(1);
/// Pause between two examinations of the cluster.
const SURVEY_PAUSE: Duration = Duration::from_secs(3);
/// A member that needs longer is shown without numbers.
const TIMEOUT: Duration = Duration::from_millis(900);

/// Size of the report if the output is no terminal.
const REPORT: Rect = Rect::new(0, 0, 160, 40);

/// Shows the members until a key or a signal ends it. Without a terminal, prints one report.
pub(super) async fn run(args: Top, session: &mut Session<'_, '_>) -> Result<(), Error> {
    if !args.words.is_empty() {
        return Err(Error::bad_arguments("top takes no arguments"));
    }
    let settings = Arc::new(session.settings(&[])?.discovered().await?);
    if !matches!(settings.style.format, Format::Simple | Format::Table) {
        session.terminal.complain(
            "Warning: top only draws tables; for other formats, see usage --callers and endpoint status\n",
        )?;
    }
    let surveyor = Surveyor::live(Settings::clone(&settings));
    let cluster = surveyor.survey().await.overview;
    // The list of members and a login would both time out.
    let lacks_quorum = !cluster.members.is_empty() && !cluster.has_quorum();
    let urls: Vec<_> = cluster
        .members
        .iter()
        .flat_map(|member| member.client_urls.clone())
        .collect();
    let endpoints = match args.cluster || settings.cluster {
        true if !urls.is_empty() => urls,
        all => endpoints(&settings, all && !lacks_quorum).await?,
    };
    let mut members = Members {
        last: endpoints.iter().map(|_| None).collect(),
        endpoints,
        settings: settings.clone(),
    };
    let mut reports = match args.no_keys {
        true => None,
        false => Reports::begin(&settings, &members.endpoints).await,
    };
    let mut writes = match args.no_keys || reports.is_some() {
        true => Writes::none(),
        false => match settings.client(None).await {
            Err(_) if lacks_quorum => Writes::none(),
            client => Writes::watch(&client?),
        },
    };
    // Rates are differences, so the first sample shows nothing.
    members.measure().await;
    if !std::io::stdout().is_terminal() {
        let rates = tokio::select! {
            rates = async { tokio::time::sleep(PERIOD).await; members.measure().await } => rates,
            never = writes.follow() => match never {},
        };
        let mut buffer = Buffer::empty(REPORT);
        let (hottest, callers) = activity(&mut reports, &mut writes).await;
        let area = view::draw_findings(&findings(&cluster), REPORT, &mut buffer);
        view::draw(&rates, &hottest, &callers, area, &mut buffer);
        return Ok(session.terminal.say(view::text(&buffer))?);
    }
    let found = follow_findings(surveyor, findings(&cluster));
    let mut interrupt = Interrupt::new()?;
    let mut quit = quit_key();
    let mut screen = ratatui::init();
    let mut ticks = interval(PERIOD);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let ended = loop {
        tokio::select! {
            _ = ticks.tick() => {
                let rates = members.measure().await;
                let (hottest, callers) = activity(&mut reports, &mut writes).await;
                let drawn = screen.draw(|frame| {
                    let area = view::draw_findings(&found.borrow(), frame.area(), frame.buffer_mut());
                    view::draw(&rates, &hottest, &callers, area, frame.buffer_mut());
                    view::draw_keys(frame.area(), frame.buffer_mut());
                });
                if let Err(error) = drawn {
                    break Err(error.into());
                }
            }
            never = writes.follow() => match never {},
            _ = quit.recv() => break Ok(()),
            () = interrupt.received() => break Ok(()),
        }
    };
    ratatui::restore();
    ended
}

/// Keeps the findings current in the background, because a survey may wait for a member.
fn follow_findings(surveyor: Surveyor, first: Vec<Finding>) -> watch::Receiver<Vec<Finding>> {
    let (sender, receiver) = watch::channel(first);
    tokio::spawn(async move {
        while !sender.is_closed() {
            tokio::time::sleep(SURVEY_PAUSE).await;
            sender.send_replace(findings(&surveyor.survey().await.overview));
        }
    });
    receiver
}

async fn activity(reports: &mut Option<Reports>, writes: &mut Writes) -> (Hottest, CallerRates) {
    let Some(reports) = reports else {
        return (writes.hottest(), CallerRates::default());
    };
    let callers = reports.rates().await;
    (callers.written_most(), callers)
}

/// The members at the endpoints, with their metrics of the last time.
struct Members {
    endpoints: Vec<String>,
    settings: Arc<Settings>,
    last: Vec<Option<Sample>>,
}

impl Members {
    /// Reads the metrics of all members at the same time, and compares them with those of the last
    /// time.
    async fn measure(&mut self) -> Vec<MemberRates> {
        let mut reading = JoinSet::new();
        for (at, endpoint) in self.endpoints.iter().cloned().enumerate() {
            let settings = self.settings.clone();
            reading.spawn(async move {
                let text = timeout(TIMEOUT, settings.metrics_of(&endpoint)).await;
                let text = text.map_err(|_| "does not answer".to_owned());
                let text = text.and_then(|text| text.map_err(|error| error.to_string()));
                (at, text.map(|text| Sample::parse(&text, Instant::now())))
            });
        }
        let mut rates = Vec::new();
        for (at, sample) in reading.join_all().await {
            let before = self.last[at].take();
            let endpoint = self.endpoints[at].clone();
            rates.push(MemberRates {
                programs: sample.as_ref().map(programs::describe).unwrap_or_default(),
                ..MemberRates::new(endpoint, before.as_ref(), &sample)
            });
            self.last[at] = sample.ok();
        }
        rates.sort_by(|a, b| a.endpoint.cmp(&b.endpoint));
        rates
    }
}

/// Receives something when a person presses `q`, Escape or Ctrl-C. The terminal sends no signals
/// meanwhile.
fn quit_key() -> mpsc::Receiver<()> {
    let (sender, receiver) = mpsc::channel(1);
    // Reading blocks, and a thread of the runtime would delay the end of the program.
    std::thread::spawn(move || {
        while let Ok(read) = event::read() {
            if is_quit(&read) {
                // The receiver is gone if a signal was faster.
                let _ended = sender.blocking_send(());
                return;
            }
        }
    });
    receiver
}

fn is_quit(read: &Event) -> bool {
    let Event::Key(KeyEvent {
        code,
        modifiers,
        kind: KeyEventKind::Press,
        ..
    }) = read
    else {
        return false;
    };
    let with_control = modifiers.contains(KeyModifiers::CONTROL);
    matches!(code, KeyCode::Char('q') | KeyCode::Esc)
        || (with_control && *code == KeyCode::Char('c'))
}
