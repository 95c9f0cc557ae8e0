//! All leases and the keys attached to them: the replicated state.
//!
//! A lease has an ordered set of its keys, because a revocation deletes them in that order. A caller
//! that knows the lease of each key needs nothing else. For others there is a map from keys to
//! leases, which takes several times as much memory, and so is only built by the first call that
//! needs it. Nothing here depends on time, on the order of a hash map or on a setting. So applying the
//! same entries always gives the same state and the same results.

#[cfg(test)]
mod tests;

use crate::key_set::KeySet;
use crate::{Error, LeaseId, SortedKeys, Ttl};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::OnceLock;

/// A lease, as all members know it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lease {
    ttl: Ttl,
    checkpoint: Option<Ttl>,
    keys: KeySet,
    /// The same keys, for the calls that lend them out.
    whole_keys: Derived<BTreeSet<Bytes>>,
}

/// A copy of other state in another form. Once it is built, each change is made in both.
#[derive(Debug, Clone, Default)]
struct Derived<T>(OnceLock<T>);

impl<T> PartialEq for Derived<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Derived<T> {}

impl Lease {
    /// Returns the time to live with which the lease was granted.
    pub fn ttl(&self) -> Ttl {
        self.ttl
    }

    /// Returns the remaining time in the last checkpoint; `None` means the whole time to live.
    pub fn checkpoint(&self) -> Option<Ttl> {
        self.checkpoint
    }

    /// Returns the number of attached keys.
    pub fn key_count(&self) -> usize {
        self.keys.len()
    }

    /// Returns copies of the attached keys that are not below `low`, in ascending order.
    pub fn keys_from(&self, low: &[u8]) -> impl Iterator<Item = Bytes> {
        self.keys.iter_from(low).map(Bytes::from)
    }

    /// Returns the attached keys in ascending order. From then on they take more memory, which
    /// [`Lease::keys_from`] avoids.
    pub fn keys(&self) -> impl ExactSizeIterator<Item = &Bytes> + DoubleEndedIterator {
        self.whole_keys().iter()
    }

    /// Returns the first attached key that is not below `low`, at the cost of [`Lease::keys`].
    pub fn first_key_from(&self, low: &[u8]) -> Option<&Bytes> {
        let from = (Bound::Included(low), Bound::Unbounded);
        self.whole_keys().range::<[u8], _>(from).next()
    }

    fn whole_keys(&self) -> &BTreeSet<Bytes> {
        let build = || self.keys_from(b"").collect();
        self.whole_keys.0.get_or_init(build)
    }
}

/// A lease as it is stored. It does not contain the keys, because the row of each key contains its
/// lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Grant {
    /// The id of the lease.
    pub id: LeaseId,
    /// The time to live with which the lease was granted.
    pub ttl: Ttl,
    /// The remaining time when the leader last recorded it; `None` means the whole time to live.
    pub checkpoint: Option<Ttl>,
}

/// All leases and their keys.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Leases {
    leases: BTreeMap<LeaseId, Lease>,
    /// Invariant: `by_key[key] == id` exactly if `leases[id].keys` holds `key`. Never iterated.
    by_key: Derived<HashMap<Bytes, LeaseId>>,
}

impl Leases {
    /// Creates an empty set of leases.
    pub fn new() -> Leases {
        Leases::default()
    }

    /// Adds a lease without keys.
    ///
    /// # Errors
    /// [`Error::Exists`] if the id is in use.
    pub fn grant(&mut self, id: LeaseId, ttl: Ttl) -> Result<(), Error> {
        self.restore(Grant {
            id,
            ttl,
            checkpoint: None,
        })
    }

    /// Adds a lease that was read from the store. Call [`Leases::attach`] for its keys afterwards.
    ///
    /// # Errors
    /// [`Error::Exists`] if the id is in use.
    pub fn restore(&mut self, grant: Grant) -> Result<(), Error> {
        self.restore_with_keys(grant, SortedKeys::default())
    }

    /// Adds a lease that was read from the store, with keys that no other lease has.
    ///
    /// # Errors
    /// [`Error::Exists`] if the id is in use.
    pub fn restore_with_keys(&mut self, grant: Grant, keys: SortedKeys) -> Result<(), Error> {
        if self.leases.contains_key(&grant.id) {
            return Err(Error::Exists(grant.id));
        }
        let Grant {
            id,
            ttl,
            checkpoint,
        } = grant;
        let lease = Lease {
            ttl,
            checkpoint,
            keys: keys.finish(),
            whole_keys: Derived::default(),
        };
        if let Some(by_key) = self.by_key.0.get_mut() {
            by_key.extend(lease.keys_from(b"").map(|key| (key, id)));
        }
        self.leases.insert(id, lease);
        Ok(())
    }

    /// Removes a lease, and returns the keys that were attached to it, in ascending order. The
    /// caller must delete them in this order and in one revision.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such lease.
    pub fn revoke(&mut self, id: LeaseId) -> Result<Vec<Bytes>, Error> {
        Ok(self.remove(id)?.keys_from(b"").collect())
    }

