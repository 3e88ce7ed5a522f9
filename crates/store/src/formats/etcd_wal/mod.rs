//! etcd's write-ahead log, together with its snapshots and key-value store.
//!
//! The module `format` describes the layout of the files, and the module `frames` reads that
//! layout. `replay` reads all records once when a log is opened, and `tail` distinguishes damage
//! from interrupted writes. `log` holds what was read. `start` finds the snapshot after which the
//! log begins, and `member` decides whether etcd would start with this log. The result is the log
//! that a node would use if it opened the directory now.

mod auth;
mod changed;
mod copied;
mod covered;
mod db;
mod driver;
mod follow;
pub(crate) mod format;
mod frames;
mod gaps;
mod hidden;
mod log;
mod member;
mod misplaced;
mod outdated;
mod past;
mod procedures;
mod read;
mod removed;
mod renamed;
mod replay;
pub(crate) mod request;
mod rows;
mod salvage;
mod saved;
mod scan;
mod segments;
mod settings;
mod start;
mod tail;
mod two_logs;
mod usage;
pub(crate) mod v2;
mod values;
mod voters;
#[doc(hidden)]
pub mod write;

use crate::api::{Format, Holds, Profile, VoteForm};
use raftlog_model::EntryKind;

pub(crate) use auth::Grants;
pub(crate) use db::{Database, is_etcd_database, open_file as open_database};
pub(crate) use driver::EtcdWalDriver;
pub use format::Metadata;
pub(crate) use format::is_segment;
pub(crate) use hidden::LogDirectories;
#[doc(hidden)]
pub use hidden::has_segments;
pub(crate) use member::etcd_restore;
pub use member::snapshot_beyond_log;
pub(crate) use member::{REFUSALS, is_cut_segment, reads_snap_files};
pub(crate) use misplaced::misplaced_leaves;
#[doc(hidden)]
pub use past::SnapshotSigns;
pub(crate) use past::version_in;
pub use procedures::AFTER_GOING_BACK;
#[doc(hidden)]
pub use procedures::{BEFORE_UPGRADE, RESTORE_FILE, START_FROM_COPY};
pub use read::EtcdWalStore;
pub(crate) use renamed::{DERIVED_NAMES_MAX, needed_names};
pub(crate) use salvage::{EtcdWalSalvage, LoneStore, lone_store, store_in_file};
pub use saved::{EtcdctlBackup, read_etcdctl_backup};
#[doc(hidden)]
pub use saved::{SavedStore, check_etcdctl_backup};
pub use segments::segment_paths;
pub(crate) use start::{SNAP_DIR, snap_dir};
#[doc(hidden)]
pub use usage::{KeyValueFile, Measured};
pub(crate) use values::{Alarm, Change, alarms, revision_of};

/// The stable key for the member id.
pub const NODE_ID_KEY: &[u8] = b"etcd.node_id";
/// The stable key for the cluster id.
pub(crate) const CLUSTER_ID_KEY: &[u8] = b"etcd.cluster_id";

/// What etcd's log can hold.
pub(crate) static PROFILE: Profile = Profile {
    format: Format::EtcdWal,
    schema: "etcd-wal",
    holds: Holds {
        many_groups: false,
        holes: false,
        terms: true,
        appended_at: false,
        time_form_matters: false,
        extensions: false,
        notes: false,
        nil_payload: true,
        commit: true,
        vote: VoteForm::Number,
        stable_keys: false,
        snapshot_marker: true,
    },
    kinds: &[
        EntryKind::Command,
        EntryKind::Noop,
        EntryKind::ConfChange,
        EntryKind::ConfChangeV2,
        EntryKind::Unknown,
    ],
    index_min: 1,
    index_usual_min: 1,
    entry_bytes_max: format::RECORD_BYTES_MAX,
    memberships: &[EntryKind::ConfChange, EntryKind::ConfChangeV2],
};

#[cfg(test)]
mod tests;
