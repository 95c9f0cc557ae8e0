//! Sends a snapshot to a peer that runs etcd: the raft message with its length, and then a backup
//! without its checksum. A transfer that breaks cannot be continued.

use bytes::Bytes;
use ferrod_env::background;
use ferrod_logging::error_chain;
use ferrod_mvcc::{Export, ExportHead};
use ferrod_node::{PeerMessage, SnapshotMeta};
use ferrod_snapshot::{Backup, V2Member, v2_store_json};
use ferrod_store::{Cluster, ClusterLevel};
use futures_util::StreamExt as _;
use http::header::CONTENT_TYPE;
use http::{Method, StatusCode};
use http_body_util::StreamBody;
use hyper::body::Frame;
use tokio::sync::mpsc;
use tonic::body::Body;

use crate::context::PeerContext;
use crate::directory::Peer;
use crate::etcd;

/// Number of pieces that are read in advance.
const PIECES_AHEAD: usize = 8;

/// Sends the snapshot, and returns its size once the peer has it on disk.
///
/// # Errors
/// The reason, for the log.
pub(super) async fn send(
    context: &PeerContext,
    peer: &Peer,
    (message, state): (&PeerMessage, &SnapshotMeta),
    export: Export,
) -> Result<u64, String> {
    let message = etcd::encode_snapshot(message, state, v2_store(export.head())?);
    let head = Bytes::from([&(message.len() as u64).to_be_bytes()[..], &message].concat());
    // This comes before the request, which etcd ends after five seconds without a byte.
    let backup = background::run("snapshot-read", move || Backup::for_running_etcd(export)).await;
    let backup = backup.ok_or("a thread has ended")?;
    let backup = backup.map_err(|error| error_chain(&error))?;
    let bytes = backup.file_bytes();

    let url = peer.next_member_url()?;
    let connecting =
        tokio::time::timeout(context.timeouts.dial, context.dialer.connect_http1(&url));
    let connection = connecting
        .await
        .unwrap_or_else(|elapsed| Err(elapsed.into()));
    let mut connection = connection.map_err(|error| format!("connect to {url}: {error}"))?;

    let (pieces, mut outgoing) = mpsc::channel(PIECES_AHEAD);
    drop(background::run("snapshot-read", move || {
        read_file(backup, &pieces)
    }));
    let sent = context
        .metrics
        .network
        .peer_sent_bytes_total
        .get(&peer.id.to_string());
    let file = futures_util::stream::poll_fn(move |cx| outgoing.poll_recv(cx));
    let mut missing = bytes;
    // The file has no checksum. So only an error, which cuts the connection, tells etcd that it is
    // not whole.
    let file = file
        .map(Some)
        .chain(futures_util::stream::iter([None]))
        .filter_map(move |piece| {
            std::future::ready(match piece {
                Some(Ok(piece)) => {
                    sent.inc_by(piece.len() as u64);
                    missing -= piece.len() as u64;
                    Some(Ok(piece))
                }
                Some(Err(reason)) => Some(Err(reason)),
                None => (missing > 0).then(|| Err("a thread has ended".to_owned())),
            })
        });
    let body = futures_util::stream::iter([Ok(head)]).chain(file);
    let body = StreamBody::new(body.map(|piece| piece.map(Frame::data)));
    let request = etcd::from_member(context, Method::POST, &url, "/raft/snapshot")
        .header(CONTENT_TYPE, "application/octet-stream")
        .body(Body::new(body))
        .map_err(|error| error.to_string())?;
    let response = tokio::select! {
        response = connection.send_request(request) => response,
        // The connection ends by itself only while there are bytes to send.
        () = silent(context, peer) => return Err("the peer does not answer".to_owned()),
    };
    match response
        .map_err(|error| ferrod_tls::describe_chain(&error))?
        .status()
    {
        StatusCode::NO_CONTENT => Ok(bytes),
        status => Err(format!("status {status}")),
    }
}

/// Waits until there is no other connection with the peer.
async fn silent(context: &PeerContext, peer: &Peer) {
    loop {
        tokio::time::sleep(context.timeouts.read_timeout).await;
        if peer.active_since().is_none() {
            return;
        }
    }
}

/// The members and the version of the cluster, as etcd 3.6 needs them in the message.
fn v2_store(head: &ExportHead) -> Result<Bytes, String> {
    let rows = head
        .small_rows
        .iter()
        .map(|(bucket, key, value)| (*bucket, key, value));
    let (cluster, level) = Cluster::in_rows(rows).map_err(|error| error_chain(&error))?;
    // The entries after the snapshot must have etcd's rules.
    if level < ClusterLevel::ETCD_PEERS {
        return Err(format!("the stored state is still at level {level}"));
    }
    let members = cluster.members.present.values().map(|member| V2Member {
        id: member.id,
        peer_urls: &member.peer_urls,
        is_learner: member.is_learner,
        name: &member.name,
        client_urls: &member.client_urls,
    });
    let removed = cluster.members.removed.iter().copied();
    Ok(v2_store_json(members, removed, cluster.version.as_deref()).into())
}

/// Queues the pieces of the file, until the transfer has ended. Waits for the disk.
fn read_file(mut backup: Backup, pieces: &mpsc::Sender<Result<Bytes, String>>) {
    while backup.remaining_bytes() > 0
        && let Some(piece) = backup.next()
    {
        // Only with its checksum is it certain that the backup is the planned one.
        let checksum = (backup.remaining_bytes() == 0)
            .then(|| backup.next())
            .flatten();
        let piece = piece.and_then(|piece| checksum.transpose().map(|_| piece));
        if pieces
            .blocking_send(piece.map_err(|error| error_chain(&error)))
            .is_err()
        {
            return;
        }
    }
}
