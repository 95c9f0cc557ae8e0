//! The keys that encrypt and authenticate files.
//!
//! A key is the passphrase of an age file. Only who has it can make a file that it opens, which is
//! not so with age's public keys. Keys are random, so they need no expensive stretching.

use std::path::Path;

use age::DecryptError;
use age::scrypt::{Identity, Recipient};
use age::secrecy::SecretString;
use age_core::format::{FileKey, Stanza};

use crate::error::Error;

/// The logarithm of scrypt's cost.
const WORK_FACTOR: u8 = 2;
/// Files that demand more are refused, because they could take all memory.
const WORK_FACTOR_MAX: u8 = 10;
/// 256 bits in base64, and in hexadecimal.
const BASE64_CHARS_MIN: usize = 43;
const HEX_CHARS_MIN: usize = 64;
/// A random key has more different characters.
const DISTINCT_CHARS_MIN: usize = 10;

/// The keys of a key file.
pub(crate) struct BackupKeys {
    /// The first key.
    pub(crate) writing: Recipient,
    pub(crate) reading: Vec<OneOfSeveral>,
}

/// A key that lets age go on to the next one if it is wrong.
pub(crate) struct OneOfSeveral(Identity);

impl age::Identity for OneOfSeveral {
    fn unwrap_stanza(&self, stanza: &Stanza) -> Option<Result<FileKey, DecryptError>> {
        match self.0.unwrap_stanza(stanza) {
            Some(Err(DecryptError::DecryptionFailed)) => None,
            other => other,
        }
    }
}

impl BackupKeys {
    pub(crate) fn read(path: &Path) -> Result<BackupKeys, Error> {
        let unusable = |reason| Error::Settings(format!("--backup-key-file {path:?}: {reason}"));
        let bytes = std::fs::read(path).map_err(|error| unusable(error.to_string()))?;
        let text = String::from_utf8_lossy(&bytes);
        let keys = parse(&text).map_err(unusable)?;
        let mut writing = Recipient::new(SecretString::from(keys[0]));
        writing.set_work_factor(WORK_FACTOR);
        let identity = |key: &&str| {
            let mut identity = Identity::new(SecretString::from(*key));
            identity.set_max_work_factor(WORK_FACTOR_MAX);
            OneOfSeveral(identity)
        };
        Ok(BackupKeys {
            writing,
            reading: keys.iter().map(identity).collect(),
        })
    }
}

/// Returns at least one key.
fn parse(text: &str) -> Result<Vec<&str>, String> {
    const ADVICE: &str = "make one with `openssl rand -base64 32`";
    let mut keys = Vec::new();
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    for (number, line) in (1..).zip(lines) {
        match line {
            _ if line.is_empty() || line.starts_with('#') => {}
            key if looks_random(key) => keys.push(key),
            _ => {
                return Err(format!(
                    "line {number} is not a random key of 32 bytes in base64 or hexadecimal: {ADVICE}"
                ));
            }
        }
    }
    match keys.is_empty() {
        true => Err(format!("the file has no key: {ADVICE}")),
        false => Ok(keys),
    }
}

fn looks_random(key: &str) -> bool {
    let digits = key.trim_end_matches('=').as_bytes();
    let is_base64 = |byte: &u8| byte.is_ascii_alphanumeric() || b"+/-_".contains(byte);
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

    #[test]
    fn a_key_file_may_come_from_any_editor_and_has_no_passwords() {
        let (new, old) = (
            "yq3mD0u5Zk1vT8eXr7NwLc2Hb9GsJa4PfO6iUdQ+/EA=",
            "0123456789abcdef".repeat(4),
        );
        let text = format!("\u{feff}# new\r\n {new} \r\n\r\n{old}");
        assert_eq!(parse(&text), Ok(vec![new, &old]));
        for weak in [
            "hunter2",
            &old[..50],
            &"xy".repeat(40),
            "a sentence that is long enough for a key to be",
        ] {
            let refusal = parse(&format!("{new}\n{weak}")).unwrap_err();
            assert!(refusal.starts_with("line 2 ") && !refusal.contains(weak));
        }
        assert!(parse("# nothing\n").unwrap_err().contains("no key"));
    }
}
