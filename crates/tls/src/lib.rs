//! TLS configurations for [`rustls`], made of the certificate files that operators of etcd have.
//!
//! [`ClientTls`] and [`ServerTls`] read certificates, private keys, trusted CAs and revocation
//! lists, and read them again when they change. A file that cannot be used is an [`Error`] that
//! says what to change; while a server runs, it keeps the last good one.
//!
//! Certificates are accepted by the rules of Go's `crypto/x509`, not by those of `webpki`, which
//! refuses some that work with etcd: a self-signed certificate that is its own CA, for example.
//! `chain.rs` is the place to start reading.
//!
//! ```
//! use ferrod_tls::{ClientOptions, ClientTls};
//!
//! let tls = ClientTls::new(ClientOptions { skip_verification: true, ..Default::default() })?;
//! let connection = rustls::ClientConnection::new(tls.config(), tls.server_name("localhost")?)?;
//! assert!(connection.is_handshaking());
//!
//! let missing = ClientOptions { trusted_ca_file: Some("/no/ca.pem".into()), ..Default::default() };
//! let error = ClientTls::new(missing).unwrap_err();
//! assert_eq!(error.to_string(), "open /no/ca.pem: no such file or directory");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod describe;
mod error;
mod protocol;
mod provider;

mod client;
mod odd_name;
mod self_signed;
mod server;
mod tickets;

mod certificate;
mod chain;
mod constraints;
mod distrust;
mod files;
mod flaw;
mod host;
mod names;
mod pem;
mod policy;
mod reload;
mod roots;
mod signature;
mod verify;

#[doc(hidden)]
pub mod internal;

#[cfg(any(test, feature = "sets"))]
pub mod sets;
#[cfg(test)]
mod tests;

pub use client::{ClientOptions, ClientTls};
pub use describe::{describe, describe_chain, explain};
pub use distrust::Distrust;
pub use error::Error;
pub use files::KeyPair;
pub use odd_name::HelloFilter;
pub use protocol::{Protocol, Version, is_cipher_suite};
pub use self_signed::self_signed;
pub use server::{
    ClientCertificates, ClientHosts, ServerOptions, ServerTls, check_resumed, client_common_name,
};
pub use verify::Allowed;

/// The name of HTTP/2 in the negotiation of the application protocol.
pub const ALPN_HTTP2: &[u8] = b"h2";

/// Compiles the example in the README.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
