//! Reads the arguments and variables of a process into a configuration.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Write};
use std::net::{IpAddr, UdpSocket};
use std::path::Path;
use std::process::ExitCode;

use ferrod_gotext::internal::URL_HINT;
use ferrod_logging::internal::tell_person;
use ferrod_logging::{DeferredEvent, Level};

use crate::command_line::{self, CommandLine};
use crate::flag_words::FlagWordError;
use crate::secrets::{shown_word, without_passwords};
use crate::sources::FlagSettings;
use crate::validate::{self, NO_ADVERTISED_CLIENT_URLS};
use crate::version;
use crate::{
    Config, FeatureGates, StartError, audit_log, backups, compaction, distributed_tracing,
    environment, file, help, ignored_settings, log_options, make, members_flags, renamed,
    unused_tls,
};

/// The input of a process that starts. Tests make their own.
#[derive(Debug, Clone)]
pub struct ProcessInput {
    /// The name of the program and its arguments.
    pub args: Vec<String>,
    /// All environment variables.
    pub variables: BTreeMap<String, String>,
    /// Reads the configuration file.
    pub read_file: fn(&Path) -> io::Result<Vec<u8>>,
    /// Finds the address at which other machines reach this one.
    pub default_host: fn() -> io::Result<IpAddr>,
}

impl ProcessInput {
    /// The input of this process. Bytes that are not UTF-8 are replaced; the checks of the flags
    /// find them where they matter.
    #[must_use]
    pub fn of_process() -> ProcessInput {
        let text = |text: OsString| text.to_string_lossy().into_owned();
        ProcessInput {
            args: std::env::args_os().map(text).collect(),
            variables: std::env::vars_os()
                .map(|(name, value)| (text(name), text(value)))
                .collect(),
            read_file: |path| std::fs::read(path),
            default_host,
        }
    }

    /// Flags without environment variables, on a machine without a network.
    #[must_use]
    pub fn from_flags(flags: &[&str]) -> ProcessInput {
        let args = ["ferrod"].iter().chain(flags);
        ProcessInput {
            args: args.map(|&word| word.to_owned()).collect(),
            variables: BTreeMap::new(),
            read_file: |path| std::fs::read(path),
            default_host: || Err(io::Error::other("no network")),
        }
    }
}

/// The local address of the default route. Nothing is sent: connecting a datagram socket only looks
/// up the route.
fn default_host() -> io::Result<IpAddr> {
    let socket = UdpSocket::bind(("0.0.0.0", 0))?;
    // This address is reserved for documentation, so only the default route leads to it.
    socket.connect(("192.0.2.254", 9))?;
    Ok(socket.local_addr()?.ip())
}

/// A text to print instead of starting a server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExitMessage {
    /// Text for standard output.
    pub stdout: String,
    /// Text for standard error.
    pub stderr: String,
    /// Exit code of the process.
    pub code: u8,
}

impl ExitMessage {
    /// An error message with its exit code.
    fn error(stderr: String, code: u8) -> ExitMessage {
        ExitMessage {
            stdout: String::new(),
            stderr,
            code,
        }
    }

    /// Prints the texts.
    #[must_use]
    pub fn print(&self) -> ExitCode {
        // If the reader has closed the pipe, it does not need the text.
        let _ = io::stderr().write_all(self.stderr.as_bytes());
        let _ = io::stdout().write_all(self.stdout.as_bytes());
        ExitCode::from(self.code)
    }
}

/// The result of reading the flags: a message to print, or a server to start.
#[derive(Debug, Clone)]
pub enum Startup {
    /// Print the message and exit.
    Exit(ExitMessage),
    /// Start the log, then run the server or exit.
    Prepared(Box<PreparedStart>),
}

/// Everything that is known before the log starts.
#[derive(Debug, Clone)]
pub struct PreparedStart {
    /// Settings of the log. If the flags are invalid, these may be the defaults.
    pub logging: ferrod_logging::LogSettings,
    /// Events to log first.
    pub events: Vec<DeferredEvent>,
    /// The configuration, or the reason why the server does not start.
    pub outcome: Result<Config, StartError>,
}

