//! Serves clients that send a server name which is no DNS name, such as `etcd:2379` or `[::1]`.
//!
//! A server has one certificate and never looks at the name, but rustls 0.23 ends such a handshake
//! and has no setting for it. So [`HelloFilter`] gives the extension a type that rustls does not
//! know and skips. Both sides sign and hash the messages as they were sent, so for these clients
//! the hash functions put the true type back. The transcript thus covers every byte of the client.
//! Handshakes with a proper name, or with none, are not changed.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::LazyLock;

use rustls::crypto::hash::{Context, Hash, HashAlgorithm, Output};
use rustls::crypto::{CipherSuiteCommon, CryptoProvider};
use rustls::pki_types::ServerName;
use rustls::{SupportedCipherSuite, Tls12CipherSuite, Tls13CipherSuite};

const CHANGE_CIPHER_SPEC: u8 = 20;
const HANDSHAKE: u8 = 22;
const CLIENT_HELLO: u8 = 1;
const RECORD_HEADER_BYTES: usize = 5;
const MESSAGE_HEADER_BYTES: usize = 4;
/// Types of extensions. The second is from the range for private use.
const SERVER_NAME: [u8; 2] = [0, 0];
const HIDDEN_NAME: [u8; 2] = [0xff, 0x5e];
/// Limits for a hello that is held back. Any other goes to rustls as it is.
const RECORDS_MAX: usize = 16;
const RECORD_BYTES_MAX: usize = 16 << 10;
const HELLO_BYTES_MAX: usize = 32 << 10;

/// Looks at the first bytes from a client before rustls does, and hides a server name that rustls
/// would refuse. Such a client needs
/// [`ServerTls::config_for_hidden_name`](crate::ServerTls::config_for_hidden_name).
#[derive(Debug, Default)]
pub struct HelloFilter {
    has_hidden_name: bool,
    is_done: bool,
}

/// What the bytes from a client begin with.
enum Beginning {
    Incomplete,
    /// A record of this length that may stand between two hellos.
    Filler(usize),
    /// A whole hello, in these pieces.
    Hello(Vec<Range<usize>>),
    Other,
}

impl HelloFilter {
    /// Returns how many of the received bytes can go to rustls, and may change them. The others must
    /// be offered again, with those that follow. 0 asks for more bytes.
    pub fn release(&mut self, received: &mut [u8]) -> usize {
        if self.is_done {
            return received.len();
        }
        match Beginning::of(received) {
            Beginning::Incomplete => 0,
            Beginning::Filler(len) if self.has_hidden_name => len,
            Beginning::Hello(pieces) => {
                let is_hidden = hide_name(received, &pieces);
                // The server may ask for a second hello, with another key.
                self.is_done = self.has_hidden_name || !is_hidden;
                self.has_hidden_name |= is_hidden;
                pieces.last().map_or(received.len(), |last| last.end)
            }
            Beginning::Filler(_) | Beginning::Other => {
                self.is_done = true;
                received.len()
            }
        }
    }

    /// Whether a server name was hidden.
    #[must_use]
    pub fn has_hidden_name(&self) -> bool {
        self.has_hidden_name
    }
}

impl Beginning {
    fn of(received: &[u8]) -> Beginning {
        let (mut pieces, mut at) = (Vec::new(), 0);
        while pieces.len() < RECORDS_MAX {
            let (kind, len) = match received[at..] {
                [kind @ (HANDSHAKE | CHANGE_CIPHER_SPEC), 3, _, high, low, ..] => {
                    (kind, number(&[high, low]))
                }
                [] | [HANDSHAKE | CHANGE_CIPHER_SPEC] | [HANDSHAKE | CHANGE_CIPHER_SPEC, 3, ..] => {
                    return Beginning::Incomplete;
                }
                _ => return Beginning::Other,
            };
            let piece = at + RECORD_HEADER_BYTES..at + RECORD_HEADER_BYTES + len;
            match kind {
                _ if len > RECORD_BYTES_MAX => return Beginning::Other,
                _ if piece.end > received.len() => return Beginning::Incomplete,
                CHANGE_CIPHER_SPEC if at == 0 => return Beginning::Filler(piece.end),
                CHANGE_CIPHER_SPEC => return Beginning::Other,
                _ => {}
            }
            at = piece.end;
            pieces.push(piece);
            let header = positions(&pieces).take(MESSAGE_HEADER_BYTES);
            let header: Vec<u8> = header.map(|at| received[at]).collect();
            let joined_len: usize = pieces.iter().map(Range::len).sum();
            match &header[..] {
                [] | [CLIENT_HELLO, ..] if header.len() < MESSAGE_HEADER_BYTES => {}
                [CLIENT_HELLO, len @ ..] if number(len) <= HELLO_BYTES_MAX => {
                    if joined_len >= MESSAGE_HEADER_BYTES + number(len) {
                        return Beginning::Hello(pieces);
                    }
                }
                _ => return Beginning::Other,
            }
        }
        Beginning::Other
    }
}

