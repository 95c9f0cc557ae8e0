//! Explains errors to people: what was tried, and what to do.
//!
//! Scripts compare the error itself, which is etcdctl's. So the advice comes before it, and only
//! under the name `ferroctl`.

use ferrod_client::Error as CallError;
use ferrod_client::proto::ApiError;

/// Advice for the error of a call to these endpoints.
pub(crate) fn for_call(error: &CallError, endpoints: &str) -> Option<String> {
    let are_peer_ports = endpoints
        .split(',')
        .all(|endpoint| endpoint.ends_with(":2380"));
    match error {
        CallError::DeadlineExceeded { .. } if are_peer_ports => Some(format!(
            "No answer from {endpoints} ({}). Port 2380 is usually for other members; clients use port 2379.",
            error.with_cause()
        )),
        CallError::DeadlineExceeded { .. } => Some(match error.last_failure() {
            // The member runs, and the cause says what to change.
            Some(cause) if cause.to_lowercase().contains("tls") => {
                format!("No connection to {endpoints}: {cause}")
            }
            cause => {
                let cause = cause.map(|cause| format!(" ({cause})")).unwrap_or_default();
                format!(
                    "No answer from {endpoints}{cause}. Check that the member is running, and that --endpoints names its client URLs. \
                     A member that has started waits for a majority of its cluster before it answers. --command-timeout sets the time limit."
                )
            }
        }),
        CallError::NoEndpoint => {
            Some("Name the client URLs of the members with --endpoints.".into())
        }
        CallError::Api(error) => for_refusal(*error).map(str::to_owned),
        _ => None,
    }
}

fn for_refusal(error: ApiError) -> Option<&'static str> {
    match error {
        ApiError::NoSpace => Some(
            "The storage quota is used up, or a disk is full; `ferroctl doctor` says which. Delete keys and compact the history, then \
             clear any alarm with `alarm disarm`.",
        ),
        ApiError::NoLeader
        | ApiError::Timeout
        | ApiError::TimeoutLeaderFailure
        | ApiError::TimeoutConnectionLost => Some(
            "The cluster may have lost its majority. `endpoint status --cluster` shows which members answer.",
        ),
        ApiError::UnhealthyCluster => Some(
            "A membership change needs members that have been connected for five seconds. After a start, wait and try again; \
             `endpoint status --cluster` shows which members answer.",
        ),
        ApiError::UserNameIsEmpty => {
            Some("The cluster requires authentication. Use --user, and --password or a prompt.")
        }
        ApiError::Corrupt => Some(
            "Members hold different data. `alarm list` names those that differ from the majority.",
        ),
        ApiError::NotEnoughStarted => Some(
            "Start the members that `member list` shows as unstarted, or remove them, before you change others.",
        ),
        ApiError::NotSupportedForLearner => {
            Some("This endpoint is a learner. Name a voter with --endpoints, or promote it.")
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_names_the_endpoints_that_were_tried() {
        let error = CallError::DeadlineExceeded { last: None };
        let advice = for_call(&error, "a:1, b:2").unwrap();
        assert!(advice.starts_with("No answer from a:1, b:2. "), "{advice}");
        let advice = for_call(&error, "https://a:2380").unwrap();
        assert!(advice.ends_with("clients use port 2379."), "{advice}");
    }

    #[test]
    fn a_cluster_that_does_not_answer_in_time_may_have_no_majority() {
        for refusal in [
            ApiError::Timeout,
            ApiError::TimeoutLeaderFailure,
            ApiError::TimeoutConnectionLost,
        ] {
            let advice = for_call(&CallError::Api(refusal), "").unwrap();
            assert!(advice.contains("majority"), "{refusal}: {advice}");
        }
    }
}
