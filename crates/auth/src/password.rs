//! Hashes of passwords, and how passwords are compared with them.

mod verified;

use std::fmt;
use std::sync::{Arc, OnceLock};

use aws_lc_rs::rand::{SecureRandom, SystemRandom};
use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, PAD};
use base64::prelude::BASE64_STANDARD;

use crate::{Error, NoRandomNumbers};
use verified::VerifiedPasswords;

/// The costs that bcrypt allows. Each step doubles the time.
pub const COSTS: std::ops::RangeInclusive<u32> = 4..=31;
/// The cost if none or a forbidden one is configured.
pub const DEFAULT_COST: u32 = 10;

/// Longer passwords are refused, because bcrypt would ignore the rest.
const PASSWORD_BYTES_MAX: usize = 72;

/// The bcrypt hash of a password, as text. It is not shown in logs.
#[derive(Clone, PartialEq, Eq)]
pub struct PasswordHash(Arc<[u8]>);

impl PasswordHash {
    /// Takes the text as it is stored. No password matches a text that is not a hash.
    #[must_use]
    pub fn from_stored(text: &[u8]) -> PasswordHash {
        PasswordHash(text.into())
    }

    /// Reads the form in log entries, which is base64 of the text.
    ///
    /// # Errors
    /// [`Error::NoPasswordUser`] if it is not base64, as in etcd.
    pub fn from_entry(text: &str) -> Result<PasswordHash, Error> {
        let stored = BASE64_STANDARD.decode(text);
        let stored = stored.map_err(|_| Error::NoPasswordUser)?;
        Ok(PasswordHash(stored.into()))
    }

    /// As [`PasswordHash::from_entry`], and accepts all that Go's library does: line breaks, and
    /// unused bits that are not zero.
    ///
    /// # Errors
    /// [`Error::NoPasswordUser`].
    pub fn from_entry_as_in_etcd(text: &str) -> Result<PasswordHash, Error> {
        const GO: GeneralPurpose =
            GeneralPurpose::new(&STANDARD, PAD.with_decode_allow_trailing_bits(true));
        let stored = GO.decode(text.replace(['\r', '\n'], ""));
        let stored = stored.map_err(|_| Error::NoPasswordUser)?;
        Ok(PasswordHash(stored.into()))
    }

    /// The form in log entries.
    #[must_use]
    pub fn to_entry(&self) -> String {
        BASE64_STANDARD.encode(&self.0)
    }

    /// The text to store.
    #[must_use]
    pub fn as_stored(&self) -> &[u8] {
        &self.0
    }

    fn matches(&self, password: &str) -> bool {
        let text = std::str::from_utf8(&self.0);
        text.is_ok_and(|text| bcrypt::verify(password, text).unwrap_or(false))
    }
}

impl fmt::Debug for PasswordHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PasswordHash")
    }
}

/// Hashes passwords, and compares them with stored hashes.
///
/// Both take tens of milliseconds, on purpose. So a password that was right before is remembered,
/// and [`Passwords::is_verified`] takes about a microsecond. What is remembered is a keyed digest,
/// whose key never leaves this process.
pub struct Passwords {
    cost: u32,
    random: SystemRandom,
    verified: VerifiedPasswords,
    /// Compared with the passwords of unknown users, so that the time does not tell which users
    /// exist. Made when it is first needed.
    decoy: OnceLock<PasswordHash>,
}

impl Passwords {
    /// `cost` must be one of [`COSTS`].
    ///
    /// # Errors
    /// [`NoRandomNumbers`].
    pub fn new(cost: u32) -> Result<Passwords, NoRandomNumbers> {
        let random = SystemRandom::new();
        Ok(Passwords {
            cost,
            verified: VerifiedPasswords::new(&random)?,
            random,
            decoy: OnceLock::new(),
        })
    }

    /// Hashes a new password.
    ///
    /// # Errors
    /// [`Error::PasswordTooLong`].
    pub fn hash(&self, password: &str) -> Result<PasswordHash, Error> {
        let mut salt = [0; 16];
        let drawn = self.random.fill(&mut salt);
        drawn.expect("the system had random numbers when the process started");
        hash(password, self.cost, salt)
    }

