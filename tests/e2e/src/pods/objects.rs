//! Objects of Kubernetes, from manifests or from an API server.

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use saphyr::{LoadableYamlNode as _, Scalar, Yaml};
use serde_json::Value;

/// The entries of a ConfigMap or a Secret.
pub(crate) type Entries = BTreeMap<String, String>;

/// The objects of one namespace.
pub(crate) struct Objects(pub(crate) Vec<Value>);

impl Objects {
    pub(crate) fn parse(manifests: &str) -> Result<Objects> {
        let documents = Yaml::load_from_str(manifests)?;
        Ok(Objects(
            documents.iter().map(to_json).collect::<Result<_>>()?,
        ))
    }

    pub(crate) fn all(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(move |object| object["kind"] == kind)
    }

    pub(crate) fn get(&self, kind: &'static str, name: &str) -> Result<&Value> {
        let found = self.all(kind).find(|object| name_of(object) == name);
        found.with_context(|| format!("there is no {kind} {name}"))
    }

    pub(crate) fn entries(&self, kind: &'static str, name: &str) -> Result<Entries> {
        let mut entries = Entries::new();
        for (key, value) in self.get(kind, name)?["data"]
            .as_object()
            .into_iter()
            .flatten()
        {
            let value = match kind {
                "Secret" => String::from_utf8(STANDARD.decode(text(value))?)?,
                _ => text(value).to_owned(),
            };
            entries.insert(key.clone(), value);
        }
        Ok(entries)
    }
}

/// The text of a field; empty if the field is missing.
pub(crate) fn text(field: &Value) -> &str {
    field.as_str().unwrap_or_default()
}

/// The items of a field; none if the field is missing.
pub(crate) fn items(field: &Value) -> impl Iterator<Item = &Value> {
    field.as_array().into_iter().flatten()
}

pub(crate) fn name_of(object: &Value) -> &str {
    text(&object["metadata"]["name"])
}

pub(crate) fn uid_of(object: &Value) -> &str {
    text(&object["metadata"]["uid"])
}

fn to_json(yaml: &Yaml<'_>) -> Result<Value> {
    Ok(match yaml {
        Yaml::Value(Scalar::Boolean(value)) => Value::from(*value),
        Yaml::Value(Scalar::Integer(value)) => Value::from(*value),
        Yaml::Value(Scalar::String(value)) => Value::from(&**value),
        Yaml::Sequence(items) => Value::Array(items.iter().map(to_json).collect::<Result<_>>()?),
        Yaml::Mapping(fields) => {
            let mut object = serde_json::Map::new();
            for (key, value) in fields {
                object.insert(
                    key.as_str().context("a key is text")?.to_owned(),
                    to_json(value)?,
                );
            }
            Value::Object(object)
        }
        _ => bail!("unexpected in a manifest: {yaml:?}"),
    })
}
