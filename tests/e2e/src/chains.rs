//! Random chains of certificates, judged by ferrod and by Go's `crypto/x509` as etcd calls it.
//!
//! ferrod must admit none that Go refuses, and find the same common name in those that both admit.
//! It may refuse more only for the reasons in `differences.rs`, which `docs/tls.md` lists. A seed
//! decides all about a chain but the random part of its signatures.
//!
//! covers: S-14

mod differences;
mod draft;
mod generate;
mod keys;
mod names;
mod oddities;

use std::collections::BTreeMap;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use clap::Args;
use ferrod_harness::go;
use ferrod_tls::sets::{Presentation, pem};
use serde::Deserialize;
use serde_json::json;

use differences::Difference;
use generate::Case;

/// Of more failures, only the number is printed.
const SHOWN_FAILURES: usize = 20;

/// Options of the suite.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// How many chains, each with a seed of its own
    #[arg(long, default_value_t = 4000, value_parser = clap::value_parser!(u64).range(1..))]
    pub chains: u64,
    /// The first seed. With `--chains=1`, the certificates are printed
    #[arg(long, default_value_t = 0)]
    pub seed: u64,
}

#[derive(Deserialize)]
struct GoVerdict {
    name: String,
    refusal: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    BothAdmit,
    BothRefuse,
    OnlyFerrodRefuses(Difference),
}

/// Makes the chains and compares the verdicts.
///
/// # Errors
/// If they differ in a way that is not listed.
pub fn run(options: &Options) -> Result<()> {
    differences::check_docs()?;
    let folder = tempfile::tempdir()?;
    let keys = keys::Keys::new()?;
    let seeds = options.seed..options.seed.saturating_add(options.chains);
    let cases = seeds.clone().map(|seed| generate::case(seed, &keys));
    let cases = cases.collect::<Result<Vec<_>>>()?;
    if let [case] = &cases[..] {
        print(&case.presentation);
    }
    let verdicts = ask_go(&cases, folder.path())?;
    let (mut counts, mut failures) = (BTreeMap::<Outcome, u64>::new(), Vec::new());
    for ((seed, case), verdict) in seeds.zip(&cases).zip(verdicts) {
        match compare(case, verdict) {
            Ok(outcome) => *counts.entry(outcome).or_default() += 1,
            Err(failure) => failures.push(format!("--chains=1 --seed={seed}: {failure}")),
        }
    }
    for (outcome, count) in &counts {
        println!("{count:>6} {outcome:?}");
    }
    let shown = failures[..failures.len().min(SHOWN_FAILURES)].join("\n");
    ensure!(
        failures.is_empty(),
        "{} chains fail:\n{shown}",
        failures.len()
    );
    // A generator whose chains are nearly all good, or all bad, would show little.
    for outcome in [Outcome::BothAdmit, Outcome::BothRefuse] {
        let is_common = counts
            .get(&outcome)
            .is_some_and(|count| count * 5 >= options.chains);
        ensure!(is_common || options.chains < 1000, "{outcome:?} is rare");
    }
    Ok(())
}

fn compare(case: &Case, go: GoVerdict) -> Result<Outcome, String> {
    match (case.presentation.verdict(), go.refusal) {
        (Ok(name), None) if name == go.name => Ok(Outcome::BothAdmit),
        (Ok(name), None) => Err(format!("ferrod finds the user {name:?}, Go {:?}", go.name)),
        (Ok(_), Some(refusal)) => Err(format!("ferrod ADMITS what Go refuses: {refusal}")),
        (Err(_), Some(_)) => Ok(Outcome::BothRefuse),
        (Err(reason), None) => {
            let listed = case
                .differences
                .iter()
                .find(|known| known.explains(&reason));
            let outcome = listed.map(|known| Outcome::OnlyFerrodRefuses(*known));
            outcome.ok_or_else(|| {
                format!("only ferrod refuses, with {:?}: {reason}", case.differences)
            })
        }
    }
}

fn ask_go(cases: &[Case], folder: &Path) -> Result<Vec<GoVerdict>> {
    let path = folder.join("chains.json");
    let mut file = BufWriter::new(std::fs::File::create(&path)?);
    let encode = |list: &[Vec<u8>]| {
        list.iter()
            .map(|der| BASE64_STANDARD.encode(der))
            .collect::<Vec<_>>()
    };
    for Case { presentation, .. } in cases {
        let line = json!({
            "Trusted": encode(&presentation.trusted),
            "Shown": encode(&presentation.shown),
            "Server": presentation.server,
            "CommonNames": presentation.allowed.common_names,
            "Hosts": presentation.allowed.hosts,
            "Now": presentation.now,
        });
        writeln!(file, "{line}")?;
    }
    file.flush()?;
    let lines = go::output(Command::new(go::build(folder)?).arg("chains").arg(path))?;
    let verdicts = lines.lines().map(serde_json::from_str);
    let verdicts = verdicts.collect::<Result<Vec<_>, _>>()?;
    ensure!(verdicts.len() == cases.len(), "Go has left out chains");
    Ok(verdicts)
}

fn print(presentation: &Presentation) {
    println!(
        "server {:?}, {:?}",
        presentation.server, presentation.allowed
    );
    for (title, list) in [
        ("trusted", &presentation.trusted),
        ("shown", &presentation.shown),
    ] {
        for der in list {
            print!("{title}\n{}", pem("CERTIFICATE", der));
        }
    }
}
