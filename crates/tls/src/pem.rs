//! PEM files as editors and scripts leave them, made fit for the reader of rustls.

/// Returns the text with each boundary of a block on a line of its own, without byte order marks
/// and indentation, and with one label for all private keys that need no passphrase.
///
/// A boundary after other text stays as it is, so a block that is commented out does not count.
pub(crate) fn tidy(file: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(file).replace('\u{feff}', "");
    let mut tidy = String::with_capacity(text.len());
    for line in text.split(['\n', '\r']).map(str::trim) {
        // `cat` joins two files in one line if the first does not end with a line break.
        let joint = line
            .find("-----BEGIN ")
            .filter(|_| line.starts_with("-----END "));
        let (first, second) = line.split_at(joint.unwrap_or(0));
        for part in [first.trim_end(), second] {
            if !part.is_empty() {
                tidy.push_str(with_usual_label(part));
                tidy.push('\n');
            }
        }
    }
    tidy.into_bytes()
}

fn with_usual_label(line: &str) -> &str {
    match line.strip_suffix(" PRIVATE KEY-----") {
        Some(head) if head.ends_with("ENCRYPTED") => line,
        Some(head) if head.starts_with("-----BEGIN ") => "-----BEGIN PRIVATE KEY-----",
        Some(head) if head.starts_with("-----END ") => "-----END PRIVATE KEY-----",
        _ => line,
    }
}
