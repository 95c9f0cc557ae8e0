//! The control plane of Kubernetes as kubeadm configures it, with simulated nodes.
//!
//! kubeadm writes manifests of static pods. The test plays the kubelet's part, and runs their
//! commands without containers.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ferrod_harness::PATIENCE;
use ferrod_harness::binaries;
use ferrod_harness::binaries::workspace;
use ferrod_harness::clock::poll;
use ferrod_harness::pages;
use serde_json::Value;

use super::machine::{CONFIGURATION, Machine};
use crate::daemon::Daemon;

/// What `kubeadm init` does, as far as it needs no kubelet.
const INIT: &str = "kubeadm config validate --config kubeadm.yaml
kubeadm init phase certs all --config kubeadm.yaml
kubeadm init phase kubeconfig all --config kubeadm.yaml --kubeconfig-dir /etc/kubernetes
kubeadm init phase control-plane all --config kubeadm.yaml --dry-run
kubeadm init phase etcd local --config kubeadm.yaml --dry-run
";

/// The image of ferrod on the page.
const FERROD: &str = "image: registry.example.com/etcd:3.7.4-ferrod\n";

/// The API server, its controllers, the scheduler, and etcd unless it is external.
pub(crate) struct ControlPlane {
    pub(super) machine: Machine,
    kubectl: Kubectl,
    pods: BTreeMap<String, Daemon>,
    nodes: Option<Daemon>,
}

/// The command line client, with the rights of an administrator.
#[derive(Debug, Clone)]
pub(crate) struct Kubectl {
    program: PathBuf,
    config: PathBuf,
    home: PathBuf,
}

impl ControlPlane {
    /// Lets kubeadm prepare a control plane. `etcd` is a part of its configuration.
    pub(super) fn new(machine: Machine, etcd: &str) -> Result<ControlPlane> {
        let configuration = format!("cat > kubeadm.yaml <<EOF\n{CONFIGURATION}{etcd}EOF\n");
        machine.shell(&format!("{configuration}{INIT}"))?;
        let program = binaries::of_tool("kubernetes", "kubectl")?;
        machine.install("kubectl", &program)?;
        let kubectl = Kubectl {
            program,
            config: machine.path("/etc/kubernetes/super-admin.conf"),
            home: machine.root().to_owned(),
        };
        Ok(ControlPlane {
            machine,
            kubectl,
            pods: BTreeMap::new(),
            nodes: None,
        })
    }

    pub(crate) fn kubectl(&self) -> &Kubectl {
        &self.kubectl
    }

    /// Runs commands of an administrator in a folder.
    pub(crate) fn run_in(&self, folder: &Path, commands: &str) -> Result<()> {
        self.machine.shell_in(folder, commands)
    }

    /// Starts all static pods that do not run.
    pub(crate) async fn start_static_pods(&mut self) -> Result<()> {
        // Their alphabetical order is that in which they need each other.
        for name in self.manifests()? {
            self.start_pod(&name).await?;
        }
        Ok(())
    }

    /// Starts them, and then the simulated nodes.
    pub(crate) async fn start(&mut self) -> Result<()> {
        self.start_static_pods().await?;
        if self.nodes.as_mut().is_none_or(|nodes| !nodes.is_running()) {
            let stages = workspace().join("tests/e2e/src/users/kubernetes/stages.yaml");
            let mut kwok = Command::new(binaries::of_tool("kwok", "kwok")?);
            kwok.args(["--manage-all-nodes", "--node-lease-duration-seconds=40"])
                .arg("--config")
                .arg(stages)
                .arg("--kubeconfig")
                .arg(&self.kubectl.config);
            self.nodes = Some(Daemon::start("kwok", &mut kwok, self.machine.root())?);
        }
        Ok(())
    }

    /// Lets the nodes compare their pods again. A kubelet does that by itself, but kwok never repeats
    /// an update that was on its way to a killed member.
    pub(super) async fn resync_nodes(&mut self) -> Result<()> {
        self.check_running()?;
        self.nodes = None;
        self.start().await
    }

