//! A namespace is deleted, and the commands of `docs/undo.md` bring it back from the backup.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ferrod_client::proto::CompactionRequest;
use ferrod_client::{Client, KeyRange};
use ferrod_harness::PATIENCE;
use ferrod_harness::binaries::workspace;
use ferrod_harness::clock::poll;
use ferrod_harness::programs::tool;
use serde_json::{Value, json};

use super::start;
use crate::users::kubernetes::control_plane::Kubectl;
use crate::users::kubernetes::{ControlPlane, Page, Watch, start_pods};

const CONFIG_MAPS: &str = "/api/v1/namespaces/shop/configmaps";
const COUNT: usize = 1000;

/// The paths of some kinds in the namespace.
const KINDS: [&str; 8] = [
    CONFIG_MAPS,
    "/api/v1/namespaces/shop/pods",
    "/api/v1/namespaces/shop/secrets",
    "/api/v1/namespaces/shop/services",
    "/apis/apps/v1/namespaces/shop/deployments",
    "/apis/apps/v1/namespaces/shop/replicasets",
    "/apis/example.com/v1/namespaces/shop/shelves",
    "/apis/networking.k8s.io/v1/namespaces/shop/ingresses",
];

/// The test answers the question.
const AGREED: &str = "ferroctl() { command ferroctl \"$@\" --yes; }\n";

pub(super) async fn run(folder: &Path) -> Result<()> {
    let [variables, stop, undo, resume] =
        Page::read("undo.md")?.blocks("A Kubernetes namespace")?;
    let (members, mut control_plane, bucket) = start(folder).await?;
    let kubectl = control_plane.kubectl().clone();
    let api_server = control_plane.pid("kube-apiserver")?;
    let client = &members.clients(&control_plane).await?[0];
    start_pods(&control_plane)?;
    fill(&control_plane, folder)?;
    let Before {
        time,
        keys,
        objects,
    } = Before::at_rest(&kubectl, client).await?;
    ensure!(keys.len() > COUNT, "there are only {} keys", keys.len());
    let watch = Watch::start(&kubectl, CONFIG_MAPS, folder)?;

    kubectl.run(&["delete", "namespace", "shop", "--timeout=300s"])?;
    let left = stored_keys(client).await?;
    ensure!(left.is_empty(), "the deletion has left {left:?}");
    let revision = i64::try_from(bucket.wait_for(client).await?)?;
    let physical = true;
    client
        .compact(CompactionRequest { revision, physical })
        .await?;

    control_plane.machine.shell(&stop)?;
    control_plane.stop_removed()?;
    let (_, exports) = variables.split_once('\n').context("there are variables")?;
    let url = &bucket.url;
    control_plane.machine.shell(&format!(
        "NAMESPACE=shop BEFORE={time} BACKUP={url}\n{exports}{AGREED}{undo}"
    ))?;
    let returned = stored_keys(client).await?;
    let wrong: Vec<_> = keys.symmetric_difference(&returned).collect();
    ensure!(wrong.is_empty(), "these keys differ: {wrong:?}");
    // With version 0, the API server answers from its watch cache, which may be a moment behind.
    for query in ["", "?resourceVersion=0"] {
        let same = poll(PATIENCE, async || {
            (listed(&kubectl, query).ok()? == objects).then_some(())
        });
        let differs = || format!("the lists with {query:?} have other objects");
        same.await.with_context(differs)?;
    }
    let events = watch.check(&kubectl, &[]).await?;
    ensure!(events >= 2 * COUNT, "the watch saw only {events} events");

    control_plane.machine.shell(&resume)?;
    control_plane.start().await?;
    check_life_goes_on(&kubectl, &objects).await?;
    control_plane.check_running()?;
    ensure!(
        control_plane.pid("kube-apiserver")? == api_server,
        "the API server was restarted"
    );
    println!(
        "a deleted namespace returned from the backup with {} keys under one API server, and a watch saw {events} events",
        keys.len()
    );
    Ok(())
}

