//! The JSON gateway of ferrod gives the same responses as that of etcd.
//!
//! `tests/scripts/gateway.txt` contains requests with the responses of a real etcd. With
//! `UPDATE_EXPECT=1`, the suite writes them.

mod examples;
mod hostile;
mod normal;
mod web_sockets;

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use ferrod_harness::pages;
use ferrod_harness::pages::Page;
use ferrod_harness::{Program, Setup, run_test};
use serde_json::Value;

pub use examples::examples;
pub use hostile::hostile_requests;
pub use web_sockets::web_sockets;

/// The requests and responses, in the workspace.
const SCRIPT: &str = "tests/scripts/gateway.txt";

/// Options of the suite.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Options {
    /// The server whose responses are recorded; the etcd of `cargo xtask install` if not given
    #[arg(long)]
    pub reference: Option<PathBuf>,
}

/// Compares etcd, and then ferrod, with the recorded responses.
///
/// # Errors
/// If a program is missing, or a response differs.
pub fn run(options: &Options) -> Result<()> {
    let reference = match &options.reference {
        Some(path) => path.clone(),
        None => ferrod_harness::binaries::etcd("etcd")?,
    };
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        let recorded = record(Program::new(reference))?;
        return Ok(std::fs::write(script_path(), recorded)?);
    }
    compare("etcd", Program::new(reference))?;
    let subject = Program::ferrod()?;
    compare("ferrod", subject)
}

/// Compares the responses of a server with the recorded ones.
///
/// # Errors
/// If one differs.
pub fn compare(name: &str, program: Program) -> Result<()> {
    let (mut same, mut different) = (0, 0);
    let script = read_script()?;
    for exchange in answered(program, &script)? {
        let Exchange {
            line,
            request,
            recorded,
            response,
            ..
        } = &exchange;
        if recorded == response {
            same += 1;
        } else {
            different += 1;
            let (wanted, got) = (recorded.join("\n         "), response.join("\n         "));
            println!("line {line}: {request}\n  wanted {wanted}\n     got {got}");
        }
    }
    println!("gateway of {name}: {same} responses as recorded");
    ensure!(
        different == 0,
        "{different} responses of {name} differ from scripts/gateway.txt"
    );
    Ok(())
}

/// The script with the responses of this server.
fn record(program: Program) -> Result<String> {
    let script = read_script()?;
    let mut exchanges = answered(program, &script)?.into_iter();
    let mut text = String::new();
    for line in script.lines().filter(|line| !line.starts_with('<')) {
        text += &format!("{line}\n");
        if line.starts_with('>') {
            let exchange = exchanges.next().context("each request has a response")?;
            for line in exchange.response {
                text += &format!("< {line}\n");
            }
        }
    }
    Ok(text)
}

fn script_path() -> PathBuf {
    ferrod_harness::binaries::workspace().join(SCRIPT)
}

fn read_script() -> Result<String> {
    std::fs::read_to_string(script_path()).context(SCRIPT)
}

/// A request with its responses.
#[derive(Debug, Default)]
struct Exchange<'s> {
    line: usize,
    /// The name of the field whose value is kept.
    kept: &'s str,
    request: &'s str,
    recorded: Vec<&'s str>,
    response: Vec<String>,
}

fn parse(script: &str) -> Result<Vec<Exchange<'_>>> {
    let mut exchanges: Vec<Exchange<'_>> = Vec::new();
    for (at, line) in script.lines().enumerate() {
        if let Some(request) = line.strip_prefix('>') {
            let (kept, request) = request.split_once(' ').context("a request has a method")?;
            exchanges.push(Exchange {
                line: at + 1,
                kept,
                request,
                ..Default::default()
            });
        } else if let Some(response) = line.strip_prefix("< ") {
            let exchange = exchanges.last_mut().context("a response has a request")?;
            exchange.recorded.push(response);
        }
    }
    Ok(exchanges)
}

/// Sends all requests of the script to a new member.
fn answered(program: Program, script: &str) -> Result<Vec<Exchange<'_>>> {
    run_test(async |folder| {
        let member = Setup::new(program, folder)?.start()?;
        let url = member.setup().endpoint();
        let mut exchanges = parse(script)?;
        let mut kept = BTreeMap::new();
        for exchange in &mut exchanges {
            let request = fill(exchange.request, &kept);
            let page = send(&url, &request).await;
            let page = page.with_context(|| format!("line {}", exchange.line))?;
            if !exchange.kept.is_empty() {
                let value = serde_json::from_slice(&page.body).unwrap_or_default();
                kept.insert(exchange.kept, field(&value, exchange.kept));
            }
            exchange.response = normal::response(&page);
        }
        Ok(exchanges)
    })
}

/// Replaces names by the values that were kept.
fn fill(request: &str, kept: &BTreeMap<&str, String>) -> String {
    let fill =
        |text: String, (name, value): (&&str, &String)| text.replace(&format!("<{name}>"), value);
    kept.iter().fold(request.to_owned(), fill)
}

/// The value at a path such as `member.ID`, as it is written within a JSON text.
fn field(value: &Value, path: &str) -> String {
    let found = path.split('.').fold(value, |value, name| &value[name]);
    match found {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Sends a request such as `POST /v3/kv/put [Name: value] {..}`.
async fn send(url: &str, request: &str) -> Result<Page> {
    let (method, rest) = request.split_once(' ').context("a request has a path")?;
    let (path, mut body) = rest.split_once(' ').unwrap_or((rest, ""));
    let mut headers = String::new();
    while let Some(rest) = body.strip_prefix('[').filter(|rest| !rest.starts_with(']')) {
        let (header, rest) = rest
            .split_once(']')
            .context("a header ends with a bracket")?;
        headers += &format!("{header}\r\n");
        body = rest.trim_start();
    }
    pages::ask_with(url, method, path, &headers, body.as_bytes()).await
}
