//! `move-leader`.

use ferrod_gotext::format_list;

use super::member_argument::MemberArgument;
use super::text;
use crate::Error;
use crate::cli::Plain;
use crate::print::LeaderMoved;
use crate::session::Session;

/// Finds the leader among the endpoints, and asks it to transfer leadership.
pub(super) async fn run(args: Plain, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let [word] = args.words.as_slice() else {
        return Err(Error::bad_arguments("move-leader command needs 1 argument"));
    };
    let target = MemberArgument::parse(text(word), session.program)
        .map_err(|cause| Error::BadArguments(cause.to_string()))?;
    let settings = session.settings(&[])?.discovered().await?;
    for endpoint in &settings.endpoints {
        let client = settings.client_of(endpoint).await?;
        let status = client.status().await?;
        let asked = status.header.map_or(0, |header| header.member_id);
        if status.leader == asked {
            let target = target.resolve(&client).await?;
            let answer = client.move_leader(target).await?;
            let moved = LeaderMoved {
                from: asked,
                to: target,
                answer,
            };
            return session.show(&moved, &settings.style);
        }
    }
    let endpoints = format_list(&settings.endpoints);
    Err(session.advise(
        "Add the leader to --endpoints. `endpoint status --cluster` shows which member leads.",
        Error::BadArguments(format!("no leader endpoint given at {endpoints}")),
    ))
}
