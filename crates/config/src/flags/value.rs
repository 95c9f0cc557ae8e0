//! The types of flags, and how values are parsed.

use ferrod_gotext::internal::{DURATION_HINT, URL_HINT, Unit};
use ferrod_gotext::{
    Base, GoDuration, NumberError, NumberFault, parse_bool, parse_int, parse_uint,
};

use crate::options::Options;
use crate::url::UrlError;
use crate::yaml::YamlValue;
use crate::{FeatureGates, MemberUrl, gates};

/// Selects the field of a flag in [`Options`].
type Slot<T> = fn(&mut Options) -> &mut T;

/// The type of a flag, and the field that stores its value.
#[derive(Clone, Copy)]
pub(crate) enum Field {
    /// A boolean. The flag without a value means true.
    Bool(Slot<bool>),
    /// Any text.
    Text(Slot<String>),
    /// One of the given words.
    Word(Slot<String>, &'static [&'static str]),
    /// One of the given words; in the file any text. The error message contains an invalid value in
    /// quotes.
    QuotedWord(Slot<String>, &'static [&'static str]),
    /// An unsigned number of 64 bits.
    Unsigned(Slot<u64>),
    /// An unsigned number of 32 bits.
    Unsigned32(Slot<u32>),
    /// A signed number of 64 bits.
    Signed(Slot<i64>),
    /// An unsigned number of this unit, or a text with a unit, such as `8GiB` or `1s`.
    Amount(Slot<u64>, Unit),
    /// The same, or a negative number.
    SignedAmount(Slot<i64>, Unit),
    /// A duration such as `1h30m`; in the file also a number of nanoseconds.
    Duration(Slot<GoDuration>),
    /// A comma-separated list; in the file also a YAML list.
    List(Slot<Vec<String>>),
    /// A comma-separated list, also in the file.
    Words(Slot<Vec<String>>),
    /// `*`, or a comma-separated list of URLs.
    Origins(Slot<Vec<String>>),
    /// A comma-separated list of URLs without duplicates. An empty value keeps the default.
    Urls(Slot<Vec<MemberUrl>>),
    /// `A=true,B=false`. If the flag occurs several times, the values are combined.
    Gates(Slot<String>),
    /// Rules for prefixes, with one text for each time that the flag occurs.
    Rules(Slot<Vec<String>>),
    /// Any value, which is ignored.
    Ignored,
}

