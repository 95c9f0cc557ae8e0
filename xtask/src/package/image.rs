//! A container image as one file, made without a container engine.
//!
//! The file is an OCI image layout with one layer. It also has `manifest.json`, which older
//! versions of Docker read.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header};

use super::programs::{LINKS, Programs, architecture};
use super::{VERSION, certificates, empty_folder, licences, source_time};
use crate::{first_put, shell};

/// Where the programs are. The search path of the image names this folder.
const BIN: &str = "usr/local/bin";

/// The largest image that is accepted, uncompressed.
const BYTES_MAX: usize = 60_000_000;

/// Builds the image, and starts the server in a folder that has nothing but the image's files.
pub(super) fn build(root: &Path, programs: &Programs, folder: &Path) -> Result<PathBuf> {
    let time = source_time(root);
    let dockerfile = std::fs::read_to_string(root.join("deploy/Dockerfile"))?;
    let settings = Settings::read(&dockerfile)?;
    let layer = layer(root, programs, &settings, time)?;
    if programs.are_static {
        ensure!(
            layer.len() < BYTES_MAX,
            "the image has {} bytes",
            layer.len()
        );
        starts(root, &layer, &settings, folder)?;
    }
    let name = format!("ferrod-{VERSION}-{}.image.tar", architecture());
    let path = folder.join(name);
    std::fs::write(&path, layout(&layer, &settings, time)?)?;
    Ok(path)
}

/// What the last stage of the Dockerfile says about the image.
#[derive(Debug, Default)]
struct Settings {
    user: String,
    variables: Vec<String>,
    volume: String,
    ports: Vec<String>,
    working_dir: String,
    command: Vec<String>,
}

impl Settings {
    fn read(dockerfile: &str) -> Result<Settings> {
        let mut settings = Settings::default();
        let last_stage = dockerfile.rsplit("\nFROM ").next().unwrap_or_default();
        for line in last_stage.lines().skip(1) {
            let (instruction, value) = line.split_once(' ').unwrap_or((line, ""));
            match instruction {
                "USER" => settings.user = value.to_owned(),
                "ENV" => settings.variables.push(value.to_owned()),
                "VOLUME" => settings.volume = value.to_owned(),
                "EXPOSE" => settings.ports = value.split(' ').map(str::to_owned).collect(),
                "WORKDIR" => settings.working_dir = value.to_owned(),
                "CMD" => settings.command = serde_json::from_str(value)?,
                // The files are those of `layer`.
                "COPY" | "#" | "" => {}
                other => anyhow::bail!("the instruction {other} is not supported"),
            }
        }
        Ok(settings)
    }

    /// Numbers of the user and the group.
    fn owner(&self) -> Result<(u64, u64)> {
        let ids = self.user.split_once(':').context("USER is not UID:GID")?;
        Ok((ids.0.parse()?, ids.1.parse()?))
    }
}

/// All files as an archive: the programs, their licences, CA certificates, and the folders for data
/// and for temporary files.
fn layer(root: &Path, programs: &Programs, settings: &Settings, time: u64) -> Result<Vec<u8>> {
    let mut archive = Archive::new(time);
    for (name, path) in [
        ("ferrod", &programs.ferrod),
        ("ferroctl", &programs.ferroctl),
    ] {
        archive.file(&format!("{BIN}/{name}"), 0o755, &std::fs::read(path)?)?;
    }
    for (name, program) in LINKS {
        archive.link(&format!("{BIN}/{name}"), program)?;
    }
    let licences = licences::collect(root)?;
    archive.file("usr/share/doc/ferrod/LICENSE", 0o644, licences.as_bytes())?;
    archive.file(certificates::BUNDLE, 0o644, &certificates::bundle()?)?;
    archive.file(certificates::LICENCE, 0o644, &certificates::licence()?)?;
    let volume = settings.volume.trim_start_matches('/');
    archive.folder(volume, 0o700, settings.owner()?)?;
    archive.folder("tmp", 0o1777, (0, 0))?;
    Ok(archive.0.into_inner()?)
}

/// Serves a put and restores a backup among the files of the layer alone. A program that needs a
/// library cannot start there.
fn starts(root: &Path, layer: &[u8], settings: &Settings, folder: &Path) -> Result<()> {
    let files = empty_folder(folder.join("image"))?;
    tar::Archive::new(layer).unpack(&files)?;
    let default = settings.command.first().context("there is no CMD")?;
    for name in [default.as_str(), "etcd"] {
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--root"]).arg(&files);
        command.arg(format!("/{BIN}/{name}")).arg("--version");
        let version = shell::output(&mut command)?;
        ensure!(version.contains(VERSION), "{name} says {version}");
    }
    let bundle = std::fs::read_to_string(files.join(certificates::BUNDLE))?;
    ensure!(
        bundle.contains("BEGIN CERTIFICATE"),
        "the image has no CA certificates"
    );
    // Every container engine adds this file.
    std::fs::write(files.join("etc/hosts"), "127.0.0.1 localhost\n")?;
    first_put::serve(&Path::new("/").join(BIN), Some(&files))?;
    let script = root.join("tests/image/commands.sh");
    shell::output(Command::new("bash").arg(script).arg(&files))?;
    Ok(std::fs::remove_dir_all(files)?)
}

