//! The commands and flags of the programs as clap's types.

use clap::{Arg, ArgAction, Command, ValueHint};
use ferrod_config::FlagDescription;

const SERVER: &str = "Without a command, ferrod starts a member of a cluster. The gateway forwards TCP connections to the members, and the \
    proxy forwards gRPC calls to them.\n\n\
    Flags take one dash or two. The flags of a member can also be set with environment variables, such as ETCD_DATA_DIR for --data-dir, \
    or in a YAML file with --config-file. The service reads these variables from /etc/default/ferrod.";

const CLIENT: &str = "ferroctl has the commands of etcdctl and etcdutl. Started under one of these names, it behaves as that program \
    does.\n\n\
    These flags can be passed to any command. Each can also be set with an environment variable, such as ETCDCTL_ENDPOINTS for --endpoints.";

/// The server and its proxies.
pub(crate) fn of_ferrod() -> Command {
    Command::new("ferrod")
        .about("server of a distributed, reliable key-value store")
        .long_about(SERVER)
        .override_usage(
            "ferrod [flags]\nferrod gateway start [flags]\nferrod grpc-proxy start [flags]",
        )
        .args(ferrod_config::describe_flags().iter().map(argument))
        .subcommands(ferrod_proxy::describe_commands().get_subcommands())
        .disable_help_subcommand(true)
}

/// The client with all its commands.
pub(crate) fn of_ferroctl() -> Command {
    ferrod_ctl::describe_commands()
        .about("command line client for ferrod and etcd")
        .long_about(CLIENT)
}

fn argument(flag: &FlagDescription) -> Arg {
    let about = flag.help.replace('\n', " ");
    let argument = Arg::new(flag.name).long(flag.name).help_heading(flag.group);
    let argument = argument.help(match flag.default.as_str() {
        "" => about,
        default => format!("{about} (default {default})"),
    });
    if flag.is_switch {
        return argument.action(ArgAction::SetTrue);
    }
    argument
        .value_name("value")
        .value_hint(match flag.name.rsplit('-').next() {
            Some("dir") => ValueHint::DirPath,
            Some("file" | "cert" | "key" | "cacert") => ValueHint::FilePath,
            _ => ValueHint::Other,
        })
}
