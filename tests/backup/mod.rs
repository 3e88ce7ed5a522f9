//! Tests of backups and other archives: `backup`, `verify` and `restore`.

mod application;
mod commands;
mod files_only;
mod foreign_archives;
mod in_place;
mod large_files;
mod library;
mod links;
mod live;
mod malformed_archives;
mod missing_state;
mod names_and_pipes;
mod nightly;
mod provenance;
mod replaced_contents;
mod shared_disk;
mod stored;
mod usage_errors;
mod waiting;
