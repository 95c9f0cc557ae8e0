//! Help texts in the layout of etcdctl's.

use clap::{Arg, ArgAction, Command};

use crate::cli::{self, GROUPS};
use crate::names::FERROCTL;
use crate::syntax::CommandPath;

const HINT: &str = "list of global command-line options (applies to all commands).";

/// Minimum width of the names in a list of commands.
const NAME_WIDTH_MIN: usize = 11;

/// The help of a command: its description, then its usage.
pub(crate) fn help(path: &CommandPath<'_>) -> String {
    let about = path
        .command()
        .get_about()
        .map(ToString::to_string)
        .unwrap_or_default();
    format!("{about}\n\n{}", usage(path))
}

/// The usage of a command. Errors about its flags print it too.
pub(crate) fn usage(path: &CommandPath<'_>) -> String {
    let hint = if lists_options(path) {
        let program = path.program().get_name();
        format!("\nUse \"{program} options\" for a {HINT}\n")
    } else {
        String::new()
    };
    usage_without_hint(path) + &hint
}

/// Whether the program shows its global flags by a command of their own. Otherwise each help text
/// contains them.
fn lists_options(path: &CommandPath<'_>) -> bool {
    path.program().find_subcommand("options").is_some()
}

/// The usage of a command in a line of input, without the hint to the program's help.
pub(crate) fn usage_without_hint(path: &CommandPath<'_>) -> String {
    let command = path.command();
    let name = path.name();
    let mut text = format!("Usage:\n  {}\n", usage_line(path));
    if command.has_subcommands() {
        text += &subcommands(path);
    }
    let flags = if lists_options(path) {
        flag_list(own_flags(command))
    } else {
        flag_list(path.flags().filter(|arg| !arg.is_hide_set()))
    };
    if !flags.is_empty() {
        text += &format!("\nFlags:\n{flags}");
    }
    if command.has_subcommands() {
        let hint = "for more information about a command.";
        text += &format!("\nUse \"{name} [command] --help\" {hint}\n");
    }
    text
}

/// The list of global flags.
pub(crate) fn options(root: &Command) -> String {
    let flags = flag_list(root.get_arguments().filter(|arg| arg.is_global_set()));
    format!("The following options can be passed to any command:\n\n{flags}")
}

/// The commands and flags of ferroctl as its help texts show them, for the man pages and the manual.
/// Hidden, because its type is that of whichever version of clap this crate uses.
#[doc(hidden)]
#[must_use]
pub fn describe_commands() -> Command {
    let tree = cli::tree(FERROCTL);
    let global = tree
        .get_arguments()
        .filter(|arg| arg.is_global_set() && !arg.is_hide_set());
    describe(&CommandPath::root(&tree)).args(describe_flags(global))
}

fn describe(path: &CommandPath<'_>) -> Command {
    let command = path.command();
    let mut below: Vec<&Command> = command
        .get_subcommands()
        .filter(|one| !one.is_hide_set())
        .collect();
    below.sort_unstable_by_key(|one| one.get_name());
    Command::new(command.get_name().to_owned())
        .about(command.get_about().cloned().unwrap_or_default())
        .override_usage(usage_line(path))
        .disable_help_subcommand(true)
        .args(describe_flags(own_flags(command)))
        .subcommands(below.into_iter().map(|one| describe(&path.join(one))))
}

fn describe_flags<'a>(flags: impl Iterator<Item = &'a Arg>) -> Vec<Arg> {
    // clap adds this flag by itself.
    let mut flags: Vec<&Arg> = flags.filter(|arg| arg.get_long() != Some("help")).collect();
    flags.sort_unstable_by_key(|arg| arg.get_long());
    let describe = |arg: &Arg| {
        let name = arg.get_long().unwrap_or_default().to_owned();
        let about = arg.get_help().map(ToString::to_string).unwrap_or_default();
        let flag = Arg::new(name.clone())
            .long(name)
            .short(arg.get_short())
            .help(about + &default(arg));
        match kind(arg) {
            Some(kind) => flag.action(ArgAction::Set).value_name(kind.to_owned()),
            None => flag.action(ArgAction::SetTrue),
        }
    };
    flags.into_iter().map(describe).collect()
}

