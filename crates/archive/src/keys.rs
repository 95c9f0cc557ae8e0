//! The keys that encrypt and authenticate files.
//!
//! A key is the passphrase of an age file. Only who has it can make a file that it opens, which is
//! not so with age's public keys. Keys are random, so they need no expensive stretching.

mod key_file;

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
        let keys = key_file::parse(&bytes).map_err(unusable)?;
        let mut writing = Recipient::new(SecretString::from(keys[0].as_str()));
        writing.set_work_factor(WORK_FACTOR);
        let identity = |key: &String| {
            let mut identity = Identity::new(SecretString::from(key.as_str()));
            identity.set_max_work_factor(WORK_FACTOR_MAX);
            OneOfSeveral(identity)
        };
        Ok(BackupKeys {
            writing,
            reading: keys.iter().map(identity).collect(),
        })
    }
}
