//! The named cases of a suite: which of them run, and what their ends mean for the suite.

use std::sync::Mutex;

use anyhow::{Result, ensure};

use crate::clock::now;
use crate::not_run::NotRun;

/// Runs cases, also on several threads, and prints a line for each.
#[derive(Debug, Default)]
#[must_use = "`finish` gives the result"]
pub struct Cases {
    only: Vec<String>,
    ended: Mutex<Vec<(String, Result<()>)>>,
}

impl Cases {
    /// Only the cases whose name contains one of these texts will run, or all if there is none.
    pub fn only(texts: &[String]) -> Cases {
        let (only, ended) = (texts.to_vec(), Mutex::default());
        Cases { only, ended }
    }

    /// Runs a case if it is chosen.
    pub fn run(&self, name: &str, case: impl FnOnce() -> Result<()>) {
        if !self.only.is_empty() && !self.only.iter().any(|text| name.contains(text)) {
            return;
        }
        let (began, result) = (now(), case());
        match &result {
            Ok(()) => println!("{name}: ok, {} s", (now() - began).as_secs()),
            Err(error) if error.is::<NotRun>() => println!("{name}: {error:#}"),
            Err(error) => println!("{name}: FAILED: {error:#}"),
        }
        let mut ended = self.ended.lock().expect("no case holds the lock");
        ended.push((name.to_owned(), result));
    }

    /// # Errors
    /// If a case has failed, there was none, or a text has chosen none. Otherwise [`NotRun`] unless
    /// all have passed.
    pub fn finish(self) -> Result<()> {
        let ended = self.ended.into_inner()?;
        let (mut failed, mut not_run) = (Vec::new(), Vec::new());
        for (name, result) in &ended {
            match result {
                Ok(()) => {}
                Err(error) if error.is::<NotRun>() => not_run.push(name.as_str()),
                Err(_) => failed.push(name.as_str()),
            }
        }
        let passed = ended.len() - failed.len() - not_run.len();
        println!("{passed} passed, {} failed", failed.len());
        ensure!(failed.is_empty(), "failed: {}", failed.join("; "));
        for text in &self.only {
            let is_found = ended.iter().any(|(name, _)| name.contains(text));
            ensure!(is_found, "no case has {text:?} in its name");
        }
        ensure!(!ended.is_empty(), "there was no case to run");
        ensure!(not_run.is_empty(), NotRun(not_run.join("; ")));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suite_passes_only_if_all_that_was_asked_for_has_passed() {
        let is_skipped = |only: &str| {
            let cases = Cases::only(&Vec::from_iter(only.split(',').map(String::from)));
            cases.run("good", || Ok(()));
            cases.run("skip", || Err(NotRun::because("no disk").into()));
            cases.run("bad", || anyhow::bail!("lost"));
            cases.finish().map_err(|error| error.is::<NotRun>())
        };
        assert_eq!(is_skipped("good"), Ok(()));
        assert_eq!(is_skipped("good,skip"), Err(true));
        assert_eq!(is_skipped("skip,bad"), Err(false));
        assert_eq!(is_skipped("good,misspelt"), Err(false));
        assert!(Cases::default().finish().is_err());
    }
}
