//! Rewrites a command line that follows the server's rules into the one spelling that clap needs.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Arg, Command};
use ferrod_config::{FlagKind, FlagWord, FlagWords};

/// The only subcommand of both programs. Flags may stand before it.
const START: &str = "start";

/// Returns the name of the program and its subcommand, and then each flag as `--name=value`.
///
/// # Errors
/// If a word is no flag of the program.
pub(super) fn normalize(tree: &Command, args: Vec<OsString>) -> Result<Vec<String>, clap::Error> {
    let invalid = |text: String| clap::Error::raw(ErrorKind::InvalidValue, format!("{text}\n"));
    let words = args.into_iter().skip(1).map(OsString::into_string);
    let words = words.collect::<Result<Vec<_>, _>>();
    let words = words.map_err(|word| invalid(format!("{} is not UTF-8", word.display())))?;
    let (program, words) = words.split_at(words.len().min(1));
    let command = program.first().and_then(|name| tree.find_subcommand(name));
    let start = command.and_then(|command| command.find_subcommand(START));
    let kind_of = |name: &str| {
        let mut flags = start?.get_arguments();
        flags.find(|flag| flag.get_long() == Some(name)).map(kind)
    };
    let mut words = FlagWords::new(words);
    let (mut flags, mut starts, mut wants_help) = (Vec::new(), false, false);
    while !wants_help {
        let word = words.flag(kind_of);
        match word.map_err(|error| invalid(error.to_string()))? {
            Some(FlagWord::Flag { name, value }) => flags.push(format!("--{name}={value}")),
            Some(FlagWord::Help) => wants_help = true,
            None => match words.argument() {
                Some(START) if !starts => starts = true,
                Some(word) => return Err(invalid(format!("'{word}' is not a valid flag"))),
                None => break,
            },
        }
    }
    let mut line = vec![tree.get_name().to_owned()];
    line.extend_from_slice(program);
    line.extend(starts.then(|| START.to_owned()));
    match wants_help {
        true => line.push("--help".to_owned()),
        false => line.extend(flags),
    }
    Ok(line)
}

fn kind(flag: &Arg) -> FlagKind {
    match flag.is_require_equals_set() {
        true => FlagKind::Switch,
        false => FlagKind::Value,
    }
}
