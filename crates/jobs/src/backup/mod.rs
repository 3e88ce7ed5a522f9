//! Backs up a store or a whole data directory, restores it, and verifies archives.
//!
//! A [`Request`] writes a `.tar.gz`, `.tar.zst` or `.tar`. Its first member, `MANIFEST.json`, lists
//! every file with its digests. [`restore()`] verifies the whole archive before it writes the first
//! byte. The job [`verify`](crate::verify) checks an archive without unpacking it. All three work on
//! streams and need a few MiB of memory, plus a small record per file.
//!
//! ```
//! use std::sync::Arc;
//!
//! use raftlog_jobs::backup::{self, BackupOptions, Compression, Destination, Request, RestoreOptions, Source};
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::store::OpenOptions;
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let packed = std::fs::File::open("../../fixtures/boltdb/dkron-single.tar.gz")?;
//! # tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(&temp)?;
//! # let dir = temp.path();
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let (node, archive) = (dir.join("dkron-single"), dir.join("node.tar.gz"));
//! let request = Request::new(BackupOptions {
//!     open: OpenOptions::default(),
//!     compression: Compression::default(),
//!     created_unix_s: std::time::UNIX_EPOCH.elapsed()?.as_secs(),
//!     replace_partial: false,
//! });
//! let packed = request.run(&fs, &OsClock, &node, Destination::File(archive.clone()), &mut Unobserved)?;
//! assert_eq!(packed.verdict.sound, Some(true));
//!
//! let (target, options) = (dir.join("restored"), RestoreOptions::default());
//! let restored = backup::restore(&fs, Source::File(archive), &target, options, &mut Unobserved)?;
//! assert_eq!(restored.result.bytes, packed.result.bytes);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#![deny(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::cast_possible_truncation,
    clippy::host_endian_bytes
)]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::expect_used,
        clippy::indexing_slicing,
        clippy::cast_possible_truncation
    )
)]

mod as_directory;
mod check;
mod codec;
mod content;
mod copy_record;
mod dated_name;
mod digests;
mod draft;
mod ending;
mod error;
mod etcd;
mod extract;
mod file_list;
mod files_only;
mod foreign;
mod grants;
#[doc(hidden)]
pub mod in_place;
mod links;
#[doc(hidden)]
pub mod manifest;
mod missing_state;
mod mounted;
mod names;
mod new_manifest;
mod own_paths;
mod pack;
mod part;
mod plain_copy;
mod precopies;
mod prepare;
pub(crate) mod procedures;
mod progress;
mod provenance;
mod read;
mod read_back;
mod restore;
mod saved;
mod scope;
mod selection;
mod source;
mod special_files;
mod spool;
mod state;
pub(crate) mod uncovered;
mod unpacked_backup;
mod verdict;
mod wrapped;
mod write;

use std::fmt;
use std::io::{Read, Write};
use std::ops::ControlFlow;
use std::path::PathBuf;

use raftlog_model::Findings;
use raftlog_model::event::Observer;
use raftlog_store::{OpenOptions, OpenStore, Recognised};
use raftlog_vfs::Owner;
use schemars::JsonSchema;
use serde::Serialize;

use crate::change::{Grant, RecordedAttributes};
use error::{findings_of, io_error};

#[doc(hidden)]
pub use as_directory::{UNPACKED_BYTES_MAX, unpacked};
pub(crate) use check::verify_stream;
#[doc(hidden)]
pub use check::{begins_as_backup, verify};
#[doc(hidden)]
pub use dated_name::DatedName;
#[doc(hidden)]
pub use ending::is_named_as_tar;
pub use error::{Error, Stop};
#[doc(hidden)]
pub use files_only::{has_files, has_no_readable_log};
pub use foreign::Foreign;
#[doc(hidden)]
pub use foreign::is_zip;
#[doc(hidden)]
pub use grants::rehearse_withdrawal;
#[doc(hidden)]
pub use manifest::Origin;
pub use manifest::{
    DirectoryLine, FileLine, GroupNote, HardStateNote, LayoutNote, Manifest, NotPacked,
    SnapshotLine, Tool, Verdict, VerdictFinding, VerdictPlace, VoteNote,
};
pub(crate) use mounted::Mounted;
pub(crate) use mounted::mount_innermost;
#[doc(hidden)]
pub use mounted::{mount, mount_log};
pub use pack::Request;
#[doc(hidden)]
pub use part::Part;
#[doc(hidden)]
pub use plain_copy::{precopy, refuse_existing_copy};
pub use provenance::{MemberSearch, Provenance};
pub use restore::restore;
#[doc(hidden)]
pub use restore::restore_for_change;
pub use scope::Scope;
pub(crate) use scope::is_application_data;
pub use selection::{Exclusion, Selection};
pub(crate) use spool::{Spooled, spool};
#[doc(hidden)]
pub use state::{is_needed_by_server, state_beside};
pub(crate) use unpacked_backup::check_unpacked;
pub(crate) use verdict::verdict_on;
pub(crate) use wrapped::Innermost;

/// The compression level: 0 (fastest) to 9.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Compression(u8);

impl Compression {
    /// `None` for a level above 9.
    pub fn new(level: u8) -> Option<Compression> {
        if level > 9 {
            return None;
        }
        Some(Compression(level))
    }

    /// The level as a number.
    pub fn level(self) -> u8 {
        self.0
    }
}

impl Default for Compression {
    fn default() -> Self {
        Compression(6)
    }
}

/// Where an archive goes.
pub enum Destination<'w> {
    /// A file that does not exist yet. It is written under a temporary name, read back, compared
    /// and renamed. A name that ends with `.zst` selects zstd, one with `.tar` no compression, and
    /// any other gzip.
    File(PathBuf),
    /// A stream (`-`). It cannot be read back, so its receiver should compare the digest. A closed
    /// pipe is an error, because the receiver did not get the whole backup.
    Stream(&'w mut dyn Write),
}

