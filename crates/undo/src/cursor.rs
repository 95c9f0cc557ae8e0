//! Reads a range key by key, with one page in memory.

use std::collections::VecDeque;

use bytes::Bytes;
use ferrod_client::proto::KeyValue;

use crate::error::Error;
use crate::keys::Span;
use crate::past::Past;

/// A request can limit only the number of keys. So pages begin small, and grow while their keys are
/// small. They must become long, because etcd counts the rest of the range for each.
const FIRST_KEYS: usize = 16;
const KEYS_MAX: usize = 4096;
const PAGE_BYTES: usize = 4 << 20;

pub(crate) struct Cursor<'a, P> {
    source: &'a mut P,
    page: VecDeque<KeyValue>,
    /// What follows the page.
    rest: Option<Span>,
    limit: usize,
}

impl<'a, P: Past> Cursor<'a, P> {
    pub(crate) fn new(source: &'a mut P, span: &Span) -> Cursor<'a, P> {
        Cursor {
            source,
            page: VecDeque::new(),
            rest: Some(span.clone()),
            limit: FIRST_KEYS,
        }
    }

    /// The next key, or `None` at the end.
    pub(crate) async fn peek(&mut self) -> Result<Option<&Bytes>, Error> {
        if self.page.is_empty()
            && let Some(rest) = self.rest.take()
        {
            let page = self.source.page(rest.range(), self.limit).await?;
            // The comparison would take a key that is out of order for one that must be deleted.
            let mut previous = None;
            for KeyValue { key, .. } in &page {
                if previous >= Some(key) || !rest.contains(key) {
                    return Err(Error::OutOfOrder(key.clone()));
                }
                previous = Some(key);
            }
            self.rest = previous.and_then(|last| rest.after(last));
            self.limit = next_limit(&page);
            self.page = page.into();
        }
        Ok(self.page.front().map(|next| &next.key))
    }

    /// Takes what [`Cursor::peek`] has shown.
    pub(crate) fn take(&mut self) -> Option<KeyValue> {
        self.page.pop_front()
    }
}

fn next_limit(page: &[KeyValue]) -> usize {
    let bytes: usize = page.iter().map(|kv| kv.key.len() + kv.value.len()).sum();
    let fitting = page.len().saturating_mul(PAGE_BYTES) / bytes.max(1);
    fitting.min(2 * page.len()).clamp(1, KEYS_MAX)
}

#[cfg(test)]
mod tests {
    use ferrod_client::KeyRange;
    use futures_util::FutureExt as _;

    use super::*;
    use crate::Keys;

    fn page(keys: &[&'static str], value_bytes: usize) -> Vec<KeyValue> {
        let value = Bytes::from(vec![0; value_bytes]);
        let pair = |key: &&'static str| KeyValue {
            key: Bytes::from(*key),
            value: value.clone(),
            ..KeyValue::default()
        };
        keys.iter().map(pair).collect()
    }

    #[test]
    fn pages_grow_while_their_keys_are_small() {
        assert_eq!(next_limit(&page(&["k"; 16], 100)), 32);
        assert_eq!(next_limit(&page(&["k"; KEYS_MAX], 100)), KEYS_MAX);
        assert_eq!(next_limit(&page(&["k"; 16], 1 << 20)), 3);
        assert_eq!(next_limit(&page(&["k"], 10 << 20)), 1);
    }

    /// Gives the same answer to each request.
    struct Fixed(Vec<KeyValue>);

    impl Past for Fixed {
        async fn page(&mut self, _: KeyRange, _: usize) -> Result<Vec<KeyValue>, Error> {
            Ok(self.0.clone())
        }
    }

    #[test]
    fn keys_that_are_out_of_order_or_not_asked_for_are_refused() {
        let keys = Keys::new([KeyRange::prefix("a")]);
        for wrong in [["a2", "a1"], ["a1", "a1"], ["a1", "b"]] {
            let mut past = Fixed(page(&wrong, 0));
            let mut cursor = Cursor::new(&mut past, &keys.spans()[0]);
            let error = cursor.peek().now_or_never().unwrap().unwrap_err();
            assert!(matches!(error, Error::OutOfOrder(key) if key == wrong[1]));
        }
    }
}
