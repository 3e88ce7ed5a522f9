//! Tests of `repair`.

mod accounting;
mod advice;
mod bases;
mod boltdb;
mod converted;
mod etcd;
mod fastlog;
mod fastlog_gaps;
mod losses;
mod one_wrong_byte;
mod raft_wal;
mod real_cases;
mod redb_files;
mod redb_lost_tables;
mod single_bytes;
mod sole_voter;
mod zeroed_sectors;

/// The advice for a node that can rejoin its cluster. One test requires it, another denies it.
const MOVE_ASIDE: &str = "move the data directory aside";
