//! The releases of etcd that can share a cluster with ferrod.
//!
//! All members must apply an entry in the same way, and etcd has changed its rules in patch
//! releases. ferrod follows the newest rules, so older releases are refused.

/// Major, minor and patch number.
type Release = (u64, u64, u64);

/// Since this release, promotions and removals are reliable in etcd's database.
const LOWEST_3_6: Release = (3, 6, 4);
/// Since this release, etcd checks the rights for all parts of a transaction.
const LOWEST_3_6_WITH_AUTH: Release = (3, 6, 11);
/// Since this release, a learner stays one when its URLs are updated.
const KEEPS_LEARNERS_3_6: Release = (3, 6, 12);
/// Since these releases, `NOSPACE` also refuses the puts in nested transactions.
const ADVISED_3_6: Release = (3, 6, 14);
const LOWEST_3_7: Release = (3, 7, 1);

/// Checks the version that a member reports as `etcdserver` at `/version`. `has_auth` says whether
/// authentication is enabled in the cluster. Returns a warning, if there is one.
///
/// # Errors
/// Why ferrod cannot share a cluster with this release, and the way that works.
pub fn check_peer_release(version: &str, has_auth: bool) -> Result<Option<String>, String> {
    let Some(release) = parse(version) else {
        let shown: String = version.chars().take(40).collect();
        return Err(format!(
            "{shown:?} is not a version of etcd; ferrod can share a cluster only with etcd 3.6 and 3.7"
        ));
    };
    let shown = text(release);
    let upgrade = |when: &str, to: Release| {
        Err(format!(
            "etcd {shown} applies some requests differently{when}, so it cannot share a cluster with ferrod: first upgrade all \
             members to etcd {} or later, one at a time",
            text(to)
        ))
    };
    match release {
        (..=2, ..) | (3, ..=5, _) => Err(format!(
            "etcd {shown} cannot share a cluster with ferrod: first upgrade all members to etcd {} or later, one at a time and one \
             minor version at a time; or stop all members, and run `ferroctl migrate` on each",
            text(ADVISED_3_6)
        )),
        (3, 6, _) if release < LOWEST_3_6 => upgrade("", ADVISED_3_6),
        (3, 6, _) if has_auth && release < LOWEST_3_6_WITH_AUTH => {
            upgrade(" while authentication is enabled", ADVISED_3_6)
        }
        (3, 6, _) if release < ADVISED_3_6 => Ok(Some(format!(
            "etcd {shown} applies some requests differently during a NOSPACE alarm{}{}: better upgrade all members to etcd {} or later first",
            match release < KEEPS_LEARNERS_3_6 {
                true => ", and if a learner's URLs are updated",
                false => "",
            },
            match release < LOWEST_3_6_WITH_AUTH {
                true => ", and if authentication gets enabled",
                false => "",
            },
            text(ADVISED_3_6)
        ))),
        (3, 7, _) if release < LOWEST_3_7 => upgrade("", LOWEST_3_7),
        (3, 6 | 7, _) => Ok(None),
        _ => Err(format!(
            "etcd {shown} is newer than this ferrod, which can share a cluster only with etcd 3.6 and 3.7: use a newer ferrod, or \
             first downgrade the cluster to etcd 3.7"
        )),
    }
}

/// Parses `3.7.4`, `3.7.0-rc.1` or `3.7.4+vendor`. What follows the numbers does not count, because
/// distributions add their own suffixes.
fn parse(version: &str) -> Option<Release> {
    let numbers = version.split(['-', '+']).next()?;
    let mut parts = numbers.split('.').map(|part| part.parse().ok());
    let release = (parts.next()??, parts.next()??, parts.next()??);
    parts.next().is_none().then_some(release)
}

fn text((major, minor, patch): Release) -> String {
    format!("{major}.{minor}.{patch}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict(version: &str, has_auth: bool) -> &'static str {
        match check_peer_release(version, has_auth) {
            Ok(None) => "fine",
            Ok(Some(_)) => "warned",
            Err(_) => "refused",
        }
    }

    #[test]
    fn each_limit_has_a_release_on_both_sides() {
        for (version, without_auth, with_auth) in [
            ("2.3.8", "refused", "refused"),
            ("3.5.33", "refused", "refused"),
            ("3.6.3", "refused", "refused"),
            ("3.6.4", "warned", "refused"),
            ("3.6.10", "warned", "refused"),
            ("3.6.11", "warned", "warned"),
            ("3.6.13", "warned", "warned"),
            ("3.6.14", "fine", "fine"),
            ("3.7.0-rc.1", "refused", "refused"),
            ("3.7.0", "refused", "refused"),
            ("3.7.1", "fine", "fine"),
            ("3.7.5+vendor.2", "fine", "fine"),
            (crate::version::ETCD_VERSION, "fine", "fine"),
            ("3.8.0", "refused", "refused"),
            ("4.0.0", "refused", "refused"),
            ("3.7", "refused", "refused"),
            ("3.7.1.1", "refused", "refused"),
            ("", "refused", "refused"),
        ] {
            let found = (verdict(version, false), verdict(version, true));
            assert_eq!(found, (without_auth, with_auth), "{version}");
        }
    }

    #[test]
    fn a_warning_names_the_update_of_a_learner_while_it_matters() {
        let warning = |version| check_peer_release(version, false).unwrap().unwrap();
        assert!(warning("3.6.11").contains("learner"));
        assert!(!warning("3.6.12").contains("learner"));
    }

    #[test]
    fn a_refusal_names_the_way_that_works() {
        let refusal = |version| check_peer_release(version, false).unwrap_err();
        assert!(refusal("3.5.21").contains("ferroctl migrate"));
        assert!(refusal("3.6.0").contains("3.6.14 or later"));
        assert!(refusal("3.7.0").contains("3.7.1 or later"));
        assert!(!refusal("\x1b[2J").contains('\x1b'));
    }
}
