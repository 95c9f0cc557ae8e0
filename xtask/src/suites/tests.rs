use super::*;
use crate::not_run::NotRun;

/// A run of rows such as `name|waits|1|needs|command`, in a folder of its own.
fn run_of(rows: &[&str]) -> (tempfile::TempDir, Run<'static>) {
    let folder = tempfile::tempdir().unwrap();
    let (root, variables) = (folder.path().to_owned(), Vec::new());
    let run = Run {
        suites: table::parse(&(rows.join("|||\n") + "|||"), Size::Release).unwrap(),
        folder: root.clone(),
        shell: Shell { root, variables },
        deadline: None,
        check_source: &|| Ok(()),
    };
    (folder, run)
}

fn finish(run: &Run, again: bool) -> (Result<()>, String) {
    let chosen = table::named(&run.suites, &[]).unwrap();
    let results = run.complete(&chosen, again).unwrap();
    let shown = run.report(&chosen, &results);
    (results.judge(&shown), results.table(&shown))
}

#[test]
fn only_a_suite_that_has_checked_everything_passes() {
    for (row, is_skip, note) in [
        ("1||printf 'NOT %s: no disk' RUN; exit 77", true, "no disk"),
        ("1||printf 'NOT %s: a part' RUN", true, "a part"),
        ("1||echo test result: ok. 0 passed", false, "no test"),
        ("0||sleep 60", false, "killed at its limit"),
        ("1|compile|true", false, "needs compile"),
    ] {
        let (_folder, run) = run_of(&["compile|works|1||false", &format!("a|waits|{row}")]);
        let (judged, table) = finish(&run, false);
        assert_eq!(judged.unwrap_err().is::<NotRun>(), is_skip, "{table}");
        assert!(
            table.contains(note) && table.contains("\n0 passed"),
            "{table}"
        );
    }
}

#[test]
fn a_second_run_repeats_only_what_is_missing_and_hides_no_failure() {
    let (folder, run) = run_of(&[
        "compile|timed|1||printf c >>ran",
        "good|timed|1|compile|printf g >>ran",
        "flaky|timed|1||printf f >>ran; test -e later",
        "skipped|timed|1|compile|printf s >>ran; test -e later && exit; touch later; exit 77",
    ]);
    for expected in ["cgfs", "cgfscs", "cgfscs"] {
        assert_eq!(
            finish(&run, false).0.unwrap_err().to_string(),
            "FAILED: flaky"
        );
        assert_eq!(
            std::fs::read_to_string(folder.path().join("ran")).unwrap(),
            expected
        );
    }
    assert!(finish(&run, true).1.contains("passed, FAILED before"));
}

#[test]
fn new_programs_are_tested_anew_and_a_skip_clears_no_failure() {
    let (folder, run) = run_of(&[
        "programs|timed|1||mkdir programs",
        "a|waits|1|programs|exit $(cat code)",
    ]);
    for (code, again) in [("0", false), ("1", false), ("77", true)] {
        std::fs::write(folder.path().join("code"), code).unwrap();
        let error = finish(&run, again).0.err().map(|error| error.to_string());
        assert_eq!(error.as_deref(), (code != "0").then_some("FAILED: a"));
        std::fs::remove_dir(folder.path().join("programs")).unwrap();
    }
}

#[test]
fn no_result_is_kept_once_the_source_has_changed() {
    let (folder, mut run) = run_of(&["a|waits|1||true"]);
    run.check_source = &|| anyhow::bail!("changed");
    assert!(run.complete(&run.suites, false).is_err());
    assert!(
        Results::load(folder.path())
            .unwrap()
            .attempts("a")
            .is_empty()
    );
}

#[test]
fn a_run_ends_when_its_time_is_up() {
    let (_folder, mut run) = run_of(&["{a,b}|timed|9||sleep 60"]);
    run.deadline = Some(now() + Duration::from_millis(500));
    assert_eq!(
        finish(&run, false).0.unwrap_err().to_string(),
        "NOT RUN: a, b"
    );
}

#[test]
fn waiting_suites_run_beside_a_computing_one_and_timed_ones_alone() {
    let rows = [
        "{a,b}|computes|1||",
        "{c,d,e,f}|waits|1||",
        "g|timed|1||",
        "h|waits|1||",
    ];
    let mut pending = run_of(&rows).1.suites;
    for expected in ["acde", "bf", "g", "h"] {
        let mut running = Vec::new();
        while let Some(position) = schedule::next(&pending, &running, 2) {
            running.push(pending.remove(position));
        }
        assert_eq!(
            String::from_iter(running.into_iter().map(|it| it.name)),
            expected
        );
    }
}

#[test]
fn the_release_check_has_each_suite_of_ci_and_of_the_program_e2e() {
    table::suites(Size::Nightly).unwrap();
    let all = table::suites(Size::Release).unwrap();
    let names = table::suites(Size::Ci)
        .unwrap()
        .into_iter()
        .map(|it| it.name);
    table::named(&all, &Vec::from_iter(names)).unwrap();
    let source = include_str!("../../../tests/e2e/src/bin/e2e.rs");
    let arms = source.split(" Suite::").skip(1);
    let mut names: Vec<_> = arms
        .filter_map(|arm| arm.split(['(', ' ']).next())
        .collect();
    for suite in all {
        let command = suite.command.replace('-', "") + " ";
        names.retain(|name| !command.starts_with(&format!("e2e {} ", name.to_lowercase())));
    }
    assert_eq!(
        names,
        ["Fill", "Directories", "RecordRelease"],
        "only these are no tests"
    );
}
