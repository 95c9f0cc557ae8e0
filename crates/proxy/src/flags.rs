//! The flags of both programs, with etcd's names and defaults.

mod spelling;

use std::ffi::OsString;
use std::time::Duration;

use clap::{Arg, ArgAction, Args, Command, CommandFactory, FromArgMatches, Parser, Subcommand};
use ferrod_gotext::internal::{DURATION_HINT, Unit};
use ferrod_gotext::{Base, GoDuration, NumberError, parse_bool, parse_int, parse_uint};

/// A program with its flags.
#[derive(Debug)]
pub(crate) enum Program {
    Gateway(GatewayFlags),
    GrpcProxy(Box<GrpcProxyFlags>),
}

impl Program {
    /// Whether to log debug messages.
    pub(crate) fn is_verbose(&self) -> bool {
        match self {
            Program::Gateway(_) => false,
            Program::GrpcProxy(flags) => flags.debug,
        }
    }
}

/// Parses the arguments. If a flag is given twice, the last value counts, but lists grow, as in
/// etcd.
///
/// # Errors
/// The message for the user, which may be the help that was asked for.
pub(crate) fn parse(args: Vec<OsString>) -> Result<Program, clap::Error> {
    let tree = with_values(tree());
    let words = spelling::normalize(&tree, args)?;
    let matches = tree.try_get_matches_from(words)?;
    let line = CommandLine::from_arg_matches(&matches)?;
    Ok(match line.program {
        ProgramCommand::Gateway(GatewayCommand::Start(flags)) => Program::Gateway(flags),
        ProgramCommand::GrpcProxy(GrpcProxyCommand::Start(flags)) => Program::GrpcProxy(flags),
    })
}

/// The commands with their flags.
pub(crate) fn tree() -> Command {
    CommandLine::command()
}

/// Lets switches have a value, as Go's flags do: `--auto-tls=false`.
fn with_values(command: Command) -> Command {
    let with_value = |arg: Arg| match arg.get_action() {
        ArgAction::SetTrue => arg
            .action(ArgAction::Set)
            .num_args(0..=1)
            .require_equals(true)
            .value_parser(parse_bool)
            .default_value("false")
            .default_missing_value("true")
            .hide_default_value(true),
        _ => arg,
    };
    command.mut_args(with_value).mut_subcommands(with_values)
}

/// Proxies between clients and a cluster
#[derive(Debug, Parser)]
#[command(
    name = "ferrod",
    disable_help_subcommand = true,
    args_override_self = true
)]
struct CommandLine {
    #[command(subcommand)]
    program: ProgramCommand,
}

#[derive(Debug, Subcommand)]
enum ProgramCommand {
    /// Forwards TCP connections to the members of a cluster
    #[command(subcommand)]
    Gateway(GatewayCommand),
    /// Proxies gRPC requests to the members of a cluster
    #[command(subcommand)]
    GrpcProxy(GrpcProxyCommand),
}

#[derive(Debug, Subcommand)]
enum GatewayCommand {
    /// Starts the gateway
    Start(GatewayFlags),
}

#[derive(Debug, Subcommand)]
enum GrpcProxyCommand {
    /// Starts the proxy
    Start(Box<GrpcProxyFlags>),
}

/// Where the members are.
#[derive(Debug, Args)]
pub(crate) struct MemberFlags {
    /// Comma-separated client endpoints of the members
    #[arg(long, value_name = "host:port", value_delimiter = ',', action = ArgAction::Append, default_value = "127.0.0.1:2379")]
    pub(crate) endpoints: Vec<String>,
    /// Domain whose DNS SRV records list the members
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) discovery_srv: String,
    /// Suffix of the SRV service name, to distinguish several clusters in one domain
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) discovery_srv_name: String,
    /// Accept members discovered through DNS even if they have no TLS or an untrusted certificate
    #[arg(long)]
    pub(crate) insecure_discovery: bool,
}

