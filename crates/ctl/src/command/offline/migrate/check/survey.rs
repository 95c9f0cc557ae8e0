//! Adds to the survey of a cluster what only a move needs.

use std::fs::File;
use std::io::Write as _;
use std::path::Path;

use ferrod_client::proto::usage::UsageRequest;
use ferrod_client::proto::{Member, StatusResponse};
use ferrod_client::{Client, Code};
use ferrod_dashboard::internal::Overview;
use ferrod_migrate::internal::ScratchDir;
use serde::Deserialize;

use crate::Error;
use crate::error::chain;
use crate::interrupt::Interrupt;
use crate::session::Settings;
use crate::survey::{self, Surveyor};

/// With more permissions, etcd's order of those with the same key is not defined.
const SORTED_PERMISSIONS_MAX: usize = 12;

/// What a cluster has answered.
#[derive(Debug, Default)]
pub(super) struct Survey {
    pub(super) cluster_id: u64,
    pub(super) members: Vec<SurveyedMember>,
    pub(super) has_auth: bool,
    pub(super) overview: Overview,
    /// Roles that ferrod and etcd may change in different ways.
    pub(super) ambiguous_roles: Vec<String>,
    pub(super) trial: TrialConversion,
    /// The size of the database of a ferrod member in etcd's form, or why it is not known.
    pub(super) bytes_in_etcd: Option<Result<u64, String>>,
    /// Why the disk of `--data-dir` is too small.
    pub(super) lack_of_space: Option<String>,
}

#[derive(Debug)]
pub(super) struct SurveyedMember {
    pub(super) listed: Member,
    /// The error is the reason why there are none.
    pub(super) answers: Result<MemberAnswers, String>,
}

#[derive(Debug, Default)]
pub(super) struct MemberAnswers {
    pub(super) endpoint: String,
    pub(super) status: StatusResponse,
    pub(super) is_ferrod: bool,
    /// From `/version`.
    pub(super) cluster_version: Option<String>,
    /// The arguments of its program, from `/debug/vars`.
    pub(super) flags: Option<Vec<String>>,
}

/// The outcome of importing a backup of the cluster.
#[derive(Debug, Default)]
pub(super) enum TrialConversion {
    /// No etcd has answered.
    #[default]
    Needless,
    /// The data take this many bytes.
    Converted(u64),
    Refused(String),
    NotTried(String),
}

impl Survey {
    pub(super) async fn take(
        settings: &Settings,
        data_dir: Option<&Path>,
    ) -> Result<Survey, Error> {
        let client = settings.client(Some(settings.timeout)).await?;
        let list = client.member_list(true).await?;
        let mut survey = Survey {
            cluster_id: list.header.map_or(0, |header| header.cluster_id),
            has_auth: client.auth_status().await?.enabled,
            ambiguous_roles: ambiguous_roles(&client).await?,
            ..Survey::default()
        };
        // The given endpoints may be those of a proxy, which cannot stand for one member.
        let urls = list
            .members
            .iter()
            .flat_map(|member| member.client_urls.clone());
        let surveyor = Surveyor::thorough(settings.clone().with_endpoints(urls.collect()));
        let general = surveyor.survey().await;
        for listed in list.members {
            let answers = ask(&listed, &general, &surveyor, settings).await;
            survey.members.push(SurveyedMember { listed, answers });
        }
        survey.overview = general.overview;
        survey
            .members
            .sort_by(|one, other| one.listed.name.cmp(&other.listed.name));
        // A follower has more time than the leader, and a learner sends no backups.
        let voters = survey
            .etcds()
            .filter(|(member, _)| !member.listed.is_learner);
        let source = voters.min_by_key(|(member, _)| Some(member.listed.id) == survey.leader());
        if let Some((_, answers)) = source {
            survey.trial = try_conversion(answers, settings).await?;
        }
        let ferrod = survey
            .answered()
            .find(|(member, answers)| answers.is_ferrod && !member.listed.is_learner);
        if let Some((_, answers)) = ferrod {
            let bytes = backup_bytes(&answers.endpoint, settings).await;
            survey.bytes_in_etcd = Some(bytes.map_err(|error| error.to_string()));
        }
        if let Some(dir) = data_dir {
            let lack = ferrod_migrate::check_space(dir, survey.largest_database()).err();
            survey.lack_of_space = lack.map(|error| chain(&error));
        }
        Ok(survey)
    }

