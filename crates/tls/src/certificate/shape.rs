//! The structure that a certificate must have before x509-parser reads it.
//!
//! That parser is made to show as much as it can. It takes tags of the wrong class and lengths in
//! a long form, and leaves out what it cannot read at the end of a list: of name constraints with
//! an empty list of permitted names, for example, it drops the excluded ones. With the structure
//! checked first, nothing is left out. No value is taken from here.
//!
//! Source: RFC 5280, appendix A; X.690, sections 10 and 11.

use x509_parser::asn1_rs::{Any, FromDer};

use super::{Flaw, MALFORMED};
use Shape::{Anything, Fields, List, NonEmptyList, OneOf, Optional, WideOid};

/// What one encoded value must look like. The numbers are whole tag bytes.
pub(super) enum Shape {
    /// A value with one of these tags. Values inside of it are not looked at.
    OneOf(&'static [u8]),
    Anything,
    /// An object identifier whose numbers may have more than 31 bits.
    WideOid,
    Fields(u8, &'static [Shape]),
    /// A field that may be missing.
    Optional(&'static Shape),
    List(u8, &'static Shape),
    NonEmptyList(u8, &'static Shape),
}

const SEQUENCE: u8 = 0x30;
const SET: u8 = 0x31;
const BOOLEAN: Shape = OneOf(&[1]);
pub(super) const INTEGER: Shape = OneOf(&[2]);
pub(super) const BIT_STRING: Shape = OneOf(&[3]);
pub(super) const OCTET_STRING: Shape = OneOf(&[4]);
const OID: Shape = OneOf(&[6]);
const TIME: Shape = OneOf(&[0x17, 0x18]);
/// UTF-8, numeric, printable, teletex, IA5 and BMP strings.
const TEXT: Shape = OneOf(&[0x0c, 0x12, 0x13, 0x14, 0x16, 0x1e]);
const GENERAL_NAME: Shape = OneOf(&[0xa0, 0x81, 0x82, 0xa3, 0xa4, 0xa5, 0x86, 0x87, 0x88]);

const ALGORITHM: Shape = Fields(SEQUENCE, &[OID, Optional(&Anything)]);
const NAME: Shape = List(
    SEQUENCE,
    &NonEmptyList(SET, &Fields(SEQUENCE, &[OID, TEXT])),
);
const EXTENSION: Shape = Fields(SEQUENCE, &[OID, Optional(&BOOLEAN), OCTET_STRING]);
const SIGNED: Shape = Fields(
    SEQUENCE,
    &[
        Optional(&Fields(0xa0, &[INTEGER])),
        INTEGER,
        ALGORITHM,
        NAME,
        Fields(SEQUENCE, &[TIME, TIME]),
        NAME,
        Fields(SEQUENCE, &[ALGORITHM, BIT_STRING]),
        Optional(&OneOf(&[0x81])),
        Optional(&OneOf(&[0x82])),
        Optional(&Fields(0xa3, &[List(SEQUENCE, &EXTENSION)])),
    ],
);
pub(super) const CERTIFICATE: Shape = Fields(SEQUENCE, &[SIGNED, ALGORITHM, BIT_STRING]);
pub(super) const RSA_KEY: Shape = Fields(SEQUENCE, &[INTEGER, INTEGER]);

pub(super) const BASIC_CONSTRAINTS: Shape =
    Fields(SEQUENCE, &[Optional(&BOOLEAN), Optional(&INTEGER)]);
pub(super) const EXTENDED_KEY_USAGE: Shape = List(SEQUENCE, &OID);
pub(super) const ALTERNATIVE_NAMES: Shape = List(SEQUENCE, &GENERAL_NAME);
/// The minimum depth is tolerated because some tools write its default.
const SUBTREE: Shape = Fields(SEQUENCE, &[GENERAL_NAME, Optional(&OneOf(&[0x80]))]);
pub(super) const NAME_CONSTRAINTS: Shape = Fields(
    SEQUENCE,
    &[
        Optional(&NonEmptyList(0xa0, &SUBTREE)),
        Optional(&NonEmptyList(0xa1, &SUBTREE)),
    ],
);
pub(super) const POLICIES: Shape = List(
    SEQUENCE,
    &Fields(SEQUENCE, &[WideOid, Optional(&OneOf(&[SEQUENCE]))]),
);
pub(super) const POLICY_MAPPINGS: Shape = List(SEQUENCE, &Fields(SEQUENCE, &[WideOid, WideOid]));
pub(super) const POLICY_CONSTRAINTS: Shape = Fields(
    SEQUENCE,
    &[Optional(&OneOf(&[0x80])), Optional(&OneOf(&[0x81]))],
);
pub(super) const AUTHORITY_KEY: Shape = Fields(
    SEQUENCE,
    &[
        Optional(&OneOf(&[0x80])),
        Optional(&OneOf(&[0xa1])),
        Optional(&OneOf(&[0x82])),
    ],
);
pub(super) const AUTHORITY_ACCESS: Shape = List(SEQUENCE, &Fields(SEQUENCE, &[OID, GENERAL_NAME]));
/// Go reads only full names, and none that are relative to the issuer.
const CRL_POINT: Shape = Fields(
    SEQUENCE,
    &[
        Optional(&Fields(0xa0, &[List(0xa0, &GENERAL_NAME)])),
        Optional(&OneOf(&[0x81])),
        Optional(&OneOf(&[0xa2])),
    ],
);
pub(super) const CRL_POINTS: Shape = List(SEQUENCE, &CRL_POINT);

impl Shape {
    /// Checks that the bytes are one value of this shape. The shape, not the input, bounds the
    /// recursion.
    pub(super) fn check(&self, der: &[u8]) -> Result<(), Flaw> {
        self.skip(der)
            .filter(|rest| rest.is_empty())
            .map(drop)
            .ok_or(MALFORMED)
    }

    /// Returns what follows the first value, if that has this shape.
    fn skip<'a>(&self, der: &'a [u8]) -> Option<&'a [u8]> {
        if let Optional(shape) = self {
            // No two neighbours have the same tag, so a misshapen field is refused by the next.
            return shape.skip(der).or(Some(der));
        }
        let (tag, content, rest) = first_value(der)?;
        let fits = match self {
            Anything | Optional(_) => true,
            OneOf(tags) => tags.contains(&tag) && is_canonical(tag, content),
            WideOid => tag == 6 && is_oid(content, |_| true),
            Fields(wanted, fields) if tag == *wanted => {
                let mut fields = fields.iter();
                fields
                    .try_fold(content, |rest, field| field.skip(rest))?
                    .is_empty()
            }
            List(wanted, item) => tag == *wanted && item.fills(content),
            NonEmptyList(wanted, item) => {
                tag == *wanted && !content.is_empty() && item.fills(content)
            }
            Fields(..) => false,
        };
        fits.then_some(rest)
    }

    fn fills(&self, list: &[u8]) -> bool {
        let mut rests = std::iter::successors(Some(list), |rest| self.skip(rest));
        rests.any(<[u8]>::is_empty)
    }
}

/// Tag, content and what follows, if tag and length are as short as they can be.
fn first_value(der: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (rest, value) = Any::from_der(der).ok()?;
    let header_len = match value.data.len() {
        0..0x80 => 2,
        len => 3 + len.ilog(256) as usize,
    };
    let is_short = header_len + value.data.len() + rest.len() == der.len();
    let tag = *der.first()?;
    (is_short && tag & 0x1f != 0x1f).then_some((tag, value.data, rest))
}

/// Whether a value of a basic type is written in the only way that DER allows.
fn is_canonical(tag: u8, content: &[u8]) -> bool {
    match (tag, content) {
        (1, _) => matches!(content, [0 | 0xff]),
        (2, _) => is_shortest_integer(content),
        (3, [unused @ 0..8, .., last]) => last.trailing_zeros() >= u32::from(*unused),
        (3, _) => content == [0],
        (6, _) => is_oid(content, |number| {
            number.len() < 5 || matches!(number, [..=0x87, _, _, _, _])
        }),
        (0x17, [digits @ .., b'Z']) => digits.len() == 12 && digits.iter().all(u8::is_ascii_digit),
        (0x18, [digits @ .., b'Z']) => digits.len() == 14 && digits.iter().all(u8::is_ascii_digit),
        (0x17 | 0x18, _) => false,
        _ => true,
    }
}

fn is_shortest_integer(content: &[u8]) -> bool {
    !matches!(content, [] | [0, ..0x80, ..] | [0xff, 0x80..=0xff, ..])
}

fn is_oid(content: &[u8], is_small: impl Fn(&[u8]) -> bool) -> bool {
    let mut numbers = content.split_inclusive(|byte| *byte < 0x80);
    matches!(content, [.., ..0x80])
        && numbers.all(|number| !number.starts_with(&[0x80]) && is_small(number))
}
