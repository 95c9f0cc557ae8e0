//! Settings of the backups that the server writes by itself.

use std::path::PathBuf;
use std::time::Duration;

use ferrod_gotext::GoDuration;

use crate::options::Options;
use crate::sources::FlagSettings;
use crate::{StartError, backup_url};

const INTERVAL_MIN: GoDuration = GoDuration::from_secs(1);
const MAX_LAG_MIN: GoDuration = GoDuration::from_millis(500);
const BUFFER_BYTES_MIN: u64 = 64 << 10;
/// The flags that have no meaning without `--backup-url`.
const OF_THE_BUCKET: [&str; 8] = [
    "backup-endpoint",
    "backup-ca-file",
    "backup-key-file",
    "backup-machine-credentials",
    "backup-buffer-bytes",
    "backup-max-lag",
    "backup-check-interval",
    "backup-unencrypted",
];

/// The backups that the server writes by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Backups {
    /// Directory of the files.
    pub dir: PathBuf,
    /// Time from one backup to the next.
    pub interval: Duration,
    /// Which files are kept.
    pub keep: BackupRetention,
}

/// The continuous backup to a bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ContinuousBackup {
    /// The bucket and the prefix. The scheme is `s3`, `gs`, `az` or `file`, and there is no user
    /// information or query, so it may be shown. Nothing else is checked.
    pub url: String,
    /// URL of the storage service, with the scheme `http` or `https`. It may be shown too.
    pub endpoint: Option<String>,
    /// CA certificates that verify the storage service.
    pub ca_file: Option<PathBuf>,
    /// Keys that encrypt the files.
    pub key_file: Option<PathBuf>,
    /// Whether the cloud's metadata service may be asked for credentials.
    pub machine_credentials: bool,
    /// Maximum size of the log that is kept in memory.
    pub buffer_bytes: usize,
    /// How far the log in the bucket may be behind, if the bucket answers promptly.
    pub max_lag: Duration,
    /// Time from one check of the files to the next.
    pub check_interval: Duration,
    /// Whether files without encryption may follow encrypted ones.
    pub unencrypted: bool,
    /// Time from one full backup to the next.
    pub interval: Duration,
    /// Which full backups are kept.
    pub keep: BackupRetention,
}

/// Which backups are kept. The newest one always is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupRetention {
    /// Keep all backups.
    All,
    /// This number of files.
    Newest(usize),
    /// Those that are younger than this.
    Younger(Duration),
}

/// Reads the flags of scheduled backups; `None` without a directory.
pub(crate) fn parse(settings: &FlagSettings) -> Result<Option<Backups>, StartError> {
    let options = &settings.options;
    if options.backup_dir.is_empty() {
        if options.backup_url.is_empty() {
            let flags = ["backup-interval", "backup-keep"];
            refuse_any(settings, &flags, "--backup-dir or --backup-url")?;
        }
        return Ok(None);
    }
    let (interval, keep) = parse_schedule(options)?;
    Ok(Some(Backups {
        dir: PathBuf::from(&options.backup_dir),
        interval,
        keep,
    }))
}

/// Reads the flags of the continuous backup; `None` without a URL.
pub(crate) fn parse_continuous(
    settings: &FlagSettings,
) -> Result<Option<ContinuousBackup>, StartError> {
    let options = &settings.options;
    if options.backup_url.is_empty() {
        refuse_any(settings, &OF_THE_BUCKET, "--backup-url")?;
        return Ok(None);
    }
    let fault = backup_url::fault("backup-url", &options.backup_url)
        .or_else(|| backup_url::fault("backup-endpoint", &options.backup_endpoint));
    if let Some(fault) = fault {
        return refuse(fault);
    }
    // A script with an unset variable would otherwise send the data unencrypted.
    if settings.is_given("backup-key-file") && options.backup_key_file.is_empty() {
        return refuse("--backup-key-file is empty; omit it to turn encryption off".to_owned());
    }
    if options.backup_unencrypted && !options.backup_key_file.is_empty() {
        return refuse("--backup-unencrypted cannot be used with --backup-key-file".to_owned());
    }
    if options.backup_buffer_bytes < BUFFER_BYTES_MIN {
        return refuse(format!(
            "--backup-buffer-bytes must be >={BUFFER_BYTES_MIN} (set to {})",
            options.backup_buffer_bytes
        ));
    }
    let (interval, keep) = parse_schedule(options)?;
    let given = |text: &String| (!text.is_empty()).then(|| text.clone());
    Ok(Some(ContinuousBackup {
        url: options.backup_url.clone(),
        endpoint: given(&options.backup_endpoint),
        ca_file: given(&options.backup_ca_file).map(PathBuf::from),
        key_file: given(&options.backup_key_file).map(PathBuf::from),
        machine_credentials: options.backup_machine_credentials,
        buffer_bytes: usize::try_from(options.backup_buffer_bytes).unwrap_or(usize::MAX),
        max_lag: at_least("backup-max-lag", options.backup_max_lag, MAX_LAG_MIN)?,
        check_interval: at_least(
            "backup-check-interval",
            options.backup_check_interval,
            INTERVAL_MIN,
        )?,
        unencrypted: options.backup_unencrypted,
        interval,
        keep,
    }))
}

