//! `undo`: sets keys back to an earlier revision.

mod endpoints;
#[cfg_attr(not(feature = "offline"), path = "undo/without_offline.rs")]
mod offline;
mod own_past;
mod report;
mod times;

use std::io::{self, IsTerminal as _};

use ferrod_client::{Client, KeyRange};
use ferrod_undo::{ClusterPast, Keys, LostLeases, Past, Plan, Writer};

use super::bytes;
use crate::cli::Undo;
use crate::interrupt::Interrupt;
use crate::session::{Session, Settings};
use crate::terminal::read_line;
use crate::{Error, Terminal, temporary};
use own_past::OwnPast;
use report::{Progress, Tally};

/// Flags that say how to read a backup.
const BACKUP_FLAGS: [&str; 7] = [
    "backup-ca-file",
    "backup-endpoint",
    "backup-key-file",
    "backup-machine-credentials",
    "branch",
    "cluster-id",
    "generation",
];

/// The moment that keys are set back to, after a time has been resolved.
struct Moment {
    revision: i64,
    /// Known only for a backup.
    generation: Option<u32>,
    /// Whether the user has named a generation or another cluster, and so vouches for the history.
    is_chosen: bool,
    /// A sentence that says how the flags were understood, unless they name this revision of the
    /// history.
    meaning: Option<String>,
}

/// Compares, shows the plan, asks, and writes.
pub(super) async fn run(args: Undo, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let keys = keys(&args, session)?;
    check_flags(&args, session)?;
    refuse_split_time(&args)?;
    let settings = session.settings(&[])?.discovered().await?;
    let terminal = &mut *session.terminal;
    let settings = endpoints::of_one_cluster(settings, terminal).await?;
    let client = settings.client(Some(settings.timeout)).await?;
    let mut interrupt = Interrupt::new()?;
    let agreed = tokio::select! {
        agreed = agree(&args, &keys, &settings, &client, terminal) => agreed?,
        () = interrupt.received() => {
            terminal.complain("\n")?;
            return Err(Error::Interrupted("interrupted; nothing was written".into()));
        }
    };
    let Some((mut plan, moment)) = agreed else {
        return Ok(());
    };

    let mut tally = Tally::new(&plan);
    let mut progress = Progress::writing(plan.counts().writes());
    let writer = plan.write(&client).map_err(explained)?;
    let writer = writer.with_keys_max(args.max_txn_ops);
    let written = tokio::select! {
        written = write(writer, &mut tally, &mut progress, terminal) => written,
        () = interrupt.received() => Err(Error::Interrupted("interrupted".into())),
    };
    progress.erase(terminal);
    match written {
        Ok(()) => tally.finished(&moment, terminal),
        Err(error) => {
            // The error matters more than a closed output.
            let _ = tally.stopped(&moment, terminal);
            Err(error)
        }
    }
}

fn keys(args: &Undo, session: &Session<'_, '_>) -> Result<Keys, Error> {
    // `--prefix` of other commands has no value. Here it would swallow a `--dry-run` after it.
    let path = &session.line.path;
    let is_flag = |word: &str| {
        let name = word.split('=').next().unwrap_or_default();
        let short = name.strip_prefix('-').and_then(|name| name.parse().ok());
        let long = name
            .strip_prefix("--")
            .and_then(|name| path.long_flag(name));
        long.or_else(|| path.short_flag(short?)).is_some()
    };
    let mut texts = args.prefix.iter().filter_map(|prefix| prefix.to_str());
    if texts.any(is_flag) {
        let message = "--prefix of undo needs a value, as in --prefix /app/";
        return Err(Error::bad_arguments(message));
    }
    if args.prefix.iter().any(|prefix| prefix.is_empty()) {
        let message =
            "--prefix is empty, perhaps because a variable is not set; for all keys, use --all";
        return Err(Error::bad_arguments(message));
    }
    match (args.all, args.prefix.len() + args.words.len()) {
        (true, 0) => return Ok(Keys::new([KeyRange::all()])),
        (true, _) => return Err(Error::bad_arguments("--all excludes --prefix and keys")),
        (false, 0) => {
            return Err(Error::bad_arguments(
                "undo needs --prefix or a key, or --all",
            ));
        }
        (false, _) => {}
    }
    if args.words.iter().any(|key| key.is_empty()) {
        return Err(Error::bad_arguments("a key cannot be empty"));
    }
    let prefixes = args.prefix.iter().cloned().map(bytes).map(KeyRange::prefix);
    let singles = args.words.iter().cloned().map(bytes).map(KeyRange::single);
    Ok(Keys::new(prefixes.chain(singles)))
}

