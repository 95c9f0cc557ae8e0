//! Requests to the v2 API, with the responses that etcd 3.4 has given.
//!
//! `tests/scripts/directories.txt` has them. Where ferrod's response differs, a second line shows
//! it. `docs/directories.md` explains these differences. Indexes are counted from the last line
//! `base`, because the servers begin with different ones.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::{Setup, block_on, run_test};
use serde_json::Value;

/// Options of the suite.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// URL of a fresh etcd 3.4 that was started with --enable-v2
    #[arg(long)]
    pub record: String,
}

/// Records the responses of an etcd. `UPDATE_EXPECT=1 cargo test -p ferrod-tests v2_api` then adds
/// those of ferrod.
///
/// # Errors
/// If it does not answer.
pub fn run(options: &Options) -> Result<()> {
    let script = std::fs::read_to_string(script_path())?;
    let answers = block_on(answers(&options.record, &script))?;
    let written = write(&script, |at, _| (answers[at].clone(), None));
    Ok(std::fs::write(script_path(), written)?)
}

/// Compares ferrod with the recorded responses.
///
/// # Errors
/// If a response is another than expected.
pub fn as_recorded(ferrod: &Path) -> Result<()> {
    let script = std::fs::read_to_string(script_path())?;
    let answers = run_test(async |folder| {
        let member = Setup::new(ferrod, folder)?.start()?;
        let answers = answers(&member.setup().endpoint(), &script).await?;
        tokio::task::spawn_blocking(|| member.stop()).await??;
        Ok(answers)
    })?;
    let written = write(&script, |at, recorded| {
        let differs = answers[at] != recorded;
        (recorded.to_owned(), differs.then(|| answers[at].clone()))
    });
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        return Ok(std::fs::write(script_path(), written)?);
    }
    let different = script.lines().zip(written.lines()).find(|(a, b)| a != b);
    ensure!(
        script == written,
        "{different:?}: UPDATE_EXPECT=1 shows the difference in git"
    );
    Ok(())
}

fn script_path() -> PathBuf {
    ferrod_harness::binaries::workspace().join("tests/scripts/directories.txt")
}

/// Whether a line is a request, and not a comment or a response.
fn is_request(line: &str) -> bool {
    line.contains(" /v2/") && !line.starts_with(['#', ' '])
}

/// Writes the script with the responses of etcd, and those of ferrod that differ. `responses` gets
/// the number of each request, and the recorded response.
fn write(script: &str, responses: impl Fn(usize, &str) -> (String, Option<String>)) -> String {
    let mut out = String::new();
    let mut lines = script.lines().peekable();
    let mut requests = 0;
    while let Some(line) = lines.next() {
        out += line;
        out.push('\n');
        if !is_request(line) {
            continue;
        }
        let mut recorded = "";
        while let Some(response) = lines.next_if(|line| line.starts_with("  ")) {
            recorded = response.strip_prefix("  etcd   ").unwrap_or(recorded);
        }
        let (etcd, ferrod) = responses(requests, recorded);
        out += &format!("  etcd   {etcd}\n");
        if let Some(ferrod) = ferrod {
            out += &format!("  ferrod {ferrod}\n");
        }
        requests += 1;
    }
    out
}

/// Sends all requests, and returns the responses.
async fn answers(url: &str, script: &str) -> Result<Vec<String>> {
    let mut answers = Vec::new();
    let mut base = 0;
    for line in script.lines() {
        if line == "base" {
            base = index(&pages::get(url, "/v2/keys").await?)?;
        }
        if is_request(line) {
            let sent = send(url, line, base).await;
            answers.push(sent.with_context(|| line.to_owned())?);
        }
    }
    Ok(answers)
}

async fn send(url: &str, line: &str, base: i64) -> Result<String> {
    let (method, rest) = line.split_once(' ').context("a method and a path")?;
    let (path, form) = rest.split_once(' ').unwrap_or((rest, ""));
    let path = match path.split_once("Index=+") {
        Some((path, number)) => format!("{path}Index={}", base + number.parse::<i64>()?),
        None => path.to_owned(),
    };
    let form_type = "content-type: application/x-www-form-urlencoded\r\n";
    let page = pages::ask_with(url, method, &path, form_type, form.as_bytes()).await?;
    let index = match index(&page)? {
        0 => 0,
        index => index - base,
    };
    let body = match serde_json::from_slice::<Value>(&page.body) {
        Ok(mut body) => {
            count_from(base, &mut body);
            body.to_string()
        }
        Err(_) => page.text().trim_end().to_owned(),
    };
    Ok(format!("{} +{index} {body}", page.status))
}

/// The header with the index; 0 if there is none.
fn index(page: &pages::Page) -> Result<i64> {
    let mut lines = page.head.lines();
    let index = lines.find_map(|line| line.strip_prefix("x-etcd-index: "));
    Ok(index.map_or(Ok(0), str::parse)?)
}

/// Makes indexes relative, sorts the nodes of each directory, and removes times.
fn count_from(base: i64, value: &mut Value) {
    let Value::Object(fields) = value else { return };
    for (name, value) in fields {
        match (name.as_str(), &mut *value) {
            ("modifiedIndex" | "createdIndex" | "index", value) => {
                let index = value.as_i64().unwrap_or(0);
                *value = if index == 0 { 0 } else { index - base }.into();
            }
            ("expiration", value) => *value = "a time".into(),
            // The test may take a few seconds.
            ("ttl", value) => *value = (value.as_u64().unwrap_or(0).div_ceil(10) * 10).into(),
            ("key", Value::String(key)) => {
                let number = key.rsplit('/').next().unwrap_or("");
                if number.len() == 20
                    && let Ok(index) = number.parse::<i64>()
                {
                    let directory = &key[..key.len() - number.len()];
                    *key = format!("{directory}+{}", index - base);
                }
            }
            ("nodes", Value::Array(nodes)) => {
                nodes.iter_mut().for_each(|node| count_from(base, node));
                nodes.sort_by_key(|node| node["key"].as_str().map(str::to_owned));
            }
            (_, value) => count_from(base, value),
        }
    }
}
