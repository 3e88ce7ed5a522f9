//! Says which node a backup is from.

use std::path::Path;

use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_vfs::Fs;
use schemars::JsonSchema;
use serde::Serialize;

use crate::archive::{Hashing, Unpacker};
use crate::backup::check::file_input;
use crate::backup::manifest::{MANIFEST_BYTES_MAX, MANIFEST_NAME, Manifest, Origin};
use crate::backup::read::Halt;
use crate::backup::{Error, Scope, codec};

/// Where a backup looks for the id of its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum MemberSearch {
    /// Only in the node's files that record it.
    OnlyInFiles,
    /// If no file records it, every entry of the log is read.
    AlsoInLog,
}

/// Which node a backup is from.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Provenance {
    /// The node's id in its cluster; null if it is unknown.
    pub member: Option<String>,
    /// Whether `member` was only guessed from the name of a directory.
    pub member_by_name_only: bool,
    /// The machine on which the backup was made; null if the archive does not record it.
    pub host: Option<String>,
    /// The absolute path of the source on that machine; null if the archive does not record it.
    pub path: Option<String>,
    /// The directory that etcd's `--wal-dir` named. Missing if the archive records none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wal_dir: Option<String>,
    /// What the backup has of an application's node. Missing for a server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope: Option<Scope>,
    /// Whether the backup has only the checksums of its files, and no log was checked. Missing if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub files_only: bool,
    /// The patterns of `--exclude`.
    #[serde(skip)]
    pub(super) excluded: Vec<String>,
    /// The layout of the node's redb log.
    #[serde(skip)]
    #[doc(hidden)]
    pub redb_layout: Option<ConfirmedLayout>,
}

impl Provenance {
    pub(super) fn of(manifest: &Manifest) -> Provenance {
        let in_layout = manifest.layout.as_ref().and_then(|layout| layout.node.clone());
        Provenance {
            member: in_layout.or_else(|| manifest.member.clone()),
            member_by_name_only: manifest.member_by_name_only,
            wal_dir: manifest.wal_dir.clone(),
            scope: manifest.scope.clone().or_else(|| Scope::inferred(manifest)),
            redb_layout: manifest.redb_layout.clone(),
            files_only: manifest.is_files_only(),
            excluded: manifest.excluded.clone(),
            ..Provenance::at(manifest.origin.clone())
        }
    }

    /// Of an unknown member.
    pub(super) fn at(origin: Option<Origin>) -> Provenance {
        let (host, path) = origin.map(|origin| (origin.host, origin.path)).unzip();
        Provenance { host, path, ..Provenance::default() }
    }

    /// What the archive at `path` records, if it begins with an undamaged manifest. Its files are not
    /// read.
    #[doc(hidden)]
    pub fn of_archive(fs: &dyn Fs, path: &Path) -> Option<Provenance> {
        Provenance::with_manifest(fs, path).map(|(provenance, _)| provenance)
    }

    /// As [`Provenance::of_archive`], with the manifest itself.
    pub(super) fn with_manifest(fs: &dyn Fs, path: &Path) -> Option<(Provenance, Manifest)> {
        let source = file_input(fs, path).ok()?.source;
        let unpacker = Unpacker::hashing(source, path, Hashing::Nothing).ok()?;
        let mut bytes = Vec::new();
        let _stopped: Result<_, Halt> = unpacker.read_with_framing(&mut |member, content| {
            if member.name == MANIFEST_NAME && member.size_bytes <= MANIFEST_BYTES_MAX {
                bytes = content.read_all()?;
            }
            // An error is the only way to stop after the first member.
            Err(Halt::Error(Error::Cancelled))
        });
        let mut manifest = codec::decode(&bytes).ok()?;
        manifest.drop_verdict_by_name();
        Some((Provenance::of(&manifest), manifest))
    }
}