/// Flags of the gateway.
#[derive(Debug, Args)]
pub(crate) struct GatewayFlags {
    /// Address to listen on
    #[arg(long, value_name = "host:port", default_value = "127.0.0.1:23790")]
    pub(crate) listen_addr: String,
    #[command(flatten)]
    pub(crate) members: MemberFlags,
    /// Path to the CA certificates used to verify members discovered through DNS. Requires
    /// --discovery-srv
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) trusted_ca_file: String,
    /// Delay before an unreachable member is retried (0 means 5m)
    #[arg(long, value_name = "duration", default_value = "1m", value_parser = duration)]
    pub(crate) retry_delay: Duration,
}

/// Flags of the gRPC proxy.
#[derive(Debug, Args)]
pub(crate) struct GrpcProxyFlags {
    /// Address to listen on
    #[arg(long, value_name = "host:port", default_value = "127.0.0.1:23790")]
    pub(crate) listen_addr: String,
    /// Additional URL that serves only the metrics and health endpoints
    #[arg(long, value_name = "url", default_value = "")]
    pub(crate) metrics_addr: String,
    #[command(flatten)]
    pub(crate) members: MemberFlags,
    #[command(flatten)]
    pub(crate) connection: ConnectionFlags,
    #[command(flatten)]
    pub(crate) security: SecurityFlags,
    #[command(flatten)]
    pub(crate) address: AddressFlags,
    /// Key prefix that clients of this proxy are confined to. It is added to requests and stripped
    /// from responses
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) namespace: String,
    /// Path to the directory for the certificate that --auto-tls generates
    #[arg(long, value_name = "string", default_value = "default.proxy")]
    pub(crate) data_dir: String,
    /// Maximum number of concurrent streams on one client connection (0 means no limit)
    #[arg(long, value_name = "uint", default_value_t = u32::MAX, value_parser = unsigned)]
    pub(crate) max_concurrent_streams: u32,
    /// Idle time after which the proxy pings a client (0 means 2h; the minimum is 1s)
    #[arg(long, value_name = "duration", default_value = "2h", value_parser = duration)]
    pub(crate) grpc_keepalive_interval: Duration,
    /// Timeout for a client's reply to a ping (0 means 20s)
    #[arg(long, value_name = "duration", default_value = "20s", value_parser = duration)]
    pub(crate) grpc_keepalive_timeout: Duration,
    /// Enable debug logging
    #[arg(long)]
    pub(crate) debug: bool,
    /// Never answer a serializable read with an older revision than an earlier read. Serializable
    /// reads then require a quorum
    #[arg(long)]
    pub(crate) experimental_serializable_ordering: bool,
    #[command(flatten)]
    pub(crate) ignored: IgnoredFlags,
}

/// Connections to the members.
#[derive(Debug, Args)]
pub(crate) struct ConnectionFlags {
    /// Interval at which the endpoints are refreshed from the member list (0 disables this)
    #[arg(long, value_name = "duration", default_value = "0", value_parser = duration)]
    pub(crate) endpoints_auto_sync_interval: Duration,
    /// Interval between keepalive pings to a member while requests are in flight (0 means 10s,
    /// which is also the minimum)
    #[arg(long, value_name = "duration", default_value = "0", value_parser = duration)]
    pub(crate) dial_keepalive_time: Duration,
    /// Timeout for a member's reply to a ping (0 means 20s)
    #[arg(long, value_name = "duration", default_value = "20s", value_parser = duration)]
    pub(crate) dial_keepalive_timeout: Duration,
    /// Maximum size of a watch request, or of any request with --namespace, in bytes (0 means 2
    /// MiB)
    #[arg(long, value_name = "int", default_value_t = 1_572_864, value_parser = bytes)]
    pub(crate) max_send_bytes: u32,
    /// Maximum size of a watch response, or of any response with --namespace, in bytes (0 means 2
    /// GiB)
    #[arg(long, value_name = "int", default_value_t = 2_147_483_647, value_parser = bytes)]
    pub(crate) max_recv_bytes: u32,
    /// Path to the client certificate to present to the members. It must not have a common name
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) cert: String,
    /// Path to the private key for --cert
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) key: String,
    /// Path to the CA certificates used to verify the members
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) cacert: String,
    /// Do not verify the members' certificates
    #[arg(long)]
    pub(crate) insecure_skip_tls_verify: bool,
}

