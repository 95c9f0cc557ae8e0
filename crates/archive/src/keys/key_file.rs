//! The text of a key file: one key on each line.
//!
//! Tools wrap a long key, and its lines cannot be told from several keys. So each full line is a key,
//! which has at least 384 bits, and a short last line is tolerated. Files are also tried with the lines
//! joined or wrapped, so a key still works after somebody has done either.

/// 256 bits in base64, and in hexadecimal.
const BASE64_CHARS_MIN: usize = 43;
const HEX_CHARS_MIN: usize = 64;
/// A random key has more different characters.
const DISTINCT_CHARS_MIN: usize = 10;
/// Where `openssl` and `base64` wrap.
const WRAP_WIDTHS: [usize; 2] = [64, 76];
/// Enough for a key of 512 bytes.
const WRAPPED_LINES_MAX: usize = 11;

/// Returns the passphrases to try. There is at least one, and the first encrypts.
pub(super) fn parse(bytes: &[u8]) -> Result<Vec<String>, String> {
    const ADVICE: &str = "make one with `openssl rand -base64 32`";
    let text = decode(bytes).replace('\u{feff}', "").replace("\r\n", "\n");
    let lines: Vec<&str> = text.split(['\n', '\r']).map(str::trim).collect();
    let (mut keys, mut rewrapped) = (Vec::new(), Vec::new());
    for (idx, &line) in lines.iter().enumerate() {
        if looks_random(line) {
            keys.push(line.to_owned());
            rewrapped.extend(first_lines(line).chain(joined(&lines[idx..])));
        } else if !(line.is_empty()
            || line.starts_with('#')
            || idx > 0 && continues(lines[idx - 1], line))
        {
            return Err(format!(
                "line {} is not a random key of at least 32 bytes in base64 or hexadecimal: {ADVICE}",
                idx + 1
            ));
        }
    }
    match keys.is_empty() {
        true => Err(format!("the file has no key: {ADVICE}")),
        false => Ok([keys, rewrapped].concat()),
    }
}

/// Windows PowerShell redirects output as UTF-16.
fn decode(bytes: &[u8]) -> String {
    let unit = match bytes {
        [0xff, 0xfe, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] => u16::from_be_bytes,
        _ => return String::from_utf8_lossy(bytes).into_owned(),
    };
    let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
    String::from_utf16_lossy(&units)
}

/// Whether two lines can be parts of one wrapped key.
fn continues(line: &str, next: &str) -> bool {
    WRAP_WIDTHS.contains(&line.len())
        && line.as_bytes().iter().all(is_base64)
        && !line.as_bytes().iter().all(u8::is_ascii_hexdigit)
        && (1..=line.len()).contains(&next.len())
        && next.len().is_multiple_of(4)
        && next.trim_end_matches('=').as_bytes().iter().all(is_base64)
}

/// The first lines that a key has when it is wrapped.
fn first_lines(key: &str) -> impl Iterator<Item = String> {
    let parts = WRAP_WIDTHS
        .into_iter()
        .filter_map(|width| key.split_at_checked(width));
    parts
        .filter(|(line, rest)| !rest.is_empty() && looks_random(line))
        .map(|(line, _)| line.to_owned())
}

/// The wrapped keys that may begin with the first of these lines.
fn joined(lines: &[&str]) -> impl Iterator<Item = String> {
    (1..lines.len().min(WRAPPED_LINES_MAX))
        .take_while(|&last| continues(lines[last - 1], lines[last]))
        .map(|last| lines[..=last].concat())
}

fn is_base64(byte: &u8) -> bool {
    byte.is_ascii_alphanumeric() || b"+/-_".contains(byte)
}

fn looks_random(key: &str) -> bool {
    let digits = key.trim_end_matches('=').as_bytes();
    let chars_min = match digits.iter().all(u8::is_ascii_hexdigit) {
        true => HEX_CHARS_MIN,
        false => BASE64_CHARS_MIN,
    };
    let distinct: std::collections::BTreeSet<&u8> = digits.iter().collect();
    digits.iter().all(is_base64)
        && digits.len() >= chars_min
        && distinct.len() >= DISTINCT_CHARS_MIN
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE: &str = "yq3mD0u5Zk1vT8eXr7NwLc2Hb9GsJa4PfO6iUdQ+/EAz9QjE3uAo6iN0bT4sGxW1";

    fn parse_text(text: &str) -> Result<Vec<String>, String> {
        parse(text.as_bytes())
    }

    #[test]
    fn a_key_file_may_come_from_any_editor_and_has_no_passwords() {
        let (new, old) = (
            "yq3mD0u5Zk1vT8eXr7NwLc2Hb9GsJa4PfO6iUdQ+/EA=",
            "0123456789abcdef".repeat(4),
        );
        let text = format!("\u{feff}# new\r\n {new} \r\n\r\n{old}");
        let utf16: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes(), text.replace('\n', "").as_bytes(), &utf16] {
            assert_eq!(parse(bytes).unwrap(), [new, &old]);
        }
        for weak in [
            "hunter2",
            &old[..50],
            &"xy".repeat(40),
            "a sentence that is long enough for a key to be",
        ] {
            let refusal = parse_text(&format!("{new}\n{weak}")).unwrap_err();
            assert!(refusal.starts_with("line 2 ") && !refusal.contains(weak));
        }
        assert!(parse_text("# nothing\n").unwrap_err().contains("no key"));
    }

    #[test]
    fn a_wrapped_key_and_the_joined_one_open_each_others_files() {
        let whole = format!("{LINE}Pw8nB2xYc5LdR1tKf7VhMg==");
        for width in WRAP_WIDTHS {
            let (first, last) = whole.split_at(width);
            assert_eq!(parse_text(&format!("{first}\n{last}\n")).unwrap()[0], first);
            for (text, key) in [
                (format!("{first}\n{last}"), &*whole),
                (whole.clone(), first),
            ] {
                // Also after a rotation to a key that looks like a first line.
                let keys = parse_text(&format!("{}\n{text}", LINE.to_uppercase())).unwrap();
                assert!(keys.iter().any(|found| found == key));
            }
            assert!(parse_text(&format!("{first}\n\n{last}")).is_err());
        }
        assert_eq!(parse_text(&whole).unwrap()[0], whole);
    }

    #[test]
    fn full_lines_stay_keys_of_their_own() {
        let older = LINE.to_uppercase();
        assert_eq!(
            parse_text(&format!("{LINE}\n{older}\n")).unwrap()[..2],
            [LINE, &older]
        );
    }
}
