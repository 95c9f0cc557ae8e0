//! Parses YAML as etcd does.
//!
//! etcd's library follows YAML 1.1: `yes` is a boolean, `1_000` is a number, `<<` merges another
//! mapping, and the last of two equal keys counts. Libraries for Rust follow YAML 1.2 and do not
//! report which scalars were quoted. So only the syntax is parsed by a library, and this module
//! decides what each scalar means.

use std::collections::{BTreeMap, HashMap};
use std::rc::Rc;

use ferrod_gotext::{Base, parse_int, parse_uint};
use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, Tag};

/// A value in the file.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum YamlValue {
    Null,
    Bool(bool),
    Integer(i128),
    Float(f64),
    Text(String),
    List(Vec<Rc<YamlValue>>),
    Section(Section),
}

/// Values by key. Aliases share their values, so that a small file cannot fill the memory.
pub(crate) type Section = BTreeMap<String, Rc<YamlValue>>;

/// An error in the syntax.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    #[error("line {}: {}", .0.marker().line(), .0.info())]
    Syntax(#[from] ScanError),
    #[error("line {line}: map merge requires map or sequence of maps as the value")]
    Merge { line: usize },
    #[error("line {line}: a key must be a single word")]
    Key { line: usize },
    #[error("line {line}: more than {DEPTH_MAX} levels")]
    Depth { line: usize },
    #[error("line {line}: document contains excessive aliasing")]
    Aliasing { line: usize },
    #[error("line {line}: duplicate key {key:?}")]
    Duplicate { line: usize, key: String },
    #[error("line {line}: there is a second document")]
    SecondDocument { line: usize },
}

/// Limit of nesting, also through aliases, which protects the stack.
const DEPTH_MAX: usize = 100;

/// Limit of the bytes that merges and aliases of texts copy. Each copy can be as long as the file.
const COPIED_BYTES_MAX: usize = 8 << 20;
/// What a merged mapping, and each of its entries, counts for besides the key.
const ENTRY_BYTES: usize = 32;

/// Decodes the text of a file. Editors on Windows add a byte order mark, and some write UTF-16.
pub(crate) fn decode(bytes: &[u8]) -> Option<String> {
    let wide = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes
            .chunks_exact(2)
            .skip(1)
            .map(|pair| unit([pair[0], pair[1]]))
            .collect();
        String::from_utf16(&units).ok()
    };
    match bytes {
        [0xff, 0xfe, ..] => wide(u16::from_le_bytes),
        [0xfe, 0xff, ..] => wide(u16::from_be_bytes),
        _ => {
            let text = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
            String::from_utf8(text.to_vec()).ok()
        }
    }
}

/// Parses the first document of a text. An empty text is [`YamlValue::Null`].
pub(crate) fn parse(text: &str) -> Result<Rc<YamlValue>, Error> {
    build(text, Builder::default())
}

/// Parses a file of ferrod's own. Its scalars are texts or null, and it has no merges, no duplicate
/// keys and no second document.
pub(crate) fn parse_strictly(text: &str) -> Result<Rc<YamlValue>, Error> {
    let builder = Builder {
        is_strict: true,
        ..Builder::default()
    };
    build(text, builder)
}

fn build(text: &str, mut builder: Builder) -> Result<Rc<YamlValue>, Error> {
    for event in Parser::new_from_str(text) {
        let (event, span) = event?;
        builder.line = span.start.line();
        if matches!(event, Event::DocumentEnd) && !builder.is_strict {
            break;
        }
        builder.take(event)?;
    }
    Ok(builder.root.unwrap_or_else(|| Rc::new(YamlValue::Null)))
}

/// Builds values from the events of the parser.
#[derive(Default)]
struct Builder {
    is_strict: bool,
    /// Lists and mappings that are not complete, outermost first.
    open: Vec<Open>,
    /// Values that aliases can refer to, each with the number of levels in it.
    anchors: HashMap<usize, (Rc<YamlValue>, usize)>,
    copied_bytes: usize,
    root: Option<Rc<YamlValue>>,
    line: usize,
}

struct Open {
    anchor: usize,
    content: Content,
    /// The levels in its deepest value.
    levels: usize,
}

enum Content {
    List(Vec<Rc<YamlValue>>),
    Section {
        entries: Section,
        /// The key of the next value.
        key: Option<Key>,
    },
}

enum Key {
    Name(String),
    Merge,
}

