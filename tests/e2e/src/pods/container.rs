//! The variables and the command that Kubernetes gives the container of a pod.

use anyhow::{Result, bail};
use serde_json::Value;

use super::objects::{Entries, Objects, items, name_of, text};

/// The only container of a pod.
pub(crate) fn of(pod: &Value) -> &Value {
    &pod["spec"]["containers"][0]
}

pub(super) fn variables(pod: &Value, objects: &Objects) -> Result<Entries> {
    let mut variables = Entries::from([("PATH".to_owned(), "/usr/local/bin".to_owned())]);
    for source in items(&of(pod)["envFrom"]) {
        let (kind, source) = match source.get("secretRef") {
            Some(secret) => ("Secret", secret),
            None => ("ConfigMap", &source["configMapRef"]),
        };
        match objects.entries(kind, text(&source["name"])) {
            Err(_) if source["optional"] == true => {}
            entries => variables.extend(entries?),
        }
    }
    for variable in items(&of(pod)["env"]) {
        let value = match variable.get("valueFrom") {
            None => expand(text(&variable["value"]), &variables),
            Some(from) if from["fieldRef"]["fieldPath"] == "metadata.name" => {
                name_of(pod).to_owned()
            }
            Some(from) => bail!("a variable cannot be taken from {from}"),
        };
        variables.insert(text(&variable["name"]).to_owned(), value);
    }
    Ok(variables)
}

pub(super) fn command(pod: &Value, variables: &Entries) -> Vec<String> {
    let words = items(&of(pod)["command"]).chain(items(&of(pod)["args"]));
    words.map(|word| expand(text(word), variables)).collect()
}

fn expand(word: &str, variables: &Entries) -> String {
    variables
        .iter()
        .fold(word.to_owned(), |word, (name, value)| {
            word.replace(&format!("$({name})"), value)
        })
}
