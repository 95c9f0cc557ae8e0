//! Unary calls whose clients send message after message and never end the request.

use std::convert::Infallible;

use anyhow::{Context, Result};
use ferrod_harness::Client;
use ferrod_proto::etcdserverpb::{PutRequest, PutResponse};
use http::uri::PathAndQuery;
use tokio::task::JoinSet;
use tonic_prost::ProstCodec;

use super::{Target, put};

const VALUE_BYTES: usize = 500_000;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let mut clients = JoinSet::new();
    for client in target.connect_to_all().await? {
        clients.spawn(send_on(client));
    }
    let ended = clients.join_next().await;
    ended.context("there is no connection")??
}

async fn send_on(client: Client) -> Result<Infallible> {
    let request = put("unending".to_owned(), vec![0; VALUE_BYTES]);
    loop {
        let mut grpc = tonic::client::Grpc::new(client.channel());
        grpc.ready().await?;
        let requests = tokio_stream::iter(std::iter::repeat(request.clone()));
        let path = PathAndQuery::from_static("/etcdserverpb.KV/Put");
        let codec = ProstCodec::<PutRequest, PutResponse>::default();
        let call = grpc.client_streaming(tonic::Request::new(requests), path, codec);
        // Whether that is an error, or an answer to the first message, is the member's choice.
        let _ended = call.await;
    }
}
