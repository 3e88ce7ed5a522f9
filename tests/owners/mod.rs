//! The readers against the programs that own the formats.

mod field;
mod rocksdb_histories;
