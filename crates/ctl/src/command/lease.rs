//! `lease`.

use std::ffi::OsString;
use std::time::Duration;

use ferrod_gotext::internal::Unit;
use ferrod_gotext::{Base, parse_int};
use tokio::time::Instant;

use super::text;
use crate::Error;
use crate::cli::{LeaseKeepAlive, LeaseTimeToLive, Plain};
use crate::names::FERROCTL;
use crate::print::{Format, Revoked, TimeToLive};
use crate::session::{Session, Timeout};

/// How long `lease keep-alive` waits for the first renewal if there is no dial timeout. With one,
/// etcdctl waits a second longer than that. Later renewals may take until the lease has expired.
const FIRST_RENEWAL_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) async fn grant(args: Plain, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let [word] = args.words.as_slice() else {
        return Err(Error::bad_arguments(
            "lease grant command needs TTL argument",
        ));
    };
    let word = text(word);
    let seconds = match session.program {
        FERROCTL => Unit::Seconds.to_plain(&word),
        _ => word.as_str().into(),
    };
    let ttl = parse_int(&seconds, Base::Ten).map_err(|cause| {
        let advice = format!("A TTL is {}.", Unit::Seconds.expected());
        session.advise(&advice, Error::BadArguments(format!("bad TTL ({cause})")))
    })?;
    let (client, style) = session.client(Timeout::Flag).await?;
    let answer = client
        .lease_grant(ttl, 0)
        .await
        .map_err(|error| Error::Failed(format!("failed to grant lease ({error})")))?;
    session.show(&answer, &style)
}

pub(super) async fn revoke(args: Plain, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let id = lease_id(&args.words, "lease revoke command needs 1 argument")?;
    let (client, style) = session.client(Timeout::Flag).await?;
    let answer = client
        .lease_revoke(id)
        .await
        .map_err(|error| Error::Failed(format!("failed to revoke lease ({error})")))?;
    session.show(&Revoked { id, answer }, &style)
}

pub(super) async fn time_to_live(
    args: LeaseTimeToLive,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let id = lease_id(
        &args.words,
        "lease timetolive command needs lease ID as argument",
    )?;
    let (client, style) = session.client(Timeout::Never).await?;
    let answer = client
        .lease_time_to_live(id, args.keys)
        .await
        .map_err(Error::Connection)?;
    session.show(
        &TimeToLive {
            with_keys: args.keys,
            answer,
        },
        &style,
    )
}

pub(super) async fn list(session: &mut Session<'_, '_>) -> Result<(), Error> {
    let (client, style) = session.client(Timeout::Never).await?;
    let answer = client.lease_list().await.map_err(Error::Connection)?;
    session.show(&answer, &style)
}

pub(super) async fn keep_alive(
    args: LeaseKeepAlive,
    session: &mut Session<'_, '_>,
) -> Result<(), Error> {
    let id = lease_id(
        &args.words,
        "lease keep-alive command needs lease ID as argument",
    )?;
    let settings = session.settings(&[])?;
    let (client, style) = (settings.client(None).await?, settings.style);
    let keep_alive = client.keep_alive(id);
    if args.once {
        let answer = keep_alive.once().await.map_err(Error::Connection)?;
        return session.show(&answer, &style);
    }
    let first_limit = match settings.dial_timeout() {
        Duration::ZERO => FIRST_RENEWAL_TIMEOUT,
        timeout => timeout + Duration::from_secs(1),
    };
    let mut keep_alive = keep_alive.expiring_at(Instant::now() + first_limit);
    while let Some(answer) = keep_alive.next().await.map_err(Error::Connection)? {
        session.show(&answer, &style)?;
    }
    if style.format == Format::Simple {
        session
            .terminal
            .say(format_args!("lease {id:016x} expired or revoked."))?;
    }
    Ok(())
}

/// Parses the only argument, a lease id in hexadecimal.
fn lease_id(words: &[OsString], needs: &str) -> Result<i64, Error> {
    let [word] = words else {
        return Err(Error::bad_arguments(needs));
    };
    parse_int(&text(word), Base::Sixteen).map_err(|cause| {
        Error::BadArguments(format!("bad lease ID arg ({cause}), expecting ID in Hex"))
    })
}
