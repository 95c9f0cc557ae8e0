//! The trace to which a call belongs.

use bytes::Bytes;
use http::HeaderMap;

/// Flag of a trace that is recorded.
const SAMPLED: u32 = 1;
/// Flags that tell a collector that the parent is a span of another process.
const REMOTE_PARENT: u32 = 0x300;

/// The trace to which a call belongs.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct TraceContext {
    /// 16 bytes.
    pub(super) trace_id: Bytes,
    /// The id of the client's span; empty if the trace begins here.
    pub(super) parent: Bytes,
    /// Data of other tracing systems, which are passed on.
    pub(super) state: String,
    /// The flags of the span.
    pub(super) flags: u32,
}

impl TraceContext {
    /// A new trace.
    pub(super) fn begin([high, low]: [u64; 2]) -> TraceContext {
        let id = ((u128::from(high) << 64) | u128::from(low)).max(1);
        TraceContext {
            trace_id: Bytes::copy_from_slice(&id.to_be_bytes()),
            parent: Bytes::new(),
            state: String::new(),
            flags: SAMPLED,
        }
    }

    /// Whether the trace is recorded.
    pub(super) fn is_sampled(&self) -> bool {
        self.flags & SAMPLED != 0
    }

    /// The trace of the client. An invalid header counts as none.
    pub(super) fn from_headers(headers: &HeaderMap) -> Option<TraceContext> {
        let context = parse(headers.get("traceparent")?.as_bytes())?;
        let state = headers.get("tracestate");
        let state = state.and_then(|state| state.to_str().ok());
        Some(TraceContext {
            state: state.unwrap_or_default().to_owned(),
            ..context
        })
    }

    /// A number below 2⁶³ that is the same on all servers that take part in the trace.
    pub(super) fn number(&self) -> u64 {
        let low = self.trace_id.last_chunk().copied();
        u64::from_be_bytes(low.unwrap_or_default()) >> 1
    }
}

/// Parses `00-TRACE-PARENT-FLAGS`, with hexadecimal numbers in lower case.
///
/// Source: W3C Trace Context, section 3.2. Later versions may append fields.
fn parse(text: &[u8]) -> Option<TraceContext> {
    let mut fields = text.split(|byte| *byte == b'-');
    let [version] = hex(fields.next()?)?;
    let trace_id: [u8; 16] = hex(fields.next()?)?;
    let parent: [u8; 8] = hex(fields.next()?)?;
    let [flags] = hex(fields.next()?)?;
    let is_complete = version != 0xff && (version != 0 || fields.next().is_none());
    let is_valid = is_complete && trace_id != [0; 16] && parent != [0; 8];
    is_valid.then(|| TraceContext {
        trace_id: Bytes::copy_from_slice(&trace_id),
        parent: Bytes::copy_from_slice(&parent),
        state: String::new(),
        flags: u32::from(flags) | REMOTE_PARENT,
    })
}

fn hex<const N: usize>(digits: &[u8]) -> Option<[u8; N]> {
    let digit = |byte: u8| match byte {
        b'0'..=b'9' => Some(byte - b'0'),
        b'a'..=b'f' => Some(byte - b'a' + 10),
        _ => None,
    };
    if digits.len() != 2 * N {
        return None;
    }
    let mut bytes = [0; N];
    for (byte, pair) in bytes.iter_mut().zip(digits.chunks_exact(2)) {
        *byte = (digit(pair[0])? << 4) | digit(pair[1])?;
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TRACE: &str = "0af7651916cd43dd8448eb211c80319c";
    const PARENT: &str = "b7ad6b7169203331";

    #[test]
    fn the_context_of_the_client_is_read() {
        for (flags, is_sampled) in [("00", false), ("01", true), ("02", false), ("ff", true)] {
            let context = parse(format!("00-{TRACE}-{PARENT}-{flags}").as_bytes()).unwrap();
            assert_eq!(context.is_sampled(), is_sampled, "{flags}");
            assert_eq!(context.parent[..], 0xb7ad_6b71_6920_3331_u64.to_be_bytes());
            assert_eq!(context.number(), 0x8448_eb21_1c80_319c >> 1);
        }
        assert!(parse(format!("01-{TRACE}-{PARENT}-01-more").as_bytes()).is_some());
    }

    #[test]
    fn invalid_contexts_count_as_none() {
        let zeros = "0".repeat(32);
        for text in [
            String::new(),
            "-".repeat(10),
            format!("00-{TRACE}-{PARENT}"),
            format!("00-{TRACE}-{PARENT}-01-more"),
            format!("ff-{TRACE}-{PARENT}-01"),
            format!("00-{zeros}-{PARENT}-01"),
            format!("00-{TRACE}-{}-01", &zeros[..16]),
            format!("00-{}-{PARENT}-01", TRACE.to_uppercase()),
            format!("00-{PARENT}-{TRACE}-01"),
            format!("00-{TRACE}-{PARENT}-é"),
        ] {
            assert_eq!(parse(text.as_bytes()), None, "{text:?}");
        }
    }
}
