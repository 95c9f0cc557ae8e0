//! An archive on the small S3 server, with the faults of a network and with TLS.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use ferrod_archive::{Archive, BucketAccess, Cause, Error, File, FullWriter, Generation, Moment};
use ferrod_harness::clock::poll;
use ferrod_harness::s3::{Condition, Fault, Network, Operation, S3Server};
use ferrod_harness::{PATIENCE, block_on};
use tempfile::TempDir;

const GENERATION: Generation = Generation {
    cluster: 1,
    number: 1,
    nonce: 1,
};
const PART_BYTES: usize = 6 << 20;

fn access(server: &S3Server) -> BucketAccess {
    let mut access = BucketAccess::new(server.url());
    access.variables = server.env().into_iter().collect();
    access
}

fn start() -> Result<(TempDir, S3Server, Archive)> {
    let folder = tempfile::tempdir()?;
    let server = S3Server::start(folder.path())?;
    let archive = Archive::create(&access(&server))?;
    Ok((folder, server, archive))
}

/// It repeats beyond the reach of the compression, and not with the length of a part.
fn noise(bytes: usize) -> Vec<u8> {
    let mut block = vec![0; bytes.min(1_000_003)];
    fastrand::Rng::with_seed(1).fill(&mut block);
    block.repeat(bytes.div_ceil(block.len()))
}

fn moment(index: u64) -> Moment {
    Moment {
        index,
        revision: 1,
        time: Default::default(),
    }
}

fn begin(archive: &Archive, content: &[u8]) -> Result<FullWriter, Error> {
    let mut writer = archive.write_full(GENERATION, moment(1), 0)?;
    writer.write(content).map(|()| writer)
}

fn read(archive: &Archive, file: File) -> Result<Vec<u8>, Error> {
    let (mut reader, mut all, mut buffer) =
        (archive.read_full(file)?, Vec::new(), vec![0; 1 << 20]);
    while let length @ 1.. = reader.read(&mut buffer)? {
        all.extend_from_slice(&buffer[..length]);
    }
    Ok(all)
}

fn wait_until(holds: impl Fn() -> bool) -> Result<()> {
    let held = poll(PATIENCE, async || holds().then_some(()));
    block_on(async { held.await.context("it never holds") })
}

#[test]
fn each_part_is_repeated_by_itself() -> Result<()> {
    let ((_folder, server, archive), content) = (start()?, noise(2 * PART_BYTES));
    for fault in [
        Fault::SlowDown,
        Fault::Reset,
        Fault::LostAnswer,
        Fault::CutAnswer,
    ] {
        for operation in [Operation::Part, Operation::Complete] {
            server.inject(fault, 1, Some(operation));
        }
    }
    server.inject(Fault::InternalError, 5, Some(Operation::Begin));
    let file = begin(&archive, &content)?.finish()?;
    let requests = server.requests();
    assert_eq!((requests.parts, requests.faults), (3 + 4, 13));
    assert_eq!(server.unfinished_uploads(), 0);

    for fault in [Fault::SlowDown, Fault::Reset, Fault::CutAnswer] {
        server.inject(fault, 2, None);
    }
    assert!(read(&Archive::open(&access(&server))?, file)? == content);
    Ok(())
}

#[test]
fn a_request_that_hangs_is_sent_again() -> Result<()> {
    let (_folder, server, archive) = start()?;
    server.inject(Fault::Hang, 1, None);
    let file = begin(&archive, b"short")?.finish()?;
    assert_eq!(read(&archive, file)?, b"short");
    Ok(())
}

#[test]
fn parts_go_in_parallel_and_a_cancellation_aborts_them() -> Result<()> {
    let (_folder, server, archive) = start()?;
    server.inject(Fault::Hang, 100, Some(Operation::Part));
    let writer = archive.clone();
    let writing = std::thread::spawn(move || begin(&writer, &noise(7 * PART_BYTES)).err());
    wait_until(|| server.requests().parts == 5)?;
    archive.cancel();
    // It was still waiting for room.
    assert_eq!(writing.join().ok(), Some(Some(Error::Canceled)));
    wait_until(|| server.unfinished_uploads() == 0)
}

