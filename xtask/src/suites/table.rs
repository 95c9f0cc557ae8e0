//! Reads `xtask/suites.txt`, which explains its columns, and chooses the suites of a run.

use anyhow::{Context, Result, bail, ensure};

const TABLE: &str = include_str!("../../suites.txt");

/// The row that compiles the tests, and the one that builds the packaged programs.
const COMPILE: &str = "compile";
pub(super) const PROGRAMS: &str = "programs";

/// What the name of a suite that installs a tool begins with.
const INSTALL: &str = "install-";

/// One of the last three columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Size {
    Ci,
    Release,
    Nightly,
}

/// How a suite uses the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Load {
    Waits,
    Works,
    Computes,
    Timed,
    Installs,
}

/// A row at one size.
#[derive(Debug, Clone)]
pub(super) struct Suite {
    pub(super) name: String,
    pub(super) load: Load,
    pub(super) limit_minutes: u64,
    /// Suites that must have passed.
    pub(super) needs: Vec<String>,
    pub(super) command: String,
}

impl Suite {
    /// Whether it only leaves files for others. These may be gone later, so each run repeats it.
    pub(super) fn prepares(&self) -> bool {
        self.name == COMPILE || self.load == Load::Installs
    }

    fn install(tool: &str) -> Suite {
        Suite {
            name: format!("{INSTALL}{tool}"),
            load: Load::Installs,
            limit_minutes: 90,
            needs: Vec::new(),
            command: format!("xtask install {tool}"),
        }
    }
}

/// All suites of this size, each after those that it needs.
pub(super) fn suites(size: Size) -> Result<Vec<Suite>> {
    parse(TABLE, size)
}

pub(super) fn parse(table: &str, size: Size) -> Result<Vec<Suite>> {
    let mut suites: Vec<Suite> = Vec::new();
    let rows = table.lines().filter(|line| !line.is_empty());
    for row in rows.filter(|line| !line.starts_with('#')).flat_map(expand) {
        let Some(mut suite) = parse_row(&row, size).context(row)? else {
            continue;
        };
        for need in &mut suite.needs {
            if ![COMPILE, PROGRAMS].contains(&need.as_str()) {
                let install = Suite::install(need);
                need.clone_from(&install.name);
                if suites.iter().all(|other| other.name != *need) {
                    suites.push(install);
                }
            }
        }
        let is_new = suites.iter().all(|other| other.name != suite.name);
        ensure!(is_new, "two suites are called {}", suite.name);
        suites.push(suite);
    }
    Ok(suites)
}

/// The rows for which one with `{a,b}` in its name stands.
fn expand(row: &str) -> Vec<String> {
    let split = row.split_once('{');
    let split = split.and_then(|(before, rest)| Some((before, rest.split_once('}')?)));
    let Some((before, (values, after))) = split else {
        return vec![row.to_owned()];
    };
    let row_of = |value| format!("{before}{value}{}", after.replace("{}", value));
    values.split(',').map(row_of).collect()
}

fn parse_row(row: &str, size: Size) -> Result<Option<Suite>> {
    let columns: Vec<&str> = row.split('|').map(str::trim).collect();
    let [name, load, limit, needs, command, ci, release, nightly] = columns[..] else {
        bail!("a row has eight columns");
    };
    let rest = [ci, release, nightly][size as usize];
    let mut needs: Vec<&str> = needs.split_whitespace().collect();
    needs.retain(|need| size != Size::Ci || !need.starts_with("ferrod-"));
    if command.starts_with("e2e ") || command.starts_with("members ") {
        needs.extend([COMPILE, PROGRAMS]);
    }
    let suite = Suite {
        name: name.to_owned(),
        load: match load {
            "waits" => Load::Waits,
            "works" => Load::Works,
            "computes" => Load::Computes,
            "timed" => Load::Timed,
            other => bail!("{other} is no load"),
        },
        limit_minutes: limit.parse()?,
        needs: needs.into_iter().map(str::to_owned).collect(),
        command: format!("{command} {rest}").trim().to_owned(),
    };
    Ok((rest != "-").then_some(suite))
}

/// The suites with these names, or all if there are none. `sim*` stands for those that begin so.
pub(super) fn named(suites: &[Suite], names: &[String]) -> Result<Vec<Suite>> {
    let has = |suite: &Suite, name: &str| match name.strip_suffix('*') {
        Some(beginning) => suite.name.starts_with(beginning),
        None => suite.name == name,
    };
    for name in names {
        let exists = suites.iter().any(|suite| has(suite, name));
        ensure!(exists, "this run has no suite {name}; --list shows them");
    }
    let is_chosen = |suite: &&Suite| match names {
        [] => !suite.prepares(),
        names => names.iter().any(|name| has(suite, name)),
    };
    Ok(suites.iter().filter(is_chosen).cloned().collect())
}

/// The tools of the first suite of the release check whose arguments begin with most of these words.
pub(crate) fn tools_for(words: &[String]) -> Result<Vec<String>> {
    let shared = |suite: &Suite| {
        let pairs = suite.command.split(' ').skip(1).zip(words);
        pairs.take_while(|(ours, given)| ours == given).count()
    };
    let closest = suites(Size::Release)?.into_iter().rev().max_by_key(shared);
    let needs = closest.filter(|suite| shared(suite) > 0).map(|it| it.needs);
    let tools = needs.iter().flatten();
    Ok(tools
        .filter_map(|need| need.strip_prefix(INSTALL).map(str::to_owned))
        .collect())
}
