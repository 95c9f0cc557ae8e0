//! Writes to the API, and watches that must show each of them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;

use anyhow::{Context, Result, anyhow, bail, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::clock::{now, poll};
use serde_json::Value;

use super::control_plane::Kubectl;
use crate::daemon::Daemon;

/// Changes one object again and again in the background.
pub(crate) struct Changes {
    is_over: Arc<AtomicBool>,
    acknowledged: Arc<AtomicUsize>,
    thread: JoinHandle<Result<Vec<u64>>>,
}

impl Changes {
    /// Starts to change `object`, which is given by its kind, its name and the flag with its
    /// namespace. `patch` makes each change from its number.
    pub(crate) fn start(
        kubectl: &Kubectl,
        object: [&'static str; 3],
        patch: fn(usize) -> String,
    ) -> Changes {
        let is_over = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::new(AtomicUsize::new(0));
        let (kubectl, over, count) = (kubectl.clone(), is_over.clone(), acknowledged.clone());
        let thread = std::thread::spawn(move || {
            let mut versions = Vec::new();
            while !over.load(Ordering::Relaxed) {
                versions.push(change(&kubectl, object, &patch(versions.len() + 1))?);
                count.store(versions.len(), Ordering::Relaxed);
            }
            Ok(versions)
        });
        Changes {
            is_over,
            acknowledged,
            thread,
        }
    }

    /// Waits until `more` changes have been acknowledged from now on.
    pub(crate) async fn progress(&self, more: usize) -> Result<()> {
        let goal = self.acknowledged.load(Ordering::Relaxed) + more;
        let reached = poll(PATIENCE, async || {
            (self.acknowledged.load(Ordering::Relaxed) >= goal).then_some(())
        });
        reached.await.context("the changes do not go on")
    }

    /// Ends the changes, and returns the resource version of each.
    pub(crate) fn finish(self) -> Result<Vec<u64>> {
        self.is_over.store(true, Ordering::Relaxed);
        let ended = self.thread.join();
        ended.map_err(|_| anyhow!("the thread has panicked"))?
    }
}

/// Repeats a change until it is acknowledged, and returns the resource version. While no member
/// leads, the API server refuses changes.
fn change(kubectl: &Kubectl, [kind, name, namespace]: [&str; 3], patch: &str) -> Result<u64> {
    let words = [
        "patch",
        kind,
        name,
        namespace,
        "--type=merge",
        "--patch",
        patch,
        "--output=jsonpath={.metadata.resourceVersion}",
    ];
    let deadline = now() + PATIENCE;
    loop {
        match kubectl.run(&words) {
            Ok(version) => return Ok(version.parse()?),
            Err(error) if now() > deadline => return Err(error),
            Err(error) => eprintln!("repeated: {error:#}"),
        }
    }
}

/// The objects of one kind, and a watch that has followed them since they were listed.
pub(crate) struct Watch {
    path: String,
    listed: Versions,
    stream: Daemon,
}

/// The resource version of each object.
type Versions = BTreeMap<String, u64>;

impl Watch {
    /// Lists the objects at a path of the API, and starts to watch them.
    pub(crate) fn start(kubectl: &Kubectl, path: &str, folder: &Path) -> Result<Watch> {
        let list = kubectl.get(path)?;
        let revision = version(&list)?;
        let url = format!("{path}?watch=1&timeoutSeconds=3600&resourceVersion={revision}");
        let name = path.replace('/', "-");
        let mut command = kubectl.command(&["get", "--raw", &url]);
        Ok(Watch {
            path: path.to_owned(),
            listed: versions(&list)?,
            stream: Daemon::start(&name, &mut command, folder)?,
        })
    }

    /// Waits until the changes lead from the old list to the present one, and checks that those
    /// with the resource versions `written` are among them. Returns their number.
    pub(crate) async fn check(&self, kubectl: &Kubectl, written: &[u64]) -> Result<usize> {
        let complete = poll(PATIENCE, async || {
            let (objects, seen) = self.follow().ok()?;
            let present = versions(&kubectl.get(&self.path).ok()?).ok()?;
            (objects == present).then_some(seen)
        });
        let Some(seen) = complete.await else {
            let (objects, _) = self.follow()?;
            let present = versions(&kubectl.get(&self.path)?)?;
            bail!("a watch shows {objects:?}, and there are {present:?}");
        };
        let missed: Vec<_> = { written.iter() }
            .filter(|version| !seen.contains(version))
            .collect();
        ensure!(missed.is_empty(), "the watch missed {missed:?}");
        Ok(seen.len())
    }

    /// The objects after all changes so far, and the resource versions of these changes.
    fn follow(&self) -> Result<(Versions, BTreeSet<u64>)> {
        let (mut objects, mut seen) = (self.listed.clone(), BTreeSet::new());
        let log = self.stream.log();
        // The last line may not be complete yet.
        for line in log
            .split_inclusive('\n')
            .filter(|line| line.ends_with('\n'))
        {
            let change: Value = serde_json::from_str(line).with_context(|| line.to_owned())?;
            let (name, version) = (name(&change["object"])?, version(&change["object"])?);
            ensure!(
                seen.last().is_none_or(|last| *last < version),
                "{version} came late"
            );
            seen.insert(version);
            let before = match change["type"].as_str() {
                Some("ADDED" | "MODIFIED") => objects.insert(name.clone(), version),
                Some("DELETED") => objects.remove(&name),
                _ => bail!("the watch has ended: {line}"),
            };
            ensure!(
                before.is_none() == (change["type"] == "ADDED"),
                "a change of {name} was missed before {line}"
            );
        }
        Ok((objects, seen))
    }
}

fn versions(list: &Value) -> Result<Versions> {
    let items = list["items"].as_array().context("a list has items")?;
    let named = items.iter().map(|item| Ok((name(item)?, version(item)?)));
    named.collect()
}

fn name(object: &Value) -> Result<String> {
    let name = object["metadata"]["name"].as_str();
    Ok(name.context("an object has a name")?.to_owned())
}

fn version(object: &Value) -> Result<u64> {
    let version = object["metadata"]["resourceVersion"].as_str();
    Ok(version.context("an object has a version")?.parse()?)
}
