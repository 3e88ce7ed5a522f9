//! An application with its own Raft on `RecordStore`: from `raftlog migrate --own-records` to
//! `raftlog rollback`.

mod cluster;
mod conversion;
mod maintenance;
mod node;
mod operator;
mod oracle;
mod state_machines;
mod stores;
mod tables;
