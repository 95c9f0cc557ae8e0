//! The members file, which says who belongs to a cluster.
//!
//! The leader removes whoever is missing in it. So all that is unknown, repeated or ambiguous is an
//! error, unlike in the configuration file.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ferrod_gotext::GoDuration;
use sha1::{Digest as _, Sha1};

use crate::ids::first_eight_bytes;
use crate::url::MemberUrl;
use crate::yaml::{self, YamlValue};

const KEYS: [&str; 5] = [
    "voters",
    "members",
    "replace-after",
    "avoid-leader",
    "paused",
];
const REPLACE_AFTER: Duration = Duration::from_secs(10 * 60);
/// The leader calls each of them every second.
const MEMBERS_MAX: usize = 64;

/// A valid members file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MembersFile {
    /// Where it was read.
    pub path: PathBuf,
    /// How many members shall vote: at least one, and at most all.
    pub voters: usize,
    /// How long a voter may be silent before a spare takes its place; `None` means for ever.
    pub replace_after: Option<Duration>,
    /// The listed members that shall not lead.
    pub avoid_leader: BTreeSet<String>,
    /// Whether the leader must leave the membership alone.
    pub paused: bool,
    /// The peer URL for each name. No two are equal.
    pub members: BTreeMap<String, MemberUrl>,
}

impl MembersFile {
    /// Parses the result of reading `path`.
    ///
    /// # Errors
    /// A sentence with the path and the cause.
    pub fn parse(path: &Path, read: io::Result<Vec<u8>>) -> Result<MembersFile, String> {
        let bytes = read.map_err(|error| error.to_string());
        let file = bytes.and_then(|bytes| MembersFile::from_bytes(path, &bytes));
        file.map_err(|cause| format!("members file {}: {cause}", path.display()))
    }

    /// Equal for files that mean the same. Members of different releases compare it, so it must
    /// never change.
    #[must_use]
    pub fn digest(&self) -> u64 {
        let nanos = self.replace_after.unwrap_or_default().as_nanos();
        let mut hash = Sha1::new();
        hash.update(format!("{} {nanos} {}\n", self.voters, self.paused));
        for (name, url) in &self.members {
            hash.update(format!(
                "{name} {url} {}\n",
                self.avoid_leader.contains(name)
            ));
        }
        first_eight_bytes(hash)
    }

    /// The members in the form of `--initial-cluster`, where a member without a log finds the others.
    #[must_use]
    pub fn to_initial_cluster(&self) -> String {
        let entries = self
            .members
            .iter()
            .map(|(name, url)| format!("{name}={url}"));
        entries.collect::<Vec<_>>().join(",")
    }

    fn from_bytes(path: &Path, bytes: &[u8]) -> Result<MembersFile, String> {
        let text = yaml::decode(bytes).ok_or("it is neither UTF-8 nor UTF-16")?;
        // The parser would take the first one for the end.
        if text.contains('\0') {
            return Err("it contains zero bytes; save it as UTF-8".to_owned());
        }
        let root = yaml::parse_strictly(&text).map_err(|error| match text.contains('\u{a0}') {
            true => format!("{error}; replace its no-break spaces with plain ones"),
            false => error.to_string(),
        })?;
        let keys = match &*root {
            YamlValue::Section(keys) => keys,
            YamlValue::Null => return Err("it is empty".to_owned()),
            _ => return Err("it must have the keys voters and members".to_owned()),
        };
        if let Some(key) = keys.keys().find(|key| !KEYS.contains(&key.as_str())) {
            return Err(format!(
                "unknown key {key:?}; the keys are {}",
                KEYS.join(", ")
            ));
        }
        let get = |key: &str| keys.get(key).map(|value| &**value);
        let word = |key: &str| get(key).map(|value| word(key, value)).transpose();
        let members = members(get("members").ok_or("the key members is missing")?)?;
        check_end(&text, &members)?;
        Ok(MembersFile {
            path: path.to_owned(),
            voters: voters(
                word("voters")?.ok_or("the key voters is missing")?,
                members.len(),
            )?,
            replace_after: word("replace-after")?.map_or(Ok(Some(REPLACE_AFTER)), replace_after)?,
            avoid_leader: avoid_leader(get("avoid-leader"), &members)?,
            paused: word("paused")?.map_or(Ok(false), paused)?,
            members,
        })
    }
}

