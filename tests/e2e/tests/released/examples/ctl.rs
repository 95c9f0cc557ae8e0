//! The front page of `ferrod-ctl`.

use ferrod_ctl::{Environment, Terminal, run};

#[test]
fn works() {
    let mut stdout = Vec::new();
    let terminal = Terminal::new(std::io::empty(), &mut stdout, std::io::sink());
    let words = ["etcdctl", "version"].map(Into::into);
    assert_eq!(run(words, Environment::default(), terminal), 0);
    // Was: a comparison with the version of that time
    assert!(stdout.starts_with(b"etcdctl version: 3.") && stdout.ends_with(b"\n"));
}
