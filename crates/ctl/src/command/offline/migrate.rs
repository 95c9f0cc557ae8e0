//! `migrate`: turns the data directory of a stopped etcd into one of ferrod, or back. That of
//! etcdutl changes the version of etcd's files instead.

mod check;

use ferrod_datadir::Directories;
use ferrod_gotext::format_size;
use ferrod_migrate::{ConversionStep, ToEtcd, VersionChange};
use serde_json::json;

use super::{warn_of_missing_leases, with_progress};
use crate::cli::Migrate;
use crate::error::chain;
use crate::names::ETCDUTL;
use crate::session::Session;
use crate::{Error, Terminal, help, log_line};

pub(in crate::command) async fn run(
    args: Migrate,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let dirs = Directories {
        data_dir: (&args.data_dir).into(),
        wal_dir: (!args.wal_dir.is_empty()).then(|| (&args.wal_dir).into()),
    };
    let modes = [
        args.check,
        args.to_etcd.is_some(),
        !args.target_version.is_empty(),
    ];
    let modes = modes.into_iter().filter(|is_given| *is_given).count();
    if modes > 1 {
        let message = "--check, --to-etcd and --target-version cannot be combined";
        return Err(Error::bad_arguments(message));
    }
    if args.quota_backend_bytes.is_some() && args.to_etcd.is_none() {
        return Err(Error::bad_arguments(
            "--quota-backend-bytes needs --to-etcd",
        ));
    }
    if args.check {
        return check::run(&args, session).await;
    }
    if args.to_etcd.is_none() && (session.program == ETCDUTL || modes == 1) {
        return set_version(&args, &dirs, session);
    }
    if args.data_dir.is_empty() || !args.words.is_empty() {
        let message = "migrate needs --data-dir, and no arguments";
        return Err(Error::bad_arguments(message));
    }
    let terminal = &mut *session.terminal;
    if let Some(version) = &args.to_etcd {
        return to_etcd(&dirs, version, args.quota_backend_bytes, terminal);
    }
    let migrated = with_progress(terminal, |progress| {
        ferrod_migrate::migrate(&dirs, progress)
    })?;
    warn_of_missing_leases(&migrated.missing_leases, terminal)?;
    for note in migrated.notes {
        terminal.say(format_args!("{note}"))?;
    }
    terminal.say(format_args!(
        "{} is a data directory of ferrod now. The files of etcd are in {}: remove them when they are not needed any more.",
        args.data_dir,
        migrated.kept.display()
    ))?;
    Ok(())
}

fn to_etcd(
    dirs: &Directories,
    version: &str,
    quota: Option<i64>,
    terminal: &mut Terminal<'_>,
) -> Result<(), Error> {
    let mut database_bytes = 0;
    let outcome = with_progress(terminal, |progress| {
        ferrod_migrate::internal::to_etcd_within(dirs, version, quota, &mut |step| {
            if let ConversionStep::Copied { bytes, total } = step {
                database_bytes = total;
                progress(bytes, total);
            }
        })
    })?;
    let dir = dirs.data_dir.display();
    Ok(terminal.say(match outcome {
        ToEtcd::WasEtcds => format!("{dir} is a data directory of etcd already."),
        ToEtcd::WasEmpty => format!("{dir} is empty: there is nothing to convert."),
        _ => format!("{dir} is a data directory of etcd now. Start etcd {version} on it. Its database takes {} of the quota.", format_size(database_bytes)),
    })?)
}

fn set_version(
    args: &Migrate,
    dirs: &Directories,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let flags = [
        ("data-dir", &args.data_dir),
        ("target-version", &args.target_version),
    ];
    let missing = flags.iter().filter(|(_, value)| value.is_empty());
    let missing: Vec<String> = missing.map(|(name, _)| format!("\"{name}\"")).collect();
    if !missing.is_empty() {
        return Err(Error::Syntax {
            message: format!("required flag(s) {} not set", missing.join(", ")),
            usage: help::usage(&session.line.path),
        });
    }
    let mut log = |message: &str, field: &str, value: &str| {
        let line = log_line::console(message, &[(field, json!(value))]);
        session.terminal.complain(line)
    };
    let target = &args.target_version;
    match ferrod_migrate::set_storage_version(dirs, target, args.force)? {
        VersionChange::None => log("storage version up-to-date", "storage-version", target)?,
        VersionChange::Steps(steps) => {
            for step in steps {
                log("updated storage version", "new-storage-version", &step)?;
            }
        }
        VersionChange::Forced {
            despite,
            is_cleared,
        } => {
            log(
                "normal migrate failed, trying with force",
                "error",
                &chain(&despite),
            )?;
            let message = match is_cleared {
                false => "forcefully set storage version",
                true => "forcefully cleared storage version",
            };
            log(message, "storage-version", target)?;
        }
    }
    Ok(())
}
