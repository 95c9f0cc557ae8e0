//! Corrects header blocks (HPACK, RFC 7541) without decoding them.
//!
//! It replaces an `:authority` or `:scheme` that hyper would refuse, adds a missing `:scheme`, and
//! renames headers that gRPC ignores but for which hyper would reset the call. It also
//! percent-encodes a `:path` that hyper would refuse, unless the client adds it to the table. curl
//! does not.
//!
//! Both ends of a connection keep a table of recent headers, and later blocks refer to them by
//! their position, counted from the newest. So a header that the client adds to the table must
//! still be added at the same position after a correction. The table drops its oldest entries when
//! their total size exceeds a limit. Corrected entries are never longer than the original ones, so
//! hyper's table contains at least the entries of the client's table, and possibly older ones, to
//! which the client never refers. (The exception is an empty `:authority`, which becomes one byte
//! longer. But clients send it as a reference to the static table, and such a reference is
//! removed.)
//!
//! So this module needs to know neither the sizes of the entries nor their values. It only records
//! which entries have one of a few names, because a later header can refer to the name of an entry.

use std::collections::VecDeque;

use http::uri::{Authority, Scheme};

use super::{huffman, target};

/// A table has 4,096 bytes and an entry at least 32, so the client cannot refer to older entries.
const ENTRIES_MAX: usize = 4096 / 32;
/// The first position after the static table, which is the same for all connections.
const FIRST_PLACE: usize = 62;

const AUTHORITY_PLACE: u8 = 1;
const PATH_PLACE: u8 = 4;
const SCHEME_PLACE: u8 = 6;
/// The name that replaces others. It is the shortest one in the static table, and has no meaning in
/// a request.
const AGE_PLACE: u8 = 21;
/// `:scheme: http`.
const SCHEME_HTTP: u8 = 0x80 | SCHEME_PLACE;
/// A value that is valid for every header.
const HARMLESS: &[u8] = b"\x01a";

/// The names that matter here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Name {
    Authority,
    Scheme,
    Path,
    /// hyper resets calls with this header, and etcd ignores it.
    Unwanted,
    Other,
}

/// The names of the entries in the table of a connection.
#[derive(Debug, Default)]
pub(super) struct Headers {
    /// Newest first.
    remembered: VecDeque<Name>,
}

/// The result of correcting a header block.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Correction {
    /// The block is valid.
    Nothing,
    /// The corrected block.
    Block(Vec<u8>),
    /// The block cannot be parsed, and neither can later ones on this connection.
    Malformed,
}

impl Headers {
    /// Corrects a header block. Call this for all blocks of a connection in their order.
    pub(super) fn correct(&mut self, block: &[u8]) -> Correction {
        match self.read(block) {
            None => Correction::Malformed,
            Some(edits) if edits.is_empty() => Correction::Nothing,
            Some(edits) => Correction::Block(apply(block, &edits)),
        }
    }

    fn read(&mut self, block: &[u8]) -> Option<Vec<Edit>> {
        let mut edits = Vec::new();
        let mut rest = Rest { block, at: 0 };
        let (mut has_path, mut has_scheme) = (false, false);
        // The position after changes of the table size, which must come first.
        let mut first_header = 0;
        while let Some(&form) = block.get(rest.at) {
            let begin = rest.at;
            let name = if form & 0x80 != 0 {
                let place = rest.number(7)?;
                let name = self.name_at(place)?;
                // In the static table, these names have no value, so the header can be removed.
                let is_empty =
                    place < FIRST_PLACE && matches!(name, Name::Authority | Name::Unwanted);
                if is_empty {
                    edits.push(Edit::remove(begin, rest.at));
                }
                name
            } else if form & 0xe0 == 0x20 {
                if begin != first_header {
                    return None;
                }
                rest.number(5)?;
                first_header = rest.at;
                continue;
            } else {
                self.literal(form, &mut rest, &mut edits)?
            };
            has_path |= name == Name::Path;
            has_scheme |= name == Name::Scheme;
        }
        // Trailers have neither.
        if has_path && !has_scheme {
            edits.insert(
                0,
                Edit {
                    begin: first_header,
                    end: first_header,
                    new: vec![SCHEME_HTTP],
                },
            );
        }
        Some(edits)
    }

    /// Reads a header whose value is not in the table.
    fn literal(&mut self, form: u8, rest: &mut Rest<'_>, edits: &mut Vec<Edit>) -> Option<Name> {
        let begin = rest.at;
        let is_remembered = form & 0x40 != 0;
        let place = rest.number(if is_remembered { 6 } else { 4 })?;
        let name = if place == 0 {
            Name::of(rest.string()?)
        } else {
            self.name_at(place)?
        };
        let value_at = rest.at;
        let value = rest.string()?;
        let path;
        let new = match name {
            Name::Path if !is_remembered => {
                path = value.corrected_target();
                path.as_deref().map(|path| (PATH_PLACE, path))
            }
            Name::Authority if !value.is(|text| Authority::try_from(text).is_ok()) => {
                Some((AUTHORITY_PLACE, HARMLESS))
            }
            Name::Scheme if !value.is(|text| Scheme::try_from(text).is_ok()) => {
                Some((SCHEME_PLACE, HARMLESS))
            }
            Name::Unwanted => Some((AGE_PLACE, &rest.block[value_at..rest.at])),
            _ => None,
        };
        if let Some((place, value)) = new {
            let mut new = if is_remembered {
                vec![0x40 | place]
            } else if place < 15 {
                vec![place]
            } else {
                vec![15, place - 15]
            };
            new.extend_from_slice(value);
            edits.push(Edit {
                begin,
                end: rest.at,
                new,
            });
        }
        if is_remembered {
            self.remembered.truncate(ENTRIES_MAX - 1);
            // The table contains the new name, if it was replaced.
            let known = if name == Name::Unwanted {
                Name::Other
            } else {
                name
            };
            self.remembered.push_front(known);
        }
        Some(name)
    }

