//! Which checkpoints belong together.

use std::io;

use crate::backend::SideFiles;

/// The main revisions of one checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Link {
    /// 0 for a base.
    pub(crate) after: i64,
    pub(crate) last: i64,
}

impl Link {
    pub(crate) fn name(self) -> String {
        format!("index-{}-{}", self.after, self.last)
    }

    pub(crate) fn parse(name: &str) -> Option<Link> {
        let (after, last) = name.strip_prefix("index-")?.split_once('-')?;
        let (after, last) = (after.parse().ok()?, last.parse().ok()?);
        Some(Link { after, last }).filter(|link| after < last && link.name() == name)
    }
}

/// The newest base, and the deltas that continue it without a gap.
#[derive(Debug)]
pub(crate) struct Chain {
    /// Never empty.
    links: Vec<Link>,
    pub(crate) base_bytes: u64,
    pub(crate) delta_bytes: u64,
}

impl Chain {
    pub(crate) fn find(files: &dyn SideFiles) -> io::Result<Option<Chain>> {
        let listed = files.list()?;
        let parse = |(name, bytes): &(String, u64)| Some((Link::parse(name)?, *bytes));
        let all: Vec<(Link, u64)> = listed.iter().filter_map(parse).collect();
        let longest_after = |main: i64| {
            let next = all.iter().filter(|(link, _)| link.after == main);
            next.max_by_key(|(link, _)| link.last).copied()
        };
        let Some((base, base_bytes)) = longest_after(0) else {
            return Ok(None);
        };
        let mut chain = Chain {
            links: vec![base],
            base_bytes,
            delta_bytes: 0,
        };
        while let Some((delta, bytes)) = longest_after(chain.revision()) {
            chain.links.push(delta);
            chain.delta_bytes += bytes;
        }
        Ok(Some(chain))
    }

    pub(crate) fn base(&self) -> Link {
        self.links[0]
    }

    pub(crate) fn deltas(&self) -> &[Link] {
        &self.links[1..]
    }

    /// Returns the last main revision that the chain covers.
    pub(crate) fn revision(&self) -> i64 {
        self.links[self.links.len() - 1].last
    }
}
