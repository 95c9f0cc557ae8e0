use std::io::Write;
use std::task::Waker;

use ferrod_proto::etcdserverpb::RangeRequest;
use futures_util::StreamExt;
use futures_util::stream::{iter, pending};
use http_body::Frame;
use http_body_util::StreamBody;
use tonic::Code;

use super::*;
use crate::limits::unfinished::{UnfinishedOfConnection, UnfinishedRequests};

const BYTES_MAX: usize = 1_000;

fn framed(format: u8, message: &[u8]) -> Vec<u8> {
    let mut framed = vec![format];
    framed.extend_from_slice(&(message.len() as u32).to_be_bytes());
    framed.extend_from_slice(message);
    framed
}

fn request(key: &str) -> RangeRequest {
    RangeRequest {
        key: key.to_owned().into(),
        ..RangeRequest::default()
    }
}

fn gzip(message: &[u8]) -> Vec<u8> {
    let mut packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::best());
    packed.write_all(message).unwrap();
    packed.finish().unwrap()
}

/// Reads a body that arrives in these pieces. Returns the keys and how it has ended, or `None` if
/// the reader waits for more.
fn read(
    pieces: &[&[u8]],
    encoding: Encoding,
    ends: bool,
) -> (Vec<String>, Option<Result<(), Status>>) {
    let pieces: Vec<_> = pieces
        .iter()
        .map(|piece| Ok::<_, Status>(Frame::data(Bytes::copy_from_slice(piece))))
        .collect();
    let body = if ends {
        iter(pieces).boxed()
    } else {
        iter(pieces).chain(pending()).boxed()
    };
    let mut messages = Messages::new(StreamBody::new(body), encoding, BYTES_MAX);
    let mut keys = Vec::new();
    let mut cx = Context::from_waker(Waker::noop());
    loop {
        match messages.poll_next::<RangeRequest>(&mut cx) {
            Poll::Pending => return (keys, None),
            Poll::Ready(None) => return (keys, Some(Ok(()))),
            Poll::Ready(Some(Err(status))) => return (keys, Some(Err(status))),
            Poll::Ready(Some(Ok(request))) => {
                keys.push(String::from_utf8(request.key.to_vec()).unwrap());
            }
        }
    }
}

fn refusal(pieces: &[&[u8]], encoding: Encoding) -> (Code, String) {
    let status = read(pieces, encoding, true).1.unwrap().unwrap_err();
    (status.code(), status.message().to_owned())
}

#[test]
fn messages_come_out_however_they_are_cut() {
    let keys = ["one", "", "a third one"];
    let all: Vec<u8> = keys
        .iter()
        .flat_map(|key| framed(0, &request(key).encode_to_vec()))
        .collect();
    for step in 1..=all.len() {
        let pieces: Vec<&[u8]> = all.chunks(step).collect();
        let (got, ended) = read(&pieces, Encoding::Identity, true);
        assert_eq!(got, keys, "{step}");
        assert!(ended.unwrap().is_ok());
    }
}

#[test]
fn a_message_that_does_not_end_is_an_error() {
    let whole = framed(0, &request("key").encode_to_vec());
    for len in 1..whole.len() {
        let (code, _) = refusal(&[&whole[..len]], Encoding::Identity);
        assert_eq!(code, Code::Internal);
        assert!(
            read(&[&whole[..len]], Encoding::Identity, false)
                .1
                .is_none()
        );
    }
}

/// A client may send data forever after its message. It gets its response, and the data are not
/// kept.
#[test]
fn a_unary_call_is_read_no_further_than_its_message() {
    let whole = framed(0, &request("key").encode_to_vec());
    let (first, second) = whole.split_at(7);
    let zeros = vec![0; 100_000];
    let rest = [second, &zeros].concat();
    let pieces = [first, &rest].map(|piece| Ok::<_, Status>(Frame::data(piece.to_vec().into())));
    let body = StreamBody::new(iter(pieces).chain(pending()).boxed());
    let mut messages = Messages::new(body, Encoding::Identity, BYTES_MAX);
    let read = futures_util::FutureExt::now_or_never(messages.only());
    assert_eq!(read.unwrap().unwrap(), request("key").encode_to_vec());
}

/// If a client cancels many calls together, they must not be executed. A call that is only left
/// open gets its response.
///
/// covers: U-12
#[test]
fn a_call_that_was_taken_back_is_not_carried_out() {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().build().unwrap();
    let whole = framed(0, &request("key").encode_to_vec());
    let read = |then: Option<Status>| {
        let pieces = iter([Ok(Frame::data(Bytes::from(whole.clone())))]).chain(iter(then.map(Err)));
        let body = StreamBody::new(pieces.chain(pending()).boxed());
        let mut messages = Messages::new(body, Encoding::Identity, BYTES_MAX);
        runtime.block_on(messages.only())
    };
    let taken_back = read(Some(Status::cancelled("reset")));
    assert_eq!(taken_back.unwrap_err().code(), Code::Cancelled);
    assert_eq!(read(None).unwrap(), request("key").encode_to_vec());
}

