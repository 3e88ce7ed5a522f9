//! Tests of server data directories: the log together with the files around it.

mod contradictions;
mod layouts;
mod missing_and_stray_files;
mod snapshots;
