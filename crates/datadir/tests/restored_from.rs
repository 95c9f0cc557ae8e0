//! The stored form of the note that a restore leaves.

use ferrod_datadir::internal::RestoredFrom;

const FORMAT_1: &str = r#"ferrod restored-from 1 50d54517
{"position": "a/1-2/9-4-5", "followed": [[1, 2]]}"#;

#[test]
fn format_1_is_read() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("restored-from"), FORMAT_1).unwrap();
    let note = RestoredFrom::of_unused_standby(dir.path()).unwrap();
    assert_eq!(note.position, "a/1-2/9-4-5");
    assert_eq!(note.followed, [(1, 2)]);
}
