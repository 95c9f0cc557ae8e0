//! The API server, through `kubectl proxy`.

use anyhow::{Result, ensure};
use ferrod_harness::pages;
use serde_json::Value;

use crate::pods::NAMESPACE;
use crate::pods::objects::{Objects, items};

/// Where the proxy listens by default.
const PROXY: &str = "http://127.0.0.1:8001";

/// What a node needs to know. Pods come first, so that they find all that was created before them.
const KINDS: [(&str, &str, &str); 6] = [
    ("Pod", "api/v1", "pods"),
    ("Service", "api/v1", "services"),
    ("ConfigMap", "api/v1", "configmaps"),
    ("Secret", "api/v1", "secrets?fieldSelector=type%3DOpaque"),
    ("PersistentVolumeClaim", "api/v1", "persistentvolumeclaims"),
    ("Certificate", "apis/cert-manager.io/v1", "certificates"),
];

pub(super) async fn objects() -> Result<Objects> {
    let mut objects = Vec::new();
    for (kind, group, resource) in KINDS {
        let page = pages::get(
            PROXY,
            &format!("/{group}/namespaces/{NAMESPACE}/{resource}"),
        )
        .await?;
        ensure!(page.status == 200, "list {resource}: {}", page.text());
        let list: Value = serde_json::from_slice(&page.body)?;
        for mut object in items(&list["items"]).cloned() {
            object["kind"] = kind.into();
            objects.push(object);
        }
    }
    Ok(Objects(objects))
}

/// Creates or changes the object at a path below `/api/v1`.
pub(super) async fn apply(path: &str, object: &Value) -> Result<()> {
    let path = format!("{path}?fieldManager=node&force=true");
    send("PATCH", &path, "apply-patch+yaml", object).await
}

pub(super) async fn patch(path: &str, patch: &Value) -> Result<()> {
    send("PATCH", path, "strategic-merge-patch+json", patch).await
}

pub(super) async fn delete(path: &str, options: &Value) -> Result<()> {
    send("DELETE", path, "json", options).await
}

async fn send(method: &str, path: &str, format: &str, body: &Value) -> Result<()> {
    let (path, body) = (format!("/api/v1/{path}"), body.to_string());
    let header = format!("content-type: application/{format}\r\n");
    let page = pages::ask_with(PROXY, method, &path, &header, body.as_bytes()).await?;
    ensure!(page.status < 300, "{method} {path}: {}", page.text());
    Ok(())
}