fn check_flags(args: &Undo, session: &Session<'_, '_>) -> Result<(), Error> {
    let refuse = |message: &str| Err(Error::bad_arguments(message));
    match (args.moment.to_revision, &args.moment.to_time) {
        (None, None) => return refuse("undo needs --to-revision or --to-time"),
        (Some(_), Some(_)) => return refuse("--to-revision and --to-time exclude each other"),
        (Some(..1), None) => return refuse("--to-revision must be at least 1"),
        _ => {}
    }
    let mut given = BACKUP_FLAGS.iter().filter(|it| session.line.has_flag(it));
    if let Some(flag) = given.next().filter(|_| args.from.is_none()) {
        return refuse(&format!("--{flag} needs --from"));
    }
    if session.flags.write_out != "simple" {
        let message = "undo has only the output format simple";
        return Err(Error::Unsupported(message.into()));
    }
    Ok(())
}

/// Without quotes, `--to-time 2026-12-28 14:05` would mean midnight and the key `14:05`, and
/// `--to-time 14:05 IST` local time and the key `IST`.
fn refuse_split_time(args: &Undo) -> Result<(), Error> {
    let Some(time) = (args.moment.to_time.as_ref()).filter(|time| !time.contains(' ')) else {
        return Ok(());
    };
    let after_hour = time.split_once(':').map(|(_, rest)| rest);
    if after_hour.is_some_and(|rest| rest.contains(['Z', 'z', '+', '-'])) {
        return Ok(());
    }
    let is_like_a_zone = |word: &str| {
        (3..=4).contains(&word.len())
            && word.ends_with('T')
            && word.bytes().all(|byte| byte.is_ascii_uppercase())
    };
    let longer = |word: &str| format!("{time} {word}");
    let mut words = args.words.iter().filter_map(|word| word.to_str());
    let part = words.find(|word| {
        after_hour.is_some() && is_like_a_zone(word) || offline::unix_micros(&longer(word)).is_ok()
    });
    match part.map(longer) {
        None => Ok(()),
        Some(text) => Err(Error::bad_arguments(format!(
            "a key looks like a part of the time: put the whole time in quotes, as in --to-time {text:?}"
        ))),
    }
}

/// Makes the plan and shows it. Returns it if it is to be written.
async fn agree(
    args: &Undo,
    keys: &Keys,
    settings: &Settings,
    client: &Client,
    terminal: &mut Terminal<'_>,
) -> Result<Option<(Plan, Moment)>, Error> {
    let (mut plan, moment) = match &args.from {
        Some(url) => {
            let cluster = (
                endpoints::cluster_id(client).await?,
                endpoints::writers(client).await?,
            );
            let (backup, moment) = offline::open_backup(url, args, cluster, terminal)?;
            let mut past = OwnPast::check(backup, &moment, keys, settings).await?;
            let plan = compare(client, keys, &mut past, args.lost_leases, terminal);
            (plan.await?, moment)
        }
        None => {
            let moment = in_history(args, settings, terminal).await?;
            let mut past = ClusterPast::new(client, moment.revision).map_err(explained)?;
            let plan = compare(client, keys, &mut past, args.lost_leases, terminal);
            (plan.await?, moment)
        }
    };
    report::plan(&mut plan, &moment, args.dry_run, terminal).await?;
    let writes = plan.counts().writes();
    if writes == 0 || args.dry_run {
        terminal.say("Nothing was written.")?;
        return Ok(None);
    }
    if !args.yes {
        ask(writes, terminal).await?;
    }
    Ok(Some((plan, moment)))
}

