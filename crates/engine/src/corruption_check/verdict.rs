//! Decides what the hashes of the members mean.

use std::collections::BTreeMap;

use ferrod_node::MemberId;

/// The hash of a member; `None` if it has none, or did not answer.
pub(super) type PeerHash = (MemberId, Option<u32>);

/// The result of a comparison.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum HashVerdict {
    /// All members have the same hash.
    Equal,
    /// All known hashes are equal, but some are missing. There may be only one.
    Incomplete {
        /// Members without a hash.
        missing: Vec<MemberId>,
    },
    /// A majority of all members has the same hash, and others differ.
    Minority {
        /// The hash of the majority.
        hash: u32,
        /// Members with another hash.
        diverged: Vec<MemberId>,
    },
    /// Hashes differ, and no majority has the same one.
    NoMajority {
        /// Members without a hash.
        missing: Vec<MemberId>,
    },
}

/// Compares the hashes of all members of a cluster.
pub(super) fn compare_hashes(hashes: &[PeerHash]) -> HashVerdict {
    let mut counts: BTreeMap<u32, usize> = BTreeMap::new();
    for hash in hashes.iter().filter_map(|(_, hash)| *hash) {
        *counts.entry(hash).or_default() += 1;
    }
    let members_with = |matches: &dyn Fn(Option<u32>) -> bool| -> Vec<MemberId> {
        let found = hashes.iter().filter(|(_, hash)| matches(*hash));
        found.map(|(member, _)| *member).collect()
    };
    let missing = members_with(&|hash| hash.is_none());
    if counts.len() <= 1 {
        return if missing.is_empty() {
            HashVerdict::Equal
        } else {
            HashVerdict::Incomplete { missing }
        };
    }
    let majority = counts.iter().find(|(_, count)| **count > hashes.len() / 2);
    match majority {
        Some((&right, _)) => HashVerdict::Minority {
            hash: right,
            diverged: members_with(&|hash| hash.is_some_and(|hash| hash != right)),
        },
        None => HashVerdict::NoMajority { missing },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn verdict_of(hashes: &[Option<u32>]) -> HashVerdict {
        let hashes = (1..).map(MemberId).zip(hashes.iter().copied());
        compare_hashes(&hashes.collect::<Vec<_>>())
    }

    fn members(ids: &[u64]) -> Vec<MemberId> {
        ids.iter().copied().map(MemberId).collect()
    }

    // covers: D-23
    #[test]
    fn members_that_differ_from_a_majority_are_named() {
        for (hashes, right, diverged) in [
            (&[Some(7), Some(7), Some(8)][..], 7, &[3][..]),
            (&[Some(8), Some(7), Some(7)], 7, &[1]),
            // A missing hash does not matter.
            (&[Some(7), None, Some(8), Some(7), Some(7)], 7, &[3]),
            (&[Some(1), Some(2), Some(7), Some(7), Some(7)], 7, &[1, 2]),
        ] {
            let verdict = HashVerdict::Minority {
                hash: right,
                diverged: members(diverged),
            };
            assert_eq!(verdict_of(hashes), verdict);
        }
    }

    // covers: D-23
    #[test]
    fn without_a_majority_no_member_is_named() {
        for (hashes, missing) in [
            (&[Some(1), Some(2)][..], &[][..]),
            (&[Some(1), Some(2), Some(3)], &[]),
            (&[Some(1), Some(1), Some(2), Some(2)], &[]),
            // Two of three agree, but two of five are not a majority.
            (&[Some(1), Some(1), Some(2), None, None], &[4, 5]),
            (&[Some(1), None, Some(2)], &[2]),
        ] {
            let missing = members(missing);
            assert_eq!(verdict_of(hashes), HashVerdict::NoMajority { missing });
        }
    }

    // covers: D-23, R-023
    #[test]
    fn missing_hashes_neither_agree_nor_differ() {
        assert_eq!(verdict_of(&[Some(1), Some(1), Some(1)]), HashVerdict::Equal);
        assert_eq!(verdict_of(&[Some(1)]), HashVerdict::Equal);
        let incomplete = |missing| HashVerdict::Incomplete {
            missing: members(missing),
        };
        assert_eq!(verdict_of(&[Some(1), None, Some(1)]), incomplete(&[2]));
        assert_eq!(verdict_of(&[Some(1), None, None]), incomplete(&[2, 3]));
        assert_eq!(verdict_of(&[None, None]), incomplete(&[1, 2]));
    }
}
