//! Go's text forms of durations, numbers, quoted strings and sizes, to the byte.
//!
//! etcd's flags, logs and command output follow Go's standard library. Scripts compare these texts,
//! so ferrod reads and writes the same ones, errors included.
//!
//! ```
//! use ferrod_gotext::{Base, GoDuration, parse_int, quote};
//!
//! let timeout: GoDuration = "1h0.5s".parse()?;
//! assert_eq!(timeout.to_string(), "1h0m0.5s");
//!
//! assert_eq!(parse_int("0x10", Base::Prefix)?, 16);
//! let error = parse_int("ten", Base::Ten).unwrap_err();
//! assert_eq!(error.to_string(), r#"strconv.ParseInt: parsing "ten": invalid syntax"#);
//!
//! assert_eq!(quote(b"tab\t"), r#""tab\t""#);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod duration;
mod number;
mod quote;
mod size;
mod unit;

pub use duration::{DurationError, GoDuration};
pub use number::{Base, NumberError, NumberFault, parse_bool, parse_int, parse_uint};
pub use quote::{format_list, quote, quote_list, unquote};
pub use size::format_size;

/// What only connects the crates of ferrod. Any release may change it.
#[doc(hidden)]
pub mod internal {
    pub use crate::unit::{DURATION_HINT, URL_HINT, Unit};
}
