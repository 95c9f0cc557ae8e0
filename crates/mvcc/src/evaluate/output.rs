//! Where the rows of a range go.

use bytes::BytesMut;

use crate::query::RowRef;

/// Receives the rows of the result.
pub(crate) type Sink<'s> = dyn FnMut(RowRef<'_>) + 's;

/// A response into which rows are copied or expanded directly.
pub trait RowBuffer {
    /// Returns the buffer to which the row of this key is appended, an encoded `mvccpb.KeyValue` of
    /// `len` bytes. With `None`, the row is skipped.
    fn begin_row(&mut self, key: &[u8], len: usize) -> Option<&mut BytesMut>;
}

pub(crate) enum Output<'o> {
    Sink(&'o mut Sink<'o>),
    Buffer(&'o mut dyn RowBuffer),
}
