//! What the history of the repository knows about releases: their source, and their records in
//! `tests/released`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::not_run::NotRun;
use crate::shell;

/// The releases that have stored data, the oldest first: the name of each as a tool, and its commit.
pub(crate) const RELEASES: [(&str, &str); 3] = [
    ("ferrod-beta", "3d8b71d2"),
    ("ferrod-0.1.0", "868b87c5"),
    ("ferrod-0.1.1", "a76fa7b2"),
];

/// The fixtures, which never change, and the list, which only grows.
const RECORDS: &str = "tests/released";
const LIST: &str = "tests/released/interface.txt";

/// Writes the files of `commit` to `folder`, in place of what it had.
///
/// # Errors
/// [`NotRun`] if the history lacks the commit, as in a shallow clone or a source archive.
pub(crate) fn unpack(root: &Path, commit: &str, folder: &Path) -> Result<()> {
    let missing = format!("the history of this copy lacks commit {commit}");
    git(root, &["cat-file", "-e", &format!("{commit}^{{commit}}")]).context(NotRun(missing))?;
    let mut archive = Command::new("git");
    let archive = archive
        .current_dir(root)
        .args(["archive", commit])
        .output()?;
    ensure!(archive.status.success(), "git cannot pack {commit}");
    let mut files = tar::Archive::new(&archive.stdout[..]);
    // With their old times, cargo would take them for those of the release that it has built last.
    files.set_preserve_mtime(false);
    Ok(files.unpack(shell::empty_folder(folder.to_owned())?)?)
}

/// `cargo xtask records`. Without this check, a test of the promises could be passed by editing
/// its record.
///
/// # Errors
/// If a record was changed; [`NotRun`] outside of a repository.
pub(crate) fn check_records(root: &Path) -> Result<()> {
    let lost = lost_records(root)?;
    ensure!(lost.is_empty(), "{}", lost.join("\n"));
    println!("{RECORDS} has all that a commit in this history has recorded");
    Ok(())
}

/// The fixtures and lines that a commit has recorded, and that are changed or gone.
fn lost_records(root: &Path) -> Result<Vec<String>> {
    git(root, &["rev-parse", "HEAD"]).context(NotRun::because("this copy has no history"))?;
    let log = |args: &[&str]| {
        git(
            root,
            &[&["log", "--format=", "--no-renames"], args].concat(),
        )
    };
    let mut lost = Vec::new();
    for added in log(&["--raw", "--no-abbrev", "--diff-filter=A", "--", RECORDS])?.lines() {
        // Two modes, two hashes, the kind of change, and the path.
        let fields: Vec<&str> = added.split_whitespace().collect();
        if let [_, _, _, hash, _, path] = fields[..]
            && path != LIST
            && !git(root, &["hash-object", path]).is_ok_and(|now| now.trim() == hash)
        {
            lost.push(format!("{path} is changed or gone"));
        }
    }
    let list = std::fs::read_to_string(root.join(LIST)).unwrap_or_default();
    let list: BTreeSet<&str> = list.lines().collect();
    let changes = log(&["--patch", "--no-color", "--", LIST])?;
    let added = changes.lines().filter_map(|line| line.strip_prefix('+'));
    let gone = added.filter(|line| !line.starts_with("++") && !list.contains(line));
    lost.extend(gone.map(|line| format!("{LIST} has lost the line \"{line}\"")));
    Ok(lost)
}

pub(crate) fn git(root: &Path, args: &[&str]) -> Result<String> {
    shell::output(Command::new("git").current_dir(root).args(args))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIXTURE: &str = "tests/released/fixture";

    fn write(root: &Path, path: &str, text: &str) {
        std::fs::create_dir_all(root.join(RECORDS)).unwrap();
        std::fs::write(root.join(path), text).unwrap();
    }

    fn commit(root: &Path) {
        git(root, &["add", "."]).unwrap();
        let settings = ["user.name=test", "user.email=test", "commit.gpgsign=false"];
        let settings = settings.map(|setting| ["-c", setting]).concat();
        git(
            root,
            &[&settings[..], &["commit", "--no-verify", "--message=test"]].concat(),
        )
        .unwrap();
    }

    fn repository() -> tempfile::TempDir {
        let folder = tempfile::tempdir().unwrap();
        git(folder.path(), &["init"]).unwrap();
        write(folder.path(), FIXTURE, "rows");
        write(folder.path(), LIST, "a\nc\n");
        commit(folder.path());
        folder
    }

    #[test]
    fn records_may_only_grow() {
        let folder = repository();
        let root = folder.path();
        write(root, LIST, "a\nb\nc\n");
        commit(root);
        assert_eq!(lost_records(root).unwrap(), [""; 0]);
        write(root, LIST, "a\nc\n");
        write(root, FIXTURE, "other rows");
        commit(root);
        let expected = [
            format!("{FIXTURE} is changed or gone"),
            format!("{LIST} has lost the line \"b\""),
        ];
        assert_eq!(lost_records(root).unwrap(), expected);
    }

    #[test]
    fn only_a_commit_in_the_history_is_unpacked() {
        let folder = repository();
        let (root, source) = (folder.path(), folder.path().join("source"));
        assert!(
            unpack(root, "3d8b71d2", &source)
                .unwrap_err()
                .is::<NotRun>()
        );
        write(root, FIXTURE, "not committed");
        unpack(root, "HEAD", &source).unwrap();
        assert_eq!(std::fs::read(source.join(FIXTURE)).unwrap(), b"rows");
    }
}
