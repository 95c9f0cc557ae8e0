//! The settings, client and terminal of a command.

mod discovery;
mod endpoints;
mod outages;
pub(crate) mod password;
mod tls;

use std::time::Duration;

use clap::Command;
use ferrod_client::internal::{PageError, fetch_page};
use ferrod_client::{Client, Config, Credentials};
use ferrod_gotext::GoDuration;

use crate::cli::GlobalFlags;
use crate::environment::{Environment, variable};
use crate::names::FERROCTL;
use crate::print::{Format, Printable, Style, print};
use crate::syntax::ParsedCommand;
use crate::{Error, Terminal, advice};
use discovery::Discovery;

/// The settings and the terminal of a command.
pub(crate) struct Session<'a, 'b> {
    pub(crate) program: &'static str,
    pub(crate) tree: &'a Command,
    pub(crate) line: &'a ParsedCommand<'a>,
    pub(crate) environment: Environment,
    /// Flags from the command line only. Some time limits do not consider the environment.
    pub(crate) flags: GlobalFlags,
    /// The settings that the command has used, for advice after an error.
    tried: Option<Settings>,
    pub(crate) terminal: &'a mut Terminal<'b>,
}

/// Settings from flags and environment.
#[derive(Clone)]
pub(crate) struct Settings {
    pub(crate) style: Style,
    /// Time limit for short commands.
    pub(crate) timeout: Duration,
    /// The same if a flag or variable sets it, for commands that may take long.
    pub(crate) given_timeout: Option<Duration>,
    /// `--cluster`, if the command inherits it.
    pub(crate) cluster: bool,
    /// Endpoints as given, including blanks.
    pub(crate) endpoints: Vec<String>,
    /// The DNS records that replace the endpoints. As in etcdctl, `endpoint` and `defrag` ignore
    /// them without `--cluster`.
    discovery: Option<Discovery>,
    config: Config,
}

impl<'a, 'b> Session<'a, 'b> {
    pub(crate) fn new(
        program: &'static str,
        tree: &'a Command,
        line: &'a ParsedCommand<'a>,
        environment: Environment,
        flags: GlobalFlags,
        terminal: &'a mut Terminal<'b>,
    ) -> Session<'a, 'b> {
        Session {
            program,
            tree,
            line,
            environment,
            flags,
            tried: None,
            terminal,
        }
    }

    /// Combines flags and environment, and checks them.
    ///
    /// # Errors
    /// If a flag is set twice, the output format is unknown, or a certificate cannot be used.
    pub(crate) fn settings(&mut self, silent: &[&str]) -> Result<Settings, Error> {
        let applied = self.environment.apply(self.line, silent);
        self.terminal.complain(&applied.log)?;
        if applied.conflict {
            return Err(Error::Reported);
        }
        let globals = self.line.globals(&applied.flags).map_err(Error::Failed)?;
        if globals.flags.debug {
            let inherited = self
                .line
                .path
                .long_flag("cluster")
                .filter(|arg| arg.is_global_set());
            let cluster = inherited.map(|_| globals.cluster);
            let dump = debug_dump(&globals.flags, cluster, silent);
            self.terminal.complain(dump)?;
        }
        let is_set = |name: &str| {
            self.line.has_flag(name) || applied.flags.iter().any(|flag| flag.name == name)
        };
        let timeout = globals.flags.command_timeout;
        let given_timeout = is_set("command-timeout").then_some(timeout);
        let tls = tls::read(&globals.flags, is_set)?;
        let credentials = self.credentials(&globals.flags)?;
        let format = Format::parse(&globals.flags.write_out)?;
        let style = Style {
            format,
            hex: globals.flags.hex,
            value_only: false,
        };
        let endpoints = endpoints::parse(&globals.flags.endpoints);
        let config = Config {
            tls,
            ..config(&globals.flags, &endpoints, credentials)
        };
        let discovery = Discovery {
            domain: globals.flags.discovery_srv,
            name: globals.flags.discovery_srv_name,
            accepts_plain: globals.flags.insecure_discovery,
        };
        let settings = Settings {
            style,
            timeout,
            given_timeout,
            cluster: globals.cluster,
            endpoints,
            discovery: (!discovery.domain.is_empty()).then_some(discovery),
            config,
        };
        self.tried = Some(settings.clone());
        Ok(settings)
    }

