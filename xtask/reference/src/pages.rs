//! The generated parts of the reference pages in `docs/`.

use std::path::Path;

use clap::{Arg, Command};
use expect_test::expect_file;
use ferrod_config::{FeatureGates, FlagDescription, Gate, describe_flags};
use ferrod_metrics::internal::describe_metrics;
use saphyr::{LoadableYamlNode, Yaml};

use crate::commands;

/// What comes before this line is written by hand.
const MARK: &str =
    "<!-- The rest of this page is generated: UPDATE_EXPECT=1 cargo test -p ferrod-reference -->\n";

fn compare(name: &str, generated: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../docs")
        .join(name);
    let page = std::fs::read_to_string(&path).unwrap();
    let (introduction, _) = page.split_once(MARK).unwrap();
    expect_file![path].assert_eq(&format!("{introduction}{MARK}{generated}"));
}

/// Plain text in one line of Markdown.
fn text(plain: &str) -> String {
    let line = plain.split_whitespace().collect::<Vec<_>>().join(" ");
    let escape = |text: String, special| text.replace(special, &format!("\\{special}"));
    ['\\', '|', '<', '*'].into_iter().fold(line, escape)
}

fn code(plain: &str) -> String {
    match plain {
        "" => String::new(),
        plain => format!("`{}`", plain.replace('|', "\\|")),
    }
}

fn server_flag(flag: &FlagDescription) -> String {
    let in_file = match flag.file_key.join(".") {
        key if key == flag.name => String::new(),
        key if key.is_empty() => " Not available in the configuration file.".to_owned(),
        key => format!(" In the configuration file: `{key}`."),
    };
    format!(
        "| `--{}` | {} | {}{in_file} |\n",
        flag.name,
        code(&flag.default),
        text(flag.help)
    )
}

fn flag_table(command: &Command) -> String {
    let row = |arg: &Arg| {
        let mut name = format!("--{}", arg.get_long().unwrap());
        if let Some(short) = arg.get_short() {
            name = format!("-{short}, {name}");
        }
        let mut about = arg.get_help().unwrap().to_string();
        if arg.get_action().takes_values() {
            name += &format!(" {}", arg.get_value_names().unwrap()[0]);
            let default = arg
                .get_default_values()
                .first()
                .filter(|value| !value.is_empty());
            about.extend(default.map(|value| format!(" (default {})", value.display())));
        }
        format!("| {} | {} |\n", code(&name), text(&about))
    };
    let rows: String = command
        .get_arguments()
        .filter(|arg| !arg.is_hide_set())
        .map(row)
        .collect();
    match rows.is_empty() {
        true => rows,
        false => format!("\n| Flag | Description |\n|---|---|\n{rows}"),
    }
}

/// A section for a command of ferroctl, and for each one below it.
fn command_sections(command: &Command, above: &[&str]) -> String {
    let path = [above, &[command.get_name()]].concat();
    let (level, about) = ("#".repeat(path.len() + 1), command.get_about().unwrap());
    let mut page = format!(
        "\n{level} {}\n\n{}.\n",
        path.join(" "),
        text(&about.to_string())
    );
    if !command.has_subcommands() {
        page += &format!(
            "\n```text\n{}\n```\n",
            command.get_overridden_usage().unwrap()
        );
    }
    page += &flag_table(command);
    page.extend(
        command
            .get_subcommands()
            .map(|below| command_sections(below, &path)),
    );
    page
}