fn usage_line(path: &CommandPath<'_>) -> String {
    let (command, name) = (path.command(), path.name());
    if command.has_subcommands() {
        return format!("{name} [command]");
    }
    // clap returns the usage only together with the word "Usage:".
    let usage = command.clone().render_usage().to_string();
    let own = usage.trim_start_matches("Usage:").trim();
    match own.strip_prefix(command.get_name()) {
        Some(arguments) if command.get_name() != "version" => {
            let arguments = arguments.trim();
            let flags = if arguments.is_empty() {
                "[flags]"
            } else {
                arguments
            };
            format!("{name} {flags}")
        }
        _ => name,
    }
}

fn subcommands(path: &CommandPath<'_>) -> String {
    let visible = || {
        path.command()
            .get_subcommands()
            .filter(|command| !command.is_hide_set())
    };
    let width = visible()
        .map(|c| c.get_name().len())
        .max()
        .unwrap_or(0)
        .max(NAME_WIDTH_MIN);
    let line = |command: &Command| {
        let about = command
            .get_about()
            .map(ToString::to_string)
            .unwrap_or_default();
        format!("  {:width$} {about}\n", command.get_name())
    };
    let list = |wanted: &dyn Fn(&str) -> bool| -> String {
        let mut commands: Vec<_> = visible().filter(|c| wanted(c.get_name())).collect();
        commands.sort_unstable_by_key(|command| command.get_name());
        commands.into_iter().map(line).collect()
    };
    if !path.is_root() || !lists_options(path) {
        return format!("\nAvailable Commands:\n{}", list(&|_| true));
    }
    let group = |(title, names): &(&str, &[&str])| {
        Some(list(&|name| names.contains(&name)))
            .filter(|list| !list.is_empty())
            .map(|list| format!("\n{title}\n{list}"))
    };
    GROUPS.iter().filter_map(group).collect()
}

/// The flags of the command without the global ones.
fn own_flags(command: &Command) -> impl Iterator<Item = &Arg> {
    let is_root_flag = |arg: &Arg| arg.is_global_set() && arg.get_long() != Some("cluster");
    command
        .get_arguments()
        .filter(move |arg| !arg.is_positional() && !arg.is_hide_set() && !is_root_flag(arg))
}

/// A list of flags in the layout of pflag: sorted, with aligned texts, and with non-empty defaults
/// in parentheses.
fn flag_list<'a>(flags: impl Iterator<Item = &'a Arg>) -> String {
    let mut flags: Vec<&Arg> = flags.collect();
    flags.sort_unstable_by_key(|arg| arg.get_long());
    let width = flags.iter().map(|arg| left(arg).len()).max().unwrap_or(0);
    let line = |arg: &&Arg| {
        let about = arg.get_help().map(ToString::to_string).unwrap_or_default();
        format!("{:width$}   {about}{}\n", left(arg), default(arg))
    };
    flags.iter().map(line).collect()
}

fn left(arg: &Arg) -> String {
    let long = arg.get_long().unwrap_or_default();
    let names = match arg.get_short() {
        Some(short) => format!("  -{short}, --{long}"),
        None => format!("      --{long}"),
    };
    match kind(arg) {
        Some(kind) => format!("{names} {kind}"),
        None => names,
    }
}

fn kind(arg: &Arg) -> Option<&str> {
    let takes_value = matches!(arg.get_action(), ArgAction::Set | ArgAction::Append);
    takes_value
        .then(|| arg.get_value_names()?.first().map(|name| name.as_str()))
        .flatten()
}

fn default(arg: &Arg) -> String {
    let value = arg
        .get_default_values()
        .first()
        .map(|v| v.to_string_lossy())
        .unwrap_or_default();
    match (kind(arg), arg.get_action()) {
        (None, ArgAction::SetFalse) => " (default true)".into(),
        (Some("string"), _) if !value.is_empty() => format!(" (default \"{value}\")"),
        (Some("strings"), _) => format!(" (default [{value}])"),
        (Some("duration"), _) => format!(" (default {value})"),
        (Some("int" | "uint"), _) if value != "0" && !value.is_empty() => {
            format!(" (default {value})")
        }
        _ => String::new(),
    }
}
