//! Field values for which `tracing` has no type.

use std::error::Error;
use std::fmt::{self, Write as _};
use std::panic::Location;

use serde::Serialize;

use crate::Level;

/// A structured value of a log field, made by [`json`].
///
/// `tracing` passes only scalars, strings and errors to a subscriber. This type is an error,
/// because a subscriber can recognise an error by its type: a string from a client can then never
/// be mistaken for JSON.
#[derive(Debug)]
pub struct Json(pub(crate) String);

/// Wraps a list, a map or another value that serializes, for use as a log field.
///
/// If the value cannot be serialized, the field contains the reason.
pub fn json<T: Serialize + ?Sized>(value: &T) -> Json {
    Json(serde_json::to_string(value).unwrap_or_else(|error| quoted(&error.to_string())))
}

impl Json {
    /// The value as an argument of a `tracing` macro.
    #[must_use]
    pub fn as_field(&self) -> &(dyn Error + 'static) {
        self
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for Json {}

/// The level, source and fields of a [`DeferredEvent`](crate::DeferredEvent), passed through
/// `tracing` as one field.
#[derive(Debug)]
pub(crate) struct EventFields {
    pub(crate) level: Level,
    pub(crate) caller: &'static Location<'static>,
    /// Names with values in JSON.
    pub(crate) fields: Vec<(String, String)>,
}

impl fmt::Display for EventFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.fields)
    }
}

impl Error for EventFields {}

/// A value of a field that is computed only if its event is logged: `%lazy(|| describe(request))`.
pub fn lazy<T: fmt::Display>(make: impl Fn() -> T) -> impl fmt::Display {
    struct OnDemand<F>(F);

    impl<T: fmt::Display, F: Fn() -> T> fmt::Display for OnDemand<F> {
        fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            self.0().fmt(f)
        }
    }

    OnDemand(make)
}

/// A string in JSON.
pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// The message of an error followed by those of its sources, separated by colons.
#[must_use]
pub fn error_chain(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        let message = error.to_string();
        // Some errors already contain the message of their source.
        if !text.ends_with(&message) {
            write!(text, ": {message}").expect("a String takes any text");
        }
        cause = error.source();
    }
    text
}