/// Replaces the templates of Prometheus, such as `{{ $labels.job }}`, with names in italics.
fn with_placeholders(template: &str) -> String {
    let mut parts = template.split("{{");
    let mut line = text(parts.next().unwrap());
    for part in parts {
        let (inside, after) = part.split_once("}}").unwrap();
        let word = inside.trim_start_matches('-').split_whitespace().next();
        line += &match word.unwrap() {
            "if" | "end" => after.to_owned(),
            "else" => format!(" or {after}"),
            variable => {
                let name = variable.trim_start_matches("$labels.");
                format!(" *{}*{after}", name.trim_start_matches('$'))
            }
        };
    }
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn the_page_of_the_server_has_all_flags() {
    let mut page = String::new();
    for group in describe_flags().chunk_by(|one, next| one.group == next.group) {
        page += &format!(
            "\n## {}\n\n| Flag | Default | Description |\n|---|---|---|\n",
            group[0].group
        );
        page.extend(group.iter().map(server_flag));
    }
    page += "\n## Feature gates\n\n| Gate | Stage | Default | Description |\n|---|---|---|---|\n";
    for gate in Gate::ALL {
        let (stage, help) = (gate.stage().as_str().to_lowercase(), text(gate.help()));
        let default = FeatureGates::default().is_enabled(gate);
        page += &format!("| `{gate}` | {stage} | `{default}` | {help} |\n");
    }
    for proxy in commands::of_ferrod().get_subcommands() {
        let (name, about) = (proxy.get_name(), proxy.get_about().unwrap());
        page += &format!("\n## ferrod {name} start\n\n{about}. See [Proxies](proxies.md).\n");
        page += &flag_table(proxy.find_subcommand("start").unwrap());
    }
    compare("configuration.md", &page);
}

#[test]
fn the_page_of_the_client_has_all_commands() {
    let client = commands::of_ferroctl();
    let mut page = "\n| Command | Description |\n|---|---|\n".to_owned();
    for command in client.get_subcommands() {
        let (name, about) = (command.get_name(), command.get_about().unwrap());
        page += &format!("| [`{name}`](#{name}) | {} |\n", text(&about.to_string()));
    }
    page += &format!("\n## Global flags\n{}", flag_table(&client));
    page.extend(
        client
            .get_subcommands()
            .map(|command| command_sections(command, &[])),
    );
    compare("ferroctl.md", &page);
}

#[test]
fn the_page_of_the_alerts_has_all_rules() {
    let documents =
        Yaml::load_from_str(include_str!("../../../deploy/prometheus/alerts.yaml")).unwrap();
    let groups = documents[0]["groups"].as_sequence().unwrap();
    let mut page =
        "\n| Alert | Severity | Condition | For | Meaning |\n|---|---|---|---|---|\n".to_owned();
    for rule in groups
        .iter()
        .flat_map(|group| group["rules"].as_sequence().unwrap())
    {
        let word = |node: &Yaml<'_>| {
            node.as_str()
                .unwrap()
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
        };
        page += &format!(
            "| {} | {} | {} | {} | {}. {} |\n",
            word(&rule["alert"]),
            word(&rule["labels"]["severity"]),
            code(&word(&rule["expr"])),
            rule.as_mapping_get("for").map(word).unwrap_or_default(),
            with_placeholders(&word(&rule["annotations"]["summary"])),
            text(&word(&rule["annotations"]["description"])),
        );
    }
    compare("alerts.md", &page);
}

#[test]
fn the_page_of_the_metrics_has_all_metrics() {
    let (mut rest, mut page) = (describe_metrics(), String::new());
    let zeros = rest.extract_if(.., |metric| metric.help.starts_with("Always zero"));
    let zeros: Vec<String> = zeros
        .map(|metric| format!("- `{}`\n", metric.name))
        .collect();
    for (title, prefix) in [
        ("Only in ferrod", "ferrod_"),
        ("As in etcd", "etcd_"),
        ("gRPC and the process", ""),
    ] {
        page += &format!(
            "\n## {title}\n\n| Metric | Type | Labels | Description |\n|---|---|---|---|\n"
        );
        for metric in rest.extract_if(.., |metric| metric.name.starts_with(prefix)) {
            let labels: Vec<String> = metric.labels.iter().map(|label| code(label)).collect();
            page += &format!(
                "| `{}` | {} | {} | {} |\n",
                metric.name,
                metric.kind,
                labels.join(", "),
                text(&metric.help)
            );
        }
    }
    page += "\n## Always zero\n\nThese exist only because tools for etcd expect them.\n\n";
    compare("metrics.md", &(page + &zeros.concat()));
}
