//! Whose log it is, and which of its segments.

use std::fmt;

const SUFFIX: &str = ".wal";

/// The owner of a log, which each segment contains. The log refuses segments of other owners.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity {
    /// The id of the cluster.
    pub cluster: u64,
    /// The id of the member in that cluster.
    pub member: u64,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cluster {:x} member {:x}", self.cluster, self.member)
    }
}

/// The number of a segment. They begin with 1 and are consecutive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentSeq(pub u64);

impl SegmentSeq {
    /// The first segment of a log.
    pub const FIRST: Self = Self(1);

    /// Returns the number after this one.
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Returns the name of the segment's file: 16 hexadecimal digits and `.wal`.
    pub fn file_name(self) -> String {
        format!("{:016x}{SUFFIX}", self.0)
    }

    /// Returns the number in a file name, or `None` for the names of other files.
    pub(crate) fn of_file_name(name: &str) -> Option<Self> {
        let digits = name.strip_suffix(SUFFIX)?;
        let seq = Self(u64::from_str_radix(digits, 16).ok()?);
        // Accepts only names exactly as `file_name` writes them, and only numbers for which `next`
        // cannot overflow.
        (seq.file_name() == name && seq.0 != 0 && seq.0 < u64::MAX).then_some(seq)
    }
}

impl fmt::Display for SegmentSeq {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file_name())
    }
}
