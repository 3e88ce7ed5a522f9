//! Reads and writes hashicorp/raft-wal directories, which Consul, Nomad and Vault use. A
//! directory holds the segments (the files with the entries) and `wal-meta.db`, a BoltDB file that
//! lists them.
//!
//! A segment consists of batches, and every batch ends with a commit frame that holds a checksum.
//! raft-wal verifies only a segment's last checksum, while raftlog verifies all of them. The last
//! segment, which is still being written, is called the tail. From the tail, raftlog shows the
//! batches that raft-wal would keep at startup, plus any intact batches after damage (see `tail`).
//!
//! `format` describes the segment layout, and `frames` parses it. `survey` summarises a whole
//! segment, and `entries` reads entries by index.

mod driver;
mod entries;
mod follow;
mod format;
mod frames;
pub(crate) mod list_checks;
pub(crate) mod losses;
mod meta;
mod read;
mod salvage;
mod scan;
mod segment;
mod survey;
mod tail;
mod unlisted;
mod write;

use crate::api::{Format, HASHICORP_MEMBERSHIPS, Holds, Profile, VoteForm};
use crate::codec::{HASHICORP_KINDS, INDEX_USUAL_MIN, WAL_OVERHEAD_BYTES};
use raftlog_model::ByteOrder;

pub(crate) use driver::RaftWalDriver;
pub(crate) use format::SegmentName;
pub(crate) use read::RaftWalStore;
pub(crate) use salvage::RaftWalSalvage;
pub(crate) use write::RaftWalSink;

/// The file that holds the segment list.
pub(crate) const META_FILE: &str = "wal-meta.db";

/// Byte order of the integers that are stored as the values of stable keys, such as the current
/// term.
const ORDER: ByteOrder = ByteOrder::Little;

/// What a raft-wal directory can hold.
pub(crate) static PROFILE: Profile = Profile {
    format: Format::RaftWal,
    schema: "raft-wal",
    holds: Holds {
        many_groups: false,
        holes: false,
        terms: true,
        appended_at: true,
        time_form_matters: false,
        extensions: true,
        notes: false,
        nil_payload: false,
        commit: false,
        vote: VoteForm::Bytes,
        stable_keys: true,
        snapshot_marker: false,
    },
    kinds: &HASHICORP_KINDS,
    // raft-wal uses index 0 for "no entry".
    index_min: 1,
    index_usual_min: INDEX_USUAL_MIN,
    // raft-wal's size limit includes the index, the term and other fields that are encoded
    // with each payload.
    entry_bytes_max: format::PAYLOAD_BYTES_MAX - WAL_OVERHEAD_BYTES,
    memberships: &HASHICORP_MEMBERSHIPS,
};

#[cfg(test)]
mod tests;
