//! Tests of server data directories: the log together with the files around it.

mod contradictions;
mod foreign_names;
mod layouts;
mod missing_and_stray_files;
mod roles;
mod snapshots;

/// The error of hashicorp/raft if all snapshots are damaged. One test requires it, another denies it.
const NO_SNAPSHOT_LOADS: &str = "failed to load any existing snapshots";
