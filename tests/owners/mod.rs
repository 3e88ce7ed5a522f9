//! The readers against the programs that own the formats.

mod field;
mod fuzzed;
mod rocksdb_histories;
