//! Follows the requests of an HTTP/1 connection, in order to find their targets.
//!
//! Nothing is held back, and only bytes of a target are ever changed. hyper alone judges the
//! requests. Wherever it might see the end of a request elsewhere than this module, everything that
//! follows is passed on unchanged.

use super::target::must_escape;

/// So much of a line is kept, which suffices for the headers that matter.
const LINE_BYTES_MAX: usize = 64;

/// The position in the requests of a connection.
#[derive(Debug, Default)]
pub(super) struct Requests {
    place: Place,
    /// The beginning of the current line, in lower case.
    line: Vec<u8>,
    /// What the headers so far say about the body.
    body: Option<Place>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Place {
    #[default]
    Method,
    Target,
    Version,
    Header,
    /// So many bytes of the body are left.
    Body(usize),
    ChunkSize,
    /// So many bytes of a chunk and its line break are left.
    Chunk(usize),
    Trailer,
    /// What follows is unknown, or no HTTP.
    Lost,
}

/// What to do with the next bytes.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// So many are passed on unchanged.
    Pass(usize),
    /// The first one must be percent-encoded.
    Escape,
}

impl Requests {
    /// Advances over a part of the received bytes, of which there must be some.
    pub(super) fn step(&mut self, received: &[u8]) -> Step {
        let mut at = 0;
        while let rest @ [first, ..] = &received[at..] {
            if self.place == Place::Target && must_escape(*first) {
                return if at == 0 {
                    Step::Escape
                } else {
                    Step::Pass(at)
                };
            }
            at += self.advance(rest);
        }
        Step::Pass(at)
    }

    /// Advances at most to the next place, and returns the number of bytes.
    fn advance(&mut self, rest: &[u8]) -> usize {
        let find = |is_end: fn(u8) -> bool| rest.iter().position(|byte| is_end(*byte));
        let (count, next) = match self.place {
            Place::Lost => return rest.len(),
            Place::Body(left) if left > rest.len() => (rest.len(), Place::Body(left - rest.len())),
            Place::Body(left) => (left, Place::Method),
            Place::Chunk(left) if left > rest.len() => {
                (rest.len(), Place::Chunk(left - rest.len()))
            }
            Place::Chunk(left) => (left, Place::ChunkSize),
            Place::Method => match find(|byte| byte == b' ') {
                Some(end) => (end + 1, Place::Target),
                None => return rest.len(),
            },
            Place::Target => match find(|byte| byte <= b' ' || must_escape(byte)) {
                Some(end) if rest[end] == b' ' => (end + 1, Place::Version),
                Some(end) if must_escape(rest[end]) => return end,
                Some(end) => (end + 1, Place::Lost),
                None => return rest.len(),
            },
            Place::Version | Place::Header | Place::ChunkSize | Place::Trailer => {
                let end = find(|byte| byte == b'\n');
                let room = LINE_BYTES_MAX - self.line.len();
                let kept = &rest[..end.unwrap_or(rest.len()).min(room)];
                self.line.extend(kept.iter().map(u8::to_ascii_lowercase));
                let Some(end) = end else { return rest.len() };
                let next = self.after_line().unwrap_or(Place::Lost);
                self.line.clear();
                (end + 1, next)
            }
        };
        self.place = next;
        count
    }

    /// The place after a complete line; `None` if it is unknown.
    fn after_line(&mut self) -> Option<Place> {
        let is_whole = self.line.len() < LINE_BYTES_MAX;
        let line = self.line.strip_suffix(b"\r").unwrap_or(&self.line);
        match self.place {
            Place::Header if line.is_empty() => Some(self.body.take().unwrap_or(Place::Method)),
            Place::Header => {
                let colon = line.iter().position(|byte| *byte == b':');
                let Some((name, value)) = colon.map(|at| (&line[..at], &line[at + 1..])) else {
                    return Some(Place::Header);
                };
                let body = match (name, value.trim_ascii()) {
                    (b"content-length", digits) => Place::Body(number(digits, 10)?),
                    (b"transfer-encoding", b"chunked") => Place::ChunkSize,
                    // curl offers HTTP/2 in this way, which the server ignores.
                    (b"upgrade", b"h2c") if is_whole => return Some(Place::Header),
                    (b"transfer-encoding" | b"upgrade", _) => return None,
                    _ => return Some(Place::Header),
                };
                (is_whole && self.body.replace(body).is_none()).then_some(Place::Header)
            }
            Place::ChunkSize => match number(line, 16).filter(|_| is_whole)? {
                0 => Some(Place::Trailer),
                size => size.checked_add(2).map(Place::Chunk),
            },
            Place::Trailer => (self.line == b"\r").then_some(Place::Method),
            _ => Some(Place::Header),
        }
    }
}

fn number(digits: &[u8], radix: u32) -> Option<usize> {
    let digits = std::str::from_utf8(digits).ok()?;
    usize::from_str_radix(digits, radix).ok()
}

#[cfg(test)]
mod tests {
    use crate::frames::check::corrected;

    fn check(sent: &str, wanted: &str) {
        for step in [1, 2, 7, 1_000] {
            let got = corrected(sent.as_bytes(), step, 100);
            assert_eq!(String::from_utf8_lossy(&got), wanted, "{step}");
        }
    }

    const GET: &str = "GET /a<b>?c={\"é\":`#`} HTTP/1.1\r\nX: \"<\"\r\n\r\n";
    const CORRECTED: &str = "GET /a%3Cb%3E?c={%22%C3%A9%22:%60%23%60} HTTP/1.1\r\nX: \"<\"\r\n\r\n";

    #[test]
    fn each_target_is_corrected_and_no_body() {
        let len = GET.len();
        for before in [
            String::new(),
            "\r\n".to_owned(),
            "GET / HTTP/1.1\nUpgrade: h2c\ncontent-length: 0\n\n".to_owned(),
            format!("PUT / HTTP/1.1\r\nContent-Length:  {len} \r\n\r\n{GET}"),
            format!(
                "PUT / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n{len:X}\r\n{GET}\r\n0\r\n\r\n"
            ),
        ] {
            check(
                &format!("{before}{GET}{GET}"),
                &format!("{before}{CORRECTED}{CORRECTED}"),
            );
        }
    }

    #[test]
    fn nothing_changes_after_a_request_whose_end_is_in_doubt() {
        for headers in [
            "Upgrade: websocket",
            "Content-Length: 1, 1",
            "Content-Length: 1\r\nContent-Length: 1",
            "Content-Length: 1\r\nTransfer-Encoding: chunked",
            "Transfer-Encoding: gzip, chunked",
            "Transfer-Encoding: chunked\r\n\r\n1;name=value",
            "Transfer-Encoding: chunked\r\n\r\n0\r\nA: b",
            &format!("Content-Length: {}99", "0".repeat(60)),
        ] {
            let sent = format!("PUT / HTTP/1.1\r\n{headers}\r\n\r\n{GET}{GET}");
            check(&sent, &sent);
        }
    }
}
