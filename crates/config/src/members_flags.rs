//! What `--members-file` means for the other flags.

use std::io;
use std::path::Path;

use ferrod_datadir::layout;
use ferrod_logging::{DeferredEvent, Level};

use crate::members_file::MembersFile;
use crate::options::Options;
use crate::sources::FlagSettings;
use crate::url::MemberUrl;

/// Reads the file, if there is one, and derives defaults from the entry of this member.
///
/// # Errors
/// If the file does not fit the flags, or is invalid and this member has never run with a valid one.
pub(crate) fn settle(
    settings: &mut FlagSettings,
    read_file: fn(&Path) -> io::Result<Vec<u8>>,
    events: &mut Vec<DeferredEvent>,
) -> Result<Option<MembersFile>, String> {
    if settings.options.members_file.is_empty() {
        return Ok(None);
    }
    if settings.options.force_new_cluster {
        return Err("--force-new-cluster cannot be used with --members-file: start without it, and run `ferroctl cluster recover`".to_owned());
    }
    let path = Path::new(&settings.options.members_file);
    if !settings.is_given("name") {
        let host = gethostname::gethostname();
        settings.options.name = host.to_string_lossy().split('.').take(1).collect();
    }
    let former = former_url(&settings.options, read_file);
    let file = match (MembersFile::parse(path, read_file(path)), &former) {
        // A member with data knows its cluster. It changes nothing until the file is mended, and reports that.
        (Err(_), Some(url)) => MembersFile {
            path: path.to_owned(),
            voters: 1,
            replace_after: None,
            avoid_leader: [].into(),
            paused: true,
            members: [(settings.options.name.clone(), url.clone())].into(),
        },
        (file, _) => file?,
    };
    derive_urls(settings, &file, former)?;
    let is_ignored = |flag: &&&str| {
        ["initial-cluster", "discovery"]
            .iter()
            .any(|prefix| flag.starts_with(prefix))
    };
    events.extend(settings.given.keys().filter(is_ignored).map(|flag| {
        DeferredEvent::new(Level::Info, "flag is ignored beside --members-file").field("flag", flag)
    }));
    replace_bootstrap(&mut settings.options, &file);
    Ok(Some(file))
}

/// The URL under which the member in the data directory was last listed.
fn former_url(options: &Options, read_file: fn(&Path) -> io::Result<Vec<u8>>) -> Option<MemberUrl> {
    let member_dir = layout::member_dir(Path::new(&options.data_dir_or_default()));
    let line = String::from_utf8(read_file(&member_dir.join(layout::LISTED_AS)).ok()?).ok()?;
    let (name, url) = line.strip_suffix('\n')?.split_once('=')?;
    MemberUrl::parse(url).ok().filter(|_| name == options.name)
}

fn derive_urls(
    settings: &mut FlagSettings,
    file: &MembersFile,
    former: Option<MemberUrl>,
) -> Result<(), String> {
    let is_advertised = settings.is_given("initial-advertise-peer-urls");
    let options = &settings.options;
    // A member that is being removed still votes, and a new one may get its file late.
    let advertised = options
        .initial_advertise_peer_urls
        .first()
        .filter(|_| is_advertised);
    let Some(own) = file
        .members
        .get(&options.name)
        .or(advertised)
        .cloned()
        .or(former)
    else {
        let names: Vec<&str> = file.members.keys().map(String::as_str).collect();
        return Err(format!(
            "members file {} does not list {:?}, but {}: add it or correct --name. To start a member that is not listed, set \
             --initial-advertise-peer-urls",
            file.path.display(),
            options.name,
            names.join(", ")
        ));
    };
    let host = own.address().rsplit_once(':').map(|(host, _)| host);
    let host = host.filter(|_| !own.scheme().is_unix());
    if !settings.is_given("advertise-client-urls") {
        let first = settings.options.listen_client_urls.iter().take(1);
        settings.options.advertise_client_urls = first.map(|url| at_host(url, host)).collect();
    }
    if !settings.is_given("listen-peer-urls") {
        let is_name = own.ip().is_none() && own.host() != "localhost";
        settings.options.listen_peer_urls = vec![at_host(&own, is_name.then_some("0.0.0.0"))];
    }
    if !is_advertised {
        settings.options.initial_advertise_peer_urls = vec![own];
    }
    Ok(())
}

/// The URL with another host, if it has one.
fn at_host(url: &MemberUrl, host: Option<&str>) -> MemberUrl {
    let scheme = url.scheme().as_str();
    let moved = || MemberUrl::parse(&format!("{scheme}://{}:{}", host?, url.port()?)).ok();
    moved().unwrap_or_else(|| url.clone())
}

fn replace_bootstrap(options: &mut Options, file: &MembersFile) {
    options.initial_cluster = file.to_initial_cluster();
    options.discovery_endpoints.clear();
    options.discovery_token.clear();
    options.discovery_srv.clear();
    options.discovery_srv_name.clear();
}

#[cfg(test)]
mod tests {
    use crate::{ProcessInput, Startup};

    /// The advertised peer URL, the peer listener and the advertised client URL, or the error.
    fn outcome(flags: &str) -> String {
        let mut input = ProcessInput::from_flags(&flags.split(' ').collect::<Vec<_>>());
        input
            .variables
            .insert("ETCD_MEMBERS_FILE".into(), "m.yaml".into());
        input.read_file = |path| {
            Ok(match path.to_str() {
                _ if path.ends_with("listed-as") => "d=http://d:4\n".into(),
                Some("c.yaml") => "members-file: other.yaml\nname: b\n".into(),
                _ => "voters: 1\nmembers:\n  a: http://a.example:1\n  b: http://[::1]:2\n".into(),
            })
        };
        let Startup::Prepared(start) = Startup::read(&input) else {
            panic!("{flags} start no server");
        };
        start.outcome.map_or_else(
            |error| error.to_string(),
            |it| {
                format!(
                    "{} {} {}",
                    it.advertise_peer_urls[0], it.listen.peer_urls[0], it.advertise_client_urls[0]
                )
            },
        )
    }

    #[test]
    fn the_entry_gives_the_defaults() {
        for (flags, expected) in [
            (
                "--name=a",
                "http://a.example:1 http://0.0.0.0:1 http://a.example:2379",
            ),
            (
                "--config-file=c.yaml",
                "http://[::1]:2 http://[::1]:2 http://[::1]:2379",
            ),
            (
                "--name=a --auto-tls --listen-client-urls=https://0.0.0.0:7",
                " https://a.example:7",
            ),
            ("--name=a --advertise-client-urls=http://x:7", " http://x:7"),
            (
                "--name=a --initial-cluster=x --discovery-srv=y",
                "http://a.example:1 ",
            ),
            (
                "--name=c --initial-advertise-peer-urls=http://c:3",
                "http://c:3 http://0.0.0.0:3 http://c:2379",
            ),
            ("--name=d", "http://d:4 http://0.0.0.0:4 http://d:2379"),
            ("--name=c", "does not list \"c\", but a, b"),
            ("--name=a --force-new-cluster", "ferroctl cluster recover"),
        ] {
            assert!(
                outcome(flags).contains(expected),
                "{flags}: {}",
                outcome(flags)
            );
        }
    }
}
