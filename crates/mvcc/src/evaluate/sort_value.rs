//! What is kept of a value by which rows are sorted. A range may have more plain bytes than the
//! memory, so that is only the place where the value departs from a pivot, and its next bytes.
//!
//! So a header that the values share takes no memory, and each is read once. Only values that also
//! agree in those next bytes are read again, with one of them as the pivot.

use std::cmp::{Ordering, Reverse};

const KEPT_BYTES: usize = 256;

/// Has the order of the whole values, among those with the same pivot.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SortValue {
    Below {
        shared: usize,
        next: Box<[u8]>,
    },
    Pivot,
    Above {
        shared: Reverse<usize>,
        next: Box<[u8]>,
    },
}

impl SortValue {
    pub(super) fn of(value: &[u8], pivot: &[u8]) -> Self {
        let shared = shared_len(value, pivot);
        let rest = &value[shared..];
        let next = rest[..rest.len().min(KEPT_BYTES)].into();
        match rest.first().cmp(&pivot.get(shared)) {
            Ordering::Less => Self::Below { shared, next },
            Ordering::Equal => Self::Pivot,
            Ordering::Greater => Self::Above {
                shared: Reverse(shared),
                next,
            },
        }
    }

    /// Returns whether the two are equal, although their values may differ.
    pub(super) fn is_undecided(&self, other: &Self) -> bool {
        match self {
            Self::Below { next, .. } | Self::Above { next, .. } => {
                next.len() == KEPT_BYTES && self == other
            }
            Self::Pivot => false,
        }
    }
}

fn shared_len(a: &[u8], b: &[u8]) -> usize {
    const STEP: usize = 64;
    let steps = a.chunks_exact(STEP).zip(b.chunks_exact(STEP));
    let start = STEP * steps.take_while(|(a, b)| a == b).count();
    let bytes = a[start..].iter().zip(&b[start..]);
    start + bytes.take_while(|(a, b)| a == b).count()
}