    /// Whether the password was compared with this hash before, and was right.
    #[must_use]
    pub fn is_verified(&self, hash: &PasswordHash, password: &str) -> bool {
        self.verified.contains(hash, password)
    }

    /// Compares a password with the hash of a user, or with a hash that belongs to no user, which
    /// takes the same time.
    #[must_use]
    pub fn verify(&self, hash: Option<&PasswordHash>, password: &str) -> bool {
        let Some(hash) = hash else {
            let decoy = || self.hash("").unwrap_or(PasswordHash(Arc::default()));
            let _ignored = self.decoy.get_or_init(decoy).matches(password);
            return false;
        };
        let is_right = hash.matches(password);
        if is_right {
            self.verified.insert(hash, password);
        }
        is_right
    }
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Passwords");
        shown.field("cost", &self.cost).finish_non_exhaustive()
    }
}

/// Hashes with the version prefix of Go's library.
fn hash(password: &str, cost: u32, salt: [u8; 16]) -> Result<PasswordHash, Error> {
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(Error::PasswordTooLong);
    }
    let parts = bcrypt::hash_with_salt(password, cost, salt);
    let parts = parts.expect("the cost is allowed");
    let text = parts.format_for_version(bcrypt::Version::TwoA);
    Ok(PasswordHash(text.into_bytes().into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passwords() -> Passwords {
        Passwords::new(*COSTS.start()).unwrap()
    }

    /// etcd uses Go's library, and this hash is from there.
    #[test]
    fn hashes_of_etcd_are_understood() {
        let stored = b"$2a$10$XajjQvNhvvRt5GSeFk1xFeyqRrsxkhBkUiQeg0dt.wU1qD4aFDcga";
        let hash = PasswordHash::from_stored(stored);
        let passwords = passwords();
        assert!(passwords.verify(Some(&hash), "allmine"));
        assert!(!passwords.verify(Some(&hash), "allmin"));
    }

    #[test]
    fn a_right_password_is_remembered_for_its_hash() {
        let passwords = passwords();
        let [first, second] = ["one", "two"].map(|text| passwords.hash(text).unwrap());
        assert!(first.as_stored().starts_with(b"$2a$04$"));
        assert!(!passwords.is_verified(&first, "one"));
        assert!(passwords.verify(Some(&first), "one"));
        assert!(passwords.is_verified(&first, "one"));
        assert!(!passwords.is_verified(&second, "one"));
        assert!(!passwords.verify(Some(&first), "two"));
        assert!(!passwords.is_verified(&first, "two"));
        let again = passwords.hash("one").unwrap();
        assert!(!passwords.is_verified(&again, "one"), "the salt is another");
    }

    #[test]
    fn unusual_passwords() {
        let passwords = passwords();
        let longest = "x".repeat(72);
        let hash = passwords.hash(&longest).unwrap();
        assert!(passwords.verify(Some(&hash), &longest));
        assert_eq!(passwords.hash(&"x".repeat(73)), Err(Error::PasswordTooLong));
        let empty = passwords.hash("").unwrap();
        assert!(passwords.verify(Some(&empty), "") && !passwords.verify(Some(&empty), "x"));
        for malformed in [&b""[..], b"x", b"$2a$99$", "ä".repeat(30).as_bytes()] {
            let malformed = PasswordHash::from_stored(malformed);
            assert!(!passwords.verify(Some(&malformed), ""));
        }
        assert!(!passwords.verify(None, ""));
    }

    #[test]
    fn entries_contain_base64() {
        let hash = PasswordHash::from_stored(b"$2a$");
        assert_eq!(hash.to_entry(), "JDJhJA==");
        assert_eq!(PasswordHash::from_entry("JDJhJA=="), Ok(hash.clone()));
        assert_eq!(PasswordHash::from_entry("?"), Err(Error::NoPasswordUser));
        assert_eq!(format!("{hash:?}"), "PasswordHash");
    }
}
