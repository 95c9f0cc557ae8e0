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
    /// The rules of all occurrences of the flag. For each prefix, the last one counts.
    pub(crate) fn of_flags(texts: &[String]) -> Result<PrefixQuotas, StartError> {
        let mut rules = Vec::new();
        for text in texts.iter().rev() {
            rules.extend(text.parse::<PrefixQuotas>()?.rules);
        }
        rules.sort_by(|one, other| one.pattern.cmp(&other.pattern));
        rules.dedup_by(|one, other| one.pattern == other.pattern);
        Ok(PrefixQuotas { rules })
    }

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
        let lines = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("# "));
        for text in lines.flat_map(|line| line.split(',')).flat_map(rules_in) {
            let invalid = |why| {
                StartError::Flags(format!("--quota-prefix-bytes has the rule {text:?}, {why}"))
            };
            let rule = PrefixRule::parse(text).map_err(invalid)?;
            match rules.binary_search_by(|other| other.pattern.cmp(&rule.pattern)) {
                Ok(place) if rules[place] == rule => {}
                Ok(_) => return Err(invalid("whose prefix already has one")),
                Err(place) => rules.insert(place, rule),
            }
        }
        Ok(PrefixQuotas { rules })
    }
}

/// Splits at the blanks and semicolons that follow a limit. Other ones belong to a prefix or a size.
fn rules_in(mut text: &str) -> impl Iterator<Item = &str> {
    let separates = |c: char| c.is_whitespace() || matches!(c, ';' | '|' | '，' | '；');
    std::iter::from_fn(move || {
        // A list in a YAML block keeps its dashes.
        text = text.trim_matches(separates).trim_start_matches("- ");
        let ends = text
            .match_indices(separates)
            .map(|(end, _)| end)
            .chain([text.len()]);
        let is_rule = |end: &usize| PrefixRule::parse(&text[..*end]).is_ok();
        let first = ends.clone().find(is_rule).unwrap_or(text.len());
        // A unit may follow after a blank.
        let same_rule = ends.filter(|end| *end > first && !text[first..*end].contains('='));
        let rule;
        (rule, text) = text.split_at(same_rule.rev().find(is_rule).unwrap_or(first));
        (!rule.is_empty()).then_some(rule)
    })
}

/// Removes the quotes that no shell has removed, as in a file of variables.
fn unquoted(text: &str) -> &str {
    text.trim_matches(|c: char| c.is_whitespace() || "\"'`“”‘’\u{feff}".contains(c))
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
            .map(|(pattern, bytes)| (unquoted(pattern), unquoted(bytes)))
            .filter(|(pattern, _)| !pattern.is_empty());
        let (pattern, bytes) = parts.ok_or("which is not PREFIX=BYTES")?;
        let rule = PrefixRule {
            pattern: pattern.to_owned(),
            bytes: Unit::Bytes
                .to_plain(bytes)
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
    fn rules_may_be_typed_in_many_ways() {
        for flags in [
            &["/a b/=5000\r\n/c/*/=7\n"][..],
            &["/a b/=5kB /c/*/=7"],
            &["/a b/ = 5 kB\t/c/*/ = 7"],
            &["/a b/=5000; /c/*/=7;"],
            &["\"/a b/=5000,/c/*/=7\""],
            &["'/a b/'=5000 '/c/*/=7'"],
            &["# /d/=1, /e/=2\n- /a b/=5000\n- /c/*/=7"],
            &["/a b/=1,/c/*/=7", "/a b/=5000"],
        ] {
            let quotas =
                PrefixQuotas::of_flags(&Vec::from_iter(flags.iter().map(ToString::to_string)));
            assert_eq!(
                quotas.unwrap().to_string(),
                "/a b/=5000,/c/*/=7",
                "{flags:?}"
            );
        }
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
