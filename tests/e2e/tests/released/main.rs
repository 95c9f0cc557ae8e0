//! The promises about releases: their data open whole, and what was written for them still works.

mod examples;
mod names;

use ferrod_harness::Cases;
use ferrod_harness::parallel::side_by_side;
use ferrod_tests::released::{Programs, data, interface};

fn programs() -> Programs {
    Programs::current(&ferrod_harness::binaries::ferrod().expect("cargo has built it"))
}

/// covers: P-R-01
#[test]
fn the_data_of_all_releases_open_whole() {
    let cases = Cases::default();
    side_by_side(&data::archives().unwrap(), 4, |archive| {
        let name = archive.display().to_string();
        cases.run(&name, || data::opens_whole(&programs(), archive));
    });
    cases.finish().unwrap();
}

/// covers: P-R-02
#[test]
fn no_flag_command_route_or_metric_is_gone() {
    interface::only_grows(&programs()).unwrap();
}
