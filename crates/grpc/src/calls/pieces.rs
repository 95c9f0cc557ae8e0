//! Bytes in several buffers, which are sent one after the other without copying them together.

use std::collections::VecDeque;
use std::io::IoSlice;
use std::sync::Arc;

use bytes::{Buf, Bytes};

use crate::limits::unsent::UnsentResponse;

/// Bytes in several buffers. A single buffer needs no further allocation.
#[derive(Debug, Default)]
pub struct Pieces {
    /// Invariant: only empty if there are no bytes at all.
    first: Bytes,
    rest: VecDeque<Bytes>,
    remaining: usize,
    /// The number of gRPC messages, for the metrics.
    pub(crate) messages: usize,
    /// The response that the bytes belong to. hyper may keep them long after it has dropped the body.
    pub unsent: Option<Arc<UnsentResponse>>,
}

impl Pieces {
    /// One buffer that is a part of this response.
    pub fn part_of(unsent: Option<&Arc<UnsentResponse>>, piece: Bytes) -> Pieces {
        Pieces {
            unsent: unsent.cloned(),
            ..piece.into()
        }
    }

    /// Appends a buffer.
    pub(crate) fn push(&mut self, piece: Bytes) {
        self.remaining += piece.len();
        if self.first.is_empty() {
            self.first = piece;
        } else if !piece.is_empty() {
            self.rest.push_back(piece);
        }
    }

    /// Takes at most `bytes_max` bytes from the first buffer, without copying them.
    pub fn take_front(&mut self, bytes_max: usize) -> Bytes {
        let front = self.first.split_to(self.first.len().min(bytes_max));
        self.remaining -= front.len();
        if self.first.is_empty() {
            self.first = self.rest.pop_front().unwrap_or_default();
        }
        front
    }
}

/// A single message.
impl From<Bytes> for Pieces {
    fn from(piece: Bytes) -> Pieces {
        Pieces {
            remaining: piece.len(),
            first: piece,
            rest: VecDeque::new(),
            messages: 1,
            unsent: None,
        }
    }
}

impl Buf for Pieces {
    fn remaining(&self) -> usize {
        self.remaining
    }

    fn chunk(&self) -> &[u8] {
        &self.first
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let all = std::iter::once(&self.first).chain(&self.rest);
        let mut count = 0;
        for (slice, piece) in slices.iter_mut().zip(all.filter(|piece| !piece.is_empty())) {
            *slice = IoSlice::new(piece);
            count += 1;
        }
        count
    }

    fn advance(&mut self, mut count: usize) {
        if let Some(unsent) = &self.unsent {
            unsent.note_sent(count);
        }
        self.remaining -= count;
        while count >= self.first.len() && count > 0 {
            count -= self.first.len();
            self.first = self.rest.pop_front().unwrap_or_default();
        }
        self.first.advance(count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn first_two(pieces: &Pieces) -> Vec<String> {
        let mut slices = [IoSlice::new(&[]); 2];
        let count = pieces.chunks_vectored(&mut slices);
        let text = |slice: &IoSlice<'_>| String::from_utf8(slice.to_vec()).unwrap();
        slices[..count].iter().map(text).collect()
    }

    #[test]
    fn pieces_come_out_as_one_run() {
        let texts = ["", "ab", "", "c", "defg"];
        for step in 1..=7 {
            let mut pieces = Pieces::default();
            texts
                .iter()
                .for_each(|text| pieces.push(Bytes::from_static(text.as_bytes())));
            assert_eq!(pieces.remaining(), 7);
            assert_eq!(first_two(&pieces), ["ab", "c"]);
            let mut out = Vec::new();
            while pieces.has_remaining() {
                assert!(!pieces.chunk().is_empty());
                let len = step.min(pieces.remaining());
                out.extend_from_slice(&pieces.copy_to_bytes(len));
            }
            assert_eq!(out, b"abcdefg");
            assert_eq!(first_two(&pieces), [""; 0]);
        }
    }
}
