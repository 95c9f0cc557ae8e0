//! Session tickets that end when a trusted CA expires.
//!
//! A resumed session shows no certificates, so no chain is built for it. Without this, a client that
//! keeps reconnecting would stay in long after its CA has expired.

use std::sync::Arc;

use rustls::pki_types::UnixTime;
use rustls::server::ProducesTickets;

/// A ticket is issued at the end of a handshake, so a CA may have expired since the chain was
/// checked. This is more than the seconds that any handshake may take.
const HANDSHAKE_SECONDS_MAX: i64 = 600;

/// Refuses a ticket once any of the CAs has expired that were valid when it was issued. The client
/// then makes a full handshake.
#[derive(Debug)]
pub(crate) struct UntilCaExpires {
    pub(crate) tickets: Arc<dyn ProducesTickets>,
    /// When the trusted CAs expire, in seconds since 1970.
    pub(crate) expiries: Vec<i64>,
}

impl UntilCaExpires {
    fn encrypt_at(&self, session: &[u8], now: i64) -> Option<Vec<u8>> {
        let expiries = self.expiries.iter().copied();
        let end = expiries
            .filter(|end| *end >= now - HANDSHAKE_SECONDS_MAX)
            .min();
        let end = end.unwrap_or(i64::MAX).to_be_bytes();
        self.tickets.encrypt(&[&end, session].concat())
    }

    fn decrypt_at(&self, ticket: &[u8], now: i64) -> Option<Vec<u8>> {
        let plain = self.tickets.decrypt(ticket)?;
        let (end, session) = plain.split_first_chunk()?;
        (now <= i64::from_be_bytes(*end)).then(|| session.to_vec())
    }
}

impl ProducesTickets for UntilCaExpires {
    fn enabled(&self) -> bool {
        self.tickets.enabled()
    }

    fn lifetime(&self) -> u32 {
        self.tickets.lifetime()
    }

    fn encrypt(&self, session: &[u8]) -> Option<Vec<u8>> {
        self.encrypt_at(session, now())
    }

    fn decrypt(&self, ticket: &[u8]) -> Option<Vec<u8>> {
        self.decrypt_at(ticket, now())
    }
}

fn now() -> i64 {
    i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ticket_ends_with_the_next_ca() {
        let tickets = UntilCaExpires {
            tickets: crate::provider::ticketer().unwrap(),
            expiries: vec![9_000, 5_000],
        };
        let resumes = |issued, shown| {
            let ticket = tickets.encrypt_at(b"session", issued).unwrap();
            tickets
                .decrypt_at(&ticket, shown)
                .is_some_and(|session| session == b"session")
        };
        assert!(resumes(4_000, 5_000) && !resumes(4_000, 5_001));
        assert!(
            !resumes(5_001, 5_002),
            "its chain may have been checked before the end"
        );
        assert!(resumes(6_000, 9_000) && !resumes(6_000, 9_001));
    }
}
