//! A machine of the page: its folders `/etc` and `/var` are in a folder of the test, and its shell
//! runs the page's commands.

use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use ferrod_client::Client;
use ferrod_client::tls::KeyPair;
use ferrod_harness::binaries;
use regex_lite::{Captures, Regex};

/// How the configurations of kubeadm begin.
pub(super) const CONFIGURATION: &str =
    "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n";

/// What kubeadm would find out by itself on a real machine.
const NODE: &str = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n\
                    localAPIEndpoint: {advertiseAddress: 10.0.0.1}\nnodeRegistration: {name: cp1}\n---\n";

/// These need the system's services and users, whose part the test plays.
const OF_THE_SYSTEM: &str = "systemctl() { :; }\nchown() { :; }\n";

/// A folder with everything that belongs to a machine.
pub(super) struct Machine {
    root: PathBuf,
}

impl Machine {
    pub(super) fn new(root: PathBuf) -> Result<Machine> {
        for folder in [
            "bin",
            "etc/default",
            "etc/ferrod",
            "etc/kubernetes/manifests",
            "var/backups",
            "var/lib",
        ] {
            std::fs::create_dir_all(root.join(folder))?;
        }
        let machine = Machine { root };
        machine.install("ferroctl", &binaries::ferroctl()?)?;
        machine.install("kubeadm", &binaries::of_tool("kubernetes", "kubeadm")?)?;
        Ok(machine)
    }

    /// Puts a program into the search path of the shell.
    pub(super) fn install(&self, name: &str, program: &Path) -> Result<()> {
        let link = self.root.join("bin").join(name);
        Ok(symlink(std::path::absolute(program)?, link)?)
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// Where a file such as `/etc/hosts` is.
    pub(super) fn path(&self, absolute: &str) -> PathBuf {
        self.root.join(absolute.trim_start_matches('/'))
    }

    /// Runs commands, the first of which that fails ends them.
    pub(super) fn shell(&self, commands: &str) -> Result<()> {
        self.shell_in(&self.root, commands)
    }

    /// The same in another folder.
    pub(super) fn shell_in(&self, folder: &Path, commands: &str) -> Result<()> {
        let commands = self.adapt(commands);
        let path = std::env::var("PATH").unwrap_or_default();
        let output = Command::new("sh")
            .args(["-ec", &format!("{OF_THE_SYSTEM}{commands}")])
            .env("PATH", format!("{}:{path}", self.path("/bin").display()))
            // Where kubeadm writes what it would do.
            .env(
                "KUBEADM_INIT_DRYRUN_DIR",
                self.path("/etc/kubernetes/manifests"),
            )
            .env("KUBECONFIG", self.path("/etc/kubernetes/super-admin.conf"))
            .env("HOME", &self.root)
            .current_dir(folder)
            .output()?;
        let printed = [output.stdout, output.stderr].concat();
        let printed = String::from_utf8_lossy(&printed);
        ensure!(output.status.success(), "{commands}\n{printed}");
        Ok(())
    }

    /// The commands with the paths of this machine.
    fn adapt(&self, commands: &str) -> String {
        let folders = Regex::new("/(etc|var)/").expect("this is a regular expression");
        let root = self.root.display();
        let adapted = folders.replace_all(commands, |found: &Captures<'_>| {
            format!("{root}{}", &found[0])
        });
        let certificates = format!("certificatesDir: {root}/etc/kubernetes/pki\n");
        adapted.replace(
            CONFIGURATION,
            // Without a version, kubeadm asks a server on the internet.
            &format!("{NODE}{CONFIGURATION}{certificates}kubernetesVersion: $(kubeadm version -o short)\n"),
        )
    }

    /// A client of the member with this address, with the certificate of the API server.
    pub(super) async fn client(&self, address: &str) -> Result<Client> {
        let certificates = self.path("/etc/kubernetes/pki");
        let pair = KeyPair {
            cert: certificates.join("apiserver-etcd-client.crt"),
            key: certificates.join("apiserver-etcd-client.key"),
        };
        let ca = certificates.join("etcd/ca.crt");
        ferrod_harness::certificates::connect(&format!("https://{address}:2379"), &ca, Some(pair))
            .await
    }
}
