//! What a request is about: its keys, names and ids.

use std::fmt::LowerHex;

use bytes::Bytes;
use ferrod_gotext::quote;
use serde_json::Value;

/// Limit of the length of a key or a name in a record. The rest is cut off.
const TEXT_BYTES_MAX: usize = 512;
/// Limit of the number of items in a list.
const ITEMS_MAX: usize = 16;

/// What a request is about, without any value, password or token. Its size is limited, and it
/// shares no memory with the request.
#[derive(Default)]
pub(crate) struct Subject {
    fields: Vec<(&'static str, Value)>,
    only_reads: bool,
}

impl Subject {
    /// The fields that are not empty, with their names.
    pub(super) fn fields(&self) -> &[(&'static str, Value)] {
        &self.fields
    }

    /// Whether the request changes nothing, although others of its kind do.
    pub(super) fn only_reads(&self) -> bool {
        self.only_reads
    }

    pub(super) fn set_only_reads(&mut self) {
        self.only_reads = true;
    }

    /// Adds a field, unless it has its default value.
    pub(super) fn add(&mut self, name: &'static str, field: &impl AuditField) {
        let value = field.to_value();
        let is_default = match &value {
            Value::String(text) => text.is_empty(),
            Value::Array(items) => items.is_empty(),
            Value::Bool(is_set) => !is_set,
            Value::Number(number) => number.as_i64() == Some(0),
            Value::Null | Value::Object(_) => true,
        };
        if !is_default {
            self.fields.push((name, value));
        }
    }

    /// Adds the id of a lease or a member, as etcd's tools show it.
    pub(super) fn add_id(&mut self, name: &'static str, id: impl LowerHex + Default + PartialEq) {
        if id != Default::default() {
            self.fields.push((name, format!("{id:x}").into()));
        }
    }
}

/// The type of a recorded field.
pub(super) trait AuditField {
    fn to_value(&self) -> Value;
}

impl AuditField for Bytes {
    fn to_value(&self) -> Value {
        text(self).into()
    }
}

impl AuditField for String {
    fn to_value(&self) -> Value {
        text(self.as_bytes()).into()
    }
}

impl AuditField for i64 {
    fn to_value(&self) -> Value {
        (*self).into()
    }
}

impl AuditField for bool {
    fn to_value(&self) -> Value {
        (*self).into()
    }
}

impl<F: AuditField> AuditField for Vec<F> {
    fn to_value(&self) -> Value {
        let mut items: Vec<Value> = self
            .iter()
            .take(ITEMS_MAX)
            .map(AuditField::to_value)
            .collect();
        if self.len() > ITEMS_MAX {
            items.push(format!("and {} more", self.len() - ITEMS_MAX).into());
        }
        items.into()
    }
}

/// The text of a key. If it is not UTF-8, it is quoted as in etcd's log.
fn text(bytes: &[u8]) -> String {
    let cut = &bytes[..bytes.len().min(TEXT_BYTES_MAX)];
    let mut text = match std::str::from_utf8(cut) {
        Ok(text) => text.to_owned(),
        // The end is in the middle of a character.
        Err(error) if error.error_len().is_none() && cut.len() < bytes.len() => {
            String::from_utf8_lossy(&cut[..error.valid_up_to()]).into_owned()
        }
        Err(_) => quote(cut),
    };
    if cut.len() < bytes.len() {
        text.push('…');
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_and_binary_keys_are_shown_in_part() {
        assert_eq!(text(b"a/b"), "a/b");
        assert_eq!(text(b"a\xff"), r#""a\xff""#);
        let long = "é".repeat(300);
        assert_eq!(text(long.as_bytes()), format!("{}…", "é".repeat(256)));
        let long = format!("a{}", "é".repeat(300));
        assert_eq!(text(long.as_bytes()), format!("a{}…", "é".repeat(255)));
    }

    #[test]
    fn lists_are_limited() {
        let items = vec!["a".to_owned(); 20];
        let Value::Array(shown) = items.to_value() else {
            panic!("a list is a list");
        };
        assert_eq!(shown.len(), 17);
        assert_eq!(shown[16], "and 4 more");
    }
}
