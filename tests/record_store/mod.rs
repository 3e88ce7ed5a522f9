//! An application with its own Raft on `RecordStore`: from `raftlog migrate --own-records` to
//! `raftlog rollback`.

mod cluster;
mod commands;
mod oracle;
mod stores;
mod tables;