    /// The members that have answered.
    pub(super) fn answered(&self) -> impl Iterator<Item = (&SurveyedMember, &MemberAnswers)> {
        let members = self.members.iter();
        members.filter_map(|member| Some((member, member.answers.as_ref().ok()?)))
    }

    /// Those of them that run etcd.
    pub(super) fn etcds(&self) -> impl Iterator<Item = (&SurveyedMember, &MemberAnswers)> {
        self.answered().filter(|(_, answers)| !answers.is_ferrod)
    }

    pub(super) fn leader(&self) -> Option<u64> {
        let newest = self
            .answered()
            .max_by_key(|(_, answers)| answers.status.raft_term);
        newest.map(|(_, answers)| answers.status.leader)
    }

    /// Such as `3.6`. The version of the storage follows that of the cluster.
    pub(super) fn cluster_version(&self) -> Option<String> {
        let all = || self.answered().map(|(_, answers)| answers);
        let stated = all().filter_map(|answers| answers.cluster_version.as_deref());
        let stored = all().map(|answers| answers.status.storage_version.as_str());
        stated.chain(stored).find_map(minor_version)
    }

    pub(super) fn largest_database(&self) -> u64 {
        let sizes = self.etcds().map(|(_, answers)| answers.database_bytes());
        sizes.max().unwrap_or(0)
    }

    pub(super) fn converted_bytes(&self) -> Option<u64> {
        match self.trial {
            TrialConversion::Converted(bytes) => Some(bytes),
            _ => None,
        }
    }
}

impl SurveyedMember {
    /// A member has no name until it has started.
    pub(super) fn name(&self) -> String {
        match self.listed.name.is_empty() {
            true => format!("{:x}", self.listed.id),
            false => self.listed.name.clone(),
        }
    }
}

impl MemberAnswers {
    pub(super) fn database_bytes(&self) -> u64 {
        self.status.db_size.try_into().unwrap_or(0)
    }

    /// `None` if there is no limit, or etcd is too old to report it.
    pub(super) fn quota(&self) -> Option<u64> {
        self.status
            .db_size_quota
            .try_into()
            .ok()
            .filter(|bytes| *bytes > 0)
    }
}

/// `3.6` for `3.6.14`.
pub(super) fn minor_version(version: &str) -> Option<String> {
    let mut numbers = version.split('.').map(|part| part.parse::<u32>().ok());
    Some(format!("{}.{}", numbers.next()??, numbers.next()??))
}

async fn ask(
    member: &Member,
    general: &survey::Survey,
    surveyor: &Surveyor,
    settings: &Settings,
) -> Result<MemberAnswers, String> {
    #[derive(Deserialize)]
    struct Versions {
        etcdcluster: String,
    }
    let id = format!("{:x}", member.id);
    let Some(answers) = general.answers_of(&id) else {
        let entry = general.overview.members.iter().find(|entry| entry.id == id);
        let failures = entry.and_then(|entry| entry.failure.as_ref()).into_iter();
        let failure = failures
            .chain(&general.overview.other_endpoints)
            .find(|it| member.client_urls.contains(&it.endpoint));
        return Err(failure.map_or_else(|| "it has never started".to_owned(), ToString::to_string));
    };
    let endpoint = &answers.endpoint;
    let failed = |error: String| format!("{endpoint}: {error}");
    let status = answers
        .status
        .clone()
        .ok_or_else(|| failed(answers.error.clone().unwrap_or_default()))?;
    let is_ferrod = runs_ferrod(endpoint, surveyor).await;
    // The pages may be on another port.
    let versions = settings.page_of(endpoint, "/version").await.ok();
    let versions = versions.and_then(|text| serde_json::from_str::<Versions>(&text).ok());
    Ok(MemberAnswers {
        endpoint: endpoint.clone(),
        status,
        is_ferrod: is_ferrod.map_err(|error| failed(error.with_cause()))?,
        cluster_version: versions.map(|versions| versions.etcdcluster),
        flags: answers.flags.clone(),
    })
}

