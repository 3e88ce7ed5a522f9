//! Tests that compare raftlog with the Go libraries that own the formats.

mod boltdb_and_raft_fastlog;
mod etcd;
mod generated_logs;
mod raft_wal;