    /// Returns name and password, or a token. Prompts for the password if only the name is given.
    fn credentials(&mut self, flags: &GlobalFlags) -> Result<Option<Credentials>, Error> {
        if !flags.auth_jwt_token.is_empty() {
            return Ok(Some(Credentials::Token(flags.auth_jwt_token.clone())));
        }
        self.password(&flags.user, &flags.password, "Password: ")
    }

    /// Returns the name and password in two flags: without a password, `user` may contain both.
    /// Prompts if only the name is given.
    pub(crate) fn password(
        &mut self,
        user: &str,
        password: &str,
        prompt: &str,
    ) -> Result<Option<Credentials>, Error> {
        if user.is_empty() {
            return Ok(None);
        }
        let (name, password) = match (password, user.split_once(':')) {
            ("", Some((name, password))) => (name.to_owned(), password.to_owned()),
            ("", None) => (user.to_owned(), password::ask(prompt, self.terminal)?),
            (password, _) => (user.to_owned(), password.to_owned()),
        };
        // Like the official client, does not authenticate with an empty password. The server then
        // reports the missing token.
        let usable = !name.is_empty() && !password.is_empty();
        Ok(usable.then_some(Credentials::Password { name, password }))
    }

    /// Creates a client for another cluster, from flags that have the meaning of the global ones.
    /// There is no time limit.
    pub(crate) async fn other_cluster(
        &mut self,
        flags: &GlobalFlags,
        prompt: &str,
    ) -> Result<Client, Error> {
        let tls = tls::read(flags, |_| false)?;
        let credentials = self.password(&flags.user, &flags.password, prompt)?;
        let config = Config {
            tls,
            call_timeout: None,
            ..config(flags, &flags.endpoints, credentials)
        };
        Client::connect(config).await.map_err(Error::Connection)
    }

    /// Creates a client for all endpoints.
    pub(crate) async fn client(&mut self, timeout: Timeout) -> Result<(Client, Style), Error> {
        let from_flag = self.flags.command_timeout;
        let settings = self.settings(&[])?;
        let timeout = match timeout {
            Timeout::Flag => Some(from_flag),
            Timeout::FlagOrEnvironment => Some(settings.timeout),
            Timeout::OnlyAsFerroctl => (self.program == FERROCTL).then_some(settings.timeout),
            Timeout::Never => None,
        };
        Ok((settings.client(timeout).await?, settings.style))
    }

    /// The output format for commands that work on files. Like etcdutl, they ignore the
    /// environment.
    pub(crate) fn offline_style(&self) -> Result<Style, Error> {
        Ok(Style {
            format: Format::parse(&self.flags.write_out)?,
            hex: false,
            value_only: false,
        })
    }

    /// Advice for the error with which the command has ended.
    pub(crate) async fn advice(&mut self, error: &Error) -> Option<String> {
        let (Error::Call(error) | Error::Connection(error)) = error else {
            return None;
        };
        let tried = self.tried.take();
        let endpoints = tried.as_ref().map(|tried| tried.endpoints.join(", "));
        let guess = advice::for_call(error, &endpoints.unwrap_or_default());
        outages::ask(error, tried).await.or(guess)
    }

    /// Says why one of several endpoints could not be reached, where the command's own text is
    /// etcdctl's and does not. Like all advice, this is only given by ferroctl.
    pub(crate) async fn explain(
        &mut self,
        endpoint: &str,
        error: &ferrod_client::Error,
    ) -> Result<(), Error> {
        if self.program != FERROCTL {
            return Ok(());
        }
        let asked = self
            .tried
            .clone()
            .map(|settings| settings.with_endpoints(vec![endpoint.to_owned()]));
        let guess = advice::for_call(error, endpoint).filter(|_| error.last_failure().is_some());
        match outages::ask(error, asked).await.or(guess) {
            Some(advice) => Ok(self.terminal.complain(format_args!("{advice}\n"))?),
            None => Ok(()),
        }
    }

