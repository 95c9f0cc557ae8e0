//! The generated modules are what `proto/` says. `cargo xtask codegen` runs this test with
//! `UPDATE_EXPECT=1`, which writes them.
//!
//! protox compiles the `.proto` files, so that no protoc is needed; the result is committed.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

#[path = "generated/schema.rs"]
mod schema;

use std::fs;
use std::path::{Path, PathBuf};

use protox::prost_reflect::DescriptorPool;

/// Files that declare what ferrod serves, stores or sends; their imports come along.
const ROOTS: [&str; 10] = [
    "etcd/api/etcdserverpb/raft_internal.proto",
    "etcd/api/etcdserverpb/rpc.proto",
    "etcd/api/leasepb/lease.proto",
    "etcd/api/v3electionpb/v3election.proto",
    "etcd/api/v3lockpb/v3lock.proto",
    "ferrod/backup/v1/backup.proto",
    "ferrod/peer/v1/peer.proto",
    "ferrod/usage/v1/usage.proto",
    "grpc/health/v1/health.proto",
    "opentelemetry/trace_service.proto",
];

/// Messages with passwords or tokens, whose `Debug` is written by hand in `src/secrets.rs`.
const SECRETS: [&str; 6] = [
    ".authpb.User",
    ".etcdserverpb.AuthUserAddRequest",
    ".etcdserverpb.AuthUserChangePasswordRequest",
    ".etcdserverpb.AuthenticateRequest",
    ".etcdserverpb.AuthenticateResponse",
    ".etcdserverpb.InternalAuthenticateRequest",
];

#[test]
fn generated_modules_match_the_proto_files() {
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let fresh = tempfile::tempdir().unwrap();
    generate(&package.join("../../proto"), fresh.path());
    let update = std::env::var_os("UPDATE_EXPECT").is_some();
    for file in rust_files(fresh.path()) {
        let wanted = fs::read_to_string(&file).unwrap();
        let committed = package
            .join("src/generated")
            .join(file.file_name().unwrap());
        if update {
            fs::write(&committed, wanted).unwrap();
        } else {
            let found = fs::read_to_string(&committed).unwrap_or_default();
            assert!(
                found == wanted,
                "{} is stale: run `cargo xtask codegen`",
                committed.display()
            );
        }
    }
}

fn generate(proto: &Path, out: &Path) {
    let descriptors = protox::compile(ROOTS, [proto]).unwrap();
    let pool = DescriptorPool::from_file_descriptor_set(descriptors.clone()).unwrap();
    fs::write(out.join("schema.rs"), schema::generate(&pool)).unwrap();
    // `Bytes` lets a request share the buffer it was received in, from the socket to the log and
    // the key space.
    let generator = tonic_prost_build::configure()
        .bytes(".")
        .skip_debug(SECRETS)
        .message_attribute(".ferrod.usage.v1.UsageReport", "#[non_exhaustive]")
        .message_attribute(".ferrod.usage.v1.CallerReport", "#[non_exhaustive]")
        .build_transport(false);
    generator.out_dir(out).compile_fds(descriptors).unwrap();
}

fn rust_files(folder: &Path) -> Vec<PathBuf> {
    let files = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    files
        .filter(|file| file.extension().is_some_and(|kind| kind == "rs"))
        .collect()
}
