//! Converts the JSON text of a request to the encoded message.
//!
//! `serde_json` parses the text, and each value is appended to the message at once. The rules are
//! those of etcd's gateway: both spellings of a name are accepted, unknown names are ignored, and
//! so are `null` and unknown names of enumerations.

use std::fmt;

use base64::Engine;
use base64::alphabet::{self, Alphabet};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use ferrod_proto::schema::{FieldKind, MessageField, MessageType};
use prost::encoding::{WireType, encode_key, encode_varint};
use serde::de::{
    DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Unexpected, Visitor,
};

use crate::excerpt::excerpt;

/// Room for the length of a message within another one, which is only known at its end. The unused
/// bytes are zeros that continue the number.
const LENGTH_BYTES: usize = 5;
/// The largest integer below which a floating-point number has no gaps.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

/// The two alphabets of base64 differ in two characters.
static ALPHABETS: [GeneralPurpose; 2] =
    [lenient(&alphabet::STANDARD), lenient(&alphabet::URL_SAFE)];

/// Why a request cannot be decoded.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct JsonError(#[from] serde_json::Error);

/// Appends the encoded message for a JSON text to `out`.
///
/// An empty text is an empty message, and what follows the JSON object is ignored, as in etcd.
///
/// # Errors
/// If the text is not JSON, nested too deep, or a value has the wrong type. `out` then ends with a
/// part of the message.
pub fn decode(
    message: &'static MessageType,
    json: &[u8],
    out: &mut Vec<u8>,
) -> Result<(), JsonError> {
    if json.iter().all(u8::is_ascii_whitespace) {
        return Ok(());
    }
    let mut json = serde_json::Deserializer::from_slice(json);
    Ok(MessageSeed { message, out }.deserialize(&mut json)?)
}

/// Reads an object with the fields of a message.
struct MessageSeed<'o> {
    message: &'static MessageType,
    out: &'o mut Vec<u8>,
}

impl<'de> DeserializeSeed<'de> for MessageSeed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        // If it is asked for a certain type, `serde_json` quotes all of a string in its error.
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for MessageSeed<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        Err(E::invalid_type(Unexpected::Str(&excerpt(text)), &self))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let (mut seen, mut seen_oneofs) = (0_u64, 0_u64);
        while let Some(known) = map.next_key_seed(NameSeed(self.message))? {
            let Some(at) = known else {
                map.next_value::<IgnoredAny>()?;
                continue;
            };
            let field = &self.message.fields[at];
            if is_set(&mut seen, at) {
                return Err(A::Error::custom(format_args!(
                    "duplicate field {}",
                    field.name
                )));
            }
            let out = &mut *self.out;
            let has_value = map.next_value_seed(FieldSeed { field, out })?;
            if has_value
                && let Some(oneof) = field.oneof
                && is_set(&mut seen_oneofs, usize::from(oneof))
            {
                return Err(A::Error::custom(format_args!(
                    "{} excludes an earlier field",
                    field.name
                )));
            }
        }
        Ok(())
    }
}

/// Sets a bit, and returns whether it was set before.
fn is_set(bits: &mut u64, at: usize) -> bool {
    let before = *bits;
    *bits |= 1 << at;
    before == *bits
}

/// Reads the name of a field and returns its position; `None` for an unknown one.
struct NameSeed(&'static MessageType);

impl<'de> DeserializeSeed<'de> for NameSeed {
    type Value = Option<usize>;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Option<usize>, D::Error> {
        json.deserialize_identifier(self)
    }
}

impl Visitor<'_> for NameSeed {
    type Value = Option<usize>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a name")
    }

    fn visit_str<E: Error>(self, name: &str) -> Result<Option<usize>, E> {
        let has_name = |field: &MessageField| field.name == name || field.camel_name == name;
        Ok(self.0.fields.iter().position(has_name))
    }
}

/// Reads the value of a field, and returns whether there is one: `null` is none.
struct FieldSeed<'o> {
    field: &'static MessageField,
    out: &'o mut Vec<u8>,
}

impl<'de> DeserializeSeed<'de> for FieldSeed<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<bool, D::Error> {
        json.deserialize_option(self)
    }
}

impl<'de> Visitor<'de> for FieldSeed<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a list for {}", self.field.name)
    }

    fn visit_none<E: Error>(self) -> Result<bool, E> {
        Ok(false)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<bool, E> {
        Err(E::invalid_type(Unexpected::Str(&excerpt(text)), &self))
    }

    fn visit_some<D: Deserializer<'de>>(self, json: D) -> Result<bool, D::Error> {
        if self.field.is_repeated {
            return json.deserialize_any(self);
        }
        let FieldSeed { field, out } = self;
        ValueSeed { field, out }.deserialize(json)?;
        Ok(true)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<bool, A::Error> {
        let FieldSeed { field, out } = self;
        while list.next_element_seed(ValueSeed { field, out })?.is_some() {}
        Ok(true)
    }
}

/// Reads a single value, and appends it with the number of its field.
struct ValueSeed<'o> {
    field: &'static MessageField,
    out: &'o mut Vec<u8>,
}

