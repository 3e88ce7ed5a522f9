//! Recognises archives that are not raftlog backups. The files in a tar archive are its members.

use std::collections::BTreeMap;
use std::path::Path;

use raftlog_model::bytes::first_nonzero;
use raftlog_model::{Code, FaultKind, Finding, Findings, LogIndex, Severity, Term};
use raftlog_store::detect::Packing;
use raftlog_store::etcd_wal::EtcdctlBackup as EtcdDatabase;
use raftlog_store::servers::{Owner, SavedForm, all, names};

use crate::archive::member_place;
use crate::backup::manifest::{DATA_NAME, END_NAME};
use crate::backup::read::MemberSummary;

/// The magic number at offset 16 of every BoltDB file.
const BOLT_MAGIC: [u8; 4] = [0xed, 0xda, 0x0c, 0xed];
/// Number of leading bytes needed to recognise a BoltDB file.
pub(super) const BOLT_HEAD_BYTES: u64 = 20;

/// Where the second meta page of a BoltDB file usually begins.
pub(super) const BOLT_PAGE_BYTES: usize = 4096;
/// Number of leading bytes that [`may_hold_snapshot`] needs.
pub(super) const HEAD_BYTES: usize = 2 * BOLT_PAGE_BYTES;

const ZIP_MAGIC: &[u8] = b"PK\x03\x04";
/// The header of the first file in a zip archive, without its name.
const ZIP_HEADER_BYTES: usize = 30;
const ZIP: &str = "a zip archive";

/// Maximum number of cluster members listed when describing an etcd snapshot.
const CLUSTER_MEMBERS_MAX: usize = 9;

/// An archive that is not a raftlog backup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Foreign {
    /// An archive written by `consul snapshot save`, `nomad operator snapshot save` or `vault
    /// operator raft snapshot save`.
    Snapshot {
        /// Last index that it covers.
        index: LogIndex,
        /// Term of that index.
        term: Term,
        /// Whether Vault or OpenBao wrote it.
        sealed: bool,
    },
    /// A database written by `etcdctl snapshot save`. The value describes its contents. It is
    /// `None` if the contents are unknown, for example because the database was read from a stream.
    Etcd(#[doc(hidden)] Option<EtcdDatabase>),
    /// Files that somebody packed with `tar`.
    Tree {
        /// Whether this is a raftlog backup that has lost its manifest.
        was_backup: bool,
    },
    /// Not a tar archive.
    Other {
        /// The file type, judging by its first bytes.
        what: &'static str,
        /// Whether the file is compressed.
        is_compressed: bool,
    },
}

/// Whether a file begins like a BoltDB file.
pub(super) fn is_bolt(head: &[u8]) -> bool {
    head.get(16..20) == Some(&BOLT_MAGIC)
}

/// Whether a file begins like a zip archive.
pub fn is_zip(head: &[u8]) -> bool {
    head.starts_with(ZIP_MAGIC) && head.len() >= ZIP_HEADER_BYTES
}

/// Whether a file begins like a snapshot that a server saves, or like a container.
pub(super) fn may_hold_snapshot(head: &[u8]) -> bool {
    let is_database = is_bolt(head) || head.get(BOLT_PAGE_BYTES..).is_some_and(is_bolt);
    let is_compressed = Packing::of(head).is_some_and(|packing| !packing.is_encrypted());
    let is_tar = head.get(257..262) == Some(b"ustar");
    is_database || is_compressed || is_tar || is_zip(head)
}

/// Whether zeros stand where a database has both its meta pages.
pub(super) fn is_wiped(head: &[u8]) -> bool {
    head.get(..HEAD_BYTES).is_some_and(|head| first_nonzero(head).is_none())
}

/// Whether a member lies where a server keeps its log. A single name, such as `log`, is too common
/// to tell.
pub(super) fn is_in_place_of_log(member: &str) -> bool {
    let is_at = |place: &str| {
        place.contains('/') && Path::new(member).ancestors().take(2).any(|it| it.ends_with(place))
    };
    all().any(|server| server.log.homes.iter().any(|home| is_at(home.path)))
}

