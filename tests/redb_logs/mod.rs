//! Tests of Raft logs in redb files.

mod damaged_detection;
mod detection;
mod directory;
mod dumps;
mod fixtures;
mod flags;
mod holes;
mod many_tables;
mod records;
mod round_trip;
mod schemas;
mod state_tables;
