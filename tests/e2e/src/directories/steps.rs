//! Random requests to the v2 API, on a few names.

use std::time::Duration;

use anyhow::{Result, bail};
use fastrand::Rng;
use serde_json::Value;

use super::requests::send;

const PARTS: [&str; 3] = ["/a", "/b", "/_h"];

/// A request, except for the index that differs between servers.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) path: String,
    method: &'static str,
    query: String,
}

/// All names with up to this many parts.
pub(super) fn paths(levels: usize) -> Vec<String> {
    let mut paths = vec![String::new()];
    for level in 0..levels {
        let parents = paths.iter().filter(|one| one.matches('/').count() == level);
        let children = parents.flat_map(|parent| PARTS.map(|part| format!("{parent}{part}")));
        paths.extend(children.collect::<Vec<_>>());
    }
    paths.split_off(1)
}

impl Step {
    pub(super) fn random(rng: &mut Rng) -> Step {
        let levels = [1, 2, 2, 3, 3][rng.usize(..5)];
        let path: String = (0..levels).map(|_| PARTS[rng.usize(..3)]).collect();
        let (value, ttl) = (rng.u8(..3), 1000 * rng.u32(1..3));
        // A listing does not show whether a hidden name has a TTL.
        let kinds = if path.contains('_') { 11 } else { 21 };
        let (method, query) = match rng.usize(..kinds) {
            0 | 1 => ("PUT", format!("value={value}")),
            2 => ("PUT", format!("value={value}&prevExist={}", rng.bool())),
            3 => ("PUT", format!("value={value}&prevValue={}", rng.u8(..3))),
            4 => ("PUT", format!("value={value}&prevIndex=CURRENT")),
            5 => ("PUT", "dir=true".to_owned()),
            6 => ("POST", format!("value={value}")),
            7 => ("DELETE", String::new()),
            8 => ("DELETE", "dir=true".to_owned()),
            9 => ("DELETE", "recursive=true".to_owned()),
            10 => ("DELETE", "prevIndex=CURRENT".to_owned()),
            11 | 12 => ("PUT", format!("value={value}&ttl={ttl}")),
            13 => ("PUT", format!("dir=true&ttl={ttl}")),
            14 => ("PUT", format!("refresh=true&ttl={ttl}")),
            15 | 16 => (
                "PUT",
                format!("refresh=true&ttl={ttl}&prevExist={}", rng.bool()),
            ),
            17 => ("PUT", format!("ttl={ttl}&prevExist=true")),
            18 => ("PUT", "prevExist=true".to_owned()),
            19 => ("POST", format!("value={value}&ttl={ttl}")),
            _ => ("PUT", "ttl=0&prevExist=true".to_owned()),
        };
        Step {
            path,
            method,
            query,
        }
    }

    /// Whether `docs/directories.md` says that ferrod does something else with this node of etcd.
    pub(super) fn differs_on(&self, node: &Value) -> bool {
        fn has_ttl_inside(node: &Value) -> bool {
            let mut inside = node["nodes"].as_array().into_iter().flatten();
            inside.any(|node| node["ttl"].is_i64() || has_ttl_inside(node))
        }
        let makes_directory = self.method == "PUT" && self.query.starts_with("dir=true");
        (makes_directory && node["value"].is_string()) || (self.expires() && has_ttl_inside(node))
    }

    fn expires(&self) -> bool {
        self.query.starts_with("ttl=0")
    }

    /// Sends the request, waits until a node with the TTL 0 is gone, and returns the status with
    /// the code of the error.
    pub(super) async fn send(&self, url: &str) -> Result<(u16, Value)> {
        let Step { path, method, .. } = self;
        let get = format!("GET {path}");
        let index = send(url, &get).await?.1["node"]["modifiedIndex"].as_u64();
        let query = self
            .query
            .replace("CURRENT", &index.unwrap_or(1).to_string());
        let (status, body) = send(url, &format!("{method} {path}?{query}")).await?;
        for _ in 0..1000 {
            if !self.expires() || status != 200 || send(url, &get).await?.0 == 404 {
                return Ok((status, body["errorCode"].clone()));
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        bail!("{path} does not expire")
    }
}
