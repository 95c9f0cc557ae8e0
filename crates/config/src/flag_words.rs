//! Splits a command line into flags by the rules of Go's package flag, for the server and the
//! proxies.

/// What follows the name of a flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FlagKind {
    /// Nothing, which means `true`, or a value after `=`.
    Switch,
    /// A value, after `=` or as the next word, whatever that looks like.
    Value,
}

/// A flag on a command line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FlagWord<'w> {
    /// A known flag.
    Flag {
        /// The name without dashes.
        name: &'w str,
        /// The value as it was given.
        value: &'w str,
    },
    /// `-h` or `--help`.
    Help,
}

/// A word that is no valid flag. The messages are those of package flag.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FlagWordError {
    /// It has three dashes, or no name.
    #[error("bad flag syntax: {0}")]
    Syntax(String),
    /// The program has no flag of this name.
    #[error("flag provided but not defined: -{0}")]
    Unknown(String),
    /// The command line ends before the value.
    #[error("flag needs an argument: -{0}")]
    NoValue(String),
}

/// The words of a command line that are not read yet. A flag has one dash or two.
///
/// ```
/// use ferrod_config::{FlagKind, FlagWord, FlagWords};
///
/// let args = ["-name", "-x", "rest"].map(String::from);
/// let mut words = FlagWords::new(&args);
/// let kind = |name: &str| (name == "name").then_some(FlagKind::Value);
/// assert_eq!(words.flag(kind)?, Some(FlagWord::Flag { name: "name", value: "-x" }));
/// assert_eq!(words.flag(kind)?, None);
/// assert_eq!(words.argument(), Some("rest"));
/// # Ok::<(), ferrod_config::FlagWordError>(())
/// ```
#[derive(Debug, Clone)]
pub struct FlagWords<'w>(std::slice::Iter<'w, String>);

impl<'w> FlagWords<'w> {
    /// `words` do not begin with the name of the program.
    #[must_use]
    pub fn new(words: &'w [String]) -> FlagWords<'w> {
        FlagWords(words.iter())
    }

    /// Takes the next flag. Returns `None` at the end, before a word that is no flag, and after
    /// `--`. `kind_of` knows the flags of the program.
    ///
    /// # Errors
    /// [`FlagWordError`].
    pub fn flag(
        &mut self,
        kind_of: impl Fn(&str) -> Option<FlagKind>,
    ) -> Result<Option<FlagWord<'w>>, FlagWordError> {
        let Some(word) = self.0.as_slice().first() else {
            return Ok(None);
        };
        let Some(text) = word.strip_prefix('-').filter(|rest| !rest.is_empty()) else {
            return Ok(None);
        };
        self.0.next();
        let text = text.strip_prefix('-').unwrap_or(text);
        if text.is_empty() {
            return Ok(None);
        }
        if text.starts_with(['-', '=']) {
            return Err(FlagWordError::Syntax(word.clone()));
        }
        let (name, value) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value)),
            None => (text, None),
        };
        let value = match kind_of(name) {
            Some(FlagKind::Switch) => value.unwrap_or("true"),
            Some(FlagKind::Value) => value
                .or_else(|| self.argument())
                .ok_or_else(|| FlagWordError::NoValue(name.to_owned()))?,
            None if matches!(name, "h" | "help") => return Ok(Some(FlagWord::Help)),
            None => return Err(FlagWordError::Unknown(name.to_owned())),
        };
        Ok(Some(FlagWord::Flag { name, value }))
    }

    /// Takes the next word as it is.
    pub fn argument(&mut self) -> Option<&'w str> {
        self.0.next().map(String::as_str)
    }
}
