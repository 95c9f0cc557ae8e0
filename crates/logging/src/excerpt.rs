//! Short quotations of input, for errors and log lines.

/// Limit of the input in an excerpt.
const BYTES_MAX: usize = 200;

/// The beginning of input from outside, as text. If there are more than 200 bytes, it ends with `…`.
#[must_use]
pub fn excerpt(input: impl AsRef<[u8]>) -> String {
    let input = input.as_ref();
    // A character that begins within the limit is complete.
    let text = String::from_utf8_lossy(&input[..input.len().min(BYTES_MAX + 4)]);
    shortened(&text, BYTES_MAX).into_owned()
}

/// A text with at most its first `bytes_max` bytes. If it had more, it ends with `…`.
#[must_use]
pub fn shortened(text: &str, bytes_max: usize) -> std::borrow::Cow<'_, str> {
    if text.len() <= bytes_max {
        return text.into();
    }
    let mut ends = (0..=bytes_max).rev();
    let end = ends.find(|end| text.is_char_boundary(*end)).unwrap_or(0);
    format!("{}…", &text[..end]).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_long_input_is_cut_and_never_within_a_character() {
        assert_eq!(excerpt(b"a\xff"), "a\u{fffd}");
        assert_eq!(excerpt("é".repeat(100)), "é".repeat(100));
        let long = format!("a{}", "é".repeat(1_000));
        assert_eq!(excerpt(long), format!("a{}…", "é".repeat(99)));
        assert!(excerpt([0xff; 1_000]).len() <= BYTES_MAX + '…'.len_utf8());
    }
}
