//! The BoltDB file of hashicorp/raft-boltdb, versions 1 and 2. Both use the same format.
//!
//! The bucket `logs` contains the entries: each key is an eight-byte big-endian index, and each
//! value is a raft.Log in msgpack. The bucket `conf` contains the stable keys: term, vote, and
//! whatever else a program stores with its log. Other buckets do not belong to the log; raftlog
//! only counts their contents.

mod driver;
mod entries;
mod read;
mod salvage;
mod scan;
mod write;

use crate::api::{Format, HASHICORP_MEMBERSHIPS, Holds, Profile, VoteForm};
use crate::codec::{HASHICORP_KINDS, INDEX_USUAL_MIN};
use crate::containers::bolt::Bucket;

pub(crate) use driver::{BoltDbDriver, has_buckets};
pub(crate) use entries::has_command_from;
pub(crate) use read::{BoltDbStore, read_stable};
pub(crate) use salvage::BoltDbSalvage;
pub(crate) use salvage::correct::has_only_long_value;
pub(crate) use write::BoltDbSink;

/// The bucket that holds the entries.
const LOGS: &[u8] = b"logs";
/// The bucket that holds the stable keys.
const CONF: &[u8] = b"conf";

/// What a fault says has changed, if the server would make a new and empty [`CONF`].
pub(crate) const NAME_OF_CONF: &str = "name of the bucket with term and vote";

/// Whether the bucket's name matches `name` in all but at most one byte.
fn has_similar_name(bucket: &Bucket, name: &[u8]) -> bool {
    let differing =
        bucket.name.iter().zip(name).filter(|(found, expected)| found != expected).count();
    bucket.name.len() == name.len() && differing <= 1
}

/// Whether a list has the bucket `name`, or one with a [similar name](has_similar_name).
fn has_similar_bucket(list: &[Bucket], name: &[u8]) -> bool {
    list.iter().any(|bucket| has_similar_name(bucket, name))
}

/// What a raft-boltdb file can hold.
pub(crate) static PROFILE: Profile = Profile {
    format: Format::BoltDb,
    schema: "raft-boltdb",
    holds: Holds {
        many_groups: false,
        holes: true,
        terms: true,
        appended_at: true,
        time_form_matters: true,
        extensions: true,
        notes: false,
        nil_payload: true,
        commit: false,
        vote: VoteForm::Bytes,
        stable_keys: true,
        snapshot_marker: false,
    },
    kinds: &HASHICORP_KINDS,
    index_min: 0,
    index_usual_min: INDEX_USUAL_MIN,
    // The largest value that BoltDB accepts.
    entry_bytes_max: (1 << 31) - 2,
    memberships: &HASHICORP_MEMBERSHIPS,
};
