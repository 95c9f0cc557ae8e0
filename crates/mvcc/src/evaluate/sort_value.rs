//! A value by which rows are sorted. A range may have more plain bytes than the memory, so only the
//! start of a compressed value is kept.

use std::borrow::Cow;
use std::cmp::Ordering;

use crate::row::KeyValue;
use crate::stored_row::{self, Damage, is_compressed};

const START_BYTES: usize = 256;

pub(super) enum SortValue<'a> {
    Plain(&'a [u8]),
    Compressed { start: Box<[u8]>, stored: &'a [u8] },
}

impl<'a> SortValue<'a> {
    pub(super) const NONE: Self = Self::Plain(&[]);

    pub(super) fn of(stored: &'a [u8]) -> Result<Self, Damage> {
        if !is_compressed(stored) {
            return value_of(stored).map(Self::Plain);
        }
        let value = expand(stored)?;
        let start = value[..value.len().min(START_BYTES)].into();
        Ok(Self::Compressed { start, stored })
    }

    pub(super) fn compare(&self, other: &Self) -> Ordering {
        let order = self.start().cmp(other.start());
        order.then_with(|| self.whole().cmp(&other.whole()))
    }

    fn start(&self) -> &[u8] {
        match self {
            Self::Plain(value) => &value[..value.len().min(START_BYTES)],
            Self::Compressed { start, .. } => start,
        }
    }

    fn whole(&self) -> Cow<'a, [u8]> {
        match self {
            Self::Plain(value) => Cow::Borrowed(value),
            // `of` has expanded the same bytes.
            Self::Compressed { stored, .. } => expand(stored).unwrap_or_default().into(),
        }
    }
}

fn value_of(row: &[u8]) -> Result<&[u8], Damage> {
    Ok(KeyValue::decode(row).ok_or("row is not a key-value")?.value)
}

fn expand(stored: &[u8]) -> Result<Vec<u8>, Damage> {
    Ok(value_of(stored_row::plain(stored, &mut Vec::new())?)?.to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_is_that_of_the_whole_values_and_only_their_starts_are_kept() {
        let long = |last| [&[7; 5000][..], &[last]].concat();
        let values = [
            vec![],
            vec![7; 256],
            vec![7; 5000],
            long(0),
            long(9),
            vec![8; 600],
        ];
        let mut rows = Vec::new();
        for value in &values {
            let mut row = Vec::new();
            let key_value = KeyValue {
                key: b"k",
                value,
                ..KeyValue::default()
            };
            key_value.encode(&mut row);
            rows.extend(stored_row::compress(&row).map(|stored| (value, stored.to_vec())));
            rows.push((value, row));
        }
        assert_eq!(rows.len(), values.len() + 4);
        for (value, row) in &rows {
            let one = SortValue::of(row).unwrap();
            assert!(!matches!(&one, SortValue::Compressed { start, .. } if start.len() > 256));
            for (other, row) in &rows {
                assert_eq!(one.compare(&SortValue::of(row).unwrap()), value.cmp(other));
            }
        }
    }
}
