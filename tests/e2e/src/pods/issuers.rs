//! Stands in for cert-manager.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use anyhow::{Result, anyhow};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ferrod_harness::certificates::new_ca;
use ferrod_tls::sets::Ca;
use serde_json::{Value, json};

use super::objects::{Objects, items, name_of, text};

/// A CA for each issuer, and what they have issued.
#[derive(Default)]
pub(crate) struct Issuers {
    authorities: BTreeMap<String, Ca>,
    issued: BTreeMap<String, Value>,
}

impl Issuers {
    /// The secrets of the certificates that are new or changed.
    pub(crate) fn secrets(&mut self, objects: &Objects) -> Result<Vec<Value>> {
        let mut secrets = Vec::new();
        for certificate in objects.all("Certificate") {
            let spec = &certificate["spec"];
            let before = self
                .issued
                .insert(name_of(certificate).to_owned(), spec.clone());
            if before.as_ref() != Some(spec) && spec["isCA"] != true {
                secrets.push(self.issue(spec)?);
            }
        }
        Ok(secrets)
    }

    fn issue(&mut self, spec: &Value) -> Result<Value> {
        let issuer = text(&spec["issuerRef"]["name"]);
        let ca = match self.authorities.entry(issuer.to_owned()) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(new_ca(issuer)?),
        };
        let hosts = items(&spec["dnsNames"]).chain(items(&spec["ipAddresses"]));
        let hosts: Vec<&str> = hosts.map(text).collect();
        let folder = tempfile::tempdir()?;
        let issued = ca.issue_at(text(&spec["commonName"]), &hosts);
        let files = issued.and_then(|issued| issued.write(folder.path(), "tls"));
        let files = files.map_err(|error| anyhow!(error))?;
        Ok(json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": spec["secretName"]},
            "data": {
                "ca.crt": STANDARD.encode(ca.pem()),
                "tls.crt": STANDARD.encode(std::fs::read(files.cert)?),
                "tls.key": STANDARD.encode(std::fs::read(files.key)?),
            },
        }))
    }
}
