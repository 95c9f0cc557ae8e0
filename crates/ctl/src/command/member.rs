//! `member`.

use std::ffi::OsString;

use ferrod_gotext::internal::URL_HINT;

use super::get::is_serializable;
use super::member_argument::MemberArgument;
use super::text;
use super::top::programs;
use crate::Error;
use crate::cli::{MemberAdd, MemberList, MemberUpdate, Plain};
use crate::names::FERROCTL;
use crate::print::{Added, Format, MemberDone};
use crate::session::{Session, Timeout};
use crate::syntax::peer_url;

pub(super) async fn add(args: MemberAdd, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let words: Vec<String> = args.words.iter().map(text).collect();
    let name = match words.as_slice() {
        [] => return Err(Error::bad_arguments("member name not provided")),
        [name] => name.clone(),
        words => return Err(Error::BadArguments(too_many(words))),
    };
    let peer_urls = given(args.peer_urls)?;
    let (client, style) = session.client(Timeout::Flag).await?;
    let urls = parse_urls(&peer_urls, session)?;
    let answer = client.member_add(urls, args.learner).await?;
    let added = Added {
        name,
        peer_urls,
        learner: args.learner,
        answer,
    };
    session.show(&added, &style)
}

/// The error for too many arguments, with a hint: a common mistake is a URL without its flag.
fn too_many(words: &[String]) -> String {
    let urls = words.iter().filter(|word| {
        let head = word.get(..4).unwrap_or_default();
        head.eq_ignore_ascii_case("http")
    });
    let hints = urls.map(|url| format!(", did you mean --peer-urls={url}"));
    "too many arguments".to_owned() + &hints.collect::<String>()
}

fn given(peer_urls: String) -> Result<String, Error> {
    if peer_urls.is_empty() {
        return Err(Error::bad_arguments("member peer urls not provided"));
    }
    Ok(peer_urls)
}

pub(super) async fn remove(args: Plain, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let member = only_member(&args.words, session.program)?;
    let (client, style) = session.client(Timeout::Flag).await?;
    let id = member.resolve(&client).await?;
    let answer = client.member_remove(id).await?;
    session.show(&MemberDone::removed(id, answer), &style)
}

pub(super) async fn update(args: MemberUpdate, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let member = only_member(&args.words, session.program)?;
    let peer_urls = given(args.peer_urls)?;
    let (client, style) = session.client(Timeout::Flag).await?;
    let urls = parse_urls(&peer_urls, session)?;
    let id = member.resolve(&client).await?;
    let answer = client.member_update(id, urls).await?;
    session.show(&MemberDone::updated(id, answer), &style)
}

pub(super) async fn promote(args: Plain, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let member = only_member(&args.words, session.program)?;
    let (client, style) = session.client(Timeout::Flag).await?;
    let id = member.resolve(&client).await?;
    let answer = client.member_promote(id).await?;
    session.show(&MemberDone::promoted(id, answer), &style)
}

fn parse_urls(text: &str, session: &mut Session<'_, '_>) -> Result<Vec<String>, Error> {
    peer_url::parse_list(text).map_err(|error| {
        session.advise(
            &format!("Invalid --peer-urls: {URL_HINT}."),
            Error::Failed(error),
        )
    })
}

fn only_member(words: &[OsString], program: &str) -> Result<MemberArgument, Error> {
    let [word] = words else {
        return Err(Error::bad_arguments("member ID is not provided"));
    };
    MemberArgument::parse(text(word), program).map_err(|cause| {
        Error::BadArguments(format!("bad member ID arg ({cause}), expecting ID in Hex"))
    })
}

pub(super) async fn list(args: MemberList, session: &mut Session<'_, '_>) -> Result<(), Error> {
    // etcdctl names the wrong flag in this error. We name the right one.
    let linearizable = !is_serializable(&args.consistency)?;
    let timeout = session.flags.command_timeout;
    let settings = session.settings(&[])?;
    let answer = settings
        .client(Some(timeout))
        .await?
        .member_list(linearizable)
        .await?;
    session.show(&answer, &settings.style)?;
    // Standard output stays that of etcdctl. Under its name, scripts may read standard error too.
    if session.program == FERROCTL
        && matches!(settings.style.format, Format::Simple | Format::Table)
    {
        for line in programs::ask(settings).await {
            session.terminal.complain(line + "\n")?;
        }
    }
    Ok(())
}
