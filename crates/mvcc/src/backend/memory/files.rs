//! Side files in memory.

use std::collections::BTreeMap;
use std::io;

use bytes::{Buf as _, Bytes};
use parking_lot::Mutex;

use crate::backend::{Fill, SideFiles};

#[derive(Debug, Default)]
pub(super) struct MemoryFiles(Mutex<BTreeMap<String, Bytes>>);

impl MemoryFiles {
    pub(super) fn copy(&self) -> Self {
        Self(Mutex::new(self.0.lock().clone()))
    }
}

impl SideFiles for MemoryFiles {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        let describe = |(name, bytes): (&String, &Bytes)| (name.clone(), bytes.len() as u64);
        Ok(self.0.lock().iter().map(describe).collect())
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn io::Read>> {
        let bytes = self.0.lock().get(name).cloned();
        Ok(Box::new(bytes.ok_or(io::ErrorKind::NotFound)?.reader()))
    }

    fn write(&self, name: &str, fill: &mut Fill<'_>) -> io::Result<()> {
        let mut bytes = Vec::new();
        fill(&mut bytes)?;
        self.0.lock().insert(name.to_owned(), bytes.into());
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.lock().remove(name);
        Ok(())
    }
}
