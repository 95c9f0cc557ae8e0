//! Whether the voters have the same data. etcd's members can differ for years without anybody noticing.

use std::time::Duration;

use ferrod_client::proto::RangeRequest;
use ferrod_client::{Client, Error};

use super::findings::Findings;
use super::survey::Survey;
use crate::session::Settings;

/// An etcd holds up its writes while it hashes, so a leader with a larger database is not asked to.
const LEADER_BYTES_MAX: u64 = 1 << 20;
/// Pause before a second look. A compaction can spoil one.
const CONFIRMATION_PAUSE: Duration = Duration::from_secs(2);

struct Voter {
    name: String,
    client: Client,
    may_hash: bool,
}

/// Adds a problem if two comparisons in a row find a difference.
pub(super) async fn judge(survey: &Survey, settings: &Settings, findings: &mut Findings) {
    let first = compare(survey, settings).await;
    if matches!(first, Ok(None)) {
        return;
    }
    tokio::time::sleep(CONFIRMATION_PAUSE).await;
    match (first, compare(survey, settings).await) {
        (_, Ok(None)) => {}
        (Ok(_), Ok(Some(difference))) => findings.problems.push(format!(
            "The members have different data: {difference}. Save a backup of each, remove the wrong one, and add it again \
             with an empty directory."
        )),
        (_, Err(error)) | (Err(error), _) => findings.warnings.push(format!(
            "The data of the members could not be compared: {}. Check again, perhaps with a longer --command-timeout.",
            error.with_cause()
        )),
    }
}

async fn compare(survey: &Survey, settings: &Settings) -> Result<Option<String>, Error> {
    let mut voters = Vec::new();
    for (member, answers) in survey
        .answered()
        .filter(|(member, _)| !member.listed.is_learner)
    {
        let follows = survey.leader() != Some(member.listed.id);
        voters.push(Voter {
            name: member.name(),
            client: settings.connect_to(&answers.endpoint).await?,
            may_hash: follows || answers.is_ferrod || answers.database_bytes() <= LEADER_BYTES_MAX,
        });
    }
    if voters.len() < 2 {
        return Ok(None);
    }
    // Linearizable reads never go back, so one turn through the members finds any that is behind.
    let (mut revisions, mut auth_revisions) = (Vec::new(), Vec::new());
    for voter in voters.iter().chain(voters.first()) {
        let header = voter.client.range(count("", 0)).await?.header;
        revisions.push((voter, header.map_or(0, |header| header.revision)));
        auth_revisions.push((
            voter,
            voter
                .client
                .auth_status()
                .await?
                .auth_revision
                .cast_signed(),
        ));
    }
    for (what, numbers) in [
        ("revisions", &revisions),
        ("auth revisions", &auth_revisions),
    ] {
        if !numbers.is_sorted_by_key(|(_, number)| *number) {
            return Ok(Some(describe(what, &numbers[..voters.len()])));
        }
    }
    compare_keys(&voters, revisions[0].1).await
}

async fn compare_keys(voters: &[Voter], revision: i64) -> Result<Option<String>, Error> {
    let (mut counts, mut hashes) = (Vec::new(), Vec::new());
    for voter in voters {
        counts.push((
            voter,
            voter.client.range(count("\0", revision)).await?.count,
        ));
    }
    if counts.iter().any(|(_, keys)| *keys != counts[0].1) {
        return Ok(Some(describe("numbers of keys", &counts)));
    }
    // Without any key, etcd's hash depends on how far it has deleted compacted rows.
    for voter in voters
        .iter()
        .filter(|voter| voter.may_hash && counts[0].1 > 0)
    {
        let response = voter.client.hash_kv(revision).await?;
        hashes.push((voter, response.compact_revision, i64::from(response.hash)));
    }
    let differ = hashes.iter().any(|one| {
        hashes
            .iter()
            .any(|other| one.1 == other.1 && one.2 != other.2)
    });
    let hashes: Vec<_> = hashes
        .into_iter()
        .map(|(voter, _, hash)| (voter, hash))
        .collect();
    Ok(differ.then(|| describe("hashes", &hashes)))
}

fn count(range_end: &'static str, revision: i64) -> RangeRequest {
    RangeRequest {
        key: "\0".into(),
        range_end: range_end.into(),
        revision,
        count_only: true,
        ..RangeRequest::default()
    }
}

fn describe(what: &str, numbers: &[(&Voter, i64)]) -> String {
    let numbers: Vec<_> = numbers
        .iter()
        .map(|(voter, number)| format!("{number} at {}", voter.name))
        .collect();
    format!("the {what} are {}", numbers.join(", "))
}