#[test]
fn a_list_continues_after_a_failed_page() -> Result<()> {
    let (_folder, server, archive) = start()?;
    let first = begin(&archive, b"")?.finish()?;
    let name = |index| {
        File {
            end: moment(index),
            ..first
        }
        .name()
    };
    server.list_also((2..=4500).map(name));
    server.set_network(Network {
        failing_share: 0.5,
        ..Network::default()
    });
    let before = server.requests();
    let files = Archive::open(&access(&server))?.full_backups(GENERATION)?;
    assert!(files.iter().map(|file| file.end.index).eq(1..=4500));
    let after = server.requests();
    assert!(
        after.faults > 1 && after.list - before.list >= 5,
        "{after:?}"
    );
    Ok(())
}

#[test]
fn wrong_credentials_are_tried_once() -> Result<()> {
    let (_folder, server, _) = start()?;
    let mut access = access(&server);
    access
        .variables
        .insert("AWS_SECRET_ACCESS_KEY".into(), "wrong".into());
    let listed = Archive::open(&access)?.clusters();
    assert_eq!(listed.map_err(|error| error.cause()), Err(Cause::Denied));
    assert_eq!(server.requests().total(), 1);
    Ok(())
}

#[test]
fn a_file_that_is_shorter_than_listed_is_cut_off() -> Result<()> {
    let (_folder, server, on_s3) = start()?;
    let url = format!("file://{}", server.directory().display());
    let file = begin(&on_s3, b"short")?.finish()?;
    for archive in [on_s3, Archive::open(&BucketAccess::new(url))?] {
        for rest in ["", "rest"] {
            std::fs::write(server.directory().join(file.name()), rest)?;
            let error = read(&archive, file).err().context("it is read")?;
            assert!(error.to_string().ends_with("is cut off"), "{error}");
        }
    }
    Ok(())
}

#[test]
fn a_bucket_with_object_lock_gets_checksums() -> Result<()> {
    let (_folder, server, archive) = start()?;
    server.set(Condition::ObjectLock)?;
    for content in [noise(10), noise(PART_BYTES)] {
        let file = begin(&archive, &content)?.finish()?;
        assert!(read(&archive, file)? == content);
    }
    Ok(())
}

#[test]
fn a_self_signed_certificate_is_trusted_if_it_is_named() -> Result<()> {
    let folder = tempfile::tempdir()?;
    for (host, fits) in [("127.0.0.1", true), ("other.test", false)] {
        let folder = folder.path().join(host);
        let pair = ferrod_tls::self_signed(&folder, &[host.into()], Duration::from_secs(3600))?;
        let server = S3Server::start_with_tls(&folder, &pair)?;
        let with = |name: &str, value| {
            let mut access = access(&server);
            access.variables.insert(name.into(), value);
            access
        };
        let mut by_flag = access(&server);
        by_flag.ca_file = Some(pair.cert.clone());
        let by_path = with("AWS_CA_BUNDLE", pair.cert.display().to_string());
        let by_text = with(
            "AWS_PROXY_CA_CERTIFICATE",
            std::fs::read_to_string(&pair.cert)?,
        );
        let (trusting, distrustful) = match fits {
            true => (vec![by_flag, by_path, by_text], access(&server)),
            false => (
                vec![with("AWS_ALLOW_INVALID_CERTIFICATES", "true".into())],
                by_flag,
            ),
        };
        for access in trusting {
            Archive::open(&access)?.clusters()?;
        }
        let refusal = Archive::open(&distrustful)?.clusters().err();
        let refusal = refusal.context("it is trusted")?.to_string();
        assert!(
            refusal.contains("failed to verify certificate"),
            "{refusal}"
        );
    }
    Ok(())
}

#[test]
fn only_the_owner_can_read_files_in_a_directory() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let archive = Archive::create(&BucketAccess::new(format!(
        "file://{}",
        folder.path().display()
    )))?;
    let mode = |path: &Path| anyhow::Ok(path.metadata()?.permissions().mode() & 0o777);
    for content in [noise(10), noise(PART_BYTES)] {
        let path = folder
            .path()
            .join(begin(&archive, &content)?.finish()?.name());
        let modes: Result<Vec<_>> = path.ancestors().take(4).map(mode).collect();
        assert_eq!(modes?, [0o600, 0o700, 0o700, 0o700]);
    }
    Ok(())
}