/// Refuses flags that lack what they need. There would be no backups, and this would be noticed
/// when one is needed.
fn refuse_any(settings: &FlagSettings, flags: &[&str], needed: &str) -> Result<(), StartError> {
    match flags.iter().find(|flag| settings.is_given(flag)) {
        Some(flag) => refuse(format!("--{flag} needs {needed}")),
        None => Ok(()),
    }
}

/// The interval and the retention, which both kinds of backup share.
fn parse_schedule(options: &Options) -> Result<(Duration, BackupRetention), StartError> {
    let interval = at_least("backup-interval", options.backup_interval, INTERVAL_MIN)?;
    let Some(keep) = parse_retention(&options.backup_keep) else {
        return refuse(format!(
            "--backup-keep must be a number of files or a duration such as 720h (set to {:?})",
            options.backup_keep
        ));
    };
    Ok((interval, keep))
}

fn at_least(flag: &str, value: GoDuration, min: GoDuration) -> Result<Duration, StartError> {
    if value < min {
        return refuse(format!("--{flag} must be >={min} (set to {value})"));
    }
    Ok(value.to_std())
}

fn parse_retention(text: &str) -> Option<BackupRetention> {
    if let Ok(count) = text.parse() {
        return Some(match count {
            0 => BackupRetention::All,
            count => BackupRetention::Newest(count),
        });
    }
    let age: GoDuration = text.parse().ok()?;
    age.is_positive()
        .then(|| BackupRetention::Younger(age.to_std()))
}

