//! `ferroctl` and the examples of the client.

use ferrod_harness::Setup;
use ferrod_tests::{locks, tls, tools};

use crate::{FERROCTL, FERROD};

/// covers: D-26
#[test]
fn tools_back_up_a_stopped_member() {
    tools::of_stopped_member(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

/// covers: D-26
#[test]
fn tools_back_up_a_member_without_majority() {
    tools::of_last_survivor(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

/// covers: U-18
#[test]
fn tools_work_on_volumes_of_another_user() {
    tools::on_volumes(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

#[test]
fn tools_show_sums_that_add_up() {
    tools::tree_adds_up(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

#[test]
fn tools_and_logs_say_why_tls_is_refused() {
    tools::tls_refusals(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

#[path = "../../../../crates/client/examples/lock.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example lock`")]
mod lock;

#[path = "../../../../crates/client/examples/election.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example election`")]
mod election;

#[path = "../../../../crates/client/examples/fencing.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example fencing`")]
mod fencing;

#[path = "../../../../crates/client/examples/lease.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example lease`")]
mod lease;

#[path = "../../../../crates/client/examples/tls.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example tls`")]
mod tls_example;

#[path = "../../../../crates/client/examples/txn.rs"]
#[expect(dead_code, reason = "`main` is for `cargo run --example txn`")]
mod txn;

/// The client's examples need a server, so they run here.
///
/// covers: P-K-02, P-K-03
#[test]
fn the_examples_of_the_client_work() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup::new(*FERROD, dir.path()).unwrap();
    let member = setup.start().unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    runtime.unwrap().block_on(async {
        lock::run(&setup.endpoint()).await.unwrap();
        election::run(&setup.endpoint()).await.unwrap();
        fencing::run(&setup.endpoint()).await.unwrap();
        lease::run(&setup.endpoint()).await.unwrap();
        txn::run(&setup.endpoint()).await.unwrap();
    });
    member.stop().unwrap();
}

#[test]
fn the_example_of_the_client_with_tls_works() {
    tls::example(FERROD.as_ref(), tls_example::run).unwrap();
}

/// covers: P-K-01, P-K-04
#[test]
fn the_lock_and_election_services_work() {
    let dir = tempfile::tempdir().unwrap();
    let member = Setup::new(*FERROD, dir.path()).unwrap().start().unwrap();
    locks::check(&member.setup().endpoint()).unwrap();
    member.stop().unwrap();
}

/// Runs a command of etcdctl or etcdutl. Returns its exit code and its output.
fn ctl(words: &[&str]) -> (u8, String) {
    let (mut output, mut errors) = (Vec::new(), Vec::new());
    let terminal = ferrod_ctl::Terminal::new(std::io::empty(), &mut output, &mut errors);
    let words = words.iter().map(Into::into);
    let code = ferrod_ctl::run(words, ferrod_ctl::Environment::default(), terminal);
    let text = [output, errors].concat();
    (code, String::from_utf8(text).unwrap())
}

#[test]
fn the_files_of_a_stopped_member_are_hashed_and_defragmented() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup::new(*FERROD, dir.path()).unwrap();
    let data_dir = setup.data_dir();
    let (endpoint, data_dir) = (setup.endpoint(), data_dir.to_str().unwrap());
    let member = setup.start().unwrap();
    for number in 0..300 {
        let (key, value) = (format!("key{}", number % 40), "x".repeat(5000));
        let (code, text) = ctl(&["etcdctl", "--endpoints", &endpoint, "put", &key, &value]);
        assert_eq!((code, text.as_str()), (0, "OK\n"));
    }
    let online = || ctl(&["etcdctl", "--endpoints", &endpoint, "endpoint", "hashkv"]).1;
    let wanted = online();
    let backup = dir.path().join("backup.db");
    let backup = backup.to_str().unwrap();
    let save = [
        "etcdctl",
        "--endpoints",
        &endpoint,
        "snapshot",
        "save",
        backup,
    ];
    assert_eq!(ctl(&save).0, 0);
    let (code, refusal) = ctl(&["etcdutl", "defrag", "--data-dir", data_dir, "--timeout=1ms"]);
    assert!(
        code == 1 && refusal.contains("stop the member first"),
        "{refusal}"
    );
    member.stop().unwrap();

    let offline = || ctl(&["etcdutl", "hashkv", data_dir]).1;
    let hash = offline();
    assert_eq!(
        format!("{endpoint}, {hash}"),
        wanted.trim_end().to_owned() + ", -1\n"
    );
    let (code, text) = ctl(&["etcdctl", "defrag", "--data-dir", data_dir]);
    assert!(
        code == 0 && text.contains("finished defragmenting directory"),
        "{text}"
    );
    assert_eq!(offline(), hash);
    assert_eq!(ctl(&["etcdutl", "hashkv", backup]).1, hash);
    let member = setup.start().unwrap();
    assert_eq!(online(), wanted);
    member.stop().unwrap();
}

#[test]
fn keys_are_listed_as_directories() {
    let dir = tempfile::tempdir().unwrap();
    let setup = Setup::new(*FERROD, dir.path()).unwrap();
    let endpoint = setup.endpoint();
    let member = setup.start().unwrap();
    let ferroctl = |words: &[&str]| {
        let words = [&["ferroctl", "--endpoints", &endpoint], words].concat();
        let (code, text) = ctl(&words);
        assert_eq!(code, 0, "{text}");
        text
    };
    for number in 0..300 {
        ferroctl(&["put", &format!("/app/shop/{number:03}"), "12345"]);
    }
    for key in ["/app/name", "/app/shop", "plain", "/app/a\u{1b}[2J/x"] {
        ferroctl(&["put", key, "v"]);
    }
    let listed = ferroctl(&["ls", "/app"]);
    let expected = [
        "         1       13 B  a\\u{1b}[2J/",
        "                       name",
        "                       shop",
        "       300    ~5.4 kB  shop/",
    ];
    assert_eq!(listed.lines().collect::<Vec<_>>(), expected);
    let drawn = ferroctl(&["tree", "--depth=3", "--limit=2", "/app/shop"]);
    let expected = "/app/shop/  300 keys, ~5.4 kB\n├── 000\n├── 001\n└── …\n";
    assert_eq!(drawn, expected);
    assert!(ferroctl(&["top"]).contains("leader"));
    member.stop().unwrap();
}

#[test]
fn usage_is_counted_for_administrators() {
    ferrod_tests::usage::is_counted_for_administrators(FERROD.as_ref(), FERROCTL.as_ref()).unwrap();
}

#[test]
fn the_warning_of_the_quota_names_the_prefix() {
    ferrod_tests::usage::the_warning_names_the_prefix(FERROD.as_ref()).unwrap();
}
