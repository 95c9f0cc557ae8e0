//! Runs the examples in `docs/http.md`.

use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::normal;

/// The address in the examples.
const ADDRESS: &str = "localhost:2379";

/// A command of the page, and what it prints.
#[derive(Debug, Default, PartialEq, Eq)]
struct Example {
    command: String,
    output: Vec<String>,
}

/// Runs the examples on the new member at `url`, and compares what they print with the page.
///
/// # Errors
/// If an example prints something else.
pub fn examples(url: &str) -> Result<()> {
    let path = ferrod_harness::binaries::workspace().join("docs/http.md");
    let page = std::fs::read_to_string(&path).with_context(|| path.display().to_string())?;
    let all = parse(&page);
    for Example { command, output } in &all {
        let shell = Command::new("sh")
            .arg("-c")
            .arg(command.replace(ADDRESS, url))
            .output()?;
        let printed = String::from_utf8_lossy(&shell.stdout);
        let lines = |lines: &mut dyn Iterator<Item = &str>| lines.map(normal::line).collect();
        let wanted: Vec<String> = lines(&mut output.iter().map(String::as_str));
        let got: Vec<String> = lines(&mut printed.lines());
        ensure!(wanted == got, "{command}\nwanted {wanted:#?}\ngot {got:#?}");
    }
    println!("curl: {} examples", all.len());
    ensure!(all.len() >= 10, "{} has too few examples", path.display());
    Ok(())
}

/// Finds the commands, which begin with `$ ` in a block of the type `console`. A command with an
/// open quote continues on the next line.
fn parse(page: &str) -> Vec<Example> {
    let mut examples: Vec<Example> = Vec::new();
    let mut in_block = false;
    for line in page.lines() {
        if line.starts_with("```") {
            in_block = line == "```console";
            continue;
        }
        if !in_block {
            continue;
        }
        if let Some(command) = line.strip_prefix("$ ") {
            examples.push(Example {
                command: command.to_owned(),
                output: Vec::new(),
            });
        } else if let Some(last) = examples.last_mut() {
            if last.command.matches('\'').count() % 2 == 1 {
                last.command += &format!("\n{line}");
            } else {
                last.output.push(line.to_owned());
            }
        }
    }
    examples
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_may_have_several_lines() {
        let page =
            "text\n```sh\n$ no\n```\n```console\n$ curl -d '{\n}'\n{}\n[]\n$ date\n```\nend\n";
        let example = |command: &str, output: &[&str]| Example {
            command: command.to_owned(),
            output: output.iter().map(|&line| line.to_owned()).collect(),
        };
        let wanted = [
            example("curl -d '{\n}'", &["{}", "[]"]),
            example("date", &[]),
        ];
        assert_eq!(parse(page), wanted);
    }
}