    fn name_at(&self, place: usize) -> Option<Name> {
        match place {
            0 => None,
            1 => Some(Name::Authority),
            4 | 5 => Some(Name::Path),
            6 | 7 => Some(Name::Scheme),
            // content-length, transfer-encoding
            28 | 57 => Some(Name::Unwanted),
            FIRST_PLACE.. => self.remembered.get(place - FIRST_PLACE).copied(),
            _ => Some(Name::Other),
        }
    }
}

impl Name {
    fn of(name: Text<'_>) -> Name {
        // The name is longer than all of these, with and without Huffman coding.
        const LEN_MAX: usize = 17;
        if name.bytes.len() > LEN_MAX {
            return Name::Other;
        }
        name.read(|name| match name {
            b":authority" => Name::Authority,
            b":scheme" => Name::Scheme,
            b":path" => Name::Path,
            b"content-length" | b"transfer-encoding" | b"keep-alive" | b"proxy-connection"
            | b"upgrade" => Name::Unwanted,
            _ => Name::Other,
        })
        .unwrap_or(Name::Other)
    }
}

/// A string in a block, which may be Huffman-coded.
#[derive(Clone, Copy)]
struct Text<'b> {
    is_coded: bool,
    bytes: &'b [u8],
}

impl Text<'_> {
    /// Calls `read` with the decoded string. Returns `None` if it contains unusual characters.
    fn read<T>(self, read: impl FnOnce(&[u8]) -> T) -> Option<T> {
        if self.is_coded {
            huffman::decode(self.bytes).map(|text| read(&text))
        } else {
            Some(read(self.bytes))
        }
    }

    /// The corrected form of a path with its length; `None` if it needs none.
    fn corrected_target(self) -> Option<Vec<u8>> {
        let target = match self.is_coded {
            true => target::corrected(&huffman::decode_unusual(self.bytes)?)?,
            false => target::corrected(self.bytes)?,
        };
        let mut string = vec![target.len().min(0x7f) as u8];
        if let Some(rest) = target.len().checked_sub(0x7f) {
            prost::encoding::encode_varint(rest as u64, &mut string);
        }
        string.extend(target);
        Some(string)
    }

    fn is(self, judge: impl FnOnce(&[u8]) -> bool) -> bool {
        self.read(judge).unwrap_or(false)
    }
}

/// Reads a block. `None` means that the block ends too early, or a number is too large.
struct Rest<'b> {
    block: &'b [u8],
    at: usize,
}

impl<'b> Rest<'b> {
    /// Reads a number, which begins in the last `bits` bits of the next byte.
    fn number(&mut self, bits: u32) -> Option<usize> {
        /// The limit of hyper.
        const BYTES_MAX: u32 = 5;
        let most = (1 << bits) - 1;
        let first = self.byte()? & most;
        let mut number = usize::from(first);
        if first < most {
            return Some(number);
        }
        for place in 0..BYTES_MAX - 1 {
            let byte = self.byte()?;
            number += usize::from(byte & 0x7f) << (7 * place);
            if byte & 0x80 == 0 {
                return Some(number);
            }
        }
        None
    }

    fn byte(&mut self) -> Option<u8> {
        let byte = self.block.get(self.at)?;
        self.at += 1;
        Some(*byte)
    }

    fn string(&mut self) -> Option<Text<'b>> {
        let is_coded = self.block.get(self.at)? & 0x80 != 0;
        let len = self.number(7)?;
        let bytes = self.block.get(self.at..self.at + len)?;
        self.at += len;
        Some(Text { is_coded, bytes })
    }
}

/// Replaces a part of a block.
#[derive(Debug)]
struct Edit {
    begin: usize,
    end: usize,
    new: Vec<u8>,
}

impl Edit {
    fn remove(begin: usize, end: usize) -> Edit {
        let new = Vec::new();
        Edit { begin, end, new }
    }
}

/// Returns the block with all edits, which must be sorted.
fn apply(block: &[u8], edits: &[Edit]) -> Vec<u8> {
    let mut out = Vec::with_capacity(block.len() + 1);
    let mut at = 0;
    for edit in edits {
        out.extend_from_slice(&block[at..edit.begin]);
        out.extend_from_slice(&edit.new);
        at = edit.end;
    }
    out.extend_from_slice(&block[at..]);
    out
}

#[cfg(test)]
mod tests;
