//! Databases and files in which several formats keep their data. They know nothing of Raft logs.

pub(crate) mod bolt;
pub(crate) mod btree;
pub(crate) mod etcd_snap;
pub(crate) mod rocksdb;
pub(crate) mod tikv_encryption;