/// Creates the namespace, and waits until its pods run.
fn fill(control_plane: &ControlPlane, folder: &Path) -> Result<()> {
    let map = |number| {
        let (name, data) = (
            format!("item-{number}"),
            json!({"price": format!("{number}")}),
        );
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data})
    };
    let items: Vec<Value> = (0..COUNT).map(map).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
    std::fs::write(folder.join("items.json"), list.to_string())?;
    for name in ["shelves.yaml", "shop.yaml"] {
        let files = workspace().join("tests/e2e/src/users/kubernetes/backup");
        std::fs::copy(files.join(name), folder.join(name))?;
    }
    control_plane.run_in(
        folder,
        "kubectl create --filename shelves.yaml
        kubectl wait --for=condition=Established --filename shelves.yaml --timeout=120s
        kubectl create namespace shop
        kubectl create --namespace shop --filename shop.yaml
        kubectl create --namespace shop --filename items.json --validate=false
        kubectl rollout status --namespace shop deployment/till --timeout=120s",
    )
}

/// The objects by their UIDs, without their resource versions.
type Objects = BTreeMap<String, Value>;

/// The namespace before its deletion.
struct Before {
    time: String,
    keys: BTreeSet<String>,
    objects: Objects,
}

impl Before {
    /// Finds a time around which the controllers have changed nothing.
    async fn at_rest(kubectl: &Kubectl, client: &Client) -> Result<Before> {
        const MARGIN: Duration = Duration::from_secs(1);
        for _ in 0..30 {
            let (keys, objects) = (stored_keys(client).await?, listed(kubectl, "")?);
            tokio::time::sleep(MARGIN).await;
            let time = tool("date".as_ref(), &["--utc", "+%FT%T.%3NZ"])?;
            tokio::time::sleep(MARGIN).await;
            if keys == stored_keys(client).await? && objects == listed(kubectl, "")? {
                let time = time.trim().to_owned();
                return Ok(Before {
                    time,
                    keys,
                    objects,
                });
            }
        }
        anyhow::bail!("the namespace keeps changing")
    }
}

/// The keys of the namespace without its events, found without the rules of the page.
async fn stored_keys(client: &Client) -> Result<BTreeSet<String>> {
    let all = client.get(KeyRange::all()).await?.kvs.into_iter();
    let keys = all.map(|kv| String::from_utf8_lossy(&kv.key).into_owned());
    let belongs = |key: &String| {
        key.split('/').any(|part| part == "shop") && !key.starts_with("/registry/events/")
    };
    Ok(keys.filter(belongs).collect())
}

fn listed(kubectl: &Kubectl, query: &str) -> Result<Objects> {
    let mut objects = Objects::new();
    for path in KINDS {
        let mut list = kubectl.get(&format!("{path}{query}"))?;
        for object in list["items"].as_array_mut().context("a list has items")? {
            object["metadata"]["resourceVersion"].take();
            objects.insert(object["metadata"]["uid"].to_string(), object.take());
        }
    }
    Ok(objects)
}

/// The controllers work on the objects that have returned, and collect none of them as garbage.
async fn check_life_goes_on(kubectl: &Kubectl, objects: &Objects) -> Result<()> {
    let in_shop = |line: &str| {
        let words = line.split(' ').chain(["--namespace=shop"]);
        kubectl.run(&words.collect::<Vec<_>>())
    };
    in_shop("scale deployment/till --replicas=7")?;
    in_shop("wait deployment/till --for=jsonpath={.status.readyReplicas}=7 --timeout=180s")?;
    // This one goes only if the garbage collector runs.
    in_shop("create deployment bait --image=bait:1")?;
    in_shop("delete deployment bait --cascade=foreground --timeout=180s")?;
    let now = listed(kubectl, "")?;
    let lost = objects.iter().find(|(uid, _)| !now.contains_key(*uid));
    ensure!(lost.is_none(), "it has been deleted again: {lost:?}");

    // The address is an object outside the namespace, which the API server makes again.
    let address = in_shop("get service/till --output=jsonpath={.spec.clusterIP}")?;
    let reserved = poll(PATIENCE, async || {
        kubectl.run(&["get", "ipaddress", &address]).ok()
    });
    reserved.await.context("the service's address is free")?;
    Ok(())
}
