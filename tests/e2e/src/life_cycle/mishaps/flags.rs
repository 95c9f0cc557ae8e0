//! Other values for flags, derived from the server's table, so that each new flag is tried too.

use fastrand::Rng;
use ferrod_config::{FlagDescription, describe_flags};

use super::script::pick;

/// Numbers are multiplied and divided by this.
pub(super) const FACTOR: usize = 8;

/// Flags whose values cannot be derived from their defaults. Those that name certificates or other
/// servers are left out.
const TEXTS: [&str; 7] = [
    "name=other",
    "data-dir=other",
    "wal-dir=other",
    "initial-cluster-token=other",
    "initial-cluster-state=new",
    "initial-cluster-state=existing",
    "backup-dir=other",
];

/// All changes, as `NAME=VALUE`.
pub(super) fn changes() -> Vec<String> {
    // These only take effect together with a server of that kind.
    let needs_server = |flag: &FlagDescription| {
        flag.name.starts_with("discovery-")
            || flag.name.contains("distributed-tracing")
            || flag.name == "backup-machine-credentials"
    };
    let flags = describe_flags().into_iter().filter(|f| !needs_server(f));
    let derived = flags.flat_map(|flag| {
        let values = other_values(&flag.default).into_iter();
        values.map(move |value| format!("{}={value}", flag.name))
    });
    derived.chain(TEXTS.map(str::to_owned)).collect()
}

/// Every other one is a limit, because those are what operators tune.
pub(super) fn draw(rng: &mut Rng) -> String {
    let mut changes = changes();
    if rng.bool() {
        changes.retain(|change| change.starts_with("max-") || change.starts_with("quota-"));
    }
    pick(rng, &changes)
}

fn other_values(default: &str) -> Vec<String> {
    let is_duration = default.starts_with(|c: char| c.is_ascii_digit()) && default.ends_with('s');
    match (default.parse::<bool>(), default.parse::<usize>()) {
        (Ok(switch), _) => vec![(!switch).to_string()],
        // Zero stands for a default that the table does not show.
        (_, Ok(0)) => vec!["1".to_owned(), "1000000".to_owned()],
        (_, Ok(number)) => vec![(number / FACTOR).to_string(), (number * FACTOR).to_string()],
        _ if is_duration => vec!["1s".to_owned()],
        _ => Vec::new(),
    }
}
