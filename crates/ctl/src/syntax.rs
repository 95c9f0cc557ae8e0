//! Parses command lines by the rules of Go's libraries cobra and pflag.
//!
//! [`ParsedCommand::parse`] finds the command and separates flags from arguments.
//! [`ParsedCommand::fill`] passes them to clap in an unambiguous form, and words clap's errors
//! (invalid values) like Go. [`tokens`] splits the lines of interactive commands, and [`compare`]
//! parses the comparisons of `txn`.

mod command_line;
mod compare;
mod find;
mod flags;
pub(crate) mod peer_url;
mod tokens;
mod units;

pub(crate) use command_line::ParsedCommand;
pub(crate) use compare::parse_compare;
pub(crate) use find::{CommandPath, find};
pub(crate) use flags::ParsedFlag;
pub(crate) use tokens::tokens;
