//! Hides passwords of the configuration in logs and on pages.

use crate::backup_url;

/// Flags whose values are secret.
const FLAGS: [&str; 2] = ["discovery-password", "discovery-user"];
/// Flags whose values are shown only if they are valid, and so contain no secret.
const URL_FLAGS: [&str; 2] = ["backup-url", "backup-endpoint"];
const HIDDEN: &str = "***";

/// The arguments of a command line, without passwords.
#[must_use]
pub fn without_passwords(args: impl IntoIterator<Item = String>) -> Vec<String> {
    // The flag whose value the next argument may be.
    let mut open_flag: Option<String> = None;
    let args = args.into_iter().map(|arg| {
        if open_flag.take().is_some_and(|flag| is_secret(&flag, &arg)) {
            return HIDDEN.to_owned();
        }
        if !arg.starts_with('-') {
            return shown_word(&arg).to_owned();
        }
        match arg.split_once('=') {
            Some((flag, value)) if is_secret(flag.trim_start_matches('-'), value) => {
                return format!("{flag}={HIDDEN}");
            }
            Some(_) => {}
            None => open_flag = Some(arg.trim_start_matches('-').to_owned()),
        }
        arg
    });
    args.collect()
}

fn is_secret(flag: &str, value: &str) -> bool {
    FLAGS.contains(&flag) || backup_url::fault(flag, value).is_some()
}

/// An argument that is not a flag, as it may be shown.
pub(crate) fn shown_word(word: &str) -> &str {
    if backup_url::may_hold_secret(word) {
        HIDDEN
    } else {
        word
    }
}

/// The value of an environment variable as it may be shown.
pub(crate) fn shown<'v>(variable: &str, value: &'v str) -> &'v str {
    let is_secret_flag = |flag: &&str| {
        variable.ends_with(&flag.to_uppercase().replace('-', "_")) && is_secret(flag, value)
    };
    // Unknown variables are logged too, and people guess names such as ETCD_BACKUP_SECRET_KEY.
    let has_secret_name = ["PASSWORD", "SECRET"]
        .iter()
        .any(|word| variable.contains(word))
        || (variable.contains("BACKUP") && variable.ends_with("KEY"));
    if has_secret_name || FLAGS.iter().chain(&URL_FLAGS).any(is_secret_flag) {
        HIDDEN
    } else {
        shown_word(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// covers: S-10
    #[test]
    fn passwords_are_hidden_and_other_values_are_not() {
        let args =
            "ferrod --discovery-user=root:a --discovery-password b --name=c discovery-user=d";
        let shown_args = without_passwords(args.split(' ').map(str::to_owned));
        let wanted =
            "ferrod --discovery-user=*** --discovery-password *** --name=c discovery-user=d";
        assert_eq!(shown_args.join(" "), wanted);
        assert_eq!(shown("ETCD_DISCOVERY_USER", "root:a"), HIDDEN);
        assert_eq!(shown("ETCD_ROOT_PASSWORD", "a"), HIDDEN);
        assert_eq!(shown("ETCD_BACKUP_SECRET_ACCESS_KEY", "a"), HIDDEN);
        assert_eq!(shown("ETCD_BACKUP_KEY", "a"), HIDDEN);
        assert_eq!(shown("ETCD_BACKUP_URI", "s3://a:b@c"), HIDDEN);
        assert_eq!(shown("ETCD_BACKUP_URL", "s3://b/p"), "s3://b/p");
        assert_eq!(shown("ETCD_NAME", "a"), "a");
    }
}
