//! Pods as processes, in place of a container runtime.
//!
//! Each pod has a network with a new address, its volumes, an unprivileged user, and a read-only root
//! whose only programs are those of the image. The folder of the [`Node`] has:
//!
//! - `images/TAG/`: the programs of an image.
//! - `claims/UID/`: a persistent volume.
//! - `POD.log`: the output of all pods with this name.
//! - `POD.exec`: a script that runs its arguments in the pod, as `kubectl exec` does.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_harness::binaries::workspace;
use ferrod_harness::{pages, programs};
use serde_json::Value;

use super::objects::{Entries, Objects, items, name_of, text, uid_of};
use super::{NAMESPACE, container, volumes};
use crate::daemon::Daemon;

const PROGRAMS: [&str; 2] = ["ferrod", "ferroctl"];

/// A machine for pods. This process must have a network of its own.
pub(crate) struct Node {
    folder: PathBuf,
    /// The last number in an address that was handed out.
    last: u8,
}

/// The namespaces and files of a pod.
pub(crate) struct Sandbox {
    pod: Value,
    address: String,
    node: PathBuf,
    folder: PathBuf,
    command: Vec<String>,
    /// Keeps the namespaces while the container restarts.
    pause: Child,
}

impl Node {
    /// Where pods reach this process.
    pub(crate) const ADDRESS: &str = "10.244.0.1";

    pub(crate) fn new(folder: &Path) -> Result<Node> {
        let address = Node::ADDRESS;
        // Without a hardware address of its own, a bridge changes it as pods come and go.
        shell(&format!(
            "ip link add pods address 02:00:00:00:00:01 type bridge
            ip address add {address}/24 dev pods
            ip link set pods up"
        ))?;
        Ok(Node {
            folder: folder.to_owned(),
            last: 1,
        })
    }

    /// Makes an image of a server and a client.
    pub(crate) fn add_image(&self, tag: &str, programs: [PathBuf; 2]) -> Result<()> {
        let image = self.folder.join("images").join(tag);
        fs::create_dir_all(&image)?;
        for (name, program) in PROGRAMS.into_iter().zip(programs) {
            symlink(program.canonicalize()?, image.join(name))?;
        }
        Ok(())
    }

    /// # Errors
    /// Also if the pod needs an object or an image that is not there yet.
    pub(crate) fn create(&mut self, pod: &Value, objects: &Objects) -> Result<Sandbox> {
        let folder = self.folder.join("pods").join(uid_of(pod));
        let variables = container::variables(pod, objects)?;
        let mut pause = Command::new("unshare");
        pause.args(["--net", "--mount", "--uts", "bash"]);
        pause.arg(workspace().join("tests/e2e/src/pods/sandbox.sh"));
        pause.arg(folder.join("root")).arg(name_of(pod));
        self.add_mounts(&mut pause, pod, objects, &folder)?;
        fs::create_dir_all(folder.join("root/etc"))?;
        self.last = self.last.checked_add(1).context("no address is left")?;
        let mut sandbox = Sandbox {
            pod: pod.clone(),
            address: format!("10.244.0.{}", self.last),
            node: self.folder.clone(),
            folder,
            command: container::command(pod, &variables),
            pause: pause.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?,
        };
        let output = BufReader::new(sandbox.pause.stdout.take().context("a pipe")?);
        ensure!(output.lines().next().is_some(), "the pod has no root");
        sandbox.connect()?;
        sandbox.write_script(&variables)?;
        Ok(sandbox)
    }

    /// Prepares the programs and volumes of a pod, and passes them to `sandbox.sh`.
    fn add_mounts(
        &self,
        pause: &mut Command,
        pod: &Value,
        objects: &Objects,
        folder: &Path,
    ) -> Result<()> {
        let image = text(&container::of(pod)["image"]);
        let (_, tag) = image.rsplit_once(':').context("an image has a tag")?;
        for name in PROGRAMS {
            let program = self.folder.join("images").join(tag).join(name);
            ensure!(program.exists(), "there is no image {image}");
            pause
                .arg(program)
                .arg(format!("/usr/local/bin/{name}"))
                .arg("ro");
        }
        for mount in items(&container::of(pod)["volumeMounts"]) {
            ensure!(mount["subPath"].is_null(), "{mount} would miss changes");
            let volume = items(&pod["spec"]["volumes"]).find(|it| it["name"] == mount["name"]);
            let volume = volume.with_context(|| format!("{mount} has no volume"))?;
            if let Some(claim) = volume["persistentVolumeClaim"]["claimName"].as_str() {
                let claim = objects.get("PersistentVolumeClaim", claim)?;
                let source = self.folder.join("claims").join(uid_of(claim));
                fs::create_dir_all(source.join("lost+found"))?;
                pause.arg(source);
            } else {
                let source = folder.join("volumes").join(text(&volume["name"]));
                volumes::project(volume, objects, &source)?;
                pause.arg(source);
            }
            pause.arg(text(&mount["mountPath"]));
            pause.arg(if mount["readOnly"] == true {
                "ro"
            } else {
                "rw"
            });
        }
        Ok(())
    }
}

