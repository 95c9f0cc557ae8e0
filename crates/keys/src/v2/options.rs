//! The parameters of a request, from the query and from the body.

use std::borrow::Cow;

use bytes::Bytes;
use http::header::CONTENT_TYPE;
use http::{Method, Request};
use percent_encoding::percent_decode;

use super::error::{V2Error, V2Fault};

/// All parameters of a request to `/v2/keys`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct V2Options {
    pub(super) value: Bytes,
    pub(super) dir: bool,
    pub(super) ttl: Option<u64>,
    pub(super) prev_value: Option<Bytes>,
    /// 0 means any.
    pub(super) prev_index: i64,
    pub(super) prev_exist: Option<bool>,
    pub(super) refresh: bool,
    pub(super) recursive: bool,
    pub(super) wait: bool,
    /// 0 means from now on.
    pub(super) wait_index: i64,
    pub(super) stream: bool,
    pub(super) quorum: bool,
    pub(super) no_value_on_success: bool,
}

impl V2Options {
    /// Reads the parameters. The body counts only if it is a form, and comes before the query.
    pub(super) fn of(request: &Request<Bytes>) -> Result<V2Options, V2Error> {
        let mut fields = Fields::default();
        if [Method::PUT, Method::POST].contains(request.method()) && is_form(request) {
            fields.parse(request.body())?;
        }
        fields.parse(request.uri().query().unwrap_or("").as_bytes())?;

        let options = V2Options {
            prev_index: fields.index("prevIndex")?,
            wait_index: fields.index("waitIndex")?,
            recursive: fields.boolean("recursive")?,
            wait: fields.boolean("wait")?,
            dir: fields.boolean("dir")?,
            quorum: fields.boolean("quorum")?,
            stream: fields.boolean("stream")?,
            no_value_on_success: fields.boolean("noValueOnSuccess")?,
            prev_value: fields.get("prevValue"),
            ttl: fields.ttl()?,
            prev_exist: match fields.get("prevExist") {
                Some(_) => Some(fields.boolean("prevExist")?),
                None => None,
            },
            refresh: fields.boolean("refresh")?,
            value: fields.get("value").unwrap_or_default(),
        };
        // Answers are always sorted, but the value must be valid.
        fields.boolean("sorted")?;
        options.check(request.method())?;
        Ok(options)
    }

    fn check(&self, method: &Method) -> Result<(), V2Error> {
        let refuse = |fault, cause: &str| Err(V2Error::new(fault, cause, 0));
        if self.wait && method != Method::GET {
            let cause = "\"wait\" can only be used with GET requests";
            return refuse(V2Fault::InvalidField, cause);
        }
        if self.prev_value.as_ref().is_some_and(Bytes::is_empty) {
            return refuse(V2Fault::PrevValueRequired, "\"prevValue\" cannot be empty");
        }
        if self.refresh && !self.value.is_empty() {
            let cause = "A value was provided on a refresh";
            return refuse(V2Fault::ValueOnRefresh, cause);
        }
        if self.refresh && self.ttl.is_none() {
            return refuse(V2Fault::RefreshWithoutTtl, "No TTL value set");
        }
        Ok(())
    }
}

fn is_form(request: &Request<Bytes>) -> bool {
    let content_type = request.headers().get(CONTENT_TYPE);
    let content_type = content_type.and_then(|value| value.to_str().ok());
    let media_type = content_type.and_then(|value| value.split(';').next());
    media_type.is_some_and(|media_type| {
        media_type
            .trim()
            .eq_ignore_ascii_case("application/x-www-form-urlencoded")
    })
}

/// The names of all parameters.
const NAMES: [&str; 14] = [
    "value",
    "dir",
    "ttl",
    "prevValue",
    "prevIndex",
    "prevExist",
    "refresh",
    "recursive",
    "wait",
    "waitIndex",
    "stream",
    "quorum",
    "noValueOnSuccess",
    "sorted",
];

/// The first value for each of [`NAMES`]. Other fields take no memory, however many there are.
/// Values are bytes, not necessarily UTF-8.
#[derive(Default)]
struct Fields([Option<Bytes>; NAMES.len()]);

impl Fields {
    /// Adds the fields of a query or a form.
    fn parse(&mut self, text: &[u8]) -> Result<(), V2Error> {
        for field in text.split(|byte| *byte == b'&') {
            let end = field.iter().position(|byte| *byte == b'=');
            let (name, value) = field.split_at(end.unwrap_or(field.len()));
            let value = value.strip_prefix(b"=").unwrap_or(value);
            check_escapes(value)?;
            check_escapes(name)?;
            let name = Cow::from(percent_decode(name));
            if let Some(known) = NAMES.iter().position(|known| known.as_bytes() == &*name) {
                self.0[known].get_or_insert_with(|| decode(value));
            }
        }
        Ok(())
    }

    fn get(&self, name: &str) -> Option<Bytes> {
        let known = NAMES.iter().position(|known| *known == name);
        self.0[known.expect("only parameters are asked for")].clone()
    }