/// The whole file.
fn layout(layer: &[u8], settings: &Settings, time: u64) -> Result<Vec<u8>> {
    let mut compressed = GzEncoder::new(Vec::new(), Compression::default());
    compressed.write_all(layer)?;
    let compressed = compressed.finish()?;
    let ports: BTreeMap<String, Value> = { settings.ports.iter() }
        .map(|port| (format!("{port}/tcp"), json!({})))
        .collect();
    let config = json!({
        "architecture": architecture(),
        "os": "linux",
        "config": {
            "User": settings.user,
            "Env": settings.variables,
            "Cmd": settings.command,
            "WorkingDir": settings.working_dir,
            "ExposedPorts": ports,
            "Volumes": { settings.volume.clone(): {} },
            "Labels": { "org.opencontainers.image.version": VERSION },
        },
        "rootfs": { "type": "layers", "diff_ids": [digest(layer)] },
    })
    .to_string()
    .into_bytes();
    let kind = |name: &str| format!("application/vnd.oci.image.{name}");
    let blob = |name: &str, bytes: &[u8]| json!({ "mediaType": kind(name), "digest": digest(bytes), "size": bytes.len() });
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": kind("manifest.v1+json"),
        "config": blob("config.v1+json", &config),
        "layers": [blob("layer.v1.tar+gzip", &compressed)],
    })
    .to_string()
    .into_bytes();
    let mut listed = blob("manifest.v1+json", &manifest);
    listed["annotations"] = json!({
        "io.containerd.image.name": format!("docker.io/library/ferrod:{VERSION}"),
        "org.opencontainers.image.ref.name": VERSION,
    });
    let index =
        json!({ "schemaVersion": 2, "mediaType": kind("index.v1+json"), "manifests": [listed] });
    let for_docker = json!([{
        "Config": blob_path(&config),
        "RepoTags": [format!("ferrod:{VERSION}")],
        "Layers": [blob_path(&compressed)],
    }]);
    let mut file = Archive::new(time);
    file.file("oci-layout", 0o644, br#"{"imageLayoutVersion":"1.0.0"}"#)?;
    file.file("index.json", 0o644, index.to_string().as_bytes())?;
    file.file("manifest.json", 0o644, for_docker.to_string().as_bytes())?;
    for blob in [&config, &manifest, &compressed] {
        file.file(&blob_path(blob), 0o644, blob)?;
    }
    Ok(file.0.into_inner()?)
}

fn digest(bytes: &[u8]) -> String {
    let hash = Sha256::digest(bytes);
    let hash: String = hash.iter().map(|byte| format!("{byte:02x}")).collect();
    format!("sha256:{hash}")
}

fn blob_path(bytes: &[u8]) -> String {
    format!("blobs/{}", digest(bytes).replace(':', "/"))
}

/// An archive whose bytes depend only on its content.
struct Archive(Builder<Vec<u8>>, u64);

impl Archive {
    fn new(time: u64) -> Archive {
        Archive(Builder::new(Vec::new()), time)
    }

    fn file(&mut self, path: &str, mode: u32, bytes: &[u8]) -> Result<()> {
        let mut header = self.header(EntryType::Regular, mode);
        header.set_size(bytes.len() as u64);
        Ok(self.0.append_data(&mut header, path, bytes)?)
    }

    fn link(&mut self, path: &str, target: &str) -> Result<()> {
        let mut header = self.header(EntryType::Symlink, 0o777);
        Ok(self.0.append_link(&mut header, path, target)?)
    }

    fn folder(&mut self, path: &str, mode: u32, (user, group): (u64, u64)) -> Result<()> {
        let mut header = self.header(EntryType::Directory, mode);
        header.set_uid(user);
        header.set_gid(group);
        Ok(self
            .0
            .append_data(&mut header, format!("{path}/"), &[][..])?)
    }

    fn header(&self, kind: EntryType, mode: u32) -> Header {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.set_mode(mode);
        header.set_mtime(self.1);
        header.set_size(0);
        header
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_stage_of_the_dockerfile_has_the_settings() {
        let settings = Settings::read(include_str!("../../../deploy/Dockerfile")).unwrap();
        assert_eq!(settings.owner().unwrap(), (65532, 65532));
        // The program alone, or the variables of users would contradict its flags.
        assert_eq!(settings.command, ["ferrod"]);
        assert_eq!(settings.working_dir, settings.volume);
        assert_eq!(settings.volume, "/var/lib/etcd");
        assert_eq!(settings.ports, ["2379", "2380"]);
        assert!(Settings::read("FROM a\nRUN x\nFROM b\nRUN y").is_err());
    }

    #[test]
    fn the_same_content_gives_the_same_file() {
        let settings = Settings::default();
        let file = || layout(b"layer", &settings, 7).unwrap();
        assert_eq!(file(), file());
        assert!(file().len() % 512 == 0);
    }
}
