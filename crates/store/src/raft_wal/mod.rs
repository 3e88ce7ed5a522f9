//! Reads and writes directories of hashicorp/raft-wal, which Consul, Nomad and Vault use. A
//! directory holds the segments (the files with the entries) and `wal-meta.db`, a BoltDB file that
//! lists them.
//!
//! `format` describes the bytes of a segment, and `frames` reads them. A segment consists of
//! batches. Every batch ends with a commit, which contains a checksum. raft-wal verifies only the
//! last checksum of a segment, and raftlog verifies all. The last segment, to which raft-wal still
//! writes, is called the tail. raftlog shows the batches of the tail that raft-wal would keep when
//! it starts (module `tail`), and also undamaged batches after damage. `survey` reads a segment
//! completely, and `entries` reads entries by index.

mod driver;
mod entries;
mod follow;
mod format;
mod frames;
mod meta;
mod salvage;
mod scan;
mod segment;
mod sink;
mod source;
mod survey;
mod tail;
mod unlisted;

use crate::codec::{HASHICORP_KINDS, INDEX_USUAL_MIN, WAL_OVERHEAD_BYTES};
use crate::{Format, HASHICORP_MEMBERSHIPS, Holds, Profile, VoteForm};
use raftlog_model::ByteOrder;

pub(crate) use driver::RaftWalDriver;
pub use salvage::RaftWalSalvage;
pub use sink::RaftWalSink;
pub use source::RaftWalStore;

/// The file with the list of segments.
pub const META_FILE: &str = "wal-meta.db";

/// Byte order of the integers under stable keys, such as the current term.
const ORDER: ByteOrder = ByteOrder::Little;

/// What a directory of raft-wal can hold.
pub static PROFILE: Profile = Profile {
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
    // The size limit of raft-wal includes the index, the term and other fields that are encoded
    // with each payload.
    entry_bytes_max: format::PAYLOAD_BYTES_MAX - WAL_OVERHEAD_BYTES,
    memberships: &HASHICORP_MEMBERSHIPS,
};

#[cfg(test)]
mod tests;
