//! How a source is opened, and how a target is written.

use std::time::Duration;

use crate::api::{Format, Names, RedbFormat, RedbSchema};
use raftlog_model::Durability;

/// How a source is opened.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenOptions {
    /// The format that the operator named. If it is `None`, raftlog detects the format.
    pub format: Option<Format>,
    /// How long to wait for a lock that another process holds.
    pub lock_timeout: Duration,
    /// Whether to ignore everything next to the store, such as snapshots and other logs.
    pub alone: bool,
    /// Whether to read while a server is writing, without checking or taking any lock. This only
    /// works for append-only formats.
    pub live: bool,
    /// How to read a raft-fastlog file: with or without the deleted entries that reappear when
    /// tidwall/raft-fastlog itself loads the file.
    pub reading: Reading,
    /// The operator's options that locate the log in a redb file. raftlog detects whatever is not
    /// given.
    pub redb: RedbSchema,
    /// Whether a row of an application's own type must be read whole, because it goes to FastLog.
    #[doc(hidden)]
    pub whole_rows: bool,
}

/// Format-specific options for writing a target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SinkOptions {
    /// redb: file format. The default is the newer one.
    pub redb_format: Option<RedbFormat>,
    /// redb: name of the schema.
    pub redb_schema: Option<String>,
    /// redb: file name pattern, if each group gets its own file.
    pub redb_files: Option<Names>,
    /// redb: the log's tables. Needed to read the target back if raftlog cannot detect them.
    pub redb: RedbSchema,
    /// fastlog: default durability of the target.
    pub durability: Option<Durability>,
    /// boltdb: page size in bytes. The default is 4096.
    pub page_bytes: Option<u64>,
    /// raft-wal: segment size in bytes. The default is 64 MiB.
    pub segment_bytes: Option<u64>,
}

/// Whether a raft-fastlog file is read with its ghosts. Other formats have no ghosts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum Reading {
    /// The log as the writer held it in memory: deleted entries stay deleted.
    #[default]
    Meant,
    /// The log as the loader reads it after a restart, including ghosts.
    Loader,
}

impl Reading {
    /// Both readings.
    pub const ALL: [Reading; 2] = [Reading::Meant, Reading::Loader];

    /// The name used on the command line and in all output.
    pub fn as_str(self) -> &'static str {
        match self {
            Reading::Meant => "meant",
            Reading::Loader => "loader",
        }
    }
}
