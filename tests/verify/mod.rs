//! Tests of `verify` on data directories and archives: whether the server starts, and what to do if not.

mod archives;
mod before_start;
mod changed_entries;
mod deleted_files;
mod directory_names;
mod dkron;
mod hashicorp;
mod least_loss;
mod messages;
mod other_files;
mod other_servers;
mod owners;
mod real_servers;
mod repacked_snapshots;
mod root_keys;
mod secured_servers;
mod side_by_side;
mod split_state;
mod stale_pages;
mod two_files;
mod unreadable_formats;
mod vault;
mod verdict_first;