    /// Prints advice before an error, unless the program has one of etcd's names.
    pub(crate) fn advise(&mut self, advice: &str, error: Error) -> Error {
        if self.program == FERROCTL {
            // The error of the command matters more than one of the terminal.
            let _ = self.terminal.complain(format_args!("{advice}\n"));
        }
        error
    }

    /// Prints a response.
    pub(crate) fn show(&mut self, answer: &impl Printable, style: &Style) -> Result<(), Error> {
        print(answer, style, self.terminal.output())?;
        self.terminal.flush()?;
        if style.format == Format::Simple {
            self.terminal.complain(answer.complaints(style))?;
        }
        Ok(())
    }
}

/// The source of a command's time limit.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Timeout {
    /// Only the flag. Like in etcdctl, the environment has no effect.
    Flag,
    /// The flag or the environment.
    FlagOrEnvironment,
    /// The flag or the environment. Under the name `etcdctl`, there is no limit, as in that program.
    OnlyAsFerroctl,
    /// No limit.
    Never,
}

impl Settings {
    /// Looks for the endpoints in DNS if a domain is given, for commands that choose endpoints
    /// themselves. The others get a client for all of them.
    pub(crate) async fn discovered(self) -> Result<Settings, Error> {
        let endpoints = self.all_endpoints().await?;
        Ok(self.with_endpoints(endpoints))
    }

    /// The same settings for exactly these endpoints.
    pub(crate) fn with_endpoints(mut self, endpoints: Vec<String>) -> Settings {
        self.config.endpoints.clone_from(&endpoints);
        (self.endpoints, self.discovery) = (endpoints, None);
        self
    }

    /// Those from DNS if a domain is given and has any, otherwise those in the settings.
    async fn all_endpoints(&self) -> Result<Vec<String>, Error> {
        let found = match &self.discovery {
            Some(discovery) => discovery.endpoints().await?,
            None => Vec::new(),
        };
        Ok(match found.is_empty() {
            true => self.config.endpoints.clone(),
            false => found,
        })
    }

    /// Limit for connecting; zero for none.
    pub(crate) fn dial_timeout(&self) -> Duration {
        self.config.dial_timeout
    }

    /// Creates a client for all endpoints.
    pub(crate) async fn client(&self, timeout: Option<Duration>) -> Result<Client, Error> {
        let config = Config {
            endpoints: self.all_endpoints().await?,
            call_timeout: timeout,
            ..self.config.clone()
        };
        Client::connect(config).await.map_err(Error::Connection)
    }

    /// Reads the metrics of the member at an endpoint.
    pub(crate) async fn metrics_of(&self, endpoint: &str) -> Result<String, ferrod_client::Error> {
        self.page_of(endpoint, "/metrics").await
    }

    /// Reads an HTTP page of the member at an endpoint.
    pub(crate) async fn page_of(
        &self,
        endpoint: &str,
        path: &str,
    ) -> Result<String, ferrod_client::Error> {
        ferrod_client::read_page(&self.config_for(endpoint), path).await
    }

    /// The same for a response of any status.
    pub(crate) async fn fetch_page(
        &self,
        endpoint: &str,
        path: &str,
    ) -> Result<(http::StatusCode, String), PageError> {
        fetch_page(&self.config_for(endpoint), path).await
    }

    /// The name with which clients log in.
    pub(crate) fn user(&self) -> Option<&str> {
        match &self.config.credentials {
            Some(Credentials::Password { name, .. }) => Some(name),
            _ => None,
        }
    }

