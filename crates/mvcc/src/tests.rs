//! Tests of the key space through its public interface.

mod checkpoints;
mod compression;
mod deletes;
mod full_disk;
mod generate;
mod hashes;
mod measure;
mod model;
mod property;
mod sizes;
mod text;
mod threads;
mod transfer;
mod usage;
