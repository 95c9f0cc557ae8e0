//! Makes sure that an undo talks to one cluster. Its calls are spread over the endpoints, so an old
//! one in the list would mix the keys of two.

use ferrod_client::{Client, Code};
use ferrod_gotext::quote;
use futures_util::future::join_all;

use crate::session::Settings;
use crate::{Error, Terminal};

/// The id of the cluster, by a call that each user may make.
pub(super) async fn cluster_id(client: &Client) -> Result<u64, ferrod_client::Error> {
    let answer = client.lease_time_to_live(0, false).await?;
    Ok(answer.header.unwrap_or_default().cluster_id)
}

/// The ids by which the files of this cluster are told from those of its copies. Empty if the server
/// does not know the call.
pub(super) async fn writers(client: &Client) -> Result<Vec<u64>, ferrod_client::Error> {
    match client.backup_writers().await {
        Err(ferrod_client::Error::Status {
            code: Code::Unimplemented,
            ..
        }) => Ok(Vec::new()),
        answer => answer,
    }
}

/// Asks each of several endpoints for its cluster, and leaves out those that do not tell.
pub(super) async fn of_one_cluster(
    settings: Settings,
    terminal: &mut Terminal<'_>,
) -> Result<Settings, Error> {
    if settings.endpoints.len() < 2 {
        return Ok(settings);
    }
    let ask = async |endpoint: &String| {
        let client = settings.connect_to(endpoint.trim()).await?;
        cluster_id(&client).await
    };
    let answers = join_all(settings.endpoints.iter().map(ask)).await;
    let (mut known, mut failed) = (Vec::new(), Vec::new());
    for (endpoint, answer) in settings.endpoints.iter().zip(answers) {
        match answer {
            Ok(id) => known.push((endpoint, id)),
            Err(error) => failed.push((endpoint, error)),
        }
    }
    let Some((first, id)) = known.first() else {
        return Err(failed.swap_remove(0).1.into());
    };
    if let Some((other, other_id)) = known.iter().find(|(_, other)| other != id) {
        return Err(Error::Failed(format!(
            "the endpoints belong to different clusters: {} to {id:x}, and {} to {other_id:x}",
            quote(first.as_bytes()),
            quote(other.as_bytes())
        )));
    }
    for (endpoint, error) in failed {
        let endpoint = quote(endpoint.as_bytes());
        terminal.complain(format_args!("Warning: not using {endpoint}: {error}\n"))?;
    }
    let endpoints = known.iter().map(|(name, _)| (*name).clone()).collect();
    Ok(settings.with_endpoints(endpoints))
}