    /// False if it is missing.
    fn boolean(&self, name: &str) -> Result<bool, V2Error> {
        match self.get(name).as_deref() {
            None => Ok(false),
            Some(b"1" | b"t" | b"T" | b"true" | b"TRUE" | b"True") => Ok(true),
            Some(b"0" | b"f" | b"F" | b"false" | b"FALSE" | b"False") => Ok(false),
            Some(_) => {
                // As in etcd, two of them stand without quotes.
                let cause = match name {
                    "prevExist" | "refresh" => format!("invalid value for {name}"),
                    name => format!("invalid value for \"{name}\""),
                };
                Err(V2Error::new(V2Fault::InvalidField, cause, 0))
            }
        }
    }

    /// 0 if it is missing.
    fn index(&self, name: &str) -> Result<i64, V2Error> {
        let number = self.number(name, V2Fault::IndexNotANumber)?;
        // No revision is that high, and an impossible one has the same effect.
        Ok(i64::try_from(number.unwrap_or(0)).unwrap_or(i64::MAX))
    }

    /// `None` if it is missing or empty.
    fn ttl(&self) -> Result<Option<u64>, V2Error> {
        match self.get("ttl") {
            Some(value) if !value.is_empty() => self.number("ttl", V2Fault::TtlNotANumber),
            _ => Ok(None),
        }
    }

    fn number(&self, name: &str, fault: V2Fault) -> Result<Option<u64>, V2Error> {
        let Some(value) = self.get(name) else {
            return Ok(None);
        };
        let digits = std::str::from_utf8(&value).ok();
        let digits = digits.filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()));
        match digits.and_then(|digits| digits.parse().ok()) {
            Some(number) => Ok(Some(number)),
            None => {
                let cause = format!("invalid value for \"{name}\"");
                Err(V2Error::new(fault, cause, 0))
            }
        }
    }
}

fn check_escapes(text: &[u8]) -> Result<(), V2Error> {
    let mut rest = text;
    while let Some(at) = rest.iter().position(|byte| *byte == b'%') {
        let digits = rest.get(at + 1..at + 3);
        if !digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit)) {
            let wrong = String::from_utf8_lossy(&rest[at..rest.len().min(at + 3)]);
            let cause = format!("invalid URL escape \"{wrong}\"");
            return Err(V2Error::new(V2Fault::InvalidForm, cause, 0));
        }
        rest = &rest[at + 3..];
    }
    Ok(())
}

fn decode(text: &[u8]) -> Bytes {
    let spaced: Vec<u8> = text
        .iter()
        .map(|byte| if *byte == b'+' { b' ' } else { *byte })
        .collect();
    percent_decode(&spaced).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(method: &str, query: &str, form: &str) -> Result<V2Options, V2Error> {
        let request = Request::builder()
            .method(method)
            .uri(format!("/v2/keys/a?{query}"))
            .header("content-type", "application/x-www-form-urlencoded; x=y");
        let body = Bytes::copy_from_slice(form.as_bytes());
        V2Options::of(&request.body(body).unwrap())
    }

    #[test]
    fn the_form_comes_before_the_query() {
        let found = options("PUT", "value=query&ttl=5&dir=1", "value=a%20b+c%ff&ttl=").unwrap();
        assert_eq!(found.value, &b"a b c\xff"[..]);
        assert_eq!((found.ttl, found.dir), (None, true));
        assert_eq!(
            options("DELETE", "", "dir=x").unwrap(),
            V2Options::default()
        );
    }

    #[test]
    fn only_the_first_value_of_a_known_name_is_kept() {
        let mut fields = Fields::default();
        let form = "a&value=1&%76alue=2&".repeat(1000);
        fields.parse(form.as_bytes()).unwrap();
        assert_eq!(fields.0.iter().flatten().collect::<Vec<_>>(), ["1"]);
    }

    #[test]
    fn invalid_parameters_are_named() {
        for (method, query, code, cause) in [
            ("PUT", "ttl=-1", 202, "invalid value for \"ttl\""),
            (
                "PUT",
                "ttl=99999999999999999999",
                202,
                "invalid value for \"ttl\"",
            ),
            ("PUT", "prevIndex=", 203, "invalid value for \"prevIndex\""),
            ("PUT", "prevExist=", 209, "invalid value for prevExist"),
            ("PUT", "prevValue=", 201, "\"prevValue\" cannot be empty"),
            ("GET", "recursive", 209, "invalid value for \"recursive\""),
            ("GET", "sorted=yes", 209, "invalid value for \"sorted\""),
            ("PUT", "refresh=1", 212, "No TTL value set"),
        ] {
            let refused = options(method, query, "").unwrap_err();
            assert_eq!(
                (refused.fault as u16, refused.cause.as_str(), refused.index),
                (code, cause, 0),
                "{query}"
            );
        }
        for form in ["value=%", "value=%4", "%zz=1"] {
            assert_eq!(options("PUT", "", form).unwrap_err().fault as u16, 210);
        }
    }
}