fn refuse<T>(text: String) -> Result<T, StartError> {
    Err(StartError::Flags(text))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, ProcessInput, Startup, command_line};

    fn parse_words(words: &[&str]) -> Result<Option<Backups>, String> {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        let mut settings = FlagSettings::default();
        command_line::read(&words, &mut settings).unwrap();
        parse(&settings).map_err(|error| error.to_string())
    }

    #[test]
    fn a_retention_is_a_number_or_an_age() {
        let keep = |text: &str| {
            let words = ["--backup-dir=d", &format!("--backup-keep={text}")];
            parse_words(&words).map(|backups| backups.unwrap().keep)
        };
        assert_eq!(keep("0"), Ok(BackupRetention::All));
        assert_eq!(keep("14"), Ok(BackupRetention::Newest(14)));
        let month = Duration::from_secs(30 * 24 * 3600);
        assert_eq!(keep("720h"), Ok(BackupRetention::Younger(month)));
        for text in ["", "-1", "x", "7d", "-1h", "0s"] {
            let message = format!(
                "--backup-keep must be a number of files or a duration such as 720h (set to {text:?})"
            );
            assert_eq!(keep(text), Err(message));
        }
    }

    #[test]
    fn backups_need_a_directory() {
        assert_eq!(parse_words(&[]), Ok(None));
        let backups = parse_words(&["--backup-dir=d"]).unwrap().unwrap();
        assert_eq!(backups.interval, Duration::from_secs(24 * 3600));
        assert_eq!(backups.keep, BackupRetention::Newest(7));
        assert_eq!(
            parse_words(&["--backup-keep=3"]),
            Err("--backup-keep needs --backup-dir or --backup-url".to_owned())
        );
        assert_eq!(
            parse_words(&["--backup-dir=d", "--backup-interval=0s"]),
            Err("--backup-interval must be >=1s (set to 0s)".to_owned())
        );
    }

    /// The outcome of a start, and all that it logs.
    fn start(input: &ProcessInput) -> (Result<Config, String>, String) {
        let Startup::Prepared(start) = Startup::read(input) else {
            panic!("{:?} start no server", input.args);
        };
        let log = start.events.iter().map(ToString::to_string).collect();
        (start.outcome.map_err(|error| error.to_string()), log)
    }

    fn configure(flags: &str) -> Result<Config, String> {
        let flags: Vec<&str> = flags.split(' ').collect();
        start(&ProcessInput::from_flags(&flags)).0
    }

    #[test]
    fn a_directory_and_a_bucket_work_alone_or_together() {
        let alone = configure("--backup-dir=d").unwrap();
        assert_eq!(alone.continuous_backup, None);
        let alone = configure("--backup-url=file:///srv/a@b --backup-keep=3").unwrap();
        assert_eq!(alone.backups, None);
        let mut wanted = ContinuousBackup {
            url: "file:///srv/a@b".to_owned(),
            endpoint: None,
            ca_file: None,
            key_file: None,
            machine_credentials: false,
            buffer_bytes: 32 << 20,
            max_lag: Duration::from_secs(1),
            check_interval: Duration::from_secs(60),
            unencrypted: false,
            interval: Duration::from_secs(24 * 3600),
            keep: BackupRetention::Newest(3),
        };
        assert_eq!(alone.continuous_backup.as_ref(), Some(&wanted));

        let both = configure(
            "--backup-dir=d --backup-url=s3://b/p --backup-interval=1m --backup-keep=3 \
             --backup-endpoint=https://127.0.0.1:1 --backup-ca-file=ca --backup-key-file=keys \
             --backup-buffer-bytes=65536",
        )
        .unwrap();
        wanted.url = "s3://b/p".to_owned();
        wanted.endpoint = Some("https://127.0.0.1:1".to_owned());
        wanted.ca_file = Some("ca".into());
        wanted.key_file = Some("keys".into());
        wanted.buffer_bytes = 65536;
        wanted.interval = Duration::from_secs(60);
        let scheduled = both.backups.unwrap();
        assert_eq!(
            (scheduled.interval, scheduled.keep),
            (wanted.interval, wanted.keep)
        );
        assert_eq!(both.continuous_backup, Some(wanted));
    }

    #[test]
    fn impossible_settings_of_the_bucket_are_refused() {
        for flag in ["endpoint", "ca-file", "key-file", "buffer-bytes"] {
            let error = configure(&format!("--backup-dir=d --backup-{flag}=70000")).unwrap_err();
            assert_eq!(error, format!("--backup-{flag} needs --backup-url"));
        }
        for (flag, message) in [
            (
                "--backup-buffer-bytes=65535",
                "must be >=65536 (set to 65535)",
            ),
            ("--backup-interval=0s", "must be >=1s"),
            ("--backup-max-lag=499ms", "must be >=500ms (set to 499ms)"),
            ("--backup-check-interval=-1s", "must be >=1s"),
            (
                "--backup-unencrypted --backup-key-file=k",
                "cannot be used with",
            ),
            (
                "--backup-keep=x",
                "a number of files or a duration such as 720h",
            ),
            ("--backup-key-file=", "is empty"),
            ("--backup-url=/srv/b", "one of s3://, gs://, az://, file://"),
            (
                "--backup-url=https://b/p",
                "one of s3://, gs://, az://, file://",
            ),
            ("--backup-endpoint=127.0.0.1:1", "one of https://, http://"),
        ] {
            let error = configure(&format!("--backup-url=file:///b {flag}")).unwrap_err();
            assert!(error.contains(message), "{flag}: {error}");
        }
    }

    /// covers: S-10
    #[test]
    fn a_url_with_a_secret_is_refused_and_not_repeated() {
        for (flag, value) in [
            ("backup-url", "s3://id:hunter2@bucket/p"),
            ("backup-url", "s3://id:hunter2/x@bucket/p"),
            ("backup-url", "az://container/p?sig=hunter2"),
            ("backup-url", "file:///b#hunter2"),
            ("backup-url", "AccountName=a;AccountKey=hunter2"),
            ("backup-endpoint", "http://id:hunter2@127.0.0.1:1"),
            ("backup-endpoint", "http://127.0.0.1:1/?sig=hunter2"),
        ] {
            let needed: &[&str] = match flag {
                "backup-url" => &[],
                _ => &["--backup-url=s3://b"],
            };
            let with = |words: &[&str]| ProcessInput::from_flags(&[needed, words].concat());
            let mut by_variable = with(&[]);
            let variable = format!("ETCD_{}", flag.to_uppercase().replace('-', "_"));
            by_variable.variables.insert(variable, value.to_owned());
            for input in [
                with(&[&format!("--{flag}={value}")]),
                with(&[&format!("-{flag}"), value]),
                by_variable,
            ] {
                let (outcome, log) = start(&input);
                assert!(outcome.unwrap_err().starts_with(&format!("--{flag} must")));
                assert!(log.contains("***") && !log.contains("hunter2"), "{log}");
            }
        }
        let stray = ["--backup-url=", "s3://id:hunter2@bucket"];
        let (outcome, log) = start(&ProcessInput::from_flags(&stray));
        assert!(outcome.is_err() && !log.contains("hunter2"), "{log}");
    }
}
