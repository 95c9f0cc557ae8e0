//! Checks the URLs of the continuous backup, as far as needed to know that they may be shown.

/// The flags whose values are such URLs, with their schemes.
const FLAGS: [(&str, &[&str]); 2] = [
    ("backup-url", &["s3", "gs", "az", "file"]),
    ("backup-endpoint", &["https", "http"]),
];

/// Says what is wrong with the value of a flag, without repeating it: it may contain a secret.
/// The values of other flags, and empty ones, have no fault.
pub(crate) fn fault(flag: &str, value: &str) -> Option<String> {
    let (_, schemes) = FLAGS.iter().find(|(name, _)| *name == flag)?;
    let scheme = value.split_once("://").map(|(scheme, _)| scheme);
    if value.is_empty() {
        None
    } else if !scheme.is_some_and(|scheme| schemes.contains(&scheme)) {
        let schemes = schemes.join("://, ");
        Some(format!("--{flag} must begin with one of {schemes}://"))
    } else if may_hold_secret(value) {
        Some(format!(
            "--{flag} must not contain user information, a query or a fragment (\"@\", \"?\" or \"#\"); \
             give credentials in the provider's environment variables"
        ))
    } else {
        None
    }
}

/// Whether a text is a URL with user information, a query or a fragment.
pub(crate) fn may_hold_secret(text: &str) -> bool {
    let Some((_, rest)) = text.split_once("://") else {
        return false;
    };
    // Secret keys contain slashes, so an "@" counts anywhere, unless the URL has no host.
    rest.contains(['?', '#']) || (rest.contains('@') && !text.starts_with("file:///"))
}