/// An invalid value. The messages are those of etcd.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ValueError {
    /// A number or boolean with invalid syntax. The message is that of package flag.
    #[error("parse error")]
    Syntax,
    #[error("parse error")]
    Amount(Unit),
    #[error("parse error")]
    Duration,
    /// A number that is too large or too small. The message is that of package flag.
    #[error("value out of range")]
    Range,
    /// A number of 32 bits, for which etcd shows the message of package strconv.
    #[error(transparent)]
    Unsigned32(NumberError),
    #[error("invalid value")]
    Word,
    #[error("invalid value {0:?}")]
    QuotedWord(String),
    #[error(transparent)]
    Url(#[from] UrlError),
    #[error(transparent)]
    Gates(#[from] gates::Error),
    /// A node of the file has the wrong type.
    #[error("expected {expected}, found {found}")]
    Shape {
        expected: &'static str,
        found: &'static str,
    },
}

impl ValueError {
    /// What would be valid, where etcd's message does not say so.
    pub(crate) fn hint(&self) -> Option<String> {
        match self {
            ValueError::Amount(unit) => Some(format!("expected {}", unit.expected())),
            ValueError::Duration => Some(DURATION_HINT.to_owned()),
            ValueError::Url(_) => Some(URL_HINT.to_owned()),
            ValueError::Gates(_) => Some("--help lists the feature gates".to_owned()),
            _ => None,
        }
    }
}

impl From<NumberError> for ValueError {
    fn from(error: NumberError) -> ValueError {
        match error.fault {
            NumberFault::Syntax => ValueError::Syntax,
            NumberFault::Range => ValueError::Range,
        }
    }
}

impl Field {
    /// Whether the flag can be given without a value.
    pub(crate) fn is_bool(self) -> bool {
        matches!(self, Field::Bool(_) | Field::Ignored)
    }

    /// Parses a value from the command line or the environment.
    pub(crate) fn set(self, options: &mut Options, text: &str) -> Result<(), ValueError> {
        match self {
            Field::Bool(slot) => *slot(options) = parse_bool(text)?,
            Field::Text(slot) => *slot(options) = text.to_owned(),
            Field::Word(slot, words) => {
                check(words.contains(&text), || ValueError::Word)?;
                *slot(options) = text.to_owned();
            }
            Field::QuotedWord(slot, words) => {
                check(words.contains(&text), || {
                    ValueError::QuotedWord(text.to_owned())
                })?;
                *slot(options) = text.to_owned();
            }
            Field::Unsigned(slot) => *slot(options) = parse_uint(text, Base::Prefix)?,
            Field::Unsigned32(slot) => {
                *slot(options) = parse_uint(text, Base::Prefix).map_err(ValueError::Unsigned32)?;
            }
            Field::Signed(slot) => *slot(options) = parse_int(text, Base::Prefix)?,
            Field::Amount(slot, unit) => *slot(options) = amount(text, unit, parse_uint)?,
            Field::SignedAmount(slot, unit) => *slot(options) = amount(text, unit, parse_int)?,
            Field::Duration(slot) => {
                *slot(options) = text.parse().map_err(|_| ValueError::Duration)?;
            }
            Field::List(slot) | Field::Words(slot) => *slot(options) = words(text),
            Field::Rules(slot) if text.is_empty() => slot(options).clear(),
            Field::Rules(slot) => slot(options).push(text.to_owned()),
            Field::Origins(slot) => *slot(options) = origins(text)?,
            Field::Urls(slot) => {
                if !text.is_empty() {
                    let mut urls = MemberUrl::parse_list(text)?;
                    urls.dedup();
                    *slot(options) = urls;
                }
            }
            Field::Gates(slot) => {
                FeatureGates::parse(text)?;
                let before = std::mem::take(slot(options));
                *slot(options) = format!("{before},{text}")
                    .trim_start_matches(',')
                    .to_owned();
            }
            Field::Ignored => {}
        }
        Ok(())
    }

    /// Whether a node of the configuration file says nothing, and leaves the default.
    pub(crate) fn is_blank(self, node: &YamlValue) -> bool {
        let needs_text = matches!(
            self,
            Field::Word(..)
                | Field::Words(_)
                | Field::Rules(_)
                | Field::Origins(_)
                | Field::Gates(_)
                | Field::Urls(_)
        );
        *node == YamlValue::Null || (needs_text && scalar(node).is_ok_and(|text| text.is_empty()))
    }

    /// Reads a value from a node of the configuration file that is not blank: in the form that etcd
    /// demands there, or else as on the command line.
    pub(crate) fn set_from_file(
        self,
        options: &mut Options,
        node: &YamlValue,
    ) -> Result<(), ValueError> {
        let outcome = self.set_as_in_etcd(options, node);
        let is_list = matches!(
            self,
            Field::Words(_)
                | Field::Rules(_)
                | Field::Origins(_)
                | Field::Gates(_)
                | Field::Urls(_)
        );
        match (&outcome, node) {
            (Err(ValueError::Shape { .. }), YamlValue::Text(text)) => {
                self.set(options, text).or(outcome)
            }
            (Err(_), YamlValue::List(_)) if is_list => {
                self.set(options, &list_in_file(node)?.join(","))
            }
            _ => outcome,
        }
    }

    fn set_as_in_etcd(self, options: &mut Options, node: &YamlValue) -> Result<(), ValueError> {
        match self {
            Field::Bool(slot) => match node {
                YamlValue::Bool(value) => *slot(options) = *value,
                _ => return Err(shape("true or false", node)),
            },
            Field::Unsigned(slot) => {
                *slot(options) = whole(node, "a whole number, 0 or more")?;
            }
            Field::Unsigned32(slot) => {
                *slot(options) = whole(node, "a whole number from 0 to 4294967295")?;
            }
            Field::Signed(slot) => *slot(options) = whole(node, "a whole number")?,
            Field::Amount(slot, unit) => *slot(options) = whole(node, unit.expected())?,
            Field::SignedAmount(slot, unit) => *slot(options) = whole(node, unit.expected())?,
            Field::Duration(slot) => {
                *slot(options) = GoDuration(whole(node, "a duration such as 1h30m")?);
            }
            Field::List(slot) => *slot(options) = unique(list_in_file(node)?),
            Field::Text(slot) | Field::QuotedWord(slot, _) => *slot(options) = scalar(node)?,
            Field::Word(..)
            | Field::Words(_)
            | Field::Rules(_)
            | Field::Origins(_)
            | Field::Gates(_)
            | Field::Urls(_) => self.set(options, &scalar(node)?)?,
            Field::Ignored => {}
        }
        Ok(())
    }

    /// The value as the help text shows it.
    pub(crate) fn show(self, options: &mut Options) -> String {
        match self {
            Field::Bool(slot) => slot(options).to_string(),
            Field::Text(slot)
            | Field::Gates(slot)
            | Field::Word(slot, _)
            | Field::QuotedWord(slot, _) => slot(options).clone(),
            Field::Unsigned(slot) | Field::Amount(slot, _) => slot(options).to_string(),
            Field::Unsigned32(slot) => slot(options).to_string(),
            Field::Signed(slot) | Field::SignedAmount(slot, _) => slot(options).to_string(),
            Field::Duration(slot) => slot(options).to_string(),
            Field::List(slot) | Field::Words(slot) | Field::Rules(slot) | Field::Origins(slot) => {
                slot(options).join(",")
            }
            Field::Urls(slot) => {
                let urls: Vec<&str> = slot(options).iter().map(MemberUrl::as_str).collect();
                urls.join(",")
            }
            Field::Ignored => String::new(),
        }
    }
}

fn amount<T>(
    text: &str,
    unit: Unit,
    parse: fn(&str, Base) -> Result<T, NumberError>,
) -> Result<T, ValueError> {
    parse(&unit.to_plain(text), Base::Prefix).map_err(|error| match error.fault {
        NumberFault::Syntax => ValueError::Amount(unit),
        NumberFault::Range => ValueError::Range,
    })
}

fn check(good: bool, error: impl FnOnce() -> ValueError) -> Result<(), ValueError> {
    if good { Ok(()) } else { Err(error()) }
}

/// The items of a comma-separated list, sorted and without duplicates.
fn words(text: &str) -> Vec<String> {
    if text.is_empty() {
        return Vec::new();
    }
    unique(text.split(',').map(str::to_owned).collect())
}

fn origins(text: &str) -> Result<Vec<String>, UrlError> {
    if text == "*" {
        return Ok(vec![text.to_owned()]);
    }
    let urls = MemberUrl::parse_list(text)?;
    Ok(unique(urls.iter().map(MemberUrl::to_string).collect()))
}

fn unique(mut words: Vec<String>) -> Vec<String> {
    words.sort();
    words.dedup();
    words
}

fn list_in_file(node: &YamlValue) -> Result<Vec<String>, ValueError> {
    let YamlValue::List(items) = node else {
        return Err(shape("a list of texts", node));
    };
    items.iter().map(|item| scalar(item)).collect()
}

fn whole<T: TryFrom<i128>>(node: &YamlValue, expected: &'static str) -> Result<T, ValueError> {
    let value = node.as_integer().and_then(|value| T::try_from(value).ok());
    value.ok_or_else(|| shape(expected, node))
}

fn scalar(node: &YamlValue) -> Result<String, ValueError> {
    node.as_text().ok_or_else(|| shape("a text", node))
}

pub(crate) fn shape(expected: &'static str, node: &YamlValue) -> ValueError {
    let found = match node {
        YamlValue::Null => "nothing",
        YamlValue::Bool(_) => "a truth value",
        YamlValue::Integer(_) | YamlValue::Float(_) => "a number",
        YamlValue::Text(_) => "a text",
        YamlValue::List(_) => "a list",
        YamlValue::Section(_) => "a section",
    };
    ValueError::Shape { expected, found }
}
