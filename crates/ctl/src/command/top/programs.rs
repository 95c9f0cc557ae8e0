//! Which members run etcd, from the metrics of one that runs ferrod.

use std::sync::Arc;
use std::time::Duration;

use ferrod_gotext::GoDuration;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::TIMEOUT;
use crate::sample::{Sample, label};
use crate::session::Settings;
use crate::survey::unix_seconds;

const PROGRAM: &str = "ferrod_server_member_program";

/// As [`describe`], for the first of the endpoints that answers in time and runs ferrod.
pub(in crate::command) async fn ask(settings: Settings) -> Vec<String> {
    let (settings, mut reading) = (Arc::new(settings), JoinSet::new());
    for endpoint in settings.endpoints.clone() {
        let settings = settings.clone();
        reading.spawn(async move { timeout(TIMEOUT, settings.metrics_of(&endpoint)).await });
    }
    while let Some(read) = reading.join_next().await {
        if let Ok(Ok(Ok(text))) = read
            && text.contains(PROGRAM)
        {
            return describe(&Sample::parse(&text, Instant::now()));
        }
    }
    Vec::new()
}

/// A line for each member, and one for the features that wait. None if no member runs etcd.
pub(super) fn describe(sample: &Sample) -> Vec<String> {
    let members = sample.all(PROGRAM).iter().map(|(labels, _)| labels);
    if !members
        .clone()
        .any(|labels| label(labels, "program") == Some("etcd"))
    {
        return Vec::new();
    }
    let mut lines: Vec<String> = members.map(|labels| member(sample, labels)).collect();
    let features = sample.all("ferrod_server_feature_waits_for_etcd").iter();
    let features: Vec<&str> = features
        .filter_map(|(labels, _)| label(labels, "feature"))
        .collect();
    lines.push(format!(
        "Off until the last etcd has left: {}.",
        features.join("; ")
    ));
    // The text comes from a server, and goes to a terminal.
    lines
        .iter()
        .map(|line| line.replace(char::is_control, " "))
        .collect()
}

fn member(sample: &Sample, labels: &str) -> String {
    let [id, program, version] =
        ["member", "program", "version"].map(|name| label(labels, name).unwrap_or_default());
    let has = |name, labels: &str| label(labels, name) == Some(id);
    let is_asked = sample
        .all("etcd_server_id")
        .iter()
        .any(|(labels, _)| has("server_id", labels));
    let mut times = sample
        .all("ferrod_server_peer_last_equal_timestamp_seconds")
        .iter();
    let comparison = match times.find(|(labels, _)| has("member", labels)) {
        _ if is_asked => "the others are compared with it".to_owned(),
        None => "not compared yet".to_owned(),
        Some((_, at)) => {
            let ago = Duration::from_secs(unix_seconds().saturating_sub(*at as u64));
            format!("found equal {} ago", GoDuration::from(ago))
        }
    };
    match program {
        "etcd" => format!("{id} runs etcd {version}; {comparison}"),
        "ferrod" => format!("{id} runs ferrod; {comparison}"),
        _ => format!("{id} has not been seen yet"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_cluster_with_an_etcd_is_described() {
        let ferrods = "etcd_server_id{server_id=\"a\"} 1\n\
            ferrod_server_member_program{member=\"a\",program=\"ferrod\",version=\"3.7.4\"} 1\n\
            ferrod_server_member_program{member=\"b\",program=\"ferrod\",version=\"\"} 1\n";
        assert!(describe(&Sample::parse(ferrods, Instant::now())).is_empty());
        let mixed = format!(
            "{ferrods}ferrod_server_member_program{{member=\"c\",program=\"etcd\",version=\"3.6.14\x1b\"}} 1\n\
             ferrod_server_peer_last_equal_timestamp_seconds{{member=\"c\"}} 1e12\n\
             ferrod_server_feature_waits_for_etcd{{feature=\"recovery\"}} 1\n"
        );
        let expected = [
            "a runs ferrod; the others are compared with it",
            "b runs ferrod; not compared yet",
            "c runs etcd 3.6.14 ; found equal 0s ago",
            "Off until the last etcd has left: recovery.",
        ];
        assert_eq!(describe(&Sample::parse(&mixed, Instant::now())), expected);
    }
}
