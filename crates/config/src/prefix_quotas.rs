//! The rules of `--quota-prefix-bytes`, and the limits that they give to a key.

use std::fmt;
use std::str::FromStr;

use ferrod_gotext::internal::Unit;

use crate::StartError;

/// Limits for the bytes below prefixes, such as `/registry/*/=500000000,/registry/pods/=0`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PrefixQuotas {
    /// Sorted by pattern, and no two have the same.
    rules: Vec<PrefixRule>,
}

/// The limit of one prefix, or of each child of one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrefixRule {
    pattern: String,
    bytes: u64,
}

impl PrefixQuotas {
    /// The rules that set a limit.
    pub fn rules(&self) -> impl Iterator<Item = &PrefixRule> {
        self.rules.iter().filter(|rule| rule.bytes > 0)
    }

    /// The prefixes of a key that have a limit, each with its rule.
    pub fn limits_of<'k>(&self, key: &'k [u8]) -> impl Iterator<Item = (&'k [u8], &PrefixRule)> {
        self.rules().filter_map(move |rule| {
            let prefix = rule.prefix_of(key)?;
            let is_overridden = rule.parent().is_some() && self.names(prefix);
            (!is_overridden).then_some((prefix, rule))
        })
    }

    /// The rule that limits exactly this prefix.
    #[must_use]
    pub fn rule_of(&self, prefix: &[u8]) -> Option<&PrefixRule> {
        let mut limits = self.limits_of(prefix);
        limits.find_map(|(limited, rule)| (limited == prefix).then_some(rule))
    }

    fn names(&self, prefix: &[u8]) -> bool {
        let mut named = self.rules.iter().filter(|rule| rule.parent().is_none());
        named.any(|rule| rule.pattern.as_bytes() == prefix)
    }
}

impl FromStr for PrefixQuotas {
    type Err = StartError;

    fn from_str(text: &str) -> Result<PrefixQuotas, StartError> {
        let mut rules: Vec<PrefixRule> = Vec::new();
        for text in text
            .split(',')
            .map(str::trim)
            .filter(|rule| !rule.is_empty())
        {
            let invalid = |why| {
                StartError::Flags(format!("--quota-prefix-bytes has the rule {text:?}, {why}"))
            };
            let rule = PrefixRule::parse(text).map_err(invalid)?;
            match rules.binary_search_by(|other| other.pattern.cmp(&rule.pattern)) {
                Ok(_) => return Err(invalid("whose prefix already has one")),
                Err(place) => rules.insert(place, rule),
            }
        }
        Ok(PrefixQuotas { rules })
    }
}

/// As for the flag. Equal rules have the same text.
impl fmt::Display for PrefixQuotas {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = |rule: &PrefixRule| format!("{}={}", rule.pattern, rule.bytes);
        f.write_str(&self.rules.iter().map(text).collect::<Vec<_>>().join(","))
    }
}

impl PrefixRule {
    fn parse(text: &str) -> Result<PrefixRule, &'static str> {
        let parts = text
            .rsplit_once('=')
            .filter(|(pattern, _)| !pattern.is_empty());
        let (pattern, bytes) = parts.ok_or("which is not PREFIX=BYTES")?;
        let rule = PrefixRule {
            pattern: pattern.trim_end().to_owned(),
            bytes: Unit::Bytes
                .to_plain(bytes.trim_start())
                .parse()
                .map_err(|_| "whose limit is neither a number of bytes nor a size such as 500MB")?,
        };
        match rule.parent().unwrap_or(pattern).contains('*') {
            true => Err("but a star may only be the last name, as in /registry/*/"),
            false => Ok(rule),
        }
    }

    /// The prefix, with its star if it has one.
    #[must_use]
    pub fn pattern(&self) -> &str {
        &self.pattern
    }

    /// The limit.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// With a star, the prefix whose children have the limit.
    #[must_use]
    pub fn parent(&self) -> Option<&str> {
        let parent = self.pattern.strip_suffix("*/")?;
        (parent.is_empty() || parent.ends_with('/')).then_some(parent)
    }

    fn prefix_of<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        let Some(parent) = self.parent() else {
            return key
                .get(..self.pattern.len())
                .filter(|prefix| *prefix == self.pattern.as_bytes());
        };
        key.strip_prefix(parent.as_bytes())?;
        // As in `ferroctl usage`, a slash at the beginning of a key belongs to its first name.
        let name = parent.len().max(1);
        let slash = key.get(name..)?.iter().position(|byte| *byte == b'/')?;
        Some(&key[..=name + slash])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_child_overrides_the_star_and_all_other_limits_apply() {
        let rules = "/r/*/=5, /r/pods/=0.007kB,/r/free/=0,/r/pods/a=b=2,*/=9,";
        let quotas: PrefixQuotas = rules.parse().unwrap();
        for (key, expected) in [
            ("/r/events/a/b", "/r/ 9, /r/events/ 5"),
            ("/r/pods/x", "/r/ 9, /r/pods/ 7"),
            ("/r/pods/a=bc", "/r/ 9, /r/pods/ 7, /r/pods/a=b 2"),
            ("/r/free/x", "/r/ 9"),
            ("/r/health", "/r/ 9"),
            ("/r/*/x", "/r/ 9, /r/*/ 5"),
            ("compact_rev_key", ""),
            ("", ""),
        ] {
            let limits = quotas.limits_of(key.as_bytes());
            let limits =
                limits.map(|(prefix, rule)| format!("{} {}", prefix.escape_ascii(), rule.bytes));
            assert_eq!(limits.collect::<Vec<_>>().join(", "), expected, "{key}");
        }
        assert_eq!(quotas.to_string().parse(), Ok(quotas));
    }

    #[test]
    fn an_invalid_rule_is_named() {
        for (rule, why) in [
            ("/a/", "not PREFIX=BYTES"),
            ("=5", "not PREFIX=BYTES"),
            ("/a/=5M", "number of bytes"),
            ("/a/=-1", "number of bytes"),
            ("/a/*=5", "a star"),
            ("/a*/=5", "a star"),
            ("/*/*/=5", "a star"),
            ("/ok/=2", "already has one"),
        ] {
            let error = format!("/ok/=1,{rule}")
                .parse::<PrefixQuotas>()
                .unwrap_err()
                .to_string();
            assert!(error.contains(rule) && error.contains(why), "{error}");
        }
    }
}
