//! Finds the revision of the cluster's history at a time.

use std::time::{Duration, UNIX_EPOCH};

use ferrod_client::Code;
use ferrod_client::proto::usage::RevisionAtResponse;

use crate::Error;
use crate::session::Settings;

const OTHER_WAYS: &str = "use --to-revision, or name a continuous backup with --from";

/// Asks each endpoint, because a member knows only the times at which it has followed the cluster.
/// No answer is too late, so the highest is the best.
pub(super) async fn revision_at(unix_micros: i64, settings: &Settings) -> Result<i64, Error> {
    let (mut answers, mut failure) = (Vec::new(), None);
    for endpoint in &settings.endpoints {
        let ask = async {
            let client = settings.connect_to(endpoint.trim()).await?;
            client.revision_at(unix_micros).await
        };
        match ask.await {
            Ok(answer) => answers.push(answer),
            Err(ferrod_client::Error::Status {
                code: Code::Unimplemented,
                ..
            }) => {}
            Err(error) => failure = Some(error),
        }
    }
    let best = answers.iter().map(|answer| answer.revision).max();
    match (best, failure) {
        (Some(revision @ 1..), _) => Ok(revision),
        (Some(_), _) => Err(Error::Failed(unknown(unix_micros, &answers))),
        (None, Some(error)) => Err(error.into()),
        (None, None) => Err(Error::Failed(format!(
            "the history of this server has no times: {OTHER_WAYS}"
        ))),
    }
}

fn unknown(unix_micros: i64, answers: &[RevisionAtResponse]) -> String {
    let time = text(unix_micros);
    let now = answers.iter().map(|answer| answer.now_unix_micros).max();
    let next = answers.iter().map(|answer| answer.next_known_unix_micros);
    match (next.filter(|next| *next > 0).min(), now) {
        (Some(next), _) => format!(
            "no endpoint knows the revision at {time}, only from {} on: {OTHER_WAYS}",
            // Rounded up, so that the time can be used as it is shown.
            text(next.saturating_add(1_000_000))
        ),
        (None, Some(now)) if now < unix_micros => {
            format!("{time} is in the future: the cluster has {}", text(now))
        }
        (None, _) => format!("no endpoint knows the revision at {time}: {OTHER_WAYS}"),
    }
}

fn text(unix_micros: i64) -> String {
    /// The end of the year 9999, after which no time can be printed.
    const SECONDS_MAX: i64 = 253_402_300_799;
    let seconds = (unix_micros / 1_000_000).clamp(0, SECONDS_MAX);
    let time = UNIX_EPOCH + Duration::from_secs(seconds.unsigned_abs());
    humantime::format_rfc3339_seconds(time).to_string()
}
