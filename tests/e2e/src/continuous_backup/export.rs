//! Reads a snapshot file, bucket by bucket.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use ferrod_bolt::Database;
use ferrod_proto::mvccpb::KeyValue;
use ferrod_snapshot::BackupVerifier;
use prost::Message;

use crate::model::History;

/// A snapshot whose checksum and structure are right.
pub(super) struct Export(Database);

impl Export {
    pub(super) fn new(file: Vec<u8>) -> Result<Export> {
        let mut verifier = BackupVerifier::new();
        verifier.feed(&file);
        verifier.finish()?;
        let database = Database::from_bytes(file.into())?;
        let findings = database.check()?;
        ensure!(findings.is_empty(), "{findings:?}");
        Ok(Export(database))
    }

    pub(super) fn rows(&self, bucket: &str) -> Result<BTreeMap<Bytes, Bytes>> {
        let found = self.0.bucket(bucket.as_bytes())?;
        let found = found.with_context(|| format!("there is no bucket {bucket}"))?;
        found.entries().map(|row| Ok(row?)).collect()
    }

    /// The values of a bucket, in the order of their keys.
    pub(super) fn messages<M: Message + Default>(&self, bucket: &str) -> Result<Vec<M>> {
        let values = self.rows(bucket)?.into_values();
        values.map(|value| Ok(M::decode(value)?)).collect()
    }

    /// The number with which the value of a row begins, if there is such a row.
    pub(super) fn number(&self, bucket: &str, key: &str) -> Result<Option<i64>> {
        let value = self.rows(bucket)?.remove(key.as_bytes());
        value.map(|value| number_at(&value, 0)).transpose()
    }

    pub(super) fn history(&self) -> Result<History> {
        let mut history = History::new();
        for (key, value) in self.rows("key")? {
            let row = KeyValue::decode(value)?;
            let is_marked = key.get(17) == Some(&b't');
            ensure!(is_marked == (row.version == 0), "{key:?} has {row:?}");
            history.insert((number_at(&key, 0)?, number_at(&key, 9)?), row);
        }
        Ok(history)
    }
}

fn number_at(bytes: &[u8], offset: usize) -> Result<i64> {
    let number = bytes.get(offset..).and_then(<[u8]>::first_chunk);
    Ok(i64::from_be_bytes(*number.context("a number is cut off")?))
}
