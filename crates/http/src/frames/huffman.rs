//! Decodes Huffman-coded strings of HPACK. Those with only characters of names and addresses, which
//! each call has, take a short way.

/// Characters by the length of their codes. The codes of one length are consecutive, and the first
/// code of a length follows the last one of the length before.
///
/// Source: RFC 7541, appendix B, codes of up to 8 bits.
const BY_LENGTH: [(u32, &[u8]); 4] = [
    (5, b"012aceiost"),
    (6, b" %-./3456789=A_bdfghlmnpru"),
    (7, b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, b"&*,;XZ"),
];

/// Decodes a string; `None` if it contains other characters or is invalid.
pub(super) fn decode(coded: &[u8]) -> Option<Vec<u8>> {
    let mut text = Vec::with_capacity(coded.len() * 8 / 5);
    let (mut bits, mut count) = (0u32, 0);
    for byte in coded {
        bits = bits << 8 | u32::from(*byte);
        count += 8;
        while let Some((symbol, len)) = first_symbol(bits, count) {
            text.push(symbol);
            count -= len;
            bits &= (1 << count) - 1;
        }
        // There are enough bits for the longest of these codes, but none matches.
        if count >= 8 {
            return None;
        }
    }
    // The padding is less than a byte of ones.
    (bits == (1 << count) - 1).then_some(text)
}

/// Decodes a string that may contain other characters; `None` if it has none, or is invalid.
pub(super) fn decode_unusual(coded: &[u8]) -> Option<Vec<u8>> {
    // Each code of more than 8 bits begins with seven ones.
    let has_seven_ones = |pair: &[u8]| {
        let bits = u16::from_be_bytes([pair[0], pair[1]]);
        let two = bits & bits >> 1;
        let four = two & two >> 2;
        four & four >> 3 != 0
    };
    if !coded.windows(2).any(has_seven_ones) || decode(coded).is_some() {
        return None;
    }
    let mut text = Vec::new();
    httlib_huffman::decode(coded, &mut text, httlib_huffman::DecoderSpeed::OneBit).ok()?;
    Some(text)
}

/// Returns the character whose code begins with `count` bits in `bits`, and the length of its code.
fn first_symbol(bits: u32, count: u32) -> Option<(u8, u32)> {
    let mut first_code = 0;
    let mut len_before = 5;
    for (len, symbols) in BY_LENGTH {
        first_code <<= len - len_before;
        len_before = len;
        if len > count {
            return None;
        }
        let code = bits >> (count - len);
        if let Some(symbol) = code
            .checked_sub(first_code)
            .and_then(|place| symbols.get(place as usize))
        {
            return Some((*symbol, len));
        }
        first_code += symbols.len() as u32;
    }
    None
}

/// Returns the length of the code of a character, and the code.
#[cfg(test)]
pub(super) fn code(character: u8) -> Option<(u32, u32)> {
    let (mut code, mut len_before) = (0, 5);
    for (len, symbols) in BY_LENGTH {
        code <<= len - len_before;
        len_before = len;
        if let Some(place) = symbols.iter().position(|symbol| *symbol == character) {
            return Some((len, code + place as u32));
        }
        code += symbols.len() as u32;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source of the codes: RFC 7541, appendix C.4 and C.6.
    #[test]
    fn names_and_addresses_are_read() {
        let www = [
            0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4, 0xff,
        ];
        assert_eq!(decode(&www).unwrap(), b"www.example.com");
        let no_cache = [0xa8, 0xeb, 0x10, 0x64, 0x9c, 0xbf];
        assert_eq!(decode(&no_cache).unwrap(), b"no-cache");
        let custom_key = [0x25, 0xa8, 0x49, 0xe9, 0x5b, 0xa9, 0x7d, 0x7f];
        assert_eq!(decode(&custom_key).unwrap(), b"custom-key");
        assert_eq!(decode(b"").unwrap(), b"");
    }

    #[test]
    fn other_characters_are_not() {
        // `#` has 12 bits, 0xffa; then there is padding of a whole byte, and padding that is not
        // all ones.
        for coded in [&[0xff, 0xaf][..], &[0x07, 0xff, 0xff], &[0x00]] {
            assert_eq!(decode(coded), None, "{coded:x?}");
        }
    }
}
