//! Reads the fields of an encoded message without decoding it.
//!
//! The reader accepts exactly what prost accepts as unknown fields. So a limit that is checked with
//! it has seen all that the decoder will see.

use prost::encoding::{DecodeContext, WireType, decode_key, skip_field};

/// The fields of an encoded message with their numbers. Nothing follows an error.
#[derive(Debug, Clone)]
pub struct Fields<'m> {
    rest: &'m [u8],
}

/// The value of a field.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FieldValue<'m> {
    /// An integer, a boolean or an enum.
    Varint(u64),
    /// Bytes, a string, a message or a packed list.
    Bytes(&'m [u8]),
    /// A number of fixed width or a group. etcd's messages have neither.
    Other,
}

/// A field is invalid or cut off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MalformedField;

impl<'m> Fields<'m> {
    /// Starts at the first field.
    #[inline]
    #[must_use]
    pub fn new(message: &'m [u8]) -> Fields<'m> {
        Fields { rest: message }
    }

    /// The length-delimited fields before the first malformed one.
    #[inline]
    pub fn delimited(self) -> impl Iterator<Item = (u32, &'m [u8])> {
        self.map_while(Result::ok)
            .filter_map(|(number, value)| Some((number, value.bytes()?)))
    }

    /// The contents of the fields with this number, which must be length-delimited.
    #[inline]
    pub fn repeated(
        mut self,
        number: u32,
    ) -> impl Iterator<Item = Result<&'m [u8], MalformedField>> {
        std::iter::from_fn(
            #[inline(always)]
            move || loop {
                match self.next()? {
                    Ok((found, _)) if found != number => {}
                    Ok((_, FieldValue::Bytes(content))) => return Some(Ok(content)),
                    _ => return Some(Err(MalformedField)),
                }
            },
        )
    }

    #[inline(always)]
    fn read(&mut self) -> Option<(u32, FieldValue<'m>)> {
        const VARINT: u32 = WireType::Varint as u32;
        const DELIMITED: u32 = WireType::LengthDelimited as u32;
        let field = self.rest;
        let key = u32::try_from(self.varint()?).ok()?;
        let value = match key & 7 {
            VARINT => FieldValue::Varint(self.varint()?),
            DELIMITED => {
                let len = usize::try_from(self.varint()?).ok()?;
                FieldValue::Bytes(self.rest.split_off(..len)?)
            }
            _ => {
                self.rest = skip(field)?;
                FieldValue::Other
            }
        };
        let number = key >> 3;
        (number > 0).then_some((number, value))
    }

    /// With prost's function, counting the entries of an append takes over twice as long.
    #[inline(always)]
    fn varint(&mut self) -> Option<u64> {
        let mut number = 0;
        for place in 0..9 {
            let byte = *self.rest.split_off_first()?;
            number |= u64::from(byte & 0x7f) << (7 * place);
            if byte < 0x80 {
                return Some(number);
            }
        }
        let top_bit = *self.rest.split_off_first()?;
        (top_bit <= 1).then(|| number | u64::from(top_bit) << 63)
    }
}

impl<'m> Iterator for Fields<'m> {
    type Item = Result<(u32, FieldValue<'m>), MalformedField>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let field = self.read();
        if field.is_none() {
            self.rest = &[];
        }
        Some(field.ok_or(MalformedField))
    }
}

impl<'m> FieldValue<'m> {
    /// The content, if the field is length-delimited.
    #[inline]
    #[must_use]
    pub fn bytes(self) -> Option<&'m [u8]> {
        match self {
            FieldValue::Bytes(bytes) => Some(bytes),
            FieldValue::Varint(_) | FieldValue::Other => None,
        }
    }
}

/// What follows the first field.
#[cold]
fn skip(mut message: &[u8]) -> Option<&[u8]> {
    let (number, wire_type) = decode_key(&mut message).ok()?;
    skip_field(wire_type, number, &mut message, DecodeContext::default()).ok()?;
    Some(message)
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::FieldValue::{Bytes, Other, Varint};
    use super::*;

    #[test]
    fn all_wire_types_are_read_and_nothing_follows_an_error() {
        let fields = Fields::new(
            b"\x08\x96\x01\x1112345678\x1b\x2a\x00\x1c\x251234\x2a\x02ab\x2a\x03\x08\x01",
        );
        let valid = [
            (1, Varint(150)),
            (2, Other),
            (3, Other),
            (4, Other),
            (5, Bytes(b"ab")),
        ];
        assert!(
            fields
                .clone()
                .eq(valid.map(Ok).into_iter().chain([Err(MalformedField)]))
        );
        assert!(fields.clone().delimited().eq([(5, &b"ab"[..])]));
        assert!(
            fields
                .clone()
                .repeated(5)
                .eq([Ok(&b"ab"[..]), Err(MalformedField)])
        );
        assert_eq!(fields.repeated(1).next(), Some(Err(MalformedField)));
    }

    #[test]
    fn prost_accepts_the_same_messages() {
        let pieces: [&[u8]; 13] = [
            &[],
            &[0],
            &[1],
            &[2],
            &[8],
            &[9],
            &[10],
            &[11],
            &[12],
            &[13],
            &[14],
            &[0xff; 4],
            &[0x80; 9],
        ];
        for choice in 0..pieces.len().pow(4) {
            let piece = |place| pieces[choice / pieces.len().pow(place) % pieces.len()];
            let message = [0, 1, 2, 3].map(piece).concat();
            let is_valid = Fields::new(&message).all(|field| field.is_ok());
            assert_eq!(is_valid, <()>::decode(&message[..]).is_ok(), "{message:?}");
        }
    }

    #[test]
    fn nested_groups_do_not_overflow_the_stack() {
        assert!(Fields::new(&vec![0x0b; 1 << 20]).eq([Err(MalformedField)]));
    }
}
