//! Whether `cluster init` may found a cluster, and where.

use super::survey::refuse;
use super::{AutopilotMutant as Mutant, Backups, Standing, Survey};

/// What `init` does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Founding {
    /// Nothing: there is a cluster with a leader.
    Exists,
    /// This process founds a cluster of one, if it has said that it acts before it asked.
    Here,
    /// Another process repeats the checks, and founds it.
    Elsewhere {
        /// The first of the listed names.
        name: String,
        /// Its peer URL.
        url: String,
    },
}

/// Why no cluster is founded. Each text has the names of the processes concerned.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InitRefusal {
    /// Two commands at once.
    #[error("another init or recover is under way on {0}")]
    Busy(String),
    /// A cluster exists, but has no leader.
    #[error(
        "there are data on {0}, but no leader with this members file: start the other members, or run `ferroctl cluster recover`"
    )]
    HasData(String),
    /// Something runs there that cannot say whether it has data.
    #[error("etcd, an older ferrod, or one without --members-file runs on {0}")]
    Unmanaged(String),
    /// A silent process may have data.
    #[error("no answer from {0}: all listed members must run, under their listed names")]
    Silent(String),
    /// They might choose different founders.
    #[error("the members file differs on {0}")]
    FilesDiffer(String),
    /// There was a cluster before.
    #[error(
        "there are backups for {0}: restore one, or pass --ignore-backups to begin with an empty store"
    )]
    HasBackups(String),
    /// There may have been one.
    #[error(
        "the backups of {0} cannot be read: mend that, or pass --ignore-backups to begin with an empty store"
    )]
    UnreadableBackups(String),
}

impl InitRefusal {
    /// Whether it is worth asking again, because processes may still be starting, or a bucket be slow.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        !matches!(self, InitRefusal::HasBackups(_))
    }
}

/// A cluster is founded only if every listed process says that it has nothing.
///
/// # Errors
/// The gravest reason against it.
///
/// # Panics
/// If the file lists nobody.
pub fn check_init(survey: &Survey, ignore_backups: bool) -> Result<Founding, InitRefusal> {
    let listing = &survey.listing;
    if survey
        .holders()
        .any(|(other, data)| data.leader.is_some() && other.digest == listing.digest)
    {
        return Ok(Founding::Exists);
    }
    let refuse_answers = |refusal: fn(String) -> InitRefusal,
                          applies: &dyn Fn(&Standing) -> bool| {
        refuse(
            refusal,
            survey
                .all()
                .filter(|answer| applies(answer))
                .map(|answer| &answer.name),
        )
    };
    let refuse_urls = |refusal: fn(String) -> InitRefusal, applies: &dyn Fn(&str) -> bool| {
        refuse(
            refusal,
            listing
                .members
                .iter()
                .filter(|(_, url)| applies(url))
                .map(|(name, _)| name),
        )
    };
    refuse(InitRefusal::Busy, survey.other_actors())?;
    refuse_answers(InitRefusal::HasData, &|answer| {
        answer.data.is_some() && !Mutant::InitBesideData.is_on()
    })?;
    refuse_urls(InitRefusal::Unmanaged, &|url| {
        survey.unmanaged.contains(url)
    })?;
    refuse_urls(InitRefusal::Silent, &|url| {
        survey.at(url).is_none() && !Mutant::SilentTakenForEmpty.is_on()
    })?;
    refuse_answers(InitRefusal::FilesDiffer, &|answer| {
        answer.digest != listing.digest && !Mutant::InitWithTwoFiles.is_on()
    })?;
    if !ignore_backups && !Mutant::BackupsIgnored.is_on() {
        refuse_answers(InitRefusal::HasBackups, &|answer| {
            answer.backups == Backups::Present
        })?;
        refuse_answers(InitRefusal::UnreadableBackups, &|answer| {
            answer.backups == Backups::Unreadable
        })?;
    }
    let (name, url) = listing
        .members
        .first_key_value()
        .expect("a valid file lists a voter");
    // By id, because a twin has the same name.
    Ok(match survey.at(url) {
        Some(first) if first.id == survey.own.id => Founding::Here,
        _ => Founding::Elsewhere {
            name: name.clone(),
            url: url.clone(),
        },
    })
}
