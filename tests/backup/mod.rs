//! Tests of backups and other archives: `backup`, `verify` and `restore`.

mod commands;
mod foreign_archives;
mod in_place;
mod library;
mod malformed_archives;
