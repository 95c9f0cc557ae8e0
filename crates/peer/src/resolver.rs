//! Finds the addresses of other members, also while DNS is slow or down.
//!
//! Each attempt to connect looks the name up, so a member that has moved is found at once. But a
//! look-up outlives the attempt that began it, and the last addresses that were found serve while the
//! next ones are late or missing.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{self, Poll};
use std::time::Duration;

use hyper_util::client::legacy::connect::dns::Name;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tonic::codegen::{BoxFuture, Service};

/// Limit of the wait for DNS where there is no next attempt. A resolver takes five seconds for each
/// search domain if its first server is down.
pub(crate) const DNS_TIMEOUT: Duration = Duration::from_secs(30);
/// Time after which a look-up counts as slow.
const SLOW: Duration = Duration::from_millis(200);
/// Limit of the names that are remembered. Callers can name any URL as theirs.
const NAMES_MAX: usize = 256;

/// Looks up names. Clones share what is known.
#[derive(Debug, Clone)]
pub(crate) struct Resolver {
    names: Arc<Mutex<BTreeMap<String, watch::Sender<KnownName>>>>,
    /// Asks the system, and blocks meanwhile.
    look_up: fn(&str) -> io::Result<Vec<SocketAddr>>,
}

/// What the look-ups of a name have shown.
#[derive(Debug, Default)]
struct KnownName {
    /// From the last look-up that succeeded.
    addresses: Vec<SocketAddr>,
    /// Why the last look-up failed, if it did.
    error: Option<String>,
    is_running: bool,
    /// Whether the running look-up or the last one has been slow.
    is_slow: bool,
}

impl Default for Resolver {
    fn default() -> Resolver {
        Resolver {
            names: Arc::default(),
            look_up: |host| Ok((host, 0).to_socket_addrs()?.collect()),
        }
    }
}

impl Resolver {
    /// The addresses of a host, with port 0. This takes long only if none has ever been found.
    ///
    /// # Errors
    /// If the look-up fails, and so did all before it.
    pub(crate) async fn resolve(&self, host: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(vec![SocketAddr::new(address, 0)]);
        }
        let name = self.name(host);
        self.refresh(host, &name);
        let mut known = name.subscribe();
        let has_answer =
            |known: &KnownName| !known.is_running || (known.is_slow && !known.addresses.is_empty());
        let is_late = timeout(SLOW, known.wait_for(has_answer)).await.is_err();
        if is_late && name.send_if_modified(|known| !std::mem::replace(&mut known.is_slow, true)) {
            tracing::warn!(
                host,
                "DNS is slow to resolve the name of a peer; check the name servers"
            );
        }
        let known = known.wait_for(has_answer).await.map_err(io::Error::other)?;
        match &known.error {
            Some(error) if known.addresses.is_empty() => {
                Err(io::Error::other(format!("look up {host} in DNS: {error}")))
            }
            _ => Ok(known.addresses.clone()),
        }
    }

    fn name(&self, host: &str) -> watch::Sender<KnownName> {
        let mut names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        if names.len() >= NAMES_MAX && !names.contains_key(host) {
            names.pop_first();
        }
        names.entry(host.to_owned()).or_default().clone()
    }

    /// Begins a look-up, unless one is running.
    fn refresh(&self, host: &str, name: &watch::Sender<KnownName>) {
        if !name.send_if_modified(|known| !std::mem::replace(&mut known.is_running, true)) {
            return;
        }
        let (look_up, owned_host, shared) = (self.look_up, host.to_owned(), name.clone());
        // Not a thread of the runtime, whose end would wait for it.
        let spawned = std::thread::Builder::new()
            .name("dns".to_owned())
            .spawn(move || {
                let began = Instant::now();
                let found = look_up(&owned_host);
                shared.send_modify(|known| {
                    known.is_slow &= began.elapsed() >= SLOW;
                    known.finish(&owned_host, found);
                });
            });
        if let Err(error) = spawned {
            name.send_modify(|known| known.finish(host, Err(error)));
        }
    }
}

impl KnownName {
    fn finish(&mut self, host: &str, found: io::Result<Vec<SocketAddr>>) {
        self.is_running = false;
        match found {
            Ok(addresses) => (self.addresses, self.error) = (addresses, None),
            Err(error) => {
                if self.error.is_none() && !self.addresses.is_empty() {
                    tracing::warn!(host, %error, "DNS failed to resolve the name of a peer; using its last address");
                }
                self.error = Some(error.to_string());
            }
        }
    }
}

impl Service<Name> for Resolver {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = BoxFuture<Self::Response, io::Error>;

    fn poll_ready(&mut self, _: &mut task::Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let resolver = self.clone();
        Box::pin(async move { resolver.resolve(name.as_str()).await.map(Vec::into_iter) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(last: u8) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([127, 0, 0, last], 0))]
    }

    async fn finished(resolver: &Resolver) {
        let mut known = resolver.name("m1").subscribe();
        known.wait_for(|known| !known.is_running).await.unwrap();
    }

    #[tokio::test]
    async fn a_look_up_outlives_its_attempt_and_serves_while_the_next_one_hangs() {
        let mut resolver = Resolver {
            names: Arc::default(),
            look_up: |_| {
                std::thread::park_timeout(SLOW);
                Ok(address(1))
            },
        };
        let _given_up = timeout(Duration::ZERO, resolver.resolve("m1")).await;
        finished(&resolver).await;
        resolver.look_up = |_| loop {
            std::thread::park();
        };
        assert_eq!(resolver.resolve("m1").await.unwrap(), address(1));
    }

    #[tokio::test]
    async fn a_failure_keeps_the_last_address_and_a_new_one_replaces_it() {
        let mut resolver = Resolver::default();
        let down = |_: &str| Err(io::Error::other("down"));
        resolver.look_up = |_| Ok(address(1));
        resolver.resolve("m1").await.unwrap();
        resolver.look_up = |_| Ok(address(2));
        resolver.resolve("m1").await.unwrap();
        finished(&resolver).await;
        resolver.look_up = down;
        assert_eq!(resolver.resolve("m1").await.unwrap(), address(2));
        let unknown = resolver.resolve("m2").await.unwrap_err();
        assert_eq!(unknown.to_string(), "look up m2 in DNS: down");
    }
}
