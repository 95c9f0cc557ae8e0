//! The first stage of the Dockerfile, which builds the programs.

use anyhow::{Context, Result, bail, ensure};

/// What the stage begins with, does and leaves.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Stage {
    /// The release of Debian below Rust's image, such as `bookworm`.
    pub(super) release: String,
    pub(super) steps: Vec<Step>,
    /// The paths that the last stage copies. The first one becomes the root of the image.
    pub(super) results: Vec<String>,
}

/// An instruction.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Run(String),
    WorkingDir(String),
    CopyContext,
}

impl Stage {
    /// Refuses each instruction that would not be executed as a container engine does it.
    pub(super) fn read(dockerfile: &str) -> Result<Stage> {
        let joined = dockerfile.replace("\\\n", "");
        let mut lines = joined
            .lines()
            .filter(|l| !l.is_empty() && !l.starts_with('#'));
        let from = lines.next().unwrap_or_default();
        let release = from.strip_prefix("FROM rust:1-slim-");
        let release = release.and_then(|rest| rest.strip_suffix(" AS build"));
        let release = release.with_context(|| format!("{from}: not Rust's slim Debian image"))?;
        let mut steps = Vec::new();
        for line in lines.by_ref().take_while(|line| !line.starts_with("FROM ")) {
            steps.push(match line.split_once(' ') {
                Some(("RUN", command)) => Step::Run(command.to_owned()),
                Some(("WORKDIR", path)) if path.starts_with('/') => Step::WorkingDir(path.into()),
                Some(("COPY", ". .")) => Step::CopyContext,
                _ => bail!("{line}: not supported"),
            });
        }
        let copies = lines.filter_map(|line| line.strip_prefix("COPY --from=build "));
        let results = copies.filter_map(|copy| copy.split(' ').find(|w| !w.starts_with("--")));
        let results: Vec<String> = results.map(str::to_owned).collect();
        ensure!(!results.is_empty(), "the last stage copies nothing");
        Ok(Stage {
            release: release.to_owned(),
            steps,
            results,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The protoc that raft-proto brings needs glibc, and the image has no libraries.
    #[test]
    fn the_programs_are_built_on_debian_for_musl() {
        let stage = Stage::read(include_str!("../../../deploy/Dockerfile")).unwrap();
        let builds = |step: &Step| matches!(step, Step::Run(line) if line.contains("-linux-musl") && line.contains("--target"));
        assert!(stage.steps.iter().any(builds));
        assert_eq!(stage.results, ["/image", "/data"]);
    }

    #[test]
    fn each_instruction_is_a_step_or_refused() {
        let file = "# Text.\nFROM rust:1-slim-x AS build\nWORKDIR /a\nCOPY . .\nRUN b \\\n && c\n\n\
                    FROM scratch\nCOPY --from=build --chown=1:1 /d /\n";
        let steps = [
            Step::WorkingDir("/a".into()),
            Step::CopyContext,
            Step::Run("b  && c".into()),
        ];
        assert_eq!(Stage::read(file).unwrap().steps, steps);
        assert!(Stage::read(&file.replace("slim-x", "alpine")).is_err());
        assert!(Stage::read(&file.replace("COPY . .", "ENV A=b")).is_err());
    }
}
