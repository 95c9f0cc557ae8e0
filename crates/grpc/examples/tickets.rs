//! Serves etcd's API and a service of its own on one port, with tonic's server.
//!
//! `example.Tickets/Draw` hands out increasing numbers, and keeps its state in the member. With an
//! address as its argument, the program serves there until Ctrl-C. Without one, it calls both
//! services and exits. The data is in a temporary directory.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::Path;

use ferrod_config::{Config, ProcessInput, Startup};
use ferrod_grpc::EtcdService;
use ferrod_proto::etcdserverpb::kv_client::KvClient;
use ferrod_proto::etcdserverpb::{PutRequest, RangeRequest};
use ferrod_server::EmbeddedMember;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::transport::server::TcpIncoming;
use tonic::transport::{Endpoint, Server};
use tonic::{Request, Response, Status};
use tonic_prost::ProstCodec;
use tower::service_fn;

type Error = Box<dyn std::error::Error>;

const DRAW: &str = "/example.Tickets/Draw";

/// The method's request is the name of the customer, and its response the number.
async fn draw(etcd: EtcdService, customer: Request<String>) -> Result<Response<i64>, Status> {
    let put = PutRequest {
        key: "tickets/last".into(),
        value: customer.into_inner().into(),
        ..PutRequest::default()
    };
    let written = KvClient::new(etcd).put(put).await?.into_inner();
    Ok(Response::new(written.header.unwrap_or_default().revision))
}

/// What tonic would generate from a `.proto` file for this service.
async fn tickets(
    etcd: EtcdService,
    request: http::Request<Body>,
) -> Result<http::Response<Body>, Infallible> {
    if request.uri().path() != DRAW {
        return Ok(Status::unimplemented("no such method").into_http());
    }
    let method = service_fn(|customer| draw(etcd.clone(), customer));
    let mut server = tonic::server::Grpc::new(ProstCodec::default());
    Ok(server.unary(method, request).await)
}

/// A single member, whose own addresses are any free ports.
fn config(data_dir: &Path) -> Result<Config, Error> {
    let data_dir = format!("--data-dir={}", data_dir.display());
    let flags = ProcessInput::from_flags(&[
        &data_dir,
        "--listen-peer-urls=http://127.0.0.1:0",
        "--listen-client-urls=http://127.0.0.1:0",
        "--advertise-client-urls=http://127.0.0.1:0",
    ]);
    Ok(Startup::read(&flags).config().ok_or("invalid flags")?)
}

/// Draws a ticket, and reads the key that this has written, over one connection.
async fn call_both(address: SocketAddr) -> Result<(), Error> {
    let channel = Endpoint::try_from(format!("http://{address}"))?
        .connect()
        .await?;
    let mut client = tonic::client::Grpc::new(channel.clone());
    client.ready().await?;
    let customer = Request::new("first".to_owned());
    let drawn: Response<i64> = client
        .unary(customer, DRAW.parse()?, ProstCodec::default())
        .await?;
    let number = drawn.into_inner();
    println!("drew ticket {number}");

    let range = RangeRequest {
        key: "tickets/last".into(),
        ..RangeRequest::default()
    };
    let found = KvClient::new(channel).range(range).await?.into_inner();
    assert_eq!(
        (&found.kvs[0].value[..], found.kvs[0].mod_revision),
        (&b"first"[..], number)
    );
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let given = std::env::args()
        .nth(1)
        .and_then(|address| address.parse().ok());
    let data_dir = tempfile::tempdir()?;
    let member = EmbeddedMember::start(config(data_dir.path())?).await?;

    let (etcd, for_tickets) = (member.service(), member.service());
    let stopped = etcd.stopped();
    let both = etcd.beside(service_fn(move |request| {
        tickets(for_tickets.clone(), request)
    }));
    let incoming = TcpIncoming::bind(given.unwrap_or("127.0.0.1:0".parse()?))?;
    let address = incoming.local_addr()?;
    let server = Server::builder().serve_with_incoming_shutdown(both, incoming, stopped);
    let server = tokio::spawn(server);
    println!("serving on {address}");

    match given {
        Some(_) => tokio::signal::ctrl_c().await?,
        None => call_both(address).await?,
    }
    member.stop().await?;
    Ok(server.await??)
}