impl ValueSeed<'_> {
    fn put_varint(self, value: u64) {
        encode_key(self.field.number, WireType::Varint, self.out);
        encode_varint(value, self.out);
    }

    fn put_bytes(self, value: &[u8]) {
        encode_key(self.field.number, WireType::LengthDelimited, self.out);
        encode_varint(value.len() as u64, self.out);
        self.out.extend_from_slice(value);
    }

    fn put_integer<E: Error>(self, value: i128, found: Unexpected<'_>) -> Result<(), E> {
        match encode_integer(&self.field.kind, value) {
            Some(encoded) => self.put_varint(encoded),
            None => return Err(E::invalid_value(found, &self)),
        }
        Ok(())
    }

    /// Appends the bytes that a text contains as base64. If it is something else, returns false and
    /// leaves a part.
    fn put_base64(&mut self, text: &str) -> bool {
        // The padding is optional, and the length follows from the rest.
        let digits = text.trim_end_matches('=');
        let len = digits.len() * 3 / 4;
        encode_key(self.field.number, WireType::LengthDelimited, self.out);
        encode_varint(len as u64, self.out);
        let begin = self.out.len();
        self.out.resize(begin + len, 0);
        let room = &mut self.out[begin..];
        ALPHABETS
            .iter()
            .any(|alphabet| alphabet.decode_slice(digits, room) == Ok(len))
    }
}

impl<'de> DeserializeSeed<'de> for ValueSeed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<(), D::Error> {
        json.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for ValueSeed<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = match self.field.kind {
            FieldKind::Bool => "true or false",
            FieldKind::Int64 | FieldKind::Uint32 | FieldKind::Uint64 => "an integer in range",
            FieldKind::String => "a string",
            FieldKind::Bytes => "a string in base64",
            FieldKind::Enum(_) => "a name or number",
            FieldKind::Message(_) => "an object",
        };
        write!(f, "{kind} for {}", self.field.name)
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        if !matches!(self.field.kind, FieldKind::Bool) {
            return Err(E::invalid_type(Unexpected::Bool(value), &self));
        }
        self.put_varint(u64::from(value));
        Ok(())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        self.put_integer(value.into(), Unexpected::Signed(value))
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        self.put_integer(value.into(), Unexpected::Unsigned(value))
    }

    /// Some clients write integers with a fraction or an exponent.
    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        if value.fract() != 0.0 || value.abs() > EXACT_MAX {
            return Err(E::invalid_value(Unexpected::Float(value), &self));
        }
        self.put_integer(value as i128, Unexpected::Float(value))
    }

    fn visit_str<E: Error>(mut self, text: &str) -> Result<(), E> {
        let invalid = |seed: &Self| E::invalid_value(Unexpected::Str(&excerpt(text)), seed);
        match self.field.kind {
            FieldKind::String => self.put_bytes(text.as_bytes()),
            FieldKind::Bytes => {
                let begin = self.out.len();
                if !self.put_base64(text) {
                    // The program `base64` breaks its lines.
                    let joined = text.replace(['\r', '\n'], "");
                    self.out.truncate(begin);
                    if joined == text || !self.put_base64(&joined) {
                        return Err(invalid(&self));
                    }
                }
            }
            FieldKind::Enum(values) => {
                if let Some(number) = values.number(text) {
                    return self.put_integer(number.into(), Unexpected::Str(text));
                }
            }
            FieldKind::Int64 | FieldKind::Uint32 | FieldKind::Uint64 => match text.parse() {
                Ok(number) => return self.put_integer(number, Unexpected::Str(&excerpt(text))),
                Err(_) => match text.parse() {
                    Ok(number) => return self.visit_f64(number),
                    Err(_) => return Err(invalid(&self)),
                },
            },
            FieldKind::Bool | FieldKind::Message(_) => {
                return Err(E::invalid_type(Unexpected::Str(&excerpt(text)), &self));
            }
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<(), A::Error> {
        let FieldKind::Message(message) = self.field.kind else {
            return Err(A::Error::invalid_type(Unexpected::Map, &self));
        };
        let out = self.out;
        encode_key(self.field.number, WireType::LengthDelimited, out);
        let begin = out.len() + LENGTH_BYTES;
        out.resize(begin, 0);
        MessageSeed { message, out }.visit_map(map)?;
        let len = out.len() - begin;
        let room = &mut out[begin - LENGTH_BYTES..begin];
        for (at, byte) in room.iter_mut().enumerate() {
            let more = if at + 1 < LENGTH_BYTES { 0x80 } else { 0 };
            *byte = (len >> (7 * at)) as u8 & 0x7f | more;
        }
        Ok(())
    }
}

/// The encoded form of an integer; `None` if the type does not have it.
fn encode_integer(kind: &FieldKind, value: i128) -> Option<u64> {
    match kind {
        FieldKind::Int64 => i64::try_from(value).ok().map(i64::cast_unsigned),
        // Negative numbers have 64 bits here too.
        FieldKind::Enum(_) => {
            let value = i32::try_from(value).ok()?;
            Some(i64::from(value).cast_unsigned())
        }
        FieldKind::Uint64 => u64::try_from(value).ok(),
        FieldKind::Uint32 => u32::try_from(value).ok().map(u64::from),
        FieldKind::Bool | FieldKind::String | FieldKind::Bytes | FieldKind::Message(_) => None,
    }
}

const fn lenient(alphabet: &Alphabet) -> GeneralPurpose {
    let config = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent);
    GeneralPurpose::new(alphabet, config)
}

#[cfg(test)]
mod tests;
