//! Plain text for a person who has started the server on a terminal.

use std::io::{self, IsTerminal as _};
use std::path::Path;

use crate::LogLayer;

/// Prints a text to standard error after the lines logged so far, if a person reads it. Never waits.
pub fn tell_person(text: &str) {
    if !is_read_by_person() {
        return;
    }
    // An error may quote another machine.
    let text = text.replace(|c: char| c.is_control() && c != '\n', " ");
    tracing::dispatcher::get_default(|dispatch| {
        if let Some(layer) = dispatch.downcast_ref::<LogLayer>() {
            layer.queue.push_plain(format!("\n{text}\n\n"));
        }
    });
}

/// Programs read the log through terminals too, and parse each line. etcd's tests do: they start us
/// under its name, and set no `TERM`.
fn is_read_by_person() -> bool {
    let program = std::env::args_os().next().unwrap_or_default();
    io::stderr().is_terminal()
        && std::env::var_os("TERM").is_some_and(|kind| kind != "dumb")
        && !Path::new(&program).ends_with("etcd")
}
