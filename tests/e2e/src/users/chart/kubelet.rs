//! Stands in for the kubelet: runs, probes and stops the pods of a node, and reports their status.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use ferrod_harness::clock::now;
use futures_util::future::join_all;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use super::api;
use crate::daemon::Daemon;
use crate::pods::objects::{Objects, name_of, uid_of};
use crate::pods::{NAMESPACE, Node, Sandbox, container};

/// Each pod sees changes of names and files this much later at most, and at another time than the others.
const REFRESH: Duration = Duration::from_secs(3);

pub(super) struct Kubelet {
    node: Node,
    /// By UID.
    pods: BTreeMap<String, RunningPod>,
}

struct RunningPod {
    process: Daemon,
    sandbox: Sandbox,
    refreshed: Instant,
    /// When the liveness probe has last passed.
    alive: Instant,
    /// When it got SIGTERM.
    stopped: Option<Instant>,
    reported: Value,
}

impl Kubelet {
    pub(super) fn new(node: Node) -> Kubelet {
        Kubelet {
            node,
            pods: BTreeMap::new(),
        }
    }

    /// Takes one step for each pod. What fails is printed, and tried again the next time.
    pub(super) async fn sync(&mut self, objects: &Objects) {
        let scheduled = objects
            .all("Pod")
            .filter(|pod| pod["spec"]["nodeName"].is_string());
        let pods: BTreeMap<&str, &Value> = scheduled.map(|pod| (uid_of(pod), pod)).collect();
        self.pods.retain(|uid, _| pods.contains_key(uid.as_str()));
        let hosts: String = self
            .pods
            .values()
            .filter_map(|pod| pod.sandbox.host(objects))
            .collect();
        let running = self.pods.iter_mut();
        let steps = running.map(|(uid, pod)| pod.sync(pods[uid.as_str()], &hosts, objects));
        let mut results = join_all(steps).await;
        for (uid, pod) in pods {
            if !self.pods.contains_key(uid) {
                results.push(self.admit(pod, &hosts, objects).await);
            }
        }
        for error in results.into_iter().filter_map(Result::err) {
            println!("{error:#}");
        }
    }

    async fn admit(&mut self, pod: &Value, hosts: &str, objects: &Objects) -> Result<()> {
        if grace_period(pod).is_some() {
            return remove(pod).await;
        }
        let sandbox = self.node.create(pod, objects)?;
        sandbox.refresh(hosts, objects)?;
        let running = RunningPod {
            process: sandbox.start()?,
            sandbox,
            refreshed: now(),
            alive: now(),
            stopped: None,
            reported: Value::Null,
        };
        self.pods.insert(uid_of(pod).to_owned(), running);
        Ok(())
    }
}

impl RunningPod {
    /// Prints `restarted` or `killed` for a container that misbehaves.
    async fn sync(&mut self, pod: &Value, hosts: &str, objects: &Objects) -> Result<()> {
        let restarts = pod["spec"]["restartPolicy"] == "Always";
        match (self.process.exit_status(), grace_period(pod)) {
            (Some(status), None) if restarts => {
                println!("restarted {} after {status}", name_of(pod));
                (self.process, self.alive) = (self.sandbox.start()?, now());
                self.report(pod, "Running", false).await
            }
            (Some(status), grace) => {
                let phase = if status.success() {
                    "Succeeded"
                } else {
                    "Failed"
                };
                self.report(pod, phase, false).await?;
                match grace {
                    Some(_) => remove(pod).await,
                    None => Ok(()),
                }
            }
            (None, Some(grace)) => self.stop(pod, grace),
            (None, None) => {
                self.probe(pod).await?;
                if now() - self.refreshed >= REFRESH {
                    self.refreshed = now();
                    self.sandbox.refresh(hosts, objects)?;
                }
                Ok(())
            }
        }
    }

    async fn probe(&mut self, pod: &Value) -> Result<()> {
        let setting = |name: &str| {
            container::of(pod)["livenessProbe"][name]
                .as_u64()
                .unwrap_or_default()
        };
        let patience = Duration::from_secs(setting("periodSeconds") * setting("failureThreshold"));
        if self.sandbox.passes("livenessProbe").await {
            self.alive = now();
        } else if now() - self.alive > patience {
            println!("killed {} for its liveness probe", name_of(pod));
            self.signal(Signal::KILL)?;
        }
        let is_ready = self.sandbox.passes("readinessProbe").await;
        self.report(pod, "Running", is_ready).await
    }

    fn stop(&mut self, pod: &Value, grace: Duration) -> Result<()> {
        match self.stopped {
            None => {
                self.stopped = Some(now());
                self.signal(Signal::TERM)
            }
            Some(stopped) if now() - stopped > grace => {
                println!("killed {} after its grace period", name_of(pod));
                self.signal(Signal::KILL)
            }
            Some(_) => Ok(()),
        }
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let pid = Pid::from_raw(self.process.pid().try_into()?).context("a process has an ID")?;
        Ok(kill_process(pid, signal)?)
    }

    async fn report(&mut self, pod: &Value, phase: &str, is_ready: bool) -> Result<()> {
        let patch = json!({
            "metadata": {"uid": uid_of(pod)},
            "status": {
                "phase": phase,
                "podIP": self.sandbox.address(),
                "conditions": [{"type": "Ready", "status": if is_ready { "True" } else { "False" }}],
            },
        });
        if patch != self.reported {
            api::patch(&format!("{}/status", path(pod)), &patch).await?;
            self.reported = patch;
        }
        Ok(())
    }
}

/// `None` unless the pod is being deleted.
fn grace_period(pod: &Value) -> Option<Duration> {
    pod["metadata"]["deletionGracePeriodSeconds"]
        .as_u64()
        .map(Duration::from_secs)
}

/// Completes the deletion of a pod in which nothing runs.
async fn remove(pod: &Value) -> Result<()> {
    let options = json!({"gracePeriodSeconds": 0, "preconditions": {"uid": uid_of(pod)}});
    api::delete(&path(pod), &options).await
}

fn path(pod: &Value) -> String {
    format!("namespaces/{NAMESPACE}/pods/{}", name_of(pod))
}
