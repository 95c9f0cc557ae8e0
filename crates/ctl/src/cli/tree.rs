//! The commands of each program name, and their groups on the help screen.

use clap::CommandFactory;

use super::Ctl;
use crate::names::{ETCDCTL, ETCDUTL};

/// Titles of the groups on the first help screen, with their commands.
pub(crate) const GROUPS: [(&str, &[&str]); 6] = [
    (
        "Key-value commands",
        &[
            "compaction",
            "del",
            "get",
            "lease",
            "ls",
            "put",
            "tree",
            "txn",
            "undo",
            "watch",
        ],
    ),
    (
        "Cluster maintenance commands",
        &[
            "alarm",
            "backup",
            "cluster",
            "dashboard",
            "defrag",
            "doctor",
            "downgrade",
            "endpoint",
            "member",
            "move-leader",
            "snapshot",
            "top",
            "usage",
        ],
    ),
    ("Concurrency commands", &["elect", "lock"]),
    ("Authentication commands", &["auth", "role", "user"]),
    (
        "Utility commands",
        &[
            "check",
            "completion",
            "help",
            "make-mirror",
            "options",
            "version",
        ],
    ),
    (
        "Commands for the files of a stopped member",
        &["debug", "hashkv", "migrate"],
    ),
];

/// The tree for a program name.
///
/// Scripts may shorten the names of commands as long as they are unique. So a program has none that
/// etcd's program of that name does not have, except hidden ones, which cannot be shortened.
pub(crate) fn tree(program: &'static str) -> clap::Command {
    let all = Ctl::command();
    let commands = all
        .get_subcommands()
        .filter(|command| has_command(program, command.get_name()));
    let about = match program {
        ETCDUTL => "Offline tools for the data files of a stopped member",
        _ => "Command-line client for ferrod and etcd clusters",
    };
    let flags = all.get_arguments().filter(|flag| match flag.get_long() {
        Some("write-out") => true,
        Some("timeout") => program == ETCDUTL,
        _ => program != ETCDUTL,
    });
    let tree = clap::Command::new(program)
        .about(about)
        .args(flags)
        .subcommands(commands);
    match program {
        // Backups are saved from running members only.
        ETCDUTL => tree
            .mut_subcommand("defrag", offline_defrag)
            .mut_subcommand("migrate", |migrate| {
                migrate
                    .about("Converts a stopped etcd member's data to another storage version")
                    .override_usage("migrate --data-dir <dir> --target-version <version> [options]")
                    .mut_arg("check", |flag| flag.hide(true))
                    .mut_arg("to_etcd", |flag| flag.hide(true))
                    .mut_arg("quota_backend_bytes", |flag| flag.hide(true))
            })
            .mut_subcommand("snapshot", |group| {
                group.mut_subcommand("save", |save| save.hide(true))
            }),
        _ => {
            let mut flags = all.get_arguments();
            let timeout = flags.find(|flag| flag.get_long() == Some("timeout"));
            let timeout = timeout.map(|flag| flag.clone().global(false));
            // Only the commands that lock files have it. Elsewhere it would look like the time
            // limit of a call.
            tree.mut_subcommands(|command| match command.get_name() {
                "defrag" if program == ETCDCTL => {
                    command.args(timeout.clone().map(|flag| flag.hide(true)))
                }
                "defrag" => command
                    .about(
                        "Defragments the member at each endpoint, or a stopped one with --data-dir",
                    )
                    .mut_arg("data_dir", |flag| flag.hide(false))
                    .args(timeout.clone()),
                "hashkv" => command.args(timeout.clone()),
                // etcdctl had the others before version 3.6.
                "snapshot" if program == ETCDCTL => command.mut_subcommands(|command| {
                    let is_old = command.get_name() != "save";
                    command.hide(is_old)
                }),
                _ => command,
            })
        }
    }
}

fn has_command(program: &str, name: &str) -> bool {
    match program {
        ETCDCTL => ![
            "backup",
            "cluster",
            "dashboard",
            "debug",
            "doctor",
            "hashkv",
            "ls",
            "migrate",
            "top",
            "tree",
            "undo",
            "usage",
        ]
        .contains(&name),
        ETCDUTL => [
            "completion",
            "defrag",
            "hashkv",
            "help",
            "migrate",
            "snapshot",
            "version",
        ]
        .contains(&name),
        _ => true,
    }
}

/// `defrag` of etcdutl, which has only the flags for a data directory.
fn offline_defrag(both: clap::Command) -> clap::Command {
    let flags = both.get_arguments().filter(|arg| arg.is_hide_set());
    clap::Command::new("defrag")
        .about("Defragments the database of a stopped member")
        .args(flags.map(|arg| arg.clone().hide(arg.is_positional())))
}
