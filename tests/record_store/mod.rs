//! An application with its own Raft on `RecordStore`: from `raftlog migrate --own-records` to
//! `raftlog rollback`.

mod cluster;
mod operator;
mod oracle;
mod stores;
mod tables;
