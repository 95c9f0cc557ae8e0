//! A revision is no point in time: users and roles change without a new one.

use ferrod_archive::{Archive, Error, File, LogRecord, Moment};
use ferrod_proto::etcdserverpb::internal_raft_request::Request;
use ferrod_proto::nested::decode_entry;

/// So many files are fetched at a time.
const FILES_AT_ONCE: usize = 16;

/// The last request for such a change after a moment, before the next revision.
pub(crate) fn last_auth_change(
    archive: &Archive,
    logs: &[File],
    after: Moment,
) -> Result<Option<Moment>, Error> {
    let mut last = None;
    for files in logs.chunks(FILES_AT_ONCE) {
        for fetched in files
            .iter()
            .map(|it| archive.fetch_log(*it))
            .collect::<Vec<_>>()
        {
            let records = match fetched.records() {
                // The moment itself does not need this file.
                Err(Error::File { .. } | Error::Key { .. }) => return Ok(last),
                records => records?,
            };
            for record in records.iter().filter(|it| it.index > after.index) {
                if record.after.is_some_and(|it| it.revision > after.revision) {
                    return Ok(last);
                }
                if changes_auth(record) {
                    last = Some(Moment {
                        index: record.index,
                        time: record.time,
                        ..after
                    });
                }
            }
        }
    }
    Ok(last)
}

fn changes_auth(record: &LogRecord) -> bool {
    matches!(
        decode_entry(record.payload.clone()).map(|entry| entry.request),
        Ok(Some(
            Request::AuthEnable(_)
                | Request::AuthDisable(_)
                | Request::AuthUserAdd(_)
                | Request::AuthUserDelete(_)
                | Request::AuthUserChangePassword(_)
                | Request::AuthUserGrantRole(_)
                | Request::AuthUserRevokeRole(_)
                | Request::AuthRoleAdd(_)
                | Request::AuthRoleDelete(_)
                | Request::AuthRoleGrantPermission(_)
                | Request::AuthRoleRevokePermission(_)
        ))
    )
}
