//! The commands and flags of the programs as clap's types, from which completion scripts and man
//! pages are made.

use std::path::Path;

use anyhow::Result;
use clap::{Arg, ArgAction, Command, ValueHint};

use super::help::{self, Flag, FlagGroup};

const SERVER: &str = "Without a command, ferrod starts a member of a cluster. The gateway forwards TCP connections to the members, and the \
    proxy passes gRPC calls on to them.\n\n\
    Flags may be written with one dash or two. The flags of a member can also be given by variables: --data-dir by ETCD_DATA_DIR, and so \
    on, or in a YAML file with --config-file. The service reads these variables from /etc/default/ferrod.";

const CLIENT: &str = "ferroctl has the commands of etcdctl and etcdutl. Started under one of these names, it behaves as that program \
    does.\n\n\
    These flags can be passed to any command. Each can also be given by a variable: --endpoints by ETCDCTL_ENDPOINTS, and so on.";

/// The server and its proxies.
pub(super) fn of_ferrod(program: &Path) -> Result<Command> {
    let mut server = command("ferrod", &help::ask(program, &["--help"])?)
        .about("server of a distributed, reliable key-value store")
        .long_about(SERVER)
        .override_usage(
            "ferrod [flags]\nferrod gateway start [flags]\nferrod grpc-proxy start [flags]",
        );
    for (proxy, about) in [
        (
            "gateway",
            "Forwards TCP connections to the members of a cluster",
        ),
        (
            "grpc-proxy",
            "Proxies gRPC requests to the members of a cluster",
        ),
    ] {
        let start = command("start", &help::ask(program, &[proxy, "start", "--help"])?);
        let start = start.about("Starts it");
        server = server.subcommand(Command::new(proxy).about(about).subcommand(start));
    }
    Ok(server.disable_help_subcommand(true))
}

/// The client with all its commands.
pub(super) fn of_ferroctl(program: &Path) -> Result<Command> {
    let global = command("", &help::ask(program, &["options"])?);
    let global = global.get_arguments().cloned();
    let client = describe(program, &["ferroctl"])?
        .about("command line client for ferrod and etcd")
        .long_about(CLIENT)
        .args(global.map(|flag| flag.help_heading(None)));
    Ok(client.disable_help_subcommand(true))
}

/// A command of the client, and those below it. `path` begins with the program's name.
fn describe(program: &Path, path: &[&str]) -> Result<Command> {
    let text = help::ask(program, &[&["help"], &path[1..]].concat())?;
    let name = path.last().copied().unwrap_or_default();
    let mut described = command(name, &text)
        .about(text.lines().next().unwrap_or_default().to_owned())
        .override_usage(help::usage(&text).to_owned());
    let commands = help::commands(&text).into_iter();
    for below in commands.filter(|command| *command != "help") {
        described = described.subcommand(describe(program, &[path, &[below]].concat())?);
    }
    Ok(described)
}

/// A command with the flags of its help text.
fn command(name: &str, text: &str) -> Command {
    let mut command = Command::new(name.to_owned());
    for FlagGroup { title, flags } in help::flag_groups(text) {
        // Other titles say more than that these are flags.
        if title != "Flags" && title != "Options" {
            command = command.next_help_heading(title);
        }
        // clap adds this flag by itself.
        let flags = flags.iter().filter(|flag| flag.name() != "help");
        command = command.args(flags.map(argument));
    }
    command
}

fn argument(flag: &Flag) -> Arg {
    let name = flag.name().to_owned();
    let mut argument = Arg::new(name.clone()).long(name.clone());
    argument = argument.short(flag.short()).help(match flag.default() {
        Some(default) => format!("{} (default {default})", flag.about),
        None => flag.about.clone(),
    });
    if flag.is_switch() {
        return argument.action(ArgAction::SetTrue);
    }
    argument
        .value_name(flag.value_name().to_owned())
        .value_hint(match name.rsplit('-').next() {
            Some("dir") => ValueHint::DirPath,
            Some("file" | "cert" | "key" | "cacert") => ValueHint::FilePath,
            _ => ValueHint::Other,
        })
}