impl Startup {
    /// Reads flags, variables and file, checks them, and sets defaults that depend on other flags.
    #[must_use]
    pub fn read(input: &ProcessInput) -> Startup {
        let args = input.args.get(1..).unwrap_or_default();
        let mut settings = FlagSettings::default();
        let leftover = match command_line::read(args, &mut settings) {
            Ok(CommandLine::Flags { leftover }) => leftover,
            Ok(CommandLine::Help) => {
                return Startup::Exit(ExitMessage {
                    stdout: help::flags_text(),
                    stderr: help::USAGE.to_owned(),
                    code: 0,
                });
            }
            Err(error) => {
                let hint = match &error {
                    command_line::Error::Word(FlagWordError::Unknown(name)) => renamed::hint(name),
                    command_line::Error::Value { source, .. } => source.hint(),
                    _ => None,
                };
                let hint = hint.map_or_else(String::new, |hint| format!("{hint}\n"));
                let text = format!("{error}\n{hint}{}", help::USAGE);
                return Startup::Exit(ExitMessage::error(text, 2));
            }
        };
        if leftover.is_none() && settings.options.version {
            return Startup::Exit(ExitMessage {
                stdout: version::report(),
                stderr: String::new(),
                code: 0,
            });
        }
        let mut reader = Reader {
            input,
            events: Vec::new(),
            logging: ferrod_logging::LogSettings::default(),
        };
        let outcome = match reader.configure(settings, leftover) {
            Ok(config) => Ok(config),
            Err(Stop::Exit(message)) => return Startup::Exit(message),
            Err(Stop::Refused(error)) => {
                reader.log_start_error(&error);
                Err(error)
            }
        };
        Startup::Prepared(Box::new(PreparedStart {
            logging: reader.logging,
            events: reader.events,
            outcome,
        }))
    }

    /// Prints the message, or starts the log of the process and logs the first events.
    ///
    /// Keep the [`ferrod_logging::Log`] until the process ends.
    ///
    /// # Errors
    /// The exit code, if the process must not run a server.
    pub fn start_log(self) -> Result<(Config, ferrod_logging::Log), ExitCode> {
        let start = match self {
            Startup::Exit(message) => return Err(message.print()),
            Startup::Prepared(start) => *start,
        };
        let (layer, log) = ferrod_logging::start(&start.logging).map_err(|error| {
            ExitMessage::error(format!("{}\n", ferrod_logging::error_chain(&error)), 1).print()
        })?;
        {
            use tracing_subscriber::layer::SubscriberExt;
            let subscriber = tracing_subscriber::registry().with(layer);
            // Only the first log of a process receives events. A second start uses the same log.
            let _ = tracing::subscriber::set_global_default(subscriber);
        }
        for event in start.events {
            event.emit();
        }
        match start.outcome {
            Ok(config) => Ok((config, log)),
            Err(error) => {
                tell_person(&match &error {
                    StartError::Conflict { variable } => {
                        format!("Error: both {variable} and its flag are set; remove one")
                    }
                    error => format!("Error: {error}"),
                });
                Err(ExitCode::from(1))
            }
        }
    }

    /// The configuration, if the flags are valid and start a server.
    #[must_use]
    pub fn config(self) -> Option<Config> {
        match self {
            Startup::Exit(_) => None,
            Startup::Prepared(start) => start.outcome.ok(),
        }
    }
}

/// Reads the sources of the configuration after the command line, and collects events for the log.
struct Reader<'s> {
    input: &'s ProcessInput,
    events: Vec<DeferredEvent>,
    logging: ferrod_logging::LogSettings,
}

/// The reason why there is no configuration.
enum Stop {
    /// Printed without the log, as in etcd.
    Exit(ExitMessage),
    /// Logged.
    Refused(StartError),
}

impl From<StartError> for Stop {
    fn from(error: StartError) -> Stop {
        Stop::Refused(error)
    }
}

fn refused(error: impl ToString) -> Stop {
    Stop::Refused(StartError::Flags(error.to_string()))
}

