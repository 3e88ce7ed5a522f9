//! Tests of etcd's write-ahead log and data directory.

mod edges;
mod fixtures;
mod members;
mod output;
