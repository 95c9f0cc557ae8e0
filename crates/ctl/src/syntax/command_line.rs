//! A parsed command line.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{ArgAction, Command, Parser};
use ferrod_gotext::parse_bool;

use super::find::{CommandPath, find, is_bool};
use super::flags::{ParsedFlag, Sorted, canonical, invalid_argument, sort};
use super::units;
use crate::cli::Globals;
use crate::names::FERROCTL;

/// A parsed command line: the command, its flags and its arguments.
pub(crate) struct ParsedCommand<'a> {
    pub(crate) path: CommandPath<'a>,
    sorted: Sorted,
}

impl<'a> ParsedCommand<'a> {
    /// # Errors
    /// The message for an unknown command. [`ParsedCommand::fill`] reports invalid flags.
    pub(crate) fn parse(
        root: &'a Command,
        words: &[OsString],
    ) -> Result<ParsedCommand<'a>, String> {
        let (path, words) = find(root, words)?;
        let sorted = sort(&path, words);
        Ok(ParsedCommand { path, sorted })
    }

    /// Whether help was requested before the first invalid flag.
    pub(crate) fn help(&self) -> bool {
        self.sorted.help
    }

    /// The error in the flags, for commands that only group others and have no type to fill.
    pub(crate) fn error(&self) -> Option<&str> {
        self.sorted.error.as_deref()
    }

    pub(crate) fn has_flag(&self, name: &str) -> bool {
        self.sorted.flags.iter().any(|flag| flag.name == name)
    }

    pub(crate) fn add_flag(&mut self, flag: ParsedFlag) {
        self.sorted.flags.push(flag);
    }

    /// Number of arguments before a bare `--`, if there is one.
    pub(crate) fn dash(&self) -> Option<usize> {
        self.sorted.dash
    }

    /// Fills the type of the command.
    ///
    /// # Errors
    /// The first error on the command line: an invalid flag, or an invalid value.
    pub(crate) fn fill<T: Parser>(&self) -> Result<T, String> {
        let names = self.path.names().map(OsString::from);
        let words = std::iter::once(OsString::from(self.path.name()))
            .chain(names)
            .chain(self.canonical_flags(&self.sorted.flags))
            .chain(std::iter::once("--".into()))
            .chain(self.sorted.words.iter().cloned());
        // If several values are invalid, clap reports the first one, like pflag.
        match (T::try_parse_from(words), &self.sorted.error) {
            (Ok(_), Some(error)) => Err(error.clone()),
            (Ok(filled), None) => Ok(filled),
            (Err(error), _) => Err(self.complaint(&error)),
        }
    }

    /// Fills the global flags, from the command line and from `others`.
    ///
    /// # Errors
    /// Those of [`ParsedCommand::fill`].
    pub(crate) fn globals(&self, others: &[ParsedFlag]) -> Result<Globals, String> {
        let from_above = |flag: &&ParsedFlag| {
            self.path
                .long_flag(&flag.name)
                .is_some_and(|arg| arg.is_global_set())
        };
        let flags: Vec<ParsedFlag> = self
            .sorted
            .flags
            .iter()
            .filter(from_above)
            .chain(others)
            .cloned()
            .collect();
        let words = std::iter::once("options".into()).chain(self.canonical_flags(&flags));
        Globals::try_parse_from(words).map_err(|error| self.complaint(&error))
    }

    /// Whether the value is valid for this inherited flag.
    pub(crate) fn accepts(&self, flag: &ParsedFlag) -> bool {
        let is_bool = self.path.long_flag(&flag.name).is_some_and(is_bool);
        let valid = !is_bool || parse_bool(&flag.value.to_string_lossy()).is_ok();
        valid && self.globals(std::slice::from_ref(flag)).is_ok()
    }

    /// What ferroctl says about an invalid size or duration in this flag.
    pub(crate) fn hint(&self, flag: &str) -> Option<String> {
        units::hint(self.path.long_flag(flag)?).filter(|_| self.is_ferroctl())
    }

    fn is_ferroctl(&self) -> bool {
        self.path.program().get_name() == FERROCTL
    }

    /// The flags as arguments for clap. If a flag is repeated, only the last counts, unless it is a
    /// list.
    fn canonical_flags(&self, flags: &[ParsedFlag]) -> Vec<OsString> {
        let last_or_list = |(at, flag): (usize, &ParsedFlag)| {
            let arg = self.path.long_flag(&flag.name)?;
            let repeated = flags[at + 1..].iter().any(|later| later.name == flag.name);
            let dropped = repeated && !matches!(arg.get_action(), ArgAction::Append);
            let plain = units::to_plain(flag).filter(|_| self.is_ferroctl());
            let flag = plain.as_ref().unwrap_or(flag);
            if dropped { None } else { canonical(arg, flag) }
        };
        flags.iter().enumerate().filter_map(last_or_list).collect()
    }

    /// Words clap's error for an invalid value like Go.
    fn complaint(&self, error: &clap::Error) -> String {
        let text = |kind| match error.get(kind) {
            Some(ContextValue::String(text)) => text.clone(),
            _ => String::new(),
        };
        let (flag, value) = (
            text(ContextKind::InvalidArg),
            text(ContextKind::InvalidValue),
        );
        let long = flag
            .trim_start_matches('-')
            .split([' ', '='])
            .next()
            .unwrap_or_default();
        match (error.kind(), self.path.long_flag(long)) {
            (ErrorKind::ValueValidation, Some(arg)) => {
                let cause = std::error::Error::source(error).map(ToString::to_string);
                let message = invalid_argument(arg, &value, cause.unwrap_or_default());
                match self.hint(long) {
                    Some(hint) => format!("{message}\n{hint}"),
                    None => message,
                }
            }
            _ => error.to_string(),
        }
    }
}
