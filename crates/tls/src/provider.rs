//! The cryptography: AWS-LC, the default of rustls, with the choices that make handshakes cheap.

use std::sync::Arc;

use rustls::CipherSuite;
use rustls::crypto::aws_lc_rs::kx_group::{SECP256R1, SECP384R1, X25519, X25519MLKEM768};
use rustls::crypto::aws_lc_rs::{Ticketer, default_provider};
use rustls::crypto::{CryptoProvider, SupportedKxGroup};
use rustls::server::ProducesTickets;

/// Key exchanges that cost little. Resumed connections exchange keys too.
pub(crate) const FAST_EXCHANGES: [&dyn SupportedKxGroup; 2] = [X25519, SECP256R1];

/// Key exchanges that a server uses with clients that have none of the fast ones.
pub(crate) const SLOW_EXCHANGES: [&dyn SupportedKxGroup; 2] = [X25519MLKEM768, SECP384R1];

/// Cipher suites that clients prefer, as in Go. rustls would prefer AES-256, whose suites hash with
/// SHA-384: processors have no instructions for that, and a handshake hashes a lot.
const FAST_SUITES: [CipherSuite; 3] = [
    CipherSuite::TLS13_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
    CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
];

pub(crate) fn new() -> CryptoProvider {
    let mut provider = default_provider();
    // A client sends a key for the first one. If it listed X25519MLKEM768 without a key, a server
    // that prefers it would ask for one, which costs a round trip.
    provider.kx_groups = [&FAST_EXCHANGES[..], &[SECP384R1]].concat();
    let suites = &mut provider.cipher_suites;
    suites.sort_by_key(|suite| !FAST_SUITES.contains(&suite.suite()));
    provider
}

/// Encrypts the sessions that clients keep, with a new key every few hours.
pub(crate) fn ticketer() -> Result<Arc<dyn ProducesTickets>, rustls::Error> {
    Ticketer::new()
}