/// A message that arrives completely is not counted, and neither is a stream that is idle after it.
///
/// covers: U-03
#[test]
fn only_what_is_unfinished_counts() {
    let runtime = Arc::new(UnfinishedRequests::default());
    let connection = Arc::new(UnfinishedOfConnection::new(runtime.clone()));
    let whole = framed(0, &request("key").encode_to_vec());
    let half = whole[..8].to_vec();
    let header_bytes = 100_000;
    for (pieces, counts) in [
        (vec![], true),
        (vec![half.clone()], true),
        (vec![whole.clone()], false),
        (vec![whole, half], true),
    ] {
        let pieces = iter(pieces).map(|piece| Ok::<_, Status>(Frame::data(piece.into())));
        let body = StreamBody::new(pieces.chain(pending()).boxed());
        let mut messages = Messages::new(body, Encoding::Identity, BYTES_MAX)
            .limited_by(connection.request(), header_bytes);
        let mut cx = Context::from_waker(Waker::noop());
        while messages.poll_next::<RangeRequest>(&mut cx).is_ready() {
            assert_eq!(runtime.bytes(), 0);
        }
        assert_eq!(runtime.bytes() > header_bytes, counts);
    }
    assert_eq!(runtime.bytes(), 0);
}

#[test]
fn lengths_are_bounded() {
    let prefix = [0, 0, 0, 3, 0xe9];
    let text = "grpc: received message larger than max (1001 vs. 1000)";
    let refused = refusal(&[&prefix], Encoding::Identity);
    assert_eq!(refused, (Code::ResourceExhausted, text.to_owned()));
    // The message may arrive in several pieces.
    assert_eq!(
        refusal(&[&prefix[..3], &prefix[3..]], Encoding::Identity),
        refused
    );
}

#[test]
fn gzip_is_unpacked() {
    let packed = framed(1, &gzip(&request("packed").encode_to_vec()));
    let plain = framed(0, &request("plain").encode_to_vec());
    let (keys, ended) = read(&[&packed, &plain], Encoding::Gzip, true);
    assert_eq!(keys, ["packed", "plain"]);
    assert!(ended.unwrap().is_ok());
    let (code, text) = refusal(&[&packed], Encoding::Identity);
    assert_eq!(code, Code::Internal);
    assert_eq!(
        text,
        "grpc: compressed flag set with identity or empty encoding"
    );
    let (code, _) = refusal(&[&framed(1, b"no gzip")], Encoding::Gzip);
    assert_eq!(code, Code::Internal);
    let (code, _) = refusal(&[&framed(2, b"")], Encoding::Gzip);
    assert_eq!(code, Code::Internal);
}

/// A few bytes that unpack to gigabytes cost no more than a message of the greatest length.
#[test]
fn the_limit_holds_for_what_is_unpacked() {
    let packed = framed(1, &gzip(&vec![0; 100_000]));
    assert!(packed.len() < BYTES_MAX);
    let text = "grpc: received message after decompression larger than max 1000";
    let refused = refusal(&[&packed], Encoding::Gzip);
    assert_eq!(refused, (Code::ResourceExhausted, text.to_owned()));
}

#[test]
fn other_encodings_are_named() {
    assert_eq!(Encoding::from_header(b"gzip").unwrap(), Encoding::Gzip);
    assert_eq!(
        Encoding::from_header(b"identity").unwrap(),
        Encoding::Identity
    );
    let refused = Encoding::from_header(b"snappy").unwrap_err();
    assert_eq!(refused.code(), Code::Unimplemented);
    let text = "grpc: Decompressor is not installed for grpc-encoding \"snappy\"";
    assert_eq!(refused.message(), text);
    let headers = super::super::status::to_headers(&refused);
    assert_eq!(headers["grpc-accept-encoding"], "identity,gzip");
}

#[tokio::test]
async fn a_flood_of_short_messages_is_read_in_steps() {
    let flood = Frame::data(Bytes::from(framed(0, b"").repeat(10_000)));
    let body = StreamBody::new(iter([Ok::<_, Status>(flood)]));
    let mut messages = Messages::new(body, Encoding::Identity, BYTES_MAX);
    let stream = futures_util::stream::poll_fn(|cx| messages.poll_next::<RangeRequest>(cx));
    let steps: Vec<usize> = stream
        .ready_chunks(10_000)
        .map(|step| step.len())
        .collect()
        .await;
    assert_eq!(steps.iter().sum::<usize>(), 10_000);
    assert!(steps.iter().all(|count| *count <= 128), "{steps:?}");
}
