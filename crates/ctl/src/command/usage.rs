//! `usage`: who fills the database, and who sends the requests.

use ferrod_client::Code;
use ferrod_client::proto::usage::UsageRequest;

use super::bytes;
use super::endpoint::endpoints;
use crate::Error;
use crate::callers::Callers;
use crate::cli::Usage;
use crate::print::{CallerRows, PrefixRows};
use crate::session::{Session, Timeout};

pub(super) async fn run(args: Usage, session: &mut Session<'_, '_>) -> Result<(), Error> {
    let mut words = args.words.into_iter();
    let prefix = words.next().map(bytes).unwrap_or_default();
    if words.next().is_some() {
        return Err(Error::bad_arguments("usage takes at most one prefix"));
    }
    if !args.callers {
        if args.cluster {
            return Err(Error::bad_arguments("--cluster needs --callers"));
        }
        let (client, style) = session.client(Timeout::FlagOrEnvironment).await?;
        let children = args.limit;
        let report = client.usage_report(UsageRequest { prefix, children }).await;
        let report = report.map_err(|error| reason(&error).map_or(error.into(), Error::Failed))?;
        return session.show(&PrefixRows(report), &style);
    }
    let settings = session.settings(&[])?.discovered().await?;
    let style = settings.style;
    let (mut callers, mut failed) = (Callers::default(), false);
    for endpoint in endpoints(&settings, args.cluster || settings.cluster).await? {
        let client = settings.connect_to(&endpoint).await;
        match async { client?.usage_report(UsageRequest::default()).await }.await {
            Ok(report) => callers.add(report.callers),
            Err(error) => {
                failed = true;
                session.explain(&endpoint, &error).await?;
                let reason = reason(&error).unwrap_or_else(|| error.to_string());
                let text = format!("Failed to get the callers of endpoint {endpoint} ({reason})\n");
                session.terminal.complain(text)?;
            }
        }
    }
    let mut rows = callers.sorted();
    rows.retain(|row| row.prefix.starts_with(&prefix));
    rows.truncate(args.limit as usize);
    session.show(&CallerRows(rows), &style)?;
    if failed { Err(Error::Reported) } else { Ok(()) }
}

/// Explains the errors that have a meaning of their own for this call.
fn reason(error: &ferrod_client::Error) -> Option<String> {
    let ferrod_client::Error::Status { code, .. } = error else {
        return None;
    };
    let text = match code {
        Code::Unimplemented => {
            "this server counts no usage: it is an older ferrod, etcd or a gRPC proxy"
        }
        Code::PermissionDenied => "permission denied: usage needs the role root",
        _ => return None,
    };
    Some(text.to_owned())
}
