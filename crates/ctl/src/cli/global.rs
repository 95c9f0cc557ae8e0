//! The flags that every command takes.

use std::time::Duration;

use clap::{ArgAction, Args};
use ferrod_gotext::{Base, DurationError, GoDuration, NumberError, parse_int, parse_uint};

/// The flags that every command takes, each also settable as `ETCDCTL_` and its name. The tree of a
/// program has only those that it knows.
#[derive(Debug, Clone, Args)]
pub(crate) struct GlobalFlags {
    /// Comma-separated gRPC endpoints to connect to
    #[arg(long, global = true, value_name = "strings", action = ArgAction::Append, default_value = "127.0.0.1:2379")]
    pub(crate) endpoints: Vec<String>,
    /// Print the effective global flags to standard error
    #[arg(long, global = true)]
    pub(crate) debug: bool,
    /// Output format: fields, json, protobuf, simple or table
    #[arg(
        long,
        short,
        global = true,
        value_name = "string",
        default_value = "simple"
    )]
    pub(crate) write_out: String,
    /// Print byte strings in hexadecimal
    #[arg(long, global = true)]
    pub(crate) hex: bool,
    /// Timeout for connecting and authenticating (0 means no timeout)
    #[arg(long, global = true, value_name = "duration", default_value = "2s", value_parser = duration)]
    pub(crate) dial_timeout: Duration,
    /// Timeout for a command, except for long-running ones such as watch and lock
    #[arg(long, global = true, value_name = "duration", default_value = "5s", value_parser = duration)]
    pub(crate) command_timeout: Duration,
    /// Interval between keepalive pings; values below 10s are raised to 10s, and 0 disables pings
    #[arg(long, global = true, value_name = "duration", default_value = "2s", value_parser = duration)]
    pub(crate) keepalive_time: Duration,
    /// Timeout for the reply to a keepalive ping (0 means 20s)
    #[arg(long, global = true, value_name = "duration", default_value = "6s", value_parser = duration)]
    pub(crate) keepalive_timeout: Duration,
    /// Maximum size of a request, in bytes (0 means 2 MiB)
    #[arg(long, global = true, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) max_request_bytes: i64,
    /// Maximum size of a response, in bytes (0 means 2 GiB)
    #[arg(long, global = true, value_name = "int", default_value = "0", value_parser = int64)]
    pub(crate) max_recv_bytes: i64,
    /// Connect without TLS, unless an https endpoint or another TLS flag calls for it
    #[arg(long, global = true, action = ArgAction::SetFalse)]
    pub(crate) insecure_transport: bool,
    /// Accept endpoints without TLS from DNS SRV records
    #[arg(long, global = true, action = ArgAction::SetFalse)]
    pub(crate) insecure_discovery: bool,
    /// Do not verify the server's certificate
    #[arg(long, global = true)]
    pub(crate) insecure_skip_tls_verify: bool,
    /// Path to the client certificate
    #[arg(long, global = true, value_name = "string", default_value = "")]
    pub(crate) cert: String,
    /// Path to the private key for --cert
    #[arg(long, global = true, value_name = "string", default_value = "")]
    pub(crate) key: String,
    /// Path to the CA certificates used to verify the server
    #[arg(long, global = true, value_name = "string", default_value = "")]
    pub(crate) cacert: String,
    /// JSON Web Token (JWT) to authenticate with
    #[arg(long, global = true, value_name = "string", default_value = "")]
    pub(crate) auth_jwt_token: String,
    /// User to authenticate as, as name or name:password; prompts for a missing password
    #[arg(long, global = true, value_name = "string", default_value = "")]
    pub(crate) user: String,
    /// Password for --user, which is then read as a name only
    #[arg(long, global = true, value_name = "string", default_value = "")]
    pub(crate) password: String,
    /// Domain whose DNS SRV records list the endpoints
    #[arg(long, short, global = true, value_name = "string", default_value = "")]
    pub(crate) discovery_srv: String,
    /// Suffix of the SRV service name, to distinguish several clusters in one domain
    #[arg(long, global = true, value_name = "string", default_value = "")]
    pub(crate) discovery_srv_name: String,
    /// Timeout for locking the data directory (0 means no timeout)
    #[arg(
        long = "timeout",
        global = true,
        value_name = "duration",
        default_value = "10s",
        value_parser = duration
    )]
    pub(crate) lock_timeout: Duration,
}

fn duration(text: &str) -> Result<Duration, DurationError> {
    // A negative duration, which no flag can use, counts as zero.
    text.parse().map(GoDuration::to_std)
}

pub(super) fn int64(text: &str) -> Result<i64, NumberError> {
    parse_int(text, Base::Prefix)
}

pub(super) fn uint64(text: &str) -> Result<u64, NumberError> {
    parse_uint(text, Base::Prefix)
}
