//! Raft logs in RocksDB databases. `database` reads any such database. `layouts` describes how
//! SOFAJRaft (and therefore Nacos), openraft's stores, d-engine and TiKV's old raftdb arrange their
//! logs in it.

pub(crate) mod database;
mod driver;
mod entries;
mod layouts;
mod scan;
mod source;

pub(crate) use driver::RocksDbDriver;
pub use source::RocksDbStore;