    /// Starts a static pod unless it runs, and waits until it is ready.
    pub(crate) async fn start_pod(&mut self, name: &str) -> Result<()> {
        if self.pods.get_mut(name).is_some_and(Daemon::is_running) {
            return Ok(());
        }
        let manifest = self.machine.path("/etc/kubernetes/manifests");
        let manifest = std::fs::read_to_string(manifest.join(format!("{name}.yaml")))?;
        let words = command(&manifest);
        let (program, flags) = words.split_first().context("a pod has a command")?;
        let program = match *program {
            "etcd" if manifest.contains(FERROD) => binaries::ferrod()?,
            // The version that kubeadm chooses.
            "etcd" => binaries::installed("etcd-3.6", "etcd")?,
            _ => binaries::of_tool("kubernetes", program)?,
        };
        let root = self.machine.root().display();
        let flags = flags.iter().map(|flag| {
            // kubeadm was told another place for certificates, but not for these.
            flag.replace("=/etc/", &format!("={root}/etc/"))
                .replace("=/var/", &format!("={root}/var/"))
        });
        let pod = Daemon::start(name, Command::new(program).args(flags), self.machine.root())?;
        let ready = poll(PATIENCE, async || match name {
            "etcd" => {
                let page = pages::get("http://127.0.0.1:2381", "/readyz").await;
                page.is_ok_and(|page| page.status == 200).then_some(())
            }
            "kube-apiserver" => self.kubectl.run(&["get", "--raw=/readyz"]).ok().map(drop),
            _ => Some(()),
        });
        let ready = ready.await;
        ready.with_context(|| format!("{name} is not ready\n{}", pod.log_tail(12)))?;
        self.pods.insert(name.to_owned(), pod);
        Ok(())
    }

    /// Kills the static pods whose manifests have been moved away.
    pub(super) fn stop_removed(&mut self) -> Result<()> {
        let manifests = self.manifests()?;
        self.pods.retain(|name, _| manifests.contains(name));
        Ok(())
    }

    /// Kills a static pod.
    pub(super) fn kill(&mut self, name: &str) {
        self.pods.remove(name);
    }

    /// Returns the process of a static pod.
    pub(super) fn pid(&self, name: &str) -> Result<u32> {
        Ok(self.pods.get(name).context("no such pod")?.pid())
    }

    /// Checks that no program has ended by itself.
    pub(crate) fn check_running(&mut self) -> Result<()> {
        for (name, pod) in &mut self.pods {
            ensure!(pod.is_running(), "{name} has ended\n{}", pod.log_tail(12));
        }
        Ok(())
    }

    fn manifests(&self) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for file in std::fs::read_dir(self.machine.path("/etc/kubernetes/manifests"))? {
            let name = file?.file_name().to_string_lossy().into_owned();
            names.extend(name.strip_suffix(".yaml").map(str::to_owned));
        }
        names.sort();
        Ok(names)
    }
}

impl Kubectl {
    /// A command that is yet to be started.
    pub(crate) fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command
            .args(words)
            .env("KUBECONFIG", &self.config)
            // For its cache.
            .env("HOME", &self.home);
        command
    }

    /// Runs a command that must succeed, and returns its output.
    pub(crate) fn run(&self, words: &[&str]) -> Result<String> {
        let output = self.command(words).output()?;
        let errors = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "kubectl {words:?}: {errors}");
        Ok(String::from_utf8(output.stdout)?)
    }

    /// What the API server has at a path.
    pub(crate) fn get(&self, path: &str) -> Result<Value> {
        let text = self.run(&["get", "--raw", path])?;
        Ok(serde_json::from_str(&text)?)
    }
}

/// The program and the flags of a static pod. kubeadm writes one word in each line.
fn command(manifest: &str) -> Vec<&str> {
    let lines = manifest.lines().skip_while(|line| *line != "  - command:");
    let words = lines.skip(1).map_while(|line| line.strip_prefix("    - "));
    words.collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_command_ends_with_its_list() {
        let manifest = "spec:\n  containers:\n  - command:\n    - etcd\n    - --name=n1\n    image: etcd:1\n    - other\n";
        assert_eq!(super::command(manifest), ["etcd", "--name=n1"]);
    }
}
