//! Copies the rows that are left of a damaged store.

use std::path::Path;

use super::super::{Backend as _, Bucket, Op, WriteBatch};
use super::directory::{GenerationDirectory, at};
use super::{Lmdb, pages};
use crate::Error;

const COMMIT_BYTES: usize = 32 << 20;

impl Lmdb {
    /// Fills this empty store with the intact rows of the one in `damaged`, which is only read. Returns
    /// the number of lost rows for each bucket that has any.
    ///
    /// # Errors
    /// If not even the buckets can be found, or this store cannot be written.
    #[doc(hidden)]
    pub fn copy_intact_rows(&self, damaged: &Path) -> Result<Vec<(Bucket, u64)>, Error> {
        let found = GenerationDirectory::find(damaged)?;
        let (directory, number) =
            found.ok_or_else(|| at("find generation", damaged)("there is none"))?;
        self.allow_packed();
        self.allow_compressed()?;
        let (mut ops, mut bytes) = (Vec::new(), 0);
        let lost = pages::visit_intact(&directory.data_file(number), |bucket, key, value| {
            bytes += key.len() + value.len();
            ops.push(Op::Put {
                bucket,
                key: key.to_vec(),
                value: value.to_vec().into(),
            });
            if bytes >= COMMIT_BYTES {
                bytes = 0;
                self.commit(&WriteBatch {
                    ops: std::mem::take(&mut ops),
                })?;
            }
            Ok(())
        })?;
        self.commit(&WriteBatch { ops })?;
        Ok(lost)
    }
}
