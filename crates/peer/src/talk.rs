//! Begins the call that carries raft's messages, on a bare connection or by gRPC.

use ferrod_proto::peer::{OutgoingEnvelope, Reply};
use futures_util::{FutureExt as _, StreamExt as _};
use http::uri::PathAndQuery;
use tokio::task::JoinSet;
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic::{Request, Status};
use tonic_prost::ProstCodec;

use super::bare::{self, Arriving, BareReader};
use super::context::PeerContext;
use super::dial::{PeerChannel, dial_bare, dial_url};
use super::link_error::LinkError;
use super::protocol;
use super::received::ReceivedBytes;
use super::writer::LinkWriter;

/// An outgoing call, which ends when this is dropped.
pub(crate) struct Talk {
    pub(crate) replies: Arriving<Reply>,
    pub(crate) received: ReceivedBytes,
    /// The connection, if it can carry other calls too.
    pub(crate) channel: Option<Channel>,
    /// The task that writes to a bare connection. If it fails, the replies end as well.
    _sending: JoinSet<Result<(), Status>>,
}

/// The kinds of connection for the call.
#[derive(Clone, Copy)]
pub(crate) enum Framing {
    Bare,
    Grpc,
}

impl Framing {
    /// Connects to a URL, and begins to send the envelopes of `writer`.
    pub(crate) async fn talk(
        self,
        context: &PeerContext,
        url: &str,
        writer: LinkWriter,
    ) -> Result<Talk, LinkError> {
        match self {
            Framing::Bare => talk_bare(context, url, writer).await,
            Framing::Grpc => talk_grpc(context, url, writer).await,
        }
    }
}

async fn talk_bare(
    context: &PeerContext,
    url: &str,
    writer: LinkWriter,
) -> Result<Talk, LinkError> {
    let received = ReceivedBytes::default();
    let (reading, writing) = tokio::io::split(dial_bare(context, url, received.clone()).await?);
    let mut sending = JoinSet::new();
    sending.spawn(bare::send(writing, writer.envelopes().map(Ok)).boxed());
    Ok(Talk {
        replies: Arriving::Bare(BareReader::new(reading, context.envelope_bytes_max)),
        received,
        channel: None,
        _sending: sending,
    })
}

async fn talk_grpc(
    context: &PeerContext,
    url: &str,
    writer: LinkWriter,
) -> Result<Talk, LinkError> {
    let PeerChannel { channel, received } = dial_url(context, url).await?;
    let mut grpc = Grpc::new(channel.clone()).max_decoding_message_size(context.envelope_bytes_max);
    let calling = async {
        let ready = grpc.ready().await;
        ready.map_err(|error| Status::unavailable(error.to_string()))?;
        // This envelope and that of the call are the same bytes.
        let codec = ProstCodec::<OutgoingEnvelope, Reply>::default();
        let path = PathAndQuery::from_static(protocol::TALK);
        grpc.streaming(Request::new(writer.envelopes()), path, codec)
            .await
    };
    let patience = context.timeouts.read_timeout;
    let response = tokio::time::timeout(patience, calling).await;
    let response = response.map_err(|_| LinkError::Silent(patience))?;
    let response = response.map_err(|status| LinkError::Status(Box::new(status)))?;
    Ok(Talk {
        replies: Arriving::Grpc(Box::new(response.into_inner())),
        received,
        channel: Some(channel),
        _sending: JoinSet::new(),
    })
}
