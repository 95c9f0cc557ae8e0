//! Writes a bbolt file with one bucket, reads it again, and shows that damage is an error.

use std::error::Error;

use bytes::Bytes;
use ferrod_bolt::Database;
use ferrod_bolt::writer::{FilePlanner, FileWriter, WriteError};

/// Sorted by key, as the writer needs them.
const NUMBERS: [(&str, &str); 3] = [("ambulance", "112"), ("police", "110"), ("time", "119")];

/// The writer needs two passes: the first plans the pages, so that the second never seeks.
fn write() -> Result<Bytes, WriteError> {
    let mut planner = FilePlanner::begin();
    for (name, number) in NUMBERS {
        planner.row(name.as_bytes(), number.len())?;
    }
    planner.end_bucket(b"numbers")?;
    let mut writer = FileWriter::new(planner.finish()?);
    for (name, number) in NUMBERS {
        writer.row(name.as_bytes(), number.as_bytes())?;
    }
    writer.end_bucket(b"numbers")?;
    writer.finish()?;
    // For a large file, take the output between the rows.
    Ok(writer.output().split().freeze())
}

fn main() -> Result<(), Box<dyn Error>> {
    let file = write()?;
    let database = Database::from_bytes(file.clone())?;
    assert!(database.check()?.is_empty());
    let bucket = database
        .bucket(b"numbers")?
        .ok_or("the bucket is missing")?;
    let entries = bucket.entries().collect::<Result<Vec<_>, _>>()?;
    for (name, number) in &entries {
        println!("{}: {}", name.escape_ascii(), number.escape_ascii());
    }
    assert_eq!(
        entries,
        NUMBERS.map(|(name, number)| (name.into(), number.into()))
    );

    let cut_off = Database::from_bytes(file.slice(..100));
    println!(
        "a file that is cut off: {}",
        cut_off.err().ok_or("it was accepted")?
    );
    Ok(())
}