    /// As [`Leases::revoke`], for a caller that holds a lock, and lists the keys without it.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such lease.
    pub fn remove(&mut self, id: LeaseId) -> Result<Lease, Error> {
        let lease = self.leases.remove(&id).ok_or(Error::NotFound(id))?;
        if self.by_key.0.get().is_some() {
            lease.keys_from(b"").for_each(|key| self.unmap(&key));
        }
        Ok(lease)
    }

    /// Attaches a key that has no other lease to the lease `id`.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such lease.
    pub fn add_key(&mut self, key: &[u8], id: LeaseId) -> Result<(), Error> {
        let lease = self.leases.get_mut(&id).ok_or(Error::NotFound(id))?;
        lease.keys.insert(key);
        if let Some(whole_keys) = lease.whole_keys.0.get_mut() {
            whole_keys.insert(Bytes::copy_from_slice(key));
        }
        if let Some(by_key) = self.by_key.0.get_mut() {
            by_key.insert(Bytes::copy_from_slice(key), id);
        }
        Ok(())
    }

    /// Detaches a key from the lease `id`, and returns whether it was attached to that.
    pub fn remove_key(&mut self, key: &[u8], id: LeaseId) -> bool {
        let Some(lease) = self.leases.get_mut(&id) else {
            return false;
        };
        if let Some(whole_keys) = lease.whole_keys.0.get_mut() {
            whole_keys.remove(key);
        }
        let was_attached = lease.keys.remove(key);
        if was_attached {
            self.unmap(key);
        }
        was_attached
    }

    /// Attaches `key` to the lease `id`, and detaches it from its previous one, at the cost of
    /// [`Leases::lease_of`].
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such lease. The key then stays attached to its previous
    /// one.
    pub fn attach(&mut self, key: Bytes, id: LeaseId) -> Result<(), Error> {
        if !self.leases.contains_key(&id) {
            return Err(Error::NotFound(id));
        }
        self.detach(&key);
        self.add_key(&key, id)
    }

    /// Detaches `key` from its lease and returns the lease, if it has one, at the cost of
    /// [`Leases::lease_of`].
    pub fn detach(&mut self, key: &[u8]) -> Option<LeaseId> {
        let id = self.lease_of(key)?;
        assert!(
            self.remove_key(key, id),
            "a key is among the keys of its lease"
        );
        Some(id)
    }

    /// Stores a checkpoint, the remaining time of a lease; `None` means the whole time to live
    /// again.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such lease.
    pub fn checkpoint(&mut self, id: LeaseId, remaining: Option<Ttl>) -> Result<(), Error> {
        let lease = self.leases.get_mut(&id).ok_or(Error::NotFound(id))?;
        lease.checkpoint = remaining;
        Ok(())
    }

    /// Returns the lease with this id.
    pub fn get(&self, id: LeaseId) -> Option<&Lease> {
        self.leases.get(&id)
    }

    /// Returns the lease that `key` is attached to. The first call builds a map of all keys, which
    /// is kept from then on.
    pub fn lease_of(&self, key: &[u8]) -> Option<LeaseId> {
        let by_key = self.by_key.0.get_or_init(|| {
            let leases = self.iter();
            let keys =
                leases.flat_map(|(id, lease)| lease.keys_from(b"").map(move |key| (key, id)));
            keys.collect()
        });
        by_key.get(key).copied()
    }

    /// Returns the number of leases.
    pub fn len(&self) -> usize {
        self.leases.len()
    }

    /// Returns whether there are no leases.
    pub fn is_empty(&self) -> bool {
        self.leases.is_empty()
    }

    /// Returns all leases in ascending order of their ids, beginning with negative ones.
    pub fn iter(&self) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.leases.iter().map(|(id, lease)| (*id, lease))
    }

    /// Returns all leases whose id is above `after`, in ascending order; `None` starts with the
    /// first. Take a bounded number of them, and continue after the last one, so that a million
    /// leases do not hold up the apply loop.
    pub fn grants_after(&self, after: Option<LeaseId>) -> impl Iterator<Item = Grant> {
        let low = after.map_or(Bound::Unbounded, Bound::Excluded);
        self.leases
            .range((low, Bound::Unbounded))
            .map(|(id, lease)| Grant {
                id: *id,
                ttl: lease.ttl,
                checkpoint: lease.checkpoint,
            })
    }

    /// Removes a key from the map. A hash map does not free memory by itself, so after many
    /// sessions it would keep this memory forever.
    fn unmap(&mut self, key: &[u8]) {
        let Some(by_key) = self.by_key.0.get_mut() else {
            return;
        };
        by_key.remove(key);
        if by_key.capacity() > 1024 + 8 * by_key.len() {
            by_key.shrink_to(2 * by_key.len());
        }
    }
}
