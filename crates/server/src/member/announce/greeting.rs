//! Tells people how to reach a member that has become ready.

use ferrod_config::version::{FERROD_VERSION, git_sha};
use ferrod_config::{Config, MemberUrl};
use ferrod_logging::internal::tell_person;

use crate::member::open::texts;

/// Logs how to connect, and repeats it as plain text on a terminal.
pub(in crate::member) fn invite(config: &Config) {
    let endpoints = texts(&config.advertise_client_urls).join(",");
    let example = format!("ferroctl --endpoints={endpoints} put greeting hello");
    let dashboard = dashboard_url(config);
    tracing::info!(
        "try" = %example,
        dashboard,
        "talk to this member with ferroctl, etcdctl or any other client of etcd"
    );
    let mut lines = vec![
        format!("ferrod {FERROD_VERSION} ({}) is ready.", git_sha()),
        format!("  Clients:    {endpoints}"),
    ];
    lines.extend(dashboard.map(|url| format!("  Dashboard:  {url}")));
    lines.push(format!("  Data:       {}", config.data_dir.display()));
    lines.push(format!("  Try:        {example}"));
    tell_person(&lines.join("\n"));
}

/// `None` if the member has only unix sockets, which a browser cannot open.
fn dashboard_url(config: &Config) -> Option<String> {
    let urls = match &config.listen.client_http_urls[..] {
        [] => &config.advertise_client_urls[..],
        only_for_pages => only_for_pages,
    };
    urls.iter().find_map(|url: &MemberUrl| {
        let (scheme, port) = (url.scheme().as_str(), url.port()?);
        let is_any_host = url.host().is_empty() || url.ip().is_some_and(|ip| ip.is_unspecified());
        Some(match is_any_host {
            true => format!("{scheme}://localhost:{port}/dashboard"),
            false => format!("{url}/dashboard"),
        })
    })
}
