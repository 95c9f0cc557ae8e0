//! Keeps texts of clients from controlling the terminal on which a log is read.

use std::borrow::Cow;
use std::fmt::Write as _;

/// Writes the characters as escapes that JSON allows in strings although terminals obey them.
/// Such characters occur only in strings, so a line of JSON keeps its meaning.
pub(crate) fn escape_controls(line: &str) -> Cow<'_, str> {
    let is_plain = line.is_ascii() && !line.contains('\u{7f}');
    if is_plain || !line.contains(is_obeyed) {
        return Cow::Borrowed(line);
    }
    let mut escaped = String::with_capacity(line.len());
    for c in line.chars() {
        match is_obeyed(c) {
            true => write!(escaped, "\\u{:04x}", u32::from(c)).expect("a String takes any text"),
            false => escaped.push(c),
        }
    }
    Cow::Owned(escaped)
}

/// The upper control characters, the separators of lines, and those that set the direction of text.
fn is_obeyed(c: char) -> bool {
    matches!(
        c,
        '\u{7f}'..='\u{9f}' | '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    )
}
