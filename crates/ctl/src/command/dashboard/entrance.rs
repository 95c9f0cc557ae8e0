//! Keeps out other users of the machine, and the web pages in the same browser.
//!
//! The token is a part of each path. A cookie would also be sent to all other ports of the machine.

use std::net::SocketAddr;

use ferrod_env::Random;
use http::header::HOST;
use http::request::Parts;
use http::uri::Authority;

/// A page whose own name resolves to loopback still sends that name. The port may be that of a tunnel.
const HOSTS: [&str; 3] = ["127.0.0.1", "localhost", "[::1]"];

/// Admits the requests that know its random token.
pub(super) struct Entrance {
    token: u128,
}

impl Entrance {
    pub(super) fn new(random: &impl Random) -> Entrance {
        Entrance {
            token: (u128::from(random.next_u64()) << 64) | u128::from(random.next_u64()),
        }
    }

    pub(super) fn url(&self, address: SocketAddr) -> String {
        format!("http://{address}/{:032x}/dashboard", self.token)
    }

    /// Returns the path after the token, or the reason for a refusal.
    pub(super) fn admit<'r>(&self, request: &'r Parts) -> Result<&'r str, &'static str> {
        let host = request
            .headers
            .get(HOST)
            .and_then(|host| Authority::try_from(host.as_bytes()).ok());
        if !host.is_some_and(|host| HOSTS.contains(&host.host())) {
            return Err("This page is only served as 127.0.0.1 or localhost.");
        }
        let path = request.uri.path().strip_prefix('/');
        match path.and_then(|path| path.split_at_checked(32)) {
            // Unlike texts, numbers are not compared digit by digit, so the time tells nothing.
            Some((token, rest)) if u128::from_str_radix(token, 16) == Ok(self.token) => Ok(rest),
            _ => Err(
                "Open the address that ferroctl dashboard has printed. It changes with each start.",
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_needs_the_token_and_a_local_host() {
        let admits = |host: &str, path: &str| {
            let request = http::Request::get(path)
                .header(HOST, host)
                .body(())
                .unwrap();
            Entrance { token: 7 }.admit(&request.into_parts().0) == Ok("/dashboard")
        };
        let path = |token: u8| format!("/{token:032x}/dashboard");
        assert!(admits("127.0.0.1:80", &path(7)) && admits("localhost:9", &path(7)));
        for host in [
            "",
            "shop.example",
            "localhost.example:80",
            "127.0.0.1.example",
        ] {
            assert!(!admits(host, &path(7)), "{host}");
        }
        for path in ["/", "/dashboard", "/7/dashboard", &path(8)] {
            assert!(!admits("localhost", path), "{path}");
        }
    }
}
