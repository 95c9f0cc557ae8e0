//! Values that only some keys of a leaf have.

/// Values by the place of their key.
#[derive(Debug, Clone)]
pub(crate) struct Sparse<T> {
    /// Sorted by place.
    list: Vec<(u8, T)>,
}

impl<T> Default for Sparse<T> {
    fn default() -> Self {
        Self { list: Vec::new() }
    }
}

impl<T: Clone> Sparse<T> {
    pub(crate) fn get(&self, place: usize) -> Option<&T> {
        Some(&self.list[self.search(place).ok()?].1)
    }

    /// Returns the value of a key, which gets the default if it has none.
    pub(crate) fn entry(&mut self, place: usize) -> &mut T
    where
        T: Default,
    {
        let at = self.search(place).unwrap_or_else(|at| {
            super::reserve(&mut self.list, 1, 4);
            self.list.insert(at, (narrow(place), T::default()));
            at
        });
        &mut self.list[at].1
    }

    pub(crate) fn unset(&mut self, place: usize) {
        if let Ok(at) = self.search(place) {
            self.list.remove(at);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (usize, &T)> {
        self.list
            .iter()
            .map(|(at, value)| (usize::from(*at), value))
    }

    /// Moves the following keys by one place, to make room for a new key.
    pub(crate) fn insert_key(&mut self, place: usize) {
        let start = self.start(place);
        self.list[start..].iter_mut().for_each(|(at, _)| *at += 1);
    }

    /// Removes a key, and moves the following ones back.
    pub(crate) fn remove_key(&mut self, place: usize) {
        self.unset(place);
        let start = self.start(place);
        self.list[start..].iter_mut().for_each(|(at, _)| *at -= 1);
    }

    /// Removes the values of the keys from a place on, and returns them.
    pub(crate) fn split_off(&mut self, place: usize) -> Self {
        let mut list = self.list.split_off(self.start(place));
        list.iter_mut().for_each(|(at, _)| *at -= narrow(place));
        self.shrink();
        Self { list }
    }

    /// Returns these values and those of the right neighbour. `len` is the number of keys in the
    /// left leaf.
    pub(crate) fn joined(&self, len: usize, right: &Self) -> Self {
        let moved = right.list.iter().cloned();
        let moved = moved.map(|(at, value)| (at + narrow(len), value));
        Self {
            list: self.list.iter().cloned().chain(moved).collect(),
        }
    }

    /// Makes room for this many values in all.
    pub(crate) fn make_room(&mut self, len: usize) {
        self.list.reserve_exact(len.saturating_sub(self.list.len()));
    }

    pub(crate) fn shrink(&mut self) {
        self.list.shrink_to_fit();
    }

    pub(crate) fn memory(&self) -> usize {
        self.list.capacity() * size_of::<(u8, T)>()
    }

    fn search(&self, place: usize) -> Result<usize, usize> {
        self.list
            .binary_search_by_key(&narrow(place), |(at, _)| *at)
    }

    fn start(&self, place: usize) -> usize {
        self.search(place).unwrap_or_else(|at| at)
    }
}

fn narrow(place: usize) -> u8 {
    u8::try_from(place).expect("a leaf has far fewer than 256 keys")
}