    /// Posts to an HTTP page of the member at an endpoint.
    pub(crate) async fn post_to(
        &self,
        endpoint: &str,
        path: &str,
        body: String,
        limit: Duration,
    ) -> Result<(u16, String), ferrod_client::internal::PageError> {
        let config = Config {
            endpoints: vec![endpoint.to_owned()],
            call_timeout: Some(limit),
            ..self.config.clone()
        };
        let (status, text) = ferrod_client::internal::post_page(&config, path, body).await?;
        Ok((status.as_u16(), text))
    }

    /// Creates a client for one endpoint.
    pub(crate) async fn client_of(&self, endpoint: &str) -> Result<Client, Error> {
        self.connect_to(endpoint).await.map_err(Error::Connection)
    }

    /// Creates a client for one endpoint, and returns the client's own error.
    pub(crate) async fn connect_to(&self, endpoint: &str) -> Result<Client, ferrod_client::Error> {
        Client::connect(self.config_for(endpoint)).await
    }

    fn config_for(&self, endpoint: &str) -> Config {
        Config {
            endpoints: vec![endpoint.to_owned()],
            call_timeout: Some(self.timeout),
            ..self.config.clone()
        }
    }
}

fn config(flags: &GlobalFlags, endpoints: &[String], credentials: Option<Credentials>) -> Config {
    let defaults = Config::new(endpoints.iter().map(|endpoint| endpoint.trim()));
    let bytes = |flag: i64, default| match usize::try_from(flag) {
        Ok(bytes) if bytes > 0 => bytes,
        _ => default,
    };
    Config {
        dial_timeout: flags.dial_timeout,
        keepalive_interval: flags.keepalive_time,
        keepalive_timeout: flags.keepalive_timeout,
        send_bytes_max: bytes(flags.max_request_bytes, defaults.send_bytes_max),
        recv_bytes_max: bytes(flags.max_recv_bytes, defaults.recv_bytes_max),
        credentials,
        ..defaults
    }
}

/// The variables of all flags with their values, sorted by flag, as `--debug` prints them.
///
/// `cluster` is included for commands that inherit it. Variables in `silent` are shown as if their
/// flags were empty.
fn debug_dump(flags: &GlobalFlags, cluster: Option<bool>, silent: &[&str]) -> String {
    let duration = |duration: Duration| GoDuration::from(duration).to_string();
    let endpoints = format!("[{}]", endpoints::parse(&flags.endpoints).join(","));
    let lines = [
        ("auth-jwt-token", flags.auth_jwt_token.clone()),
        ("cacert", flags.cacert.clone()),
        ("cert", flags.cert.clone()),
        ("command-timeout", duration(flags.command_timeout)),
        ("debug", flags.debug.to_string()),
        ("dial-timeout", duration(flags.dial_timeout)),
        ("discovery-srv", flags.discovery_srv.clone()),
        ("discovery-srv-name", flags.discovery_srv_name.clone()),
        ("endpoints", endpoints),
        ("hex", flags.hex.to_string()),
        ("insecure-discovery", flags.insecure_discovery.to_string()),
        (
            "insecure-skip-tls-verify",
            flags.insecure_skip_tls_verify.to_string(),
        ),
        ("insecure-transport", flags.insecure_transport.to_string()),
        ("keepalive-time", duration(flags.keepalive_time)),
        ("keepalive-timeout", duration(flags.keepalive_timeout)),
        ("key", flags.key.clone()),
        ("max-recv-bytes", flags.max_recv_bytes.to_string()),
        ("max-request-bytes", flags.max_request_bytes.to_string()),
        ("password", flags.password.clone()),
        ("user", flags.user.clone()),
        ("write-out", flags.write_out.clone()),
    ];
    let flags = lines
        .into_iter()
        .map(|(flag, value)| format!("{}={value}\n", variable(flag)));
    let cluster = cluster.map(|cluster| format!("{}={cluster}\n", variable("cluster")));
    let silent = silent.iter().map(|variable| format!("{variable}=\n"));
    let mut lines: Vec<String> = flags.chain(cluster).chain(silent).collect();
    lines.sort_unstable();
    lines.concat()
}
