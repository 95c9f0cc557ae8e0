//! The front page of `ferrod-env`.

use ferrod_env::{Disk, OpenMode, RealDisk};
#[test]
fn works() -> std::io::Result<()> {
    let scratch = tempfile::tempdir()?;
    let dir = scratch.path();
    let disk = RealDisk;
    let file = disk.open(&dir.join("greeting"), OpenMode::CreateNew)?;
    file.write_all_at(b"hello", 0)?;
    file.sync_all()?; // the bytes are durable,
    disk.sync_dir(dir)?; // and now the name is too.
    assert_eq!(disk.list(dir)?, ["greeting"]);
    Ok(())
}