/// The moment of the cluster's history that the flags name.
async fn in_history(
    args: &Undo,
    settings: &Settings,
    terminal: &mut Terminal<'_>,
) -> Result<Moment, Error> {
    let (revision, meaning) = match &args.moment.to_time {
        Some(time) => {
            let time = offline::unix_micros(time)?;
            let revision = times::revision_at(time, settings, terminal).await?;
            let meaning = format!("The past is revision {revision} at {}.", times::text(time));
            (revision, Some(meaning))
        }
        None => (args.moment.to_revision.unwrap_or_default(), None),
    };
    Ok(Moment {
        revision,
        generation: None,
        is_chosen: false,
        meaning,
    })
}

async fn compare(
    client: &Client,
    keys: &Keys,
    past: &mut impl Past,
    lost_leases: LostLeases,
    terminal: &mut Terminal<'_>,
) -> Result<Plan, Error> {
    let dir = temporary::directory()?;
    let mut progress = Progress::comparing();
    let show = |compared| progress.set(compared, terminal);
    let plan = Plan::make_in(&dir, client, keys, past, lost_leases, show).await;
    progress.erase(terminal);
    plan.map_err(explained)
}

/// Fails unless a person agrees.
async fn ask(writes: u64, terminal: &mut Terminal<'_>) -> Result<(), Error> {
    let Some(mut input) = terminal.take_input().filter(|_| io::stdin().is_terminal()) else {
        let message = "nothing was written: there is no terminal to ask, so add --yes";
        return Err(Error::Failed(message.into()));
    };
    terminal.complain(format_args!("Change {}? [y/N] ", report::keys(writes)))?;
    // On another thread, so that a signal is noticed meanwhile.
    let answer = tokio::task::spawn_blocking(move || read_line(input.as_mut()));
    let answer = answer.await.map_err(io::Error::other)??;
    match &answer.unwrap_or_default().trim_ascii().to_ascii_lowercase()[..] {
        b"y" | b"yes" => Ok(()),
        _ => Err(Error::Failed("not confirmed; nothing was written".into())),
    }
}

async fn write(
    mut writer: Writer<'_>,
    tally: &mut Tally,
    progress: &mut Progress,
    terminal: &mut Terminal<'_>,
) -> Result<(), Error> {
    while let Some(settled) = writer.next().await.map_err(explained)? {
        for (change, outcome) in settled {
            if let Some(line) = tally.add(&change, outcome) {
                progress.erase(terminal);
                terminal.say(line)?;
            }
        }
        progress.set(tally.settled(), terminal);
    }
    Ok(())
}

/// Adds what the user can do about an error.
fn explained(error: ferrod_undo::Error) -> Error {
    use ferrod_undo::Error::*;
    let advice = match error {
        Call(error) => return Error::Call(error),
        Compacted(_) => "; if the cluster has a continuous backup, name it with --from",
        Future(_) => "; if the revision is from before a restore, name the backup with --from",
        Overtaken => "; nothing was written, so run the command again",
        MayNotRead(_) => "; undo needs the permission readwrite for its keys",
        MayNotWrite(_) => {
            "; undo needs the permission readwrite for its keys, and for all others on their leases"
        }
        OtherHistory { .. } => {
            "; nothing was written. Behind a proxy with a --namespace, use the endpoint of a member and the whole keys. \
             To copy keys from another history, such as that before a restore, name its --generation"
        }
        Spool(_) => "; TMPDIR names the folder for it",
        _ => "",
    };
    Error::Failed(format!("{error}{advice}"))
}
