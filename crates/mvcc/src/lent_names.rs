//! Keeps whole names for callers that borrow them, because the index has keys only in parts.

use std::collections::HashMap;

use parking_lot::Mutex;

/// The names that a view has lent out, each once.
#[derive(Default)]
pub(crate) struct LentNames {
    names: boxcar::Vec<Vec<u8>>,
    places: Mutex<HashMap<Vec<u8>, usize>>,
}

impl LentNames {
    pub(crate) fn lend(&self, name: Vec<u8>) -> &[u8] {
        let add = |name: &Vec<u8>| self.names.push(name.clone());
        let place = *self.places.lock().entry(name).or_insert_with_key(add);
        &self.names[place]
    }
}
