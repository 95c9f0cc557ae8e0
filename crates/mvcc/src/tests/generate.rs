//! Random keys, ranges and queries.

use rand::Rng;
use rand::rngs::SmallRng;

use crate::{KeyRange, RangeQuery, SortOrder, SortTarget};

pub(super) fn random_key(rng: &mut SmallRng) -> Vec<u8> {
    let keys: [&[u8]; 14] = [
        b"a",
        b"aa",
        b"ab",
        b"b",
        b"b\0",
        b"ba",
        b"c",
        b"d",
        b"da",
        b"\0",
        b"\xff",
        b"\xff\xff",
        b"e",
        b"f",
    ];
    keys[rng.random_range(0..keys.len())].to_vec()
}

pub(super) fn pick_range<'a>(rng: &mut SmallRng, a: &'a [u8], b: &'a [u8]) -> KeyRange<'a> {
    match rng.random_range(0..5) {
        0 | 1 => KeyRange::Single(a),
        2 => KeyRange::From(a),
        3 => KeyRange::ALL,
        _ => KeyRange::Span { low: a, high: b },
    }
}

pub(super) fn random_query<'a>(
    rng: &mut SmallRng,
    range: KeyRange<'a>,
    revision: i64,
) -> RangeQuery<'a> {
    let bound = |rng: &mut SmallRng| match rng.random_range(0..8) {
        0 => rng.random_range(-1..=revision + 1),
        _ => 0,
    };
    RangeQuery {
        range,
        revision: if rng.random() {
            0
        } else {
            rng.random_range(-1..=revision + 1)
        },
        limit: if rng.random() {
            0
        } else {
            rng.random_range(-1..6)
        },
        order: [
            SortOrder::None,
            SortOrder::None,
            SortOrder::Ascend,
            SortOrder::Descend,
        ][rng.random_range(0..4)],
        target: [
            SortTarget::Key,
            SortTarget::Key,
            SortTarget::Version,
            SortTarget::Create,
            SortTarget::Mod,
            SortTarget::Value,
        ][rng.random_range(0..6)],
        min_mod_revision: bound(rng),
        max_mod_revision: bound(rng),
        min_create_revision: bound(rng),
        max_create_revision: bound(rng),
        keys_only: rng.random_ratio(1, 4),
        count_only: rng.random_ratio(1, 6),
    }
}
