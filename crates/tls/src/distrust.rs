//! The reasons for which a certificate is refused. Each message names the cause.

/// Why a certificate is not trusted.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Distrust {
    /// It cannot be read.
    #[error("the certificate is malformed")]
    Malformed,
    /// It, or one that was shown with it, breaks a rule of X.509.
    #[error("a certificate of the chain cannot be read: {reason}")]
    Invalid {
        /// The rule that it breaks.
        reason: &'static str,
    },
    /// It expired at this time, in seconds since 1970.
    #[error("the certificate {subject:?} has expired; it must be renewed")]
    Expired {
        /// The common name.
        subject: String,
        /// Last second of its validity.
        not_after: i64,
    },
    /// It is valid only from this time on, in seconds since 1970.
    #[error("the certificate {subject:?} is not valid yet; compare the clocks of both machines")]
    NotYetValid {
        /// The common name.
        subject: String,
        /// First second of its validity.
        not_before: i64,
    },
    /// No trusted CA has issued it.
    #[error(
        "the certificate {subject:?} is signed by {issuer:?}, which is not among the trusted CAs"
    )]
    UnknownAuthority {
        /// The common name.
        subject: String,
        /// The common name of its issuer.
        issuer: String,
    },
    /// Its signature does not fit the key of the CA with the name of its issuer.
    #[error(
        "the certificate {subject:?} names the trusted CA {issuer:?} as its issuer, but another key has signed it; \
         the trusted CA file may be from an older or another cluster"
    )]
    BadSignature {
        /// The common name.
        subject: String,
        /// The common name of its issuer.
        issuer: String,
    },
    /// It is signed with an algorithm that is broken or unknown.
    #[error(
        "the certificate {subject:?} is signed with {algorithm}, which is not accepted; issue it again with SHA-256"
    )]
    UnsupportedSignature {
        /// The common name.
        subject: String,
        /// The name of the algorithm.
        algorithm: &'static str,
    },
    /// Its public key is too short or of an unknown type.
    #[error(
        "the key of the certificate {subject:?} is too short, damaged or not supported; use RSA with 2048 to 8192 bits, \
         ECDSA with P-256, P-384 or P-521, or Ed25519"
    )]
    UnsupportedKey {
        /// The common name.
        subject: String,
    },
    /// It, or a CA above it, must not be used for this purpose.
    #[error(
        "the certificate {subject:?} has extended key usages, but not the one for a TLS {role}"
    )]
    Usage {
        /// The common name.
        subject: String,
        /// `server` or `client`.
        role: &'static str,
    },
    /// It has been issued by a certificate that is not a CA.
    #[error("the certificate {issuer:?} has issued another one, but it is not a CA")]
    NotCa {
        /// The common name of the issuer.
        issuer: String,
    },
    /// Its issuer is a CA, but for other things than certificates.
    #[error("the CA {issuer:?} has key usages, but not the one for signing certificates")]
    KeyUsage {
        /// The common name of the issuer.
        issuer: String,
    },
    /// There are more intermediate CAs than one of them, or the trusted one, allows.
    #[error("the chain has more CAs below {issuer:?} than the path length of that CA allows")]
    PathLength {
        /// The common name of the CA that has the limit.
        issuer: String,
    },
    /// The search for a chain has reached its limit of work.
    #[error("the chain has too many CAs, names or name constraints to be checked")]
    TooComplex,
    /// It contradicts the limits that a CA has set for names.
    #[error("the CA {issuer:?} must not issue certificates for such names")]
    Constraint {
        /// The common name of the issuer.
        issuer: String,
    },
    /// A CA requires a certificate policy, and none leads through the whole chain.
    #[error("the chain of the certificate {subject:?} lacks a certificate policy that it requires")]
    Policy {
        /// The common name.
        subject: String,
    },
    /// It contains a critical extension that is not supported.
    #[error("the certificate {subject:?} has a critical extension that is not supported")]
    CriticalExtension {
        /// The common name.
        subject: String,
    },
    /// It is valid for other hosts.
    #[error("the certificate is valid for {names}, not for {host}")]
    Host {
        /// The host that was wanted.
        host: String,
        /// The names of the certificate.
        names: String,
    },
    /// It is on the revocation list.
    #[error("the certificate {subject:?} is revoked")]
    Revoked {
        /// The common name.
        subject: String,
    },
    /// Its common name or its names are not among those that are allowed.
    #[error("client certificate authentication failed: the certificate {subject:?} is not allowed")]
    NotAllowed {
        /// The common name.
        subject: String,
    },
}