/// Certificates for clients.
#[derive(Debug, Args)]
pub(crate) struct SecurityFlags {
    /// Path to the TLS certificate to present to clients
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) cert_file: String,
    /// Path to the private key for --cert-file
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) key_file: String,
    /// Path to the CA certificates used to verify clients. If set, clients must present a
    /// certificate
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) trusted_ca_file: String,
    /// Path to the certificate revocation list (CRL) for client certificates. Requires
    /// --trusted-ca-file
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) client_crl_file: String,
    /// Generate a self-signed certificate for client connections, unless --cert-file is set
    #[arg(long)]
    pub(crate) auto_tls: bool,
    /// Validity period, in years, of the certificate that --auto-tls generates
    #[arg(long, value_name = "uint", default_value_t = 1, value_parser = unsigned)]
    pub(crate) self_signed_cert_validity: u32,
    /// Comma-separated cipher suites to allow for TLS 1.2 client connections
    #[arg(long, value_name = "names", value_delimiter = ',')]
    pub(crate) listen_cipher_suites: Vec<String>,
    /// Minimum TLS version: TLS1.2 or TLS1.3
    #[arg(long, value_name = "string", default_value = "TLS1.2")]
    pub(crate) tls_min_version: String,
    /// Maximum TLS version: TLS1.2 or TLS1.3. If empty, TLS1.3
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) tls_max_version: String,
}

/// Where clients find this proxy and others of the same cluster.
#[derive(Debug, Args)]
pub(crate) struct AddressFlags {
    /// Address that clients should use to reach this proxy, as shown by `member list`
    #[arg(long, value_name = "host:port", default_value = "127.0.0.1:23790")]
    pub(crate) advertise_client_url: String,
    /// Key prefix under which proxies register their addresses. Requires --resolver-ttl
    #[arg(long, value_name = "string", default_value = "")]
    pub(crate) resolver_prefix: String,
    /// Time after which a stopped proxy's registration expires, in seconds. Requires
    /// --resolver-prefix
    #[arg(long, value_name = "int", default_value_t = 0, value_parser = seconds)]
    pub(crate) resolver_ttl: i64,
}

/// Flags of etcd's proxy that have no effect here.
#[derive(Debug, Args)]
pub(crate) struct IgnoredFlags {
    #[arg(long, hide = true)]
    enable_pprof: bool,
    #[arg(long, hide = true)]
    permit_without_stream: bool,
    #[arg(long, hide = true)]
    experimental_enable_grpc_logging: bool,
    #[arg(long, hide = true, default_value = "")]
    experimental_leasing_prefix: String,
    #[arg(long, hide = true, default_value = "5s", value_parser = duration)]
    grpc_keepalive_min_time: Duration,
}

impl IgnoredFlags {
    /// The names of those that are given.
    pub(crate) fn given(&self) -> impl Iterator<Item = &'static str> {
        let flags = [
            ("enable-pprof", self.enable_pprof),
            ("permit-without-stream", self.permit_without_stream),
            (
                "experimental-enable-grpc-logging",
                self.experimental_enable_grpc_logging,
            ),
            (
                "experimental-leasing-prefix",
                !self.experimental_leasing_prefix.is_empty(),
            ),
            (
                "grpc-keepalive-min-time",
                self.grpc_keepalive_min_time != Duration::from_secs(5),
            ),
        ];
        let given = flags.into_iter().filter(|(_, is_given)| *is_given);
        given.map(|(name, _)| name)
    }
}

fn duration(text: &str) -> Result<Duration, String> {
    text.parse()
        .map(GoDuration::to_std)
        .map_err(|error| format!("{error}; {DURATION_HINT}"))
}

fn unsigned(text: &str) -> Result<u32, NumberError> {
    parse_uint(text, Base::Prefix)
}

fn bytes(text: &str) -> Result<u32, String> {
    parse_uint(&Unit::Bytes.to_plain(text), Base::Prefix)
        .map_err(|error| format!("{error}; expected {}", Unit::Bytes.expected()))
}

