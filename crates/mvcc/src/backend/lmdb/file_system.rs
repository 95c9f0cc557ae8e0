//! Checks that LMDB can work on a file system.

use std::path::Path;

use ferrod_env::files::file_system_type;

use super::directory::at;
use crate::Error;

/// Types of network file systems, by their numbers in `statfs(2)`.
///
/// With such a file system, a memory map does not show what other machines write, a read ends in a
/// signal if the server is lost, and locks may have no effect.
const REMOTE: [(u32, &str); 8] = [
    (0x6969, "NFS"),
    (0x517b, "SMB"),
    (0xfe53_4d42, "SMB2"),
    (0xff53_4d42, "CIFS"),
    (0x0102_1997, "9P"),
    (0x00c3_6400, "Ceph"),
    (0x5346_414f, "AFS"),
    (0x7375_7245, "Coda"),
];

/// Returns the name of the directory's file system, if that is on another machine.
pub(super) fn remote(directory: &Path) -> Result<Option<&'static str>, Error> {
    let number = file_system_type(directory).map_err(at("get type of file system", directory))?;
    Ok(number.and_then(remote_name))
}

/// Returns an error if the directory is on another machine.
pub(super) fn check_is_local(directory: &Path) -> Result<(), Error> {
    match remote(directory)? {
        Some(name) => {
            let reason = format!("{name} is a remote file system, which LMDB does not support");
            Err(at("open store", directory)(reason))
        }
        None => Ok(()),
    }
}

/// Returns whether this many bytes can be written so that some space is left for other programs.
pub(super) fn has_room(directory: &Path, bytes: u64) -> Result<bool, Error> {
    Ok(free_bytes(directory)? > bytes.saturating_add(SPARE_BYTES))
}

/// Returns an error if `operation` would leave too little space on the disk for other programs.
pub(super) fn check_room(
    operation: &'static str,
    directory: &Path,
    bytes: u64,
) -> Result<(), Error> {
    if has_room(directory, bytes)? {
        return Ok(());
    }
    let (needed, free) = (bytes.saturating_add(SPARE_BYTES), free_bytes(directory)?);
    let reason = format!("no space left on device: {needed} bytes are needed, and {free} are free");
    Err(at(operation, directory)(reason))
}

fn free_bytes(directory: &Path) -> Result<u64, Error> {
    fs4::available_space(directory).map_err(at("get free space", directory))
}

/// Returns how much space to reserve for commits while the disk is full: enough for a flush of the
/// usual size, which takes twice its size on disk, and some deletes. It is less on a small disk,
/// and `None` on a disk that is almost full already.
pub(super) fn reserve_bytes(directory: &Path) -> Result<Option<u64>, Error> {
    const RESERVE_BYTES_MAX: u64 = 32 << 20;
    const DISK_SHARE: u64 = 16;
    let disk = fs4::statvfs(directory).map_err(at("get free space", directory))?;
    let reserve = RESERVE_BYTES_MAX.min(disk.total_space() / DISK_SHARE);
    Ok((disk.available_space() > reserve + SPARE_BYTES).then_some(reserve))
}

/// Space that a commit leaves free, because other programs may write between the check and the
/// commit.
const SPARE_BYTES: u64 = 16 << 20;

/// Replaces the error of a failed write if the disk is full: LMDB reports a write that was cut
/// short as a plain input/output error.
pub(super) fn name_full_disk(directory: &Path, error: heed::Error) -> BoxError {
    let is_full = fs4::available_space(directory).is_ok_and(|free| free < FULL_BELOW_BYTES);
    if is_full {
        format!("no space left on device ({error})").into()
    } else {
        error.into()
    }
}

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// If less space is free after a failed write, the full disk is its cause.
const FULL_BELOW_BYTES: u64 = 1 << 20;

fn remote_name(number: u32) -> Option<&'static str> {
    REMOTE
        .iter()
        .find(|(remote, _)| *remote == number)
        .map(|(_, name)| *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    // covers: L-17
    #[test]
    fn remote_file_systems_are_known_by_number() {
        assert_eq!(remote_name(0x6969), Some("NFS"));
        assert_eq!(remote_name(0xff53_4d42), Some("CIFS"));
        assert_eq!(remote_name(0xef53), None, "ext4");
        check_is_local(&std::env::temp_dir()).unwrap();
        assert!(check_is_local(Path::new("/not/there")).is_err());
    }

    // covers: D-11
    #[test]
    fn room_is_asked_for_with_some_to_spare() {
        let here = std::env::temp_dir();
        assert!(!has_room(&here, u64::MAX).unwrap());
        assert!(!has_room(&here, 1 << 60).unwrap());
        assert!(has_room(Path::new("/not/there"), 0).is_err());
        let refused = check_room("defragment", &here, 1 << 60).unwrap_err();
        let reason = std::error::Error::source(&refused).and_then(|place| place.source());
        let reason = reason.unwrap().to_string();
        assert!(reason.starts_with("no space left on device"), "{reason}");
        assert!(!crate::backend::Lmdb::is_damage(&refused));
    }
}
