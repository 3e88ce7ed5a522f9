//! Databases and files in which several formats keep their data. They know nothing of Raft logs.

pub(crate) mod bolt;
pub(crate) mod etcd_snap;
pub(crate) mod rocksdb;
pub(crate) mod tikv_encryption;

pub(crate) use raftlog_store_core::containers::btree;