fn seconds(text: &str) -> Result<i64, String> {
    parse_int(&Unit::Seconds.to_plain(text), Base::Prefix)
        .map_err(|error| format!("{error}; expected {}", Unit::Seconds.expected()))
}

/// The value of a flag, or the default if it is 0.
pub(crate) fn or_default<T: Default + PartialEq>(value: T, default: T) -> T {
    if value == T::default() {
        default
    } else {
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_words(words: &str) -> Result<Program, clap::Error> {
        let words = words.split(' ').map(OsString::from);
        parse(words.collect())
    }

    fn grpc_proxy(flags: &str) -> Box<GrpcProxyFlags> {
        match parse_words(format!("ferrod grpc-proxy start {flags}").trim_end()) {
            Ok(Program::GrpcProxy(flags)) => flags,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn flags_are_written_as_for_etcd() {
        let flags = grpc_proxy("");
        assert_eq!(flags.members.endpoints, ["127.0.0.1:2379"]);
        assert!(!flags.security.auto_tls);
        assert_eq!(flags.ignored.given().count(), 0);
        let flags = grpc_proxy(
            "--endpoints=a:1,b:1 --endpoints c:1 --auto-tls --debug=false --insecure-discovery=T \
             --dial-keepalive-time=1m --enable-pprof=true",
        );
        assert_eq!(flags.members.endpoints, ["a:1", "b:1", "c:1"]);
        assert!(flags.security.auto_tls && flags.members.insecure_discovery && !flags.debug);
        assert_eq!(
            flags.connection.dial_keepalive_time,
            Duration::from_secs(60)
        );
        assert_eq!(flags.ignored.given().collect::<Vec<_>>(), ["enable-pprof"]);
        let gateway = parse_words("ferrod gateway --endpoints=a:1 start --retry-delay 2s");
        assert!(matches!(gateway, Ok(Program::Gateway(_))), "{gateway:?}");
    }

    #[test]
    fn the_last_value_of_a_flag_counts() {
        let flags = grpc_proxy("--namespace=a --debug --namespace b --debug=false");
        assert_eq!((flags.namespace.as_str(), flags.debug), ("b", false));
        let words = "ferrod gateway --retry-delay=1s start --retry-delay=2s";
        let Ok(Program::Gateway(flags)) = parse_words(words) else {
            panic!("{words}");
        };
        assert_eq!(flags.retry_delay, Duration::from_secs(2));
    }

    #[test]
    fn the_rules_are_those_of_the_server() {
        let flags = grpc_proxy("-debug -namespace -x --max-send-bytes 0x100 --resolver-ttl -1");
        assert_eq!((flags.namespace.as_str(), flags.debug), ("-x", true));
        assert_eq!(flags.connection.max_send_bytes, 256);
        assert_eq!(flags.address.resolver_ttl, -1);
        let flags = grpc_proxy("--max-send-bytes 1KiB --resolver-ttl 1m");
        assert_eq!(
            (flags.connection.max_send_bytes, flags.address.resolver_ttl),
            (1024, 60)
        );
        let words = "ferrod grpc-proxy --namespace start start";
        let Ok(Program::GrpcProxy(flags)) = parse_words(words) else {
            panic!("{words}");
        };
        assert_eq!(flags.namespace, "start");
        for (flags, message) in [
            ("--nope", "flag provided but not defined: -nope"),
            ("--namespace", "flag needs an argument: -namespace"),
            ("---debug", "bad flag syntax: ---debug"),
            ("--debug false", "'false' is not a valid flag"),
            ("start", "'start' is not a valid flag"),
        ] {
            let error = parse_words(&format!("ferrod grpc-proxy start {flags}")).unwrap_err();
            assert!(error.to_string().contains(message), "{error}");
        }
    }

    #[test]
    fn help_is_no_error() {
        let help = parse_words("ferrod gateway start --help").unwrap_err();
        assert!(!help.use_stderr() && help.to_string().contains("--retry-delay"));
        for words in ["ferrod gateway start --nonsense", "ferrod gateway stop"] {
            assert!(parse_words(words).unwrap_err().use_stderr(), "{words}");
        }
    }
}
