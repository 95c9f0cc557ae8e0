//! The version of the cluster, and the rules for its changes.
//!
//! The cluster version is the lowest version of all members, so it tells which features all of them
//! have. During a downgrade it is the target, so that members of that version can join.

use std::fmt;

use ferrod_proto::ApiError;

use crate::Cluster;

/// The version of a member or of a cluster, without the patch number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct MinorVersion {
    major: u32,
    minor: u32,
}

impl MinorVersion {
    /// The first version of etcd with which ferrod is compatible. Members have this version or a
    /// higher one.
    pub const FIRST: MinorVersion = MinorVersion { major: 3, minor: 7 };

    /// Parses `3.7`, `3.7.4` or `3.7.4-rc.1`.
    pub fn parse(text: &str) -> Option<MinorVersion> {
        let number = |part: &str| {
            let is_number = !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
            is_number.then(|| part.parse::<u32>().ok()).flatten()
        };
        let mut parts = text.splitn(3, '.');
        let (major, minor) = (number(parts.next()?)?, number(parts.next()?)?);
        if let Some(patch) = parts.next() {
            number(patch.split(['-', '+']).next()?)?;
        }
        Some(MinorVersion { major, minor })
    }

    /// The only version to which a cluster of this version can be downgraded.
    pub fn one_lower(self) -> Option<MinorVersion> {
        let minor = self.minor.checked_sub(1)?;
        Some(MinorVersion { minor, ..self })
    }

    /// The text with a patch number, as it is stored: `3.7.0`.
    pub fn with_patch(self) -> String {
        format!("{self}.0")
    }
}

impl fmt::Display for MinorVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

impl Cluster {
    /// The version of the cluster; `None` until the first leader has set it.
    pub fn decided_version(&self) -> Option<MinorVersion> {
        MinorVersion::parse(self.version.as_deref()?)
    }

    /// Like [`Cluster::decided_version`], but `None` also for 3.0, which a new cluster has until all of
    /// its first members have answered.
    pub fn settled_version(&self) -> Option<MinorVersion> {
        self.decided_version()
            .filter(|version| version.minor > 0 || version.major > 3)
    }

    /// The version of etcd that can read a backup of this cluster.
    pub fn storage_version(&self) -> Option<String> {
        self.settled_version().map(MinorVersion::with_patch)
    }

    /// Whether the etcds of a cluster of this version write even if a range on the top level of the
    /// transaction is refused.
    pub fn ignores_ranges_in_txns(&self) -> bool {
        self.is_3_5_or_3_6()
    }

    pub(crate) fn is_3_5_or_3_6(&self) -> bool {
        let version = self.decided_version();
        version.is_some_and(|version| matches!((version.major, version.minor), (3, 5 | 6)))
    }

    /// The version to which the cluster is being downgraded.
    pub fn downgrade_target(&self) -> Option<MinorVersion> {
        MinorVersion::parse(self.downgrade.as_deref()?)
    }

    /// Checks whether a downgrade to this version may begin.
    ///
    /// # Errors
    /// The API error for the client.
    pub fn check_downgrade(&self, target: MinorVersion) -> Result<(), ApiError> {
        let current = self.decided_version();
        let current = current.ok_or(ApiError::ClusterVersionUnavailable)?;
        if current.one_lower() != Some(target) {
            return Err(ApiError::InvalidDowngradeTarget);
        }
        match self.downgrade {
            Some(_) => Err(ApiError::DowngradeInProgress),
            None => Ok(()),
        }
    }

    /// The version that the leader must set now; `None` if the present one is right.
    ///
    /// `lowest` is the lowest version of all members, or `None` if not all of them have answered.
    pub fn next_version(&self, lowest: Option<MinorVersion>) -> Option<MinorVersion> {
        let Some(current) = self.decided_version() else {
            return Some(lowest.unwrap_or(MinorVersion::FIRST));
        };
        let lowest = lowest?;
        match self.downgrade_target() {
            Some(target) => {
                let is_next = |version: MinorVersion| version.one_lower() == Some(target);
                (is_next(current) && is_next(lowest)).then_some(target)
            }
            None => (current < lowest).then_some(lowest),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(text: &str) -> MinorVersion {
        MinorVersion::parse(text).unwrap()
    }

    fn cluster(version: &str, downgrade: &str) -> Cluster {
        let given = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        Cluster {
            version: given(version),
            downgrade: given(downgrade),
            ..Cluster::default()
        }
    }

    #[test]
    fn the_patch_number_is_optional_and_ignored() {
        for text in ["3.6", "3.6.0", "3.6.19", "3.6.0-rc.1", "3.6.0+meta"] {
            assert_eq!(version(text).to_string(), "3.6", "{text}");
        }
        assert_eq!(version("3.6").with_patch(), "3.6.0");
        for text in [
            "", "3", "3.", "3.x", "v3.6", "3.6.", "3.6.x", "3.6-rc", "3.-1", "3.6.0.1",
        ] {
            assert_eq!(MinorVersion::parse(text), None, "{text}");
        }
    }

    #[test]
    fn no_storage_has_the_version_of_a_cluster_with_a_silent_first_member() {
        assert_eq!(cluster("3.0.0", "").storage_version(), None);
        assert_eq!(cluster("3.6.0", "").storage_version().unwrap(), "3.6.0");
    }

    #[test]
    fn a_downgrade_goes_one_minor_version_down_and_not_twice() {
        let check = |current, running, target| {
            let checked = cluster(current, running).check_downgrade(version(target));
            checked.err().map(ApiError::text)
        };
        assert_eq!(check("3.7.0", "", "3.6"), None);
        let invalid = Some(ApiError::InvalidDowngradeTarget.text());
        for target in ["3.5", "3.7", "3.8", "2.6"] {
            assert_eq!(check("3.7.0", "", target), invalid, "{target}");
        }
        let running = Some(ApiError::DowngradeInProgress.text());
        assert_eq!(check("3.7.0", "3.6.0", "3.6"), running);
        let undecided = Some(ApiError::ClusterVersionUnavailable.text());
        assert_eq!(check("", "", "3.6"), undecided);
    }

    #[test]
    fn the_cluster_version_follows_the_members_and_a_downgrade() {
        let next = |current, running, lowest: &str| {
            let next = cluster(current, running).next_version(MinorVersion::parse(lowest));
            next.map(|next| next.to_string())
        };
        let is = |text: &str| Some(text.to_owned());
        assert_eq!(next("", "", ""), is("3.7"));
        assert_eq!(next("", "", "3.8.1"), is("3.8"));
        // Some members have not answered.
        assert_eq!(next("3.7.0", "", ""), None);
        assert_eq!(next("3.7.0", "", "3.7.4"), None);
        assert_eq!(next("3.7.0", "", "3.8.0"), is("3.8"));
        assert_eq!(next("3.8.0", "", "3.7.4"), None);
        assert_eq!(next("3.7.0", "3.6.0", "3.7.4"), is("3.6"));
        assert_eq!(next("3.6.0", "3.6.0", "3.7.4"), None);
        assert_eq!(next("3.6.0", "3.6.0", "3.6.9"), None);
        // After the downgrade was canceled.
        assert_eq!(next("3.6.0", "", "3.7.4"), is("3.7"));
    }
}