impl fmt::Debug for Destination<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Destination::File(path) => f.debug_tuple("File").field(path).finish(),
            Destination::Stream(_) => f.debug_tuple("Stream").finish_non_exhaustive(),
        }
    }
}

/// Where an archive comes from.
pub enum Source {
    /// A file.
    File(PathBuf),
    /// A stream (`-`). It is first written to a temporary file and verified there.
    Stream(Box<dyn Read + Send>),
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::File(path) => f.debug_tuple("File").field(path).finish(),
            Source::Stream(_) => f.debug_tuple("Stream").finish_non_exhaustive(),
        }
    }
}

/// Backup options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BackupOptions {
    /// How the store is recognised and opened, and how long to wait for a lock.
    pub open: OpenOptions,
    /// The compression level.
    pub compression: Compression,
    /// Creation time for the manifest, in seconds since 1970: now, or `SOURCE_DATE_EPOCH`. The same
    /// input and the same time produce identical archives.
    pub created_unix_s: u64,
    /// Whether to replace the unfinished archive left by an interrupted run.
    pub replace_partial: bool,
}

/// Restore options.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestoreOptions {
    /// Only verify the archive and report what would be written.
    pub dry_run: bool,
    /// Whether to replace the unfinished directory left by an interrupted run.
    pub replace_partial: bool,
    /// Whether every byte is restored. Otherwise the vote in an openraft log in redb is no longer granted, so that
    /// the cluster holds an election.
    pub exact: bool,
}

/// Verifies an opened store for the manifest, and gives it back. `Break` if the operator stopped the job.
#[doc(hidden)]
pub type Examiner<'e> =
    dyn FnMut(OpenStore, &mut dyn Observer) -> ControlFlow<(), (OpenStore, Verdict)> + 'e;

/// The result of a backup, as printed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct BackupResult {
    /// The archive, as given by the operator; `-` for a stream.
    pub archive: String,
    /// Its size; null for a dry run.
    pub archive_bytes: Option<u64>,
    /// Its SHA-256, as `sha256sum` prints it; null for a dry run.
    pub sha256: Option<String>,
    /// Number of packed files, without directories and the manifest.
    pub files: u64,
    /// Total size of these files.
    pub bytes: u64,
    /// The store's readable Raft groups.
    pub groups: Vec<GroupNote>,
}

/// A finished backup.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Packed {
    /// The printed result.
    pub result: BackupResult,
    /// How the store was recognised. If [`Provenance::files_only`] is set, only its paths have a meaning.
    pub description: Recognised,
    /// The verdict on the store, which is also in the manifest.
    pub verdict: Verdict,
    /// Links, sockets and devices that were not packed (R117). Faults in the store are reported in
    /// the verdict.
    pub findings: Findings,
    /// Which node the archive says that it is from.
    pub provenance: Provenance,
    /// Number of symbolic links that were stored.
    pub links: u64,
    /// The logs that the verdict covers, if the source has several. The result describes the first.
    pub logs: Vec<PathBuf>,
}

/// What a backup would pack.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Planned {
    /// The printed result.
    pub result: BackupResult,
    /// As [`Packed::description`].
    pub description: Recognised,
    /// Why the store cannot be verified; `None` if it can.
    pub not_judged: Option<String>,
    /// Every file that would be packed, with its name in the archive and its size.
    pub files: Vec<(String, u64)>,
    /// Links, sockets and devices that would not be packed (R117).
    pub findings: Findings,
    /// Which node the archive would say that it is from.
    pub provenance: Provenance,
    /// Number of symbolic links that would be stored.
    pub links: u64,
    /// As [`Packed::logs`].
    pub logs: Vec<PathBuf>,
}

/// The result of a restore, as printed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct RestoreResult {
    /// The directory, as given by the operator.
    pub target: String,
    /// Number of files that were written, or would be.
    pub files: u64,
    /// Total size of these files.
    pub bytes: u64,
    /// The number of groups of openraft whose vote is no longer granted, so that an election follows. Absent if
    /// there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grants_withdrawn: Option<u64>,
}

/// A finished restore or dry run.
#[derive(Clone, Debug)]
pub struct Restored {
    /// The printed result.
    pub result: RestoreResult,
    /// The manifest of the archive.
    pub manifest: Manifest,
    /// Whether this was a dry run.
    pub dry: bool,
    /// Notes and warnings about the archive.
    pub findings: Findings,
    /// The owner that the files should have, if this process was not allowed to set it.
    pub owner: Option<Owner>,
    /// Which node the backup is from.
    pub provenance: Provenance,
    /// Number of symbolic links in the backup.
    pub links: u64,
    /// The owners and modes that the manifest records.
    #[doc(hidden)]
    pub attributes: RecordedAttributes,
    /// What root must do so that a server that is not the recorded owner can use the restored files.
    #[doc(hidden)]
    pub missing_grant: Option<Grant>,
}

/// The result of verifying an archive.
#[derive(Clone, Debug)]
pub struct Checked {
    /// What is wrong with the archive.
    pub findings: Findings,
    /// What the archive is, if it is not a raftlog backup.
    pub foreign: Option<Foreign>,
    /// The manifest, if it is undamaged. It contains the verdict on the store at the time of the
    /// backup.
    pub manifest: Option<Manifest>,
    /// Size of the archive.
    pub archive_bytes: u64,
    /// SHA-256 of the archive, if it was read to its end.
    pub sha256: Option<String>,
    /// Number of undamaged files.
    pub files: u64,
    /// Total size of these files.
    pub checked_bytes: u64,
}
