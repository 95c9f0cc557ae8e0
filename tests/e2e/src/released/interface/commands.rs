//! The commands and flags of the programs, from their help texts.

use anyhow::Result;

use super::Lines;
use crate::released::Programs;

/// Commands that the help of no other command lists, or not in etcdctl's layout.
const ROOTS: [&str; 9] = [
    "ferrod",
    "ferrod gateway start",
    "ferrod grpc-proxy start",
    "ferroctl",
    "etcdctl",
    "etcdctl snapshot restore",
    "etcdctl snapshot status",
    "etcdutl",
    "etcdutl snapshot save",
];

/// Flags that no help text lists. They count if the command accepts them.
const HIDDEN: [(&str, &str); 4] = [
    (
        "ferrod",
        "cluster-active-size cluster-remove-delay cluster-sync-interval config force \
         max-result-buffer max-retry-attempts peer-election-timeout peer-heartbeat-interval \
         retry-interval snapshot test.coverprofile test.outputdir v vv config-file version",
    ),
    (
        "ferrod",
        "experimental-bootstrap-defrag-threshold-megabytes experimental-compact-hash-check-enabled \
         experimental-compact-hash-check-time experimental-compaction-batch-limit \
         experimental-compaction-sleep-interval experimental-corrupt-check-time \
         experimental-distributed-tracing-address experimental-distributed-tracing-instance-id \
         experimental-distributed-tracing-sampling-rate experimental-distributed-tracing-service-name \
         experimental-downgrade-check-time experimental-enable-distributed-tracing \
         experimental-enable-lease-checkpoint experimental-enable-lease-checkpoint-persist \
         experimental-initial-corrupt-check experimental-memory-mlock \
         experimental-peer-skip-client-san-verification experimental-set-member-localaddr \
         experimental-snapshot-catchup-entries experimental-stop-grpc-service-on-defrag \
         experimental-txn-mode-write-with-shared-buffer experimental-warning-apply-duration \
         experimental-warning-unary-request-duration experimental-watch-progress-notify-interval",
    ),
    ("ferroctl defrag", "data-dir timeout"),
    ("etcdctl defrag", "data-dir timeout"),
];

/// Lines such as `command ferroctl member add` and `flag ferroctl member add --learner`.
pub(super) fn offered(programs: &Programs) -> Result<Lines> {
    let mut lines = Lines::new();
    let mut commands: Vec<String> = ROOTS.map(str::to_owned).into();
    while let Some(command) = commands.pop() {
        let (succeeded, mut help) = run(programs, &format!("{command} --help"))?;
        // For an unknown command, some groups print their own help.
        if !succeeded
            || !help.contains(&format!(" {command} ")) && !help.contains(&format!(" {command}\n"))
        {
            continue;
        }
        if ["ferroctl", "etcdctl"].contains(&command.as_str()) {
            help += &programs.run(&[&command, "options"])?;
        }
        lines.insert(format!("command {command}"));
        lines.extend(flags(&help).map(|flag| format!("flag {command} {flag}")));
        if help.contains(&format!("  {command} [command]\n")) {
            commands.extend(subcommands(&help).map(|name| format!("{command} {name}")));
        }
    }
    for (command, names) in HIDDEN {
        for name in names.split(' ') {
            // A program names the first flag that it does not know, and does nothing else.
            // Zero is also a duration and a boolean.
            let (_, refusal) = run(programs, &format!("{command} --{name}=0 --no-such"))?;
            if refusal.contains("-no-such") {
                lines.insert(format!("flag {command} --{name}"));
            }
        }
    }
    Ok(lines)
}

fn run(programs: &Programs, line: &str) -> Result<(bool, String)> {
    programs.output(&line.split(' ').collect::<Vec<_>>())
}

/// The short and long names with which indented lines begin. Deeper lines are explanations.
fn flags(help: &str) -> impl Iterator<Item = &str> {
    let starts = ["  -", "      --"];
    let listed = help
        .lines()
        .filter(move |line| starts.iter().any(|start| line.starts_with(start)));
    let words = listed.flat_map(|line| {
        let words = line.split_whitespace();
        words.take_while(|word| word.starts_with('-'))
    });
    let names = words.filter_map(|word| word.split([',', '[', '=']).next());
    // That one has just been used.
    names.filter(|name| !["-h", "--help"].contains(name))
}

/// The names below the headings that speak of commands.
fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    let sections = help.split("\n\n").filter_map(|text| text.split_once('\n'));
    let lists = sections.filter(|(heading, _)| heading.to_lowercase().contains("commands"));
    let lines = lists.flat_map(|(_, list)| list.lines());
    lines.filter_map(|line| line.strip_prefix("  ")?.split(' ').next())
}