impl Builder {
    fn take(&mut self, event: Event<'_>) -> Result<(), Error> {
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                let is_plain = style == ScalarStyle::Plain;
                if is_plain && text == "<<" && self.expects_key() && !self.is_strict {
                    return self.set_key(Key::Merge);
                }
                let value = match scalar(&text, is_plain, tag.as_deref()) {
                    YamlValue::Null => YamlValue::Null,
                    _ if self.is_strict => YamlValue::Text(text.into_owned()),
                    value => value,
                };
                self.add(anchor, value, 0)
            }
            Event::SequenceStart(anchor, _) => self.begin(anchor, Content::List(Vec::new())),
            Event::MappingStart(anchor, _) => {
                let entries = Section::new();
                self.begin(anchor, Content::Section { entries, key: None })
            }
            Event::SequenceEnd | Event::MappingEnd => match self.open.pop() {
                Some(open) => self.add(open.anchor, open.content.finish(), open.levels + 1),
                None => Ok(()),
            },
            Event::Alias(anchor) => {
                let found = self.anchors.get(&anchor).cloned();
                let (node, levels) = found.unwrap_or_else(|| (Rc::new(YamlValue::Null), 0));
                if let YamlValue::Text(text) = &*node {
                    self.copied_bytes += text.len();
                }
                self.place(node, levels)
            }
            Event::Nothing
            | Event::StreamStart
            | Event::StreamEnd
            | Event::DocumentStart(_)
            | Event::DocumentEnd => Ok(()),
        }
    }

    fn begin(&mut self, anchor: usize, content: Content) -> Result<(), Error> {
        if self.open.len() == DEPTH_MAX {
            return Err(Error::Depth { line: self.line });
        }
        self.open.push(Open {
            anchor,
            content,
            levels: 0,
        });
        Ok(())
    }

    fn add(&mut self, anchor: usize, node: YamlValue, levels: usize) -> Result<(), Error> {
        let node = Rc::new(node);
        // The parser uses 0 for "no anchor".
        if anchor != 0 {
            self.anchors.insert(anchor, (Rc::clone(&node), levels));
        }
        self.place(node, levels)
    }

    fn expects_key(&self) -> bool {
        let content = self.open.last().map(|open| &open.content);
        matches!(content, Some(Content::Section { key: None, .. }))
    }

    fn expects_merge(&self) -> bool {
        let content = self.open.last().map(|open| &open.content);
        matches!(
            content,
            Some(Content::Section {
                key: Some(Key::Merge),
                ..
            })
        )
    }

    fn set_key(&mut self, new: Key) -> Result<(), Error> {
        if let Some(Open {
            content: Content::Section { key, .. },
            ..
        }) = self.open.last_mut()
        {
            *key = Some(new);
        }
        Ok(())
    }

    /// Adds a complete value to the innermost list or mapping.
    fn place(&mut self, node: Rc<YamlValue>, mut levels: usize) -> Result<(), Error> {
        let line = self.line;
        if self.expects_merge() {
            self.copied_bytes += merged_bytes(&node);
            // Only the values in its mappings stay.
            let outer = if let YamlValue::List(_) = *node { 2 } else { 1 };
            levels = levels.saturating_sub(outer);
        }
        if self.copied_bytes > COPIED_BYTES_MAX {
            return Err(Error::Aliasing { line });
        }
        if self.open.len() + levels > DEPTH_MAX {
            return Err(Error::Depth { line });
        }
        let Some(open) = self.open.last_mut() else {
            if self.root.is_some() && *node != YamlValue::Null {
                return Err(Error::SecondDocument { line });
            }
            self.root.get_or_insert(node);
            return Ok(());
        };
        open.levels = open.levels.max(levels);
        match &mut open.content {
            Content::List(items) => items.push(node),
            Content::Section { entries, key } => match key.take() {
                None => {
                    let name = node.as_text().ok_or(Error::Key { line })?;
                    if self.is_strict && entries.contains_key(&name) {
                        return Err(Error::Duplicate { line, key: name });
                    }
                    *key = Some(Key::Name(name));
                }
                Some(Key::Name(name)) => {
                    entries.insert(name, node);
                }
                Some(Key::Merge) => merge(entries, &node).ok_or(Error::Merge { line })?,
            },
        }
        Ok(())
    }
}

impl Content {
    fn finish(self) -> YamlValue {
        match self {
            Content::List(items) => YamlValue::List(items),
            Content::Section { entries, .. } => YamlValue::Section(entries),
        }
    }
}

