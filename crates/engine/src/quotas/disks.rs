//! The disks of the other members. All store what one accepts, so data must stop growing while a
//! majority can still delete and compact.

/// What the other voters that are connected have last reported.
#[derive(Debug, Clone, Default)]
pub struct PeerDisks {
    /// All voters, also this member and those that are down.
    pub voters: usize,
    /// Those that are not known to be full.
    pub with_room: usize,
    /// What each full one has left for deletes, if it tells.
    pub full: Vec<Option<u64>>,
}

impl PeerDisks {
    /// Whether the others commit without this member.
    pub(crate) fn suffice(&self) -> bool {
        self.with_room > self.voters / 2
    }

    /// Whether each majority has a full disk.
    pub(crate) fn is_majority_full(&self, is_full: bool, votes: bool) -> bool {
        let with_room = self.with_room + usize::from(votes && !is_full);
        (is_full || !self.full.is_empty()) && with_room <= self.voters / 2
    }

    /// The space for deletes that a majority has. A member that does not tell is taken to be like this
    /// one, unless only this one is full.
    pub(crate) fn spare_of_majority(&self, own: u64, is_full: bool, votes: bool) -> u64 {
        let mut all = vec![if is_full { u64::MAX } else { own }; self.with_room];
        all.extend(self.full.iter().map(|spare| spare.unwrap_or(own)));
        all.extend(votes.then_some(own));
        all.sort_unstable();
        let largest = all.into_iter().rev().take(self.voters / 2 + 1);
        largest.min().unwrap_or(own)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_decides_what_fits() {
        for (is_full, with_room, full, expected) in [
            (false, 0, vec![], (false, 50)),
            (true, 2, vec![], (false, u64::MAX)),
            (true, 1, vec![], (true, 50)),
            (false, 1, vec![Some(7)], (false, 50)),
            (false, 0, vec![Some(7)], (true, 7)),
            (false, 0, vec![Some(7), Some(9)], (true, 9)),
        ] {
            let disks = PeerDisks {
                voters: 3,
                with_room,
                full,
            };
            let found = (
                disks.is_majority_full(is_full, true),
                disks.spare_of_majority(50, is_full, true),
            );
            assert_eq!(found, expected, "{disks:?}");
        }
    }
}