impl Reader<'_> {
    /// Reads and checks everything after the command line.
    fn configure(
        &mut self,
        settings: FlagSettings,
        leftover: Option<String>,
    ) -> Result<Config, Stop> {
        let checked = self.read_and_check(settings, leftover);
        let is_reported_first = matches!(
            checked,
            Err(Stop::Exit(_) | Stop::Refused(StartError::Conflict { .. }))
        );
        if !is_reported_first {
            let args = without_passwords(self.input.args.iter().cloned());
            self.events
                .push(DeferredEvent::new(Level::Info, "Running: ").field("args", &args));
        }
        let (settings, gates) = checked?;
        let warnings = unused_tls::warnings(&settings.options);
        self.events.extend(warnings);
        Ok(self.fill_in(settings, gates)?)
    }

    fn read_and_check(
        &mut self,
        settings: FlagSettings,
        leftover: Option<String>,
    ) -> Result<(FlagSettings, FeatureGates), Stop> {
        if let Some(word) = leftover {
            let word = shown_word(&word);
            return Err(refused(format!("{word:?} is not a valid flag")));
        }
        let mut settings = self.read_other_sources(settings)?;
        self.events.extend(renamed::settle(&mut settings));
        self.logging = match log_options::read(&settings.options) {
            Ok(logging) => logging,
            Err(error @ log_options::Error::Level(_)) => {
                return Err(Stop::Exit(ExitMessage::error(format!("{error}\n"), 2)));
            }
            Err(error) => return Err(refused(error)),
        };
        let members_file =
            members_flags::settle(&mut settings, self.input.read_file, &mut self.events);
        settings.members_file = members_file.map_err(refused)?;
        validate::check(&mut settings)?;
        let gates = FeatureGates::parse(&settings.options.feature_gates).map_err(refused)?;
        gates.check().map_err(refused)?;
        Ok((settings, gates))
    }

    /// Reads the configuration file or, if none is given, the environment. With a file, other flags
    /// and variables are ignored.
    fn read_other_sources(&mut self, settings: FlagSettings) -> Result<FlagSettings, Stop> {
        let variables = &self.input.variables;
        let path = match settings.options.config_file.as_str() {
            "" => environment::present(variables, "ETCD_CONFIG_FILE"),
            path => Some(path),
        };
        if let Some(path) = path {
            let path = path.to_owned();
            return self.read_file(&path, &settings);
        }
        let mut settings = settings;
        environment::read(variables, &mut settings, &mut self.events).map_err(|error| {
            Stop::Refused(match error {
                environment::Error::Conflict { variable } => StartError::Conflict { variable },
                environment::Error::Value { ref source, .. } => {
                    StartError::Flags(match source.hint() {
                        Some(hint) => format!("{error}; {hint}"),
                        None => error.to_string(),
                    })
                }
            })
        })?;
        Ok(settings)
    }

    /// Unlike other settings, this one counts beside a file, because a level that has risen by mistake
    /// never falls again. The lowest limit holds.
    fn keep_level_max(
        &self,
        by_flags: &FlagSettings,
        settings: &mut FlagSettings,
    ) -> Result<(), Stop> {
        const VARIABLE: &str = "ETCD_MAX_CLUSTER_LEVEL";
        let text = environment::present(&self.input.variables, VARIABLE).unwrap_or("0");
        let by_variable = text
            .parse()
            .map_err(|error| refused(format!("invalid value {text:?} for {VARIABLE}: {error}")))?;
        let level = &mut settings.options.max_cluster_level;
        let limits = [*level, by_flags.options.max_cluster_level, by_variable];
        *level = limits
            .into_iter()
            .filter(|limit| *limit > 0)
            .min()
            .unwrap_or(0);
        Ok(())
    }

    /// Likewise, because a version that has risen by mistake closes the way back to etcd 3.6.
    fn keep_version_max(&self, by_flags: &FlagSettings, settings: &mut FlagSettings) {
        let by_variable = environment::present(&self.input.variables, "ETCD_MAX_CLUSTER_VERSION");
        let version = &mut settings.options.max_cluster_version;
        let limits = [
            version.as_str(),
            &by_flags.options.max_cluster_version,
            by_variable.unwrap_or_default(),
        ];
        let given = limits.into_iter().filter(|limit| !limit.is_empty());
        // An invalid one comes first, so that it is reported.
        let lowest = given.min_by_key(|limit| (validate::CLUSTER_VERSIONS.contains(limit), *limit));
        *version = lowest.unwrap_or_default().to_owned();
    }

    fn read_file(&mut self, path: &str, by_flags: &FlagSettings) -> Result<FlagSettings, Stop> {
        let bytes = (self.input.read_file)(Path::new(path)).map_err(|source| {
            refused(file::Error::Read {
                path: path.into(),
                source,
            })
        })?;
        let mut settings = FlagSettings::default();
        // The file has no keys for these two, so etcd keeps their flags.
        settings.options.raft_read_timeout = by_flags.options.raft_read_timeout;
        settings.options.raft_write_timeout = by_flags.options.raft_write_timeout;
        file::read(&bytes, &mut settings).map_err(|error| match error {
            error @ file::Error::Url { .. } => {
                Stop::Exit(ExitMessage::error(format!("{error}\n{URL_HINT}\n"), 1))
            }
            error => refused(error),
        })?;
        self.keep_level_max(by_flags, &mut settings)?;
        self.keep_version_max(by_flags, &mut settings);
        self.events
            .push(DeferredEvent::new(Level::Info, LOADED_FILE).field("path", path));
        let ignored = ignored_settings::warnings(&settings, by_flags, &self.input.variables);
        self.events.extend(ignored);
        Ok(settings)
    }

    /// Sets defaults that depend on other flags, and does the checks that etcd does afterwards.
    fn fill_in(
        &mut self,
        mut settings: FlagSettings,
        gates: FeatureGates,
    ) -> Result<Config, StartError> {
        let host = match (self.input.default_host)() {
            Ok(host) => Some(host),
            Err(error) => {
                let event = DeferredEvent::new(Level::Info, "failed to detect default host");
                self.events.push(event.field("error", error.to_string()));
                None
            }
        };
        let options = &mut settings.options;
        if let Some(host) = validate::rewrite_defaults(options, host) {
            let event = DeferredEvent::new(Level::Info, "detected default host for advertise");
            self.events.push(event.field("host", host));
        }
        if options.data_dir.is_empty() {
            options.data_dir = options.data_dir_or_default();
            let event = DeferredEvent::new(Level::Warn, "'data-dir' was empty; using default");
            self.events.push(event.field("data-dir", &options.data_dir));
        }
        validate::check_start(options)?;
        let revisions = compaction::counts_revisions(&options.auto_compaction_mode) == Some(true);
        let auto_compaction = compaction::parse(revisions, &options.auto_compaction_retention)
            .map_err(|error| StartError::Start(error.to_string()))?;
        let named = |error| environment::name_variable(error, &settings);
        let backups = backups::parse(&settings).map_err(named)?;
        let continuous_backup = backups::parse_continuous(&settings).map_err(named)?;
        let audit_log = audit_log::parse(&settings.options, &self.logging).map_err(named)?;
        let tracing = distributed_tracing::parse(&settings.options)?;
        let prefix_quotas = crate::PrefixQuotas::of_flags(&settings.options.quota_prefix_bytes);
        let parts = make::ParsedParts {
            audit_log,
            auto_compaction,
            backups,
            continuous_backup,
            gates,
            logging: self.logging.clone(),
            prefix_quotas: prefix_quotas.map_err(named)?,
            tracing,
        };
        Ok(make::config(settings, parts))
    }

    /// Adds the event that logs the error.
    fn log_start_error(&mut self, error: &StartError) {
        let event = match error {
            StartError::Flags(text) => {
                DeferredEvent::new(Level::Warn, "failed to verify flags").field("error", text)
            }
            StartError::Start(text) => {
                DeferredEvent::new(Level::Fatal, "failed to start the member").field("error", text)
            }
            StartError::Conflict { variable } => {
                DeferredEvent::new(Level::Fatal, CONFLICT).field("environment-variable", variable)
            }
        };
        self.events.push(event);
        if *error == StartError::Flags(NO_ADVERTISED_CLIENT_URLS.to_owned()) {
            let event = DeferredEvent::new(Level::Warn, "advertise client URLs are not set");
            self.events
                .push(event.field("error", NO_ADVERTISED_CLIENT_URLS));
        }
    }
}

const CONFLICT: &str = "conflicting environment variable is shadowed by corresponding \
     command-line flag (either unset environment variable or disable flag))";
const LOADED_FILE: &str = "loaded server configuration, other configuration command line flags \
     and environment variables will be ignored if provided";

#[cfg(test)]
mod effects;
#[cfg(test)]
mod tests;
