//! Compressed rows: their bytes, and their damage.

use rand::rngs::SmallRng;
use rand::{RngCore, SeedableRng};

use super::*;

fn row(value: &[u8]) -> Vec<u8> {
    let mut row = Vec::new();
    KeyValue {
        key: b"k",
        create_revision: 2,
        mod_revision: 3,
        version: 2,
        value,
        lease: 9,
    }
    .encode(&mut row);
    row
}

fn opened(stored: &[u8]) -> Result<Vec<u8>, Damage> {
    StoredRow::decode(stored)?.verify(&mut Vec::new())?;
    plain(stored, &mut Vec::new()).map(<[u8]>::to_vec)
}

/// The frame has one block that repeats one byte 600 times.
#[test]
fn the_format_is_fixed() {
    let plain = row(&[b'a'; 600]);
    let stored = [
        &[7][..],
        &crc32c::crc32c(&plain).to_le_bytes(),
        b"\xd8\x04\x0b\x0a\x01k\x10\x02\x18\x03\x20\x02\x30\x09",
        b"\x28\xb5\x2f\xfd\x60\x58\x01\xc3\x12\x00a",
    ]
    .concat();
    assert_eq!(opened(&stored).unwrap(), plain);
    assert_eq!(compress(&plain, Codec::Zstd).unwrap()[..23], stored[..23]);
    // One literal, a match of 594 bytes, and five literals.
    let lz4 = [&[0x0f], &stored[1..19], b"\x1fa\x01\0\xff\xff\x41\x50aaaaa"].concat();
    assert_eq!(opened(&lz4).unwrap(), plain);
    assert_eq!(compress(&plain, Codec::Lz4).unwrap()[..20], lz4[..20]);
    assert_eq!(KeyValue::decode(&lz4), None);
    let decoded = StoredRow::decode(&stored).unwrap();
    assert_eq!((decoded.plain_len(), decoded.head.lease), (plain.len(), 9));
    assert_eq!(
        KeyValue::decode(&stored),
        None,
        "no release takes it for a plain row"
    );
}

#[test]
fn rows_that_gain_little_stay_plain() {
    let mut random = vec![0; 10_000];
    for seed in 0..100 {
        SmallRng::seed_from_u64(seed).fill_bytes(&mut random);
        assert!(looks_random(&random[..512 + 90 * seed as usize]));
    }
    assert_eq!(compress(&row(&random), Codec::Lz4), None);
    assert_eq!(compress(&row(&[0; VALUE_BYTES_MIN - 1]), Codec::Lz4), None);
    assert_eq!(
        compress(&row(&vec![0; VALUE_BYTES_MAX + 1]), Codec::Lz4),
        None
    );
    let with_unknown_field = [&row(&[0; 600])[..], b"\x38\x01"].concat();
    assert_eq!(compress(&with_unknown_field, Codec::Lz4), None);
}

/// covers: D-06
#[test]
fn no_damage_gives_another_row() {
    let text: Vec<u8> = (0..60)
        .flat_map(|n| format!("line {n} of the text\n").into_bytes())
        .collect();
    check_stored_row(&text);
    for codec in [Codec::Zstd, Codec::Lz4] {
        let stored = compress(&row(&text), codec).unwrap();
        for at in 1..stored.len() {
            assert!(opened(&stored[..at]).is_err());
            for bit in 0..8 {
                let mut bad = stored.to_vec();
                bad[at] ^= 1 << bit;
                assert!(opened(&bad).map_or(true, |plain| plain == row(&text)));
                check_stored_row(&bad);
            }
        }
    }
}

#[test]
fn a_frame_cannot_expand_beyond_its_claim_or_the_limit() {
    for codec in [Codec::Zstd, Codec::Lz4] {
        let mut bomb = vec![0; 1 << 20];
        let len = codec.compress(&vec![0; 4 * VALUE_BYTES_MAX], &mut bomb);
        bomb.truncate(len.unwrap());
        for claim in [600, 4 * VALUE_BYTES_MAX as u64, u64::MAX] {
            let mut stored = vec![codec as u8, 0, 0, 0, 0];
            put_varint(&mut stored, claim);
            stored.push(0);
            stored.extend_from_slice(&bomb);
            let mut buffer = Vec::new();
            assert!(plain(&stored, &mut buffer).is_err());
            assert!(buffer.capacity() < 2000);
        }
    }
}

#[test]
fn text_without_repeats_gets_zstd() {
    let mut letters = vec![0; 10_000];
    SmallRng::seed_from_u64(1).fill_bytes(&mut letters);
    letters
        .iter_mut()
        .for_each(|byte| *byte = b'0' + *byte % 64);
    let stored = compress(&row(&letters), Codec::Lz4).unwrap();
    assert_eq!(Codec::of(&stored), Some(Codec::Zstd));
    assert_eq!(opened(&stored).unwrap(), row(&letters));
}

#[test]
fn long_values_get_zstd() {
    for (len, codec) in [(20_000, Codec::Lz4), (21_000, Codec::Zstd)] {
        let stored = compress(&row(&vec![b'a'; len]), Codec::Lz4).unwrap();
        assert_eq!(Codec::of(&stored), Some(codec));
    }
}