impl Foreign {
    /// The servers that save their state in such a file.
    #[doc(hidden)]
    pub fn servers(&self) -> Vec<Owner> {
        match self {
            Foreign::Snapshot { sealed: true, .. } => SavedForm::Sealed.servers(),
            Foreign::Snapshot { .. } => SavedForm::Plain.servers(),
            Foreign::Etcd(_) => SavedForm::Database.servers(),
            Foreign::Tree { .. } | Foreign::Other { .. } => Vec::new(),
        }
    }

    /// A description for messages.
    pub fn words(&self) -> String {
        let whose = names(&self.servers(), "or");
        match self {
            Foreign::Snapshot { index, term, .. } => {
                format!("a snapshot saved by {whose}, up to index {index} of term {term}")
            }
            Foreign::Etcd(saved) => {
                let mut words = format!("a snapshot saved by {whose}");
                let saved = saved.as_ref();
                if let Some(revision) = saved.and_then(|saved| saved.revision) {
                    words.push_str(&format!(", at revision {revision}"));
                }
                let members = saved.map(|saved| saved.members.as_slice()).unwrap_or_default();
                for (at, member) in members.iter().take(CLUSTER_MEMBERS_MAX).enumerate() {
                    let before = if at == 0 { "; members: " } else { ", " };
                    words.push_str(&format!("{before}{} ({})", member.id, member.address));
                }
                if let Some(more @ 1..) = members.len().checked_sub(CLUSTER_MEMBERS_MAX) {
                    words.push_str(&format!(" and {more} more"));
                }
                words
            }
            Foreign::Tree { was_backup: true, .. } => {
                "a raftlog backup without its MANIFEST.json, which has the checksums of the \
                 files"
                    .to_owned()
            }
            Foreign::Tree { .. } => "files packed with tar, not a raftlog backup".to_owned(),
            Foreign::Other { what, .. } if self.encryption().is_some() => {
                format!("{what}, which raftlog cannot read")
            }
            Foreign::Other { what, is_compressed: true } => {
                format!("{what}, compressed, not a raftlog backup")
            }
            Foreign::Other { what, .. } => format!("{what}, not a raftlog backup"),
        }
    }

    /// Whether the file is a zip archive.
    #[doc(hidden)]
    pub fn is_zip(&self) -> bool {
        *self == Foreign::Other { what: ZIP, is_compressed: false }
    }

    /// How the file is encrypted, if it is.
    #[doc(hidden)]
    pub fn encryption(&self) -> Option<Packing> {
        let Foreign::Other { what, is_compressed: false } = self else { return None };
        Packing::ALL.iter().copied().find(|one| one.is_encrypted() && one.words() == *what)
    }

    /// Describes a file that is not a tar archive, by its first bytes.
    pub(super) fn by_first_bytes(head: &[u8], is_compressed: bool) -> Foreign {
        let known: [(&[u8], &str); 3] =
            [(ZIP_MAGIC, ZIP), (b"7z\xbc\xaf\x27\x1c", "a 7z archive"), (b"redb", "a redb file")];
        let found = known.into_iter().find(|(magic, _)| head.starts_with(magic));
        let found = found.map(|(_, what)| what).or(Packing::of(head).map(Packing::words));
        let what = match found {
            Some(what) => what,
            None if is_bolt(head) => "a BoltDB file",
            None => "an unknown kind of file",
        };
        Foreign::Other { what, is_compressed }
    }

    /// Describes a tar archive that is neither a backup nor a snapshot.
    pub(super) fn of_tree(
        path: &Path,
        members: &BTreeMap<String, MemberSummary>,
    ) -> (Foreign, Findings) {
        let has_member = |name: &str| {
            let ending = format!("/{name}");
            members.keys().any(|member| member == name || member.ends_with(&ending))
        };
        let was_backup = has_member(END_NAME) && has_member(DATA_NAME);
        let mut findings = Findings::default();
        if let Some(name) = members.keys().find(|name| name.starts_with('/')) {
            let found =
                "the archive contains absolute paths: `tar -P` would overwrite the original files";
            let fault =
                Finding::new(Code::STRAY_FILES, FaultKind::Note { found: found.to_owned() });
            findings.push(fault.at(member_place(path, name, 0)).as_severity(Severity::Info));
        }
        (Foreign::Tree { was_backup }, findings)
    }
}
