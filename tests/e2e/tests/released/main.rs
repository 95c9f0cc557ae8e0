//! The promises about releases: their data open whole, and what was written for them still works.

mod examples;
mod names;

use ferrod_tests::released::{Programs, data, interface};

fn programs() -> Programs {
    Programs::current(env!("CARGO_BIN_EXE_ferrod-under-test").as_ref())
}

/// covers: P-R-01
#[test]
fn the_data_of_all_releases_open_whole() {
    let archives = data::archives().unwrap();
    assert!(!archives.is_empty());
    let failures = archives.iter().filter_map(|archive| {
        let error = data::opens_whole(&programs(), archive).err()?;
        Some(format!("{}: {error:#}", archive.display()))
    });
    let failures: Vec<String> = failures.collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

/// covers: P-R-02
#[test]
fn no_flag_command_route_or_metric_is_gone() {
    interface::only_grows(&programs()).unwrap();
}