fn positions(pieces: &[Range<usize>]) -> impl Iterator<Item = usize> {
    pieces.iter().cloned().flatten()
}

/// Returns whether the hello had a name to hide.
fn hide_name(received: &mut [u8], pieces: &[Range<usize>]) -> bool {
    let hello: Vec<&[u8]> = pieces
        .iter()
        .map(|piece| &received[piece.clone()])
        .collect();
    let hello = hello.concat();
    // With one of each, the hash functions could not tell which to put back.
    let found = extension(&hello, SERVER_NAME).filter(|_| extension(&hello, HIDDEN_NAME).is_none());
    // The name follows the length of a list, a type, and its own length.
    let is_proper = |body: &[u8]| {
        body.get(5..)
            .is_some_and(|name| ServerName::try_from(name).is_ok())
    };
    let Some((at, _)) = found.filter(|(_, body)| !is_proper(body)) else {
        return false;
    };
    for (at, byte) in positions(pieces).skip(at).zip(HIDDEN_NAME) {
        received[at] = byte;
    }
    true
}

/// Handshake messages as the client has sent them: if they begin with a hello that has a hidden
/// name, with the true type of that extension.
pub(crate) fn as_sent(messages: &[u8]) -> Cow<'_, [u8]> {
    let mut messages = Cow::Borrowed(messages);
    if let Some((at, _)) = extension(&messages, HIDDEN_NAME) {
        messages.to_mut()[at..at + SERVER_NAME.len()].copy_from_slice(&SERVER_NAME);
    }
    messages
}

/// The position and the body of an extension in a hello. The end of the hello may be missing, as it
/// is in the hash for a resumed session, or other messages may follow.
///
/// Source: RFC 8446, section 4.1.2.
fn extension(hello: &[u8], wanted: [u8; 2]) -> Option<(usize, &[u8])> {
    let length = |at: usize, bytes: usize| hello.get(at..at + bytes).map(number);
    hello.first().filter(|kind| **kind == CLIENT_HELLO)?;
    let end = MESSAGE_HEADER_BYTES + length(1, 3)?;
    // A version and a random number, then the lists for session, cipher suites and compression.
    let mut at = MESSAGE_HEADER_BYTES + 2 + 32;
    for length_bytes in [1, 2, 1] {
        at += length_bytes + length(at, length_bytes)?;
    }
    at += 2;
    while at < end {
        let next = at + 4 + length(at + 2, 2)?;
        if hello.get(at..at + 2)? == wanted && next <= end {
            return Some((at, hello.get(at + 4..next)?));
        }
        at = next;
    }
    None
}

fn number(bytes: &[u8]) -> usize {
    bytes
        .iter()
        .fold(0, |number, byte| (number << 8) | usize::from(*byte))
}

/// The provider with hash functions that see a hello as it was sent.
pub(crate) fn provider(usual: &CryptoProvider) -> CryptoProvider {
    // rustls wants cipher suites that live as long as the process.
    static SUITES: LazyLock<Vec<SupportedCipherSuite>> = LazyLock::new(|| {
        let suites = crate::provider::new().cipher_suites;
        suites.into_iter().map(restoring).collect()
    });
    let is_allowed = |suite: &SupportedCipherSuite| usual.cipher_suites.contains(suite);
    CryptoProvider {
        cipher_suites: SUITES.iter().copied().filter(is_allowed).collect(),
        ..usual.clone()
    }
}

fn restoring(suite: SupportedCipherSuite) -> SupportedCipherSuite {
    let common = |usual: &CipherSuiteCommon| CipherSuiteCommon {
        hash_provider: Box::leak(Box::new(Restoring(usual.hash_provider))),
        ..*usual
    };
    match suite {
        SupportedCipherSuite::Tls12(usual) => {
            let common = common(&usual.common);
            SupportedCipherSuite::Tls12(Box::leak(Box::new(Tls12CipherSuite { common, ..*usual })))
        }
        SupportedCipherSuite::Tls13(usual) => {
            let common = common(&usual.common);
            SupportedCipherSuite::Tls13(Box::leak(Box::new(Tls13CipherSuite { common, ..*usual })))
        }
    }
}

/// A hash function, or a hash in the making, that is given whole handshake messages.
struct Restoring<T>(T);

impl Hash for Restoring<&'static dyn Hash> {
    fn start(&self) -> Box<dyn Context> {
        Box::new(Restoring(self.0.start()))
    }

    fn hash(&self, data: &[u8]) -> Output {
        self.0.hash(&as_sent(data))
    }

    fn output_len(&self) -> usize {
        self.0.output_len()
    }

    fn algorithm(&self) -> HashAlgorithm {
        self.0.algorithm()
    }
}

impl Context for Restoring<Box<dyn Context>> {
    fn fork_finish(&self) -> Output {
        self.0.fork_finish()
    }

    fn fork(&self) -> Box<dyn Context> {
        Box::new(Restoring(self.0.fork()))
    }

    fn finish(self: Box<Self>) -> Output {
        self.0.finish()
    }

    fn update(&mut self, data: &[u8]) {
        self.0.update(&as_sent(data));
    }
}
