//! Compares the readers with the programs that own the formats.

mod fuzzed;
mod owning_programs;
mod rocksdb_histories;
