//! Finds the revision of the cluster's history at a time.

use std::time::{Duration, UNIX_EPOCH};

use ferrod_client::Code;
use ferrod_client::proto::usage::RevisionAtResponse;
use ferrod_env::{Clock as _, RealClock};
use ferrod_gotext::quote;

use crate::session::Settings;
use crate::{Error, Terminal};

const OTHER_WAYS: &str = "use --to-revision, or name a continuous backup with --from";
/// Clocks that differ by more get a warning.
const SKEW_MAX_MICROS: u64 = 2_000_000;

/// Asks each endpoint, because a member knows only the times at which it has followed the cluster.
/// If the clocks agree, no answer is too late, so the highest is the best.
pub(super) async fn revision_at(
    unix_micros: i64,
    settings: &Settings,
    terminal: &mut Terminal<'_>,
) -> Result<i64, Error> {
    let (mut answers, mut failure) = (Vec::new(), None);
    for endpoint in &settings.endpoints {
        let ask = async {
            let client = settings.connect_to(endpoint.trim()).await?;
            client.revision_at(unix_micros).await
        };
        let (name, asked) = (quote(endpoint.as_bytes()), now());
        match ask.await {
            Ok(answer) => {
                if let Some(seconds) = skew(answer.now_unix_micros, asked, now()) {
                    terminal.complain(format_args!(
                        "Warning: the clock of {name} differs from this one by {seconds} s, so the moment may be as far off\n"
                    ))?;
                }
                answers.push(answer);
            }
            Err(ferrod_client::Error::Status {
                code: Code::Unimplemented,
                ..
            }) => {}
            Err(error) => {
                if settings.endpoints.len() > 1 {
                    terminal.complain(format_args!("Warning: no time from {name}: {error}\n"))?;
                }
                failure = Some(error);
            }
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

fn now() -> i64 {
    let since = RealClock::new().wall().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| since.as_micros().try_into().unwrap_or(i64::MAX))
}

/// The seconds by which a member's time lies outside of the call that has fetched it, if they matter.
fn skew(theirs: i64, asked: i64, answered: i64) -> Option<u64> {
    let micros = theirs.abs_diff(theirs.max(asked).min(answered));
    (micros > SKEW_MAX_MICROS).then_some(micros / 1_000_000)
}

fn unknown(unix_micros: i64, answers: &[RevisionAtResponse]) -> String {
    let time = text(unix_micros);
    let now = answers.iter().map(|answer| answer.now_unix_micros).max();
    let next = answers.iter().map(|answer| answer.next_known_unix_micros);
    match (next.filter(|next| *next > 0).min(), now) {
        (Some(next), _) => format!(
            "no endpoint knows the revision at {time}, and the next known time is {}: {OTHER_WAYS}",
            // Rounded up, so that the time can be used as it is shown.
            text(next.saturating_add(1_000_000))
        ),
        (None, Some(now)) if now < unix_micros => {
            format!("{time} is in the future: the cluster has {}", text(now))
        }
        (None, _) => format!("no endpoint knows the revision at {time}: {OTHER_WAYS}"),
    }
}

pub(super) fn text(unix_micros: i64) -> String {
    /// The end of the year 9999, after which no time can be printed.
    const SECONDS_MAX: i64 = 253_402_300_799;
    let seconds = (unix_micros / 1_000_000).clamp(0, SECONDS_MAX);
    let time = UNIX_EPOCH + Duration::from_secs(seconds.unsigned_abs());
    humantime::format_rfc3339_seconds(time).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_call_is_no_wrong_clock() {
        let skew_at = |second: i64| skew(second * 1_000_000, 100_000_000, 110_000_000);
        let found = [40, 98, 105, 112, 113].map(skew_at);
        assert_eq!(found, [Some(60), None, None, None, Some(3)]);
    }
}
