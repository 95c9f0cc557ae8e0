//! The commands of etcdctl and etcdutl as a library.
//!
//! [`run`] takes the arguments, the environment and the terminal of a process, and returns its exit
//! code. Flags, output, messages and exit codes are those of etcdctl 3.7. The module `print` lists
//! the differences from etcdctl 3.5.
//!
//! ```
//! use ferrod_ctl::{Environment, Terminal, run};
//!
//! let mut stdout = Vec::new();
//! let terminal = Terminal::new(std::io::empty(), &mut stdout, std::io::sink());
//! let words = ["etcdctl", "version"].map(Into::into);
//! assert_eq!(run(words, Environment::default(), terminal), 0);
//! assert_eq!(stdout, b"etcdctl version: 3.7.4\nAPI version: 3.7\n");
//! ```
//!
//! The commands that work on files, such as `snapshot restore` and `migrate`, are the default feature
//! `offline`. Without it, no storage crate is built, and these commands fail with an error.
//!
//! Reading order of the private modules: `program` (one run), `cli` (the commands), `syntax`
//! (parses command lines), `session` (creates the client), `command` (runs each command), `print`
//! (formats responses).

// Flags and printers of the commands that work on files stay, so that the help is the same.
#![cfg_attr(not(feature = "offline"), allow(dead_code, unused_imports))]

mod advice;
mod error;
mod names;
mod program;

mod callers;
mod cli;
mod help;
mod syntax;

mod directories;
mod environment;
mod interrupt;
mod log_line;
mod sample;
mod session;
mod survey;
mod temporary;
mod terminal;

mod command;
mod print;

pub use environment::Environment;
pub use error::{CLOSED_PIPE, Error};
#[doc(hidden)]
pub use help::describe_commands;
pub use program::run;
pub use terminal::Terminal;

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::command::version::set_commit;
}