fn word<'v>(key: &str, value: &'v YamlValue) -> Result<&'v str, String> {
    match value {
        YamlValue::Text(text) => Ok(text.trim()),
        YamlValue::Null => Err(format!("{key} has no value")),
        _ => Err(format!("{key} must have a single value")),
    }
}

fn voters(text: &str, members_count: usize) -> Result<usize, String> {
    match text.parse() {
        Ok(0) | Err(_) => Err(format!(
            "voters must be a whole number above 0, not {text:?}"
        )),
        Ok(voters) if voters > members_count => Err(format!(
            "it lists fewer members ({members_count}) than voters ({voters}); it may be cut off"
        )),
        Ok(voters) => Ok(voters),
    }
}

fn replace_after(text: &str) -> Result<Option<Duration>, String> {
    match text.parse::<GoDuration>() {
        Ok(span) if !text.starts_with('-') => Ok(span.is_positive().then(|| span.to_std())),
        _ => Err(format!(
            "replace-after must be a duration with a unit, such as 10m, or 0 for never, not {text:?}"
        )),
    }
}

fn paused(text: &str) -> Result<bool, String> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Ok(true),
        "false" | "no" | "off" => Ok(false),
        _ => Err(format!("paused must be true or false, not {text:?}")),
    }
}

fn avoid_leader(
    value: Option<&YamlValue>,
    members: &BTreeMap<String, MemberUrl>,
) -> Result<BTreeSet<String>, String> {
    let listed = |value: &YamlValue| match word("each name in avoid-leader", value)? {
        name if members.contains_key(name) => Ok(name.to_owned()),
        name => Err(format!(
            "avoid-leader names {name:?}, which is not among the members"
        )),
    };
    match value {
        None | Some(YamlValue::Null) => Ok(BTreeSet::new()),
        Some(YamlValue::List(names)) => names.iter().map(|name| listed(name)).collect(),
        Some(name) => Ok([listed(name)?].into()),
    }
}

fn members(value: &YamlValue) -> Result<BTreeMap<String, MemberUrl>, String> {
    let YamlValue::Section(entries) = value else {
        return Err(
            "members must have an indented line `NAME: PEER_URL` for each member".to_owned(),
        );
    };
    if entries.len() > MEMBERS_MAX {
        return Err(format!("it lists more than {MEMBERS_MAX} members"));
    }
    let mut members = BTreeMap::<String, MemberUrl>::new();
    for (name, value) in entries {
        let is_odd = |c: char| c.is_whitespace() || c.is_control() || matches!(c, ',' | '=');
        if name.is_empty() || name.contains(is_odd) {
            return Err(format!(
                "the name {name:?} must be one word, without commas and equals signs"
            ));
        }
        let url = peer_url(word(name, value)?).map_err(|cause| format!("{name}: {cause}"))?;
        let is_same = |other: &MemberUrl| other.address().eq_ignore_ascii_case(url.address());
        if let Some((other, _)) = members.iter().find(|(_, other)| is_same(other)) {
            return Err(format!("duplicate URL {url} of {other} and {name}"));
        }
        members.insert(name.clone(), url);
    }
    Ok(members)
}

fn peer_url(text: &str) -> Result<MemberUrl, String> {
    if text.contains(',') {
        return Err("a member has one URL here".to_owned());
    }
    let url = MemberUrl::parse(text.trim_end_matches('/')).map_err(|error| error.to_string())?;
    let is_nowhere = url.host().is_empty()
        || !url.host().is_ascii()
        || url.port() == Some(0)
        || url.ip().is_some_and(|ip| ip.is_unspecified());
    match is_nowhere && !url.scheme().is_unix() {
        true => Err(format!("the others cannot connect to {text:?}")),
        false => Ok(url),
    }
}

/// A file that is cut off within its last port has a valid URL there. But many whole files end
/// without a line break too.
fn check_end(text: &str, members: &BTreeMap<String, MemberUrl>) -> Result<(), String> {
    let magnitude = |url: &MemberUrl| url.port()?.checked_ilog10();
    let usual = members
        .values()
        .filter_map(magnitude)
        .fold(2380_u16.ilog10(), u32::max);
    let is_cut = |url: &&MemberUrl| text.ends_with(url.as_str()) && magnitude(url) < Some(usual);
    match members.values().find(is_cut) {
        Some(url) => Err(format!(
            "it may be cut off after {url}; if it is whole, end it with a line break"
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
