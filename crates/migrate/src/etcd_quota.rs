//! The quota that an etcd in the place of a member would have.
//!
//! etcd does not compress, and one member beyond its quota stops the writes of all. The conversion
//! back does not see the flags of the server, so the server notes this one in its directory.

use std::io;
use std::path::Path;

use ferrod_config::Quota;
use ferrod_datadir::{Contents, StateFile, layout};
use ferrod_gotext::format_size;
use serde::{Deserialize, Serialize};

use crate::Error;

const FILE: StateFile = StateFile::named(layout::QUOTA);

#[derive(Serialize, Deserialize)]
struct Noted {
    /// `None` if there is no limit.
    bytes: Option<u64>,
}

/// Notes the quota of a member that starts, if it has changed.
///
/// # Errors
/// If the file cannot be written.
pub fn note_quota(member_dir: &Path, bytes: Option<u64>) -> io::Result<()> {
    match read(member_dir)? == bytes {
        true => Ok(()),
        false => FILE.write(member_dir, &Noted { bytes }),
    }
}

fn read(member_dir: &Path) -> io::Result<Option<u64>> {
    Ok(match FILE.read(member_dir)? {
        Contents::Valid(Noted { bytes }) => bytes,
        Contents::Missing | Contents::Damaged => Some(Quota::DEFAULT_BYTES),
    })
}

/// Refuses a database for etcd that reaches the quota: that of `flag`, which has the meaning of
/// `--quota-backend-bytes`, or else the noted one.
pub(crate) fn check(
    member_dir: &Path,
    flag: Option<i64>,
    database_bytes: u64,
) -> Result<(), Error> {
    let quota = match flag {
        Some(0) => Some(Quota::DEFAULT_BYTES),
        Some(bytes) => bytes.try_into().ok(),
        None => {
            read(member_dir).map_err(|error| Error::file("read", &FILE.path(member_dir), error))?
        }
    };
    match quota.filter(|quota| database_bytes >= *quota) {
        None => Ok(()),
        Some(quota) => Err(Error::Unsupported(format!(
            "the data take {} in etcd, and the quota is {}, so etcd would stop the writes of the whole cluster: give etcd a \
             --quota-backend-bytes well above {database_bytes} and pass the same flag to this command, or \
             start ferrod again, delete keys and compact",
            format_size(database_bytes),
            format_size(quota)
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flag_counts_before_the_last_start() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let fits = |flag, bytes| check(dir, flag, bytes).is_ok();
        assert!(fits(None, 1 << 30) && !fits(None, 2 << 30));
        let format_1 = "ferrod quota 1 28c66a8c\n{\n  \"bytes\": 1000\n}";
        std::fs::write(dir.join("quota"), format_1).unwrap();
        assert!(fits(None, 999) && !fits(None, 1000));
        assert!(fits(Some(0), 1000) && fits(Some(1001), 1000) && fits(Some(-1), u64::MAX));
        note_quota(dir, None).unwrap();
        assert!(fits(None, u64::MAX));
    }
}
