//! Integration tests for the `raftlog` program and the public library. They form a single test
//! binary, so that shared code is compiled only once.

#![allow(clippy::disallowed_methods)]

mod apply;
mod backup;
mod boltdb;
mod cli;
mod compare;
mod d_engine;
mod damage;
mod data_dir;
mod dgraph;
mod docs;
mod dqlite;
mod drill_runner;
mod dual;
mod dump;
mod embedding;
mod engine;
mod etcd;
mod fastlog;
mod go_libraries;
mod inspect;
mod jobs;
mod keys;
mod locks;
mod maintenance;
mod memory;
mod migrate;
mod operations;
mod ownership;
mod privacy;
mod raft_engine;
mod raft_fastlog;
mod raft_wal;
mod readers;
mod record_store;
mod recover;
mod redb_layouts;
mod redb_logs;
mod released;
mod repair;
mod rewind;
mod rocksdb;
mod runbook;
mod silent_losses;
mod support;
mod swarm;
mod syncs;
mod tidy;
mod verify;
mod vfs_locks;