impl Sandbox {
    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Starts the container.
    pub(crate) fn start(&self) -> Result<Daemon> {
        let mut command = Command::new("sh");
        command.arg(self.script()).args(&self.command);
        Daemon::start(name_of(&self.pod), &mut command, &self.node)
    }

    /// Runs a command that must succeed beside it, and returns the output.
    pub(crate) fn exec(&self, words: &str) -> Result<String> {
        shell(&format!(
            "sh {} {words}",
            quote(&self.script().to_string_lossy())
        ))
    }

    /// Whether a probe such as `readinessProbe` passes. One that the pod lacks does.
    pub(crate) async fn passes(&self, probe: &str) -> bool {
        let container = container::of(&self.pod);
        let Some(probe) = container.get(probe) else {
            return true;
        };
        let request = &probe["httpGet"];
        let named = items(&container["ports"]).find(|port| port["name"] == request["port"]);
        let port = named.map_or(&request["port"], |port| &port["containerPort"]);
        let url = format!("http://{}:{port}", self.address);
        let limit = Duration::from_secs(probe["timeoutSeconds"].as_u64().unwrap_or(1));
        let page = tokio::time::timeout(limit, pages::get(&url, text(&request["path"]))).await;
        matches!(page, Ok(Ok(page)) if page.status == 200)
    }

    /// The line of `/etc/hosts` that stands for the pod's names in DNS. A pod needs them before it is
    /// ready.
    pub(crate) fn host(&self, objects: &Objects) -> Option<String> {
        let service = self.pod["spec"]["subdomain"].as_str()?;
        let spec = &objects.get("Service", service).ok()?["spec"];
        let name = format!("{}.{service}.{NAMESPACE}.svc", name_of(&self.pod));
        let line = format!("{} {name} {name}.cluster.local\n", self.address);
        (spec["publishNotReadyAddresses"] == true).then_some(line)
    }

    /// Shows the pod these hosts, and the changes of its ConfigMaps and Secrets.
    pub(crate) fn refresh(&self, hosts: &str, objects: &Objects) -> Result<()> {
        let hosts = format!("127.0.0.1 localhost\n{hosts}");
        ferrod_harness::certificates::replace(
            &self.folder.join("root/etc/hosts"),
            hosts.as_bytes(),
        )?;
        items(&self.pod["spec"]["volumes"]).try_for_each(|volume| {
            let folder = self.folder.join("volumes").join(text(&volume["name"]));
            volumes::project(volume, objects, &folder)
        })
    }

    fn connect(&self) -> Result<()> {
        let (pid, address) = (self.pause.id(), &self.address);
        shell(&format!(
            "ip link add pod{pid} type veth peer name eth0 netns {pid}
            ip link set pod{pid} master pods up
            nsenter --target={pid} --net sh -ec '
                ip address add {address}/24 dev eth0; ip link set eth0 up; ip link set lo up'"
        ))
        .map(drop)
    }

    fn script(&self) -> PathBuf {
        self.node.join(format!("{}.exec", name_of(&self.pod)))
    }

    fn write_script(&self, variables: &Entries) -> Result<()> {
        let variables = variables
            .iter()
            .map(|(name, value)| quote(&format!("{name}={value}")));
        let ids = &self.pod["spec"]["securityContext"];
        let script = format!(
            "exec nsenter --target={} --net --mount --uts env -i {} \"$(command -v unshare)\" \
             --map-user={} --map-group={} --root={} \"$@\"\n",
            self.pause.id(),
            variables.collect::<Vec<_>>().join(" "),
            ids["runAsUser"],
            ids["runAsGroup"],
            quote(&self.folder.join("root").to_string_lossy()),
        );
        Ok(fs::write(self.script(), script)?)
    }
}

impl Drop for Sandbox {
    fn drop(&mut self) {
        // The script may not have been written. Waiting closes the input, which ends the process.
        let _ = fs::remove_file(self.script());
        let _ = self.pause.wait();
    }
}

fn shell(commands: &str) -> Result<String> {
    programs::tool(Path::new("sh"), &["-ec", commands])
}

fn quote(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}