/// Merges a mapping, or a list of mappings of which the first has the highest precedence. As in
/// etcd's library, the merged entries replace those that were set before.
fn merge(entries: &mut Section, node: &YamlValue) -> Option<()> {
    match node {
        YamlValue::Section(other) => {
            entries.extend(
                other
                    .iter()
                    .map(|(key, node)| (key.clone(), Rc::clone(node))),
            );
            Some(())
        }
        YamlValue::List(others) => others.iter().rev().try_for_each(|other| match &**other {
            YamlValue::Section(_) => merge(entries, other),
            _ => None,
        }),
        _ => None,
    }
}

/// The bytes that a merge copies, or some number above [`COPIED_BYTES_MAX`].
fn merged_bytes(node: &YamlValue) -> usize {
    let mappings = match node {
        YamlValue::List(items) => items.iter().map(|item| &**item).collect(),
        node => vec![node],
    };
    let mut bytes = ENTRY_BYTES * mappings.len();
    for mapping in mappings {
        if let YamlValue::Section(entries) = mapping
            && bytes <= COPIED_BYTES_MAX
        {
            let entries = entries.keys().map(|key| ENTRY_BYTES + key.len());
            bytes += entries.sum::<usize>();
        }
    }
    bytes
}

/// Decides the type of a scalar.
fn scalar(text: &str, is_plain: bool, tag: Option<&Tag>) -> YamlValue {
    let says_text = tag.is_some_and(|tag| tag.suffix == "str");
    if says_text || (!is_plain && tag.is_none()) {
        return YamlValue::Text(text.to_owned());
    }
    match text {
        "" | "~" | "null" | "Null" | "NULL" => return YamlValue::Null,
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" | "true" | "True" | "TRUE" => {
            return YamlValue::Bool(true);
        }
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" | "false" | "False" | "FALSE" => {
            return YamlValue::Bool(false);
        }
        _ => {}
    }
    number_of(text).unwrap_or_else(|| YamlValue::Text(text.to_owned()))
}

fn number_of(text: &str) -> Option<YamlValue> {
    if !text.starts_with(|c: char| c.is_ascii_digit() || matches!(c, '+' | '-' | '.')) {
        return None;
    }
    let digits = text.replace('_', "");
    if let Ok(value) = parse_int(&digits, Base::Prefix) {
        return Some(YamlValue::Integer(value.into()));
    }
    if let Ok(value) = parse_uint::<u64>(&digits, Base::Prefix) {
        return Some(YamlValue::Integer(value.into()));
    }
    // Rust would also parse words such as `infinity`.
    let is_decimal = |c: char| c.is_ascii_digit() || matches!(c, '+' | '-' | '.' | 'e' | 'E');
    if !digits.chars().all(is_decimal) {
        return None;
    }
    let value = digits.parse().ok().filter(|value: &f64| value.is_finite());
    value.map(YamlValue::Float)
}

impl YamlValue {
    /// The value as a text. Numbers and booleans are converted, as in
    /// `auto-compaction-retention: 1`.
    pub(crate) fn as_text(&self) -> Option<String> {
        match self {
            YamlValue::Text(text) => Some(text.clone()),
            YamlValue::Integer(value) => Some(value.to_string()),
            YamlValue::Float(value) => Some(float_text(*value)),
            YamlValue::Bool(value) => Some(value.to_string()),
            YamlValue::Null | YamlValue::List(_) | YamlValue::Section(_) => None,
        }
    }

    /// The value as an integer. `1e3` and `5.0` are integers.
    pub(crate) fn as_integer(&self) -> Option<i128> {
        match self {
            YamlValue::Integer(value) => Some(*value),
            #[expect(
                clippy::cast_possible_truncation,
                reason = "the value is whole and far below the limit"
            )]
            YamlValue::Float(value) if value.fract() == 0.0 && value.abs() < 1e21 => {
                Some(*value as i128)
            }
            _ => None,
        }
    }
}

/// Formats a number as Go formats a `float32`.
fn float_text(value: f64) -> String {
    #[expect(clippy::cast_possible_truncation, reason = "etcd keeps no more digits")]
    let value = value as f32;
    let scientific = format!("{value:e}");
    let Some((digits, exponent)) = scientific.split_once('e') else {
        return scientific;
    };
    match exponent.parse::<i32>() {
        Ok(exponent) if !(-4..6).contains(&exponent) => {
            let sign = if exponent < 0 { '-' } else { '+' };
            format!("{digits}e{sign}{:02}", exponent.abs())
        }
        _ => value.to_string(),
    }
}

#[cfg(test)]
mod tests;