async fn runs_ferrod(endpoint: &str, surveyor: &Surveyor) -> Result<bool, ferrod_client::Error> {
    let client = surveyor.client(endpoint).await?;
    match client.usage(UsageRequest::default()).await {
        Ok(_) => Ok(true),
        // etcd does not have this call. ferrod may refuse it, for example as a learner.
        Err(ferrod_client::Error::Status { code, ref text })
            if code != Code::Unavailable || text.starts_with("etcdserver:") =>
        {
            Ok(code != Code::Unimplemented)
        }
        Err(error) => Err(error),
    }
}

async fn ambiguous_roles(client: &Client) -> Result<Vec<String>, Error> {
    let mut roles = Vec::new();
    for role in client.role_list().await?.roles {
        let permissions = client.role_get(&role).await?.perm;
        let has_equal_keys = permissions
            .windows(2)
            .any(|pair| pair[0].key == pair[1].key);
        if permissions.len() > SORTED_PERMISSIONS_MAX && has_equal_keys {
            roles.push(role);
        }
    }
    Ok(roles)
}

/// Imports a backup into a temporary folder, which is the only sure way to find data that ferrod
/// refuses.
async fn try_conversion(
    source: &MemberAnswers,
    settings: &Settings,
) -> Result<TrialConversion, Error> {
    let mut interrupt = Interrupt::new()?;
    let temporary = match crate::temporary::directory() {
        Ok(dir) => dir,
        Err(error) => return Ok(TrialConversion::NotTried(error.to_string())),
    };
    let bytes = source.database_bytes();
    if ferrod_migrate::check_space(&temporary, bytes.saturating_mul(2)).is_err() {
        return Ok(TrialConversion::NotTried(format!(
            "{} has no room for two copies of the database; set TMPDIR",
            temporary.display()
        )));
    }
    let scratch = ScratchDir::new(&temporary)?;
    let backup = scratch.path().join("backup.db");
    let saved = tokio::select! {
        saved = save(&source.endpoint, settings, &backup) => saved,
        () = interrupt.received() => return Err(Error::canceled()),
    };
    if let Err(error) = saved {
        return Ok(TrialConversion::NotTried(format!(
            "no backup from {}: {error}",
            source.endpoint
        )));
    }
    let tried = ferrod_migrate::try_conversion(&backup, scratch.path());
    Ok(tried.map_or_else(
        |error| TrialConversion::Refused(chain(&error)),
        TrialConversion::Converted,
    ))
}

/// A backup is a database of etcd, and its first piece tells its length.
async fn backup_bytes(endpoint: &str, settings: &Settings) -> Result<u64, Error> {
    let client = settings.client_of(endpoint).await?;
    let mut responses = client.snapshot_within(settings.timeout).await?;
    let first = responses.next().await?.unwrap_or_default();
    Ok(first
        .remaining_bytes
        .saturating_add(first.blob.len() as u64))
}

async fn save(endpoint: &str, settings: &Settings, path: &Path) -> Result<(), Error> {
    let client = settings.client_of(endpoint).await?;
    let mut responses = client.snapshot_within(settings.timeout).await?;
    let unwritable = |error| ferrod_datadir::Error::file("write", path, error);
    let mut file = File::create_new(path).map_err(unwritable)?;
    while let Some(response) = responses.next().await? {
        file.write_all(&response.blob).map_err(unwritable)?;
    }
    Ok(())
}
