//! Raft logs in RocksDB databases. `containers::rocksdb` reads any such database. `layouts` describes how
//! SOFAJRaft (and therefore Nacos), openraft's stores, d-engine and TiKV's old raftdb arrange their
//! logs in it.

mod driver;
mod entries;
mod jraft;
mod layouts;
pub(crate) mod procedures;
mod read;
mod scan;

pub(crate) use driver::RocksDbDriver;
pub(crate) use read::RocksDbStore;
