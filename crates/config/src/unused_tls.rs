//! Flags for certificates that have no effect. At a URL without TLS they cause a warning, and the
//! member starts as etcd does. With TLS, nothing would show the operator that they protect nothing,
//! so the start is refused.

use ferrod_logging::{DeferredEvent, Level};

use crate::options::{Options, TlsOptions};
use crate::{MemberUrl, StartError};

/// etcd's warnings about certificates for a URL without TLS.
struct Plain {
    field: &'static str,
    ca_flag: &'static str,
    certificate: &'static str,
    auth: &'static str,
}

const PLAIN_CLIENT: Plain = Plain {
    field: "client-url",
    ca_flag: "--trusted-ca-file",
    certificate: "scheme is http or unix while key and cert files are present; \
                  ignoring key and cert files",
    auth: "scheme is http or unix while --client-cert-auth is enabled; \
           ignoring client cert auth for this URL",
};
const PLAIN_PEER: Plain = Plain {
    field: "peer-url",
    ca_flag: "--peer-trusted-ca-file",
    certificate: "scheme is HTTP while key and cert files are present; \
                  ignoring key and cert files",
    auth: "scheme is HTTP while --peer-client-cert-auth is enabled; \
           ignoring client cert auth for this URL",
};

const SELF_MADE_PEER: &str = "ignoring --peer-client-cert-auth and --peer-trusted-ca-file, \
    because members with --peer-auto-tls have no certificate of a CA";

const ADMITS_ALL: &str =
    "scheme is http or unix; ignoring flags that restrict certificates for this URL";

/// The given flags that restrict the certificates of clients.
fn client_restrictions(options: &Options) -> Vec<&'static str> {
    given([
        ("--client-crl-file", options.client_tls.crl_file.is_empty()),
        (
            "--client-cert-allowed-hostname",
            options.client_cert_allowed_hostname.is_empty(),
        ),
    ])
}

/// The given flags that restrict the certificates of other members.
fn peer_restrictions(options: &Options) -> Vec<&'static str> {
    given([
        ("--peer-crl-file", options.peer_tls.crl_file.is_empty()),
        (
            "--peer-cert-allowed-cn",
            options.peer_cert_allowed_cn.is_empty(),
        ),
        (
            "--peer-cert-allowed-hostname",
            options.peer_cert_allowed_hostname.is_empty(),
        ),
    ])
}

fn given(flags: impl IntoIterator<Item = (&'static str, bool)>) -> Vec<&'static str> {
    let given = flags.into_iter().filter(|(_, is_empty)| !is_empty);
    given.map(|(flag, _)| flag).collect()
}

/// Refuses flags that restrict certificates where TLS demands none.
pub(crate) fn check_restrictions(options: &Options) -> Result<(), StartError> {
    let has_tls = |urls: &Vec<MemberUrl>| urls.iter().any(|url| url.scheme().is_secure());
    let demands = |tls: &TlsOptions| tls.client_cert_auth || !tls.trusted_ca_file.is_empty();
    let refuse = |flags: Vec<&str>, needed: &str| match flags.first() {
        Some(flag) => Err(StartError::Start(format!(
            "{flag} would have no effect, because callers need no certificate: {needed}"
        ))),
        None => Ok(()),
    };
    let urls = [
        &options.listen_client_urls,
        &options.listen_client_http_urls,
        &options.listen_metrics_urls,
    ];
    if urls.into_iter().any(has_tls) && !demands(&options.client_tls) {
        refuse(client_restrictions(options), "add --trusted-ca-file")?;
    }
    let peers = &options.peer_tls;
    if has_tls(&options.listen_peer_urls) && (!demands(peers) || peers.makes_certificate()) {
        refuse(
            peer_restrictions(options),
            "add --peer-trusted-ca-file, with a --peer-cert-file from that CA",
        )?;
    }
    Ok(())
}

/// The warnings: one for each URL without TLS, and one about members that are not verified.
pub(crate) fn warnings(options: &Options) -> Vec<DeferredEvent> {
    let client_urls = options.listen_client_urls.iter();
    let client_urls = client_urls.chain(&options.listen_client_http_urls);
    let mut events = Vec::new();
    for url in client_urls.filter(|url| !url.scheme().is_secure()) {
        PLAIN_CLIENT.check(
            &options.client_tls,
            client_restrictions(options),
            url,
            &mut events,
        );
    }
    let peer_urls = options.listen_peer_urls.iter();
    for url in peer_urls.filter(|url| !url.scheme().is_secure()) {
        PLAIN_PEER.check(
            &options.peer_tls,
            peer_restrictions(options),
            url,
            &mut events,
        );
    }
    let peers = &options.peer_tls;
    let is_secure = options
        .listen_peer_urls
        .iter()
        .any(|url| url.scheme().is_secure());
    let wants_ca = peers.client_cert_auth || !peers.trusted_ca_file.is_empty();
    if is_secure && wants_ca && peers.makes_certificate() {
        events.push(DeferredEvent::new(Level::Warn, SELF_MADE_PEER));
    }
    events
}

impl Plain {
    fn check(
        &self,
        tls: &TlsOptions,
        mut restrictions: Vec<&'static str>,
        url: &MemberUrl,
        events: &mut Vec<DeferredEvent>,
    ) {
        let mut warn = |text| {
            let event = DeferredEvent::new(Level::Warn, text);
            events.push(event.field(self.field, url.as_str()));
        };
        if !tls.cert_file.is_empty() || !tls.key_file.is_empty() || tls.auto_tls {
            warn(self.certificate);
        }
        if tls.client_cert_auth {
            return warn(self.auth);
        }
        restrictions.extend(given([(self.ca_flag, tls.trusted_ca_file.is_empty())]));
        if !restrictions.is_empty() {
            let event = DeferredEvent::new(Level::Warn, ADMITS_ALL);
            events.push(
                event
                    .field(self.field, url.as_str())
                    .field("flags", &restrictions),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command_line;
    use crate::sources::FlagSettings;

    fn check_words(words: &[&str]) -> Vec<String> {
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).collect();
        let mut settings = FlagSettings::default();
        command_line::read(&words, &mut settings).unwrap();
        let events = warnings(&settings.options);
        events.iter().map(DeferredEvent::to_string).collect()
    }

    #[test]
    fn members_that_are_not_verified_cause_a_warning() {
        let flags = [
            "--listen-peer-urls=https://127.0.0.1:2380",
            "--peer-client-cert-auth",
            "--peer-auto-tls",
        ];
        assert_eq!(check_words(&flags), [format!("warn {SELF_MADE_PEER} {{}}")]);
        assert!(check_words(&flags[..2]).is_empty());
    }

    #[test]
    fn certificates_without_tls_cause_a_warning() {
        let settings = ["--tls-min-version=TLS1.3", "--self-signed-cert-validity=3"];
        assert!(check_words(&[]).is_empty());
        assert!(check_words(&settings).is_empty());
        assert_eq!(
            check_words(&["--trusted-ca-file=x"]),
            [format!(
                r#"warn {ADMITS_ALL} {{"client-url":"http://localhost:2379","flags":["--trusted-ca-file"]}}"#
            )]
        );
        assert_eq!(
            check_words(&["--cert-file=x", "--peer-client-cert-auth"]),
            [
                r#"warn scheme is http or unix while key and cert files are present; ignoring key and cert files {"client-url":"http://localhost:2379"}"#,
                r#"warn scheme is HTTP while --peer-client-cert-auth is enabled; ignoring client cert auth for this URL {"peer-url":"http://localhost:2380"}"#,
            ]
        );
    }
}
