//! Recognises archives that are not raftlog backups, and verifies them if they contain checksums.
//! One kind is a snapshot archive, which `consul snapshot save` and similar commands write. The
//! files in a tar archive are its members.

use std::collections::BTreeMap;
use std::path::Path;

use crate::archive::{MemberKind, member_place};
use crate::backup::manifest::{DATA_NAME, END_NAME};
use crate::backup::read::{HOLES_DIGESTED_MAX, MemberSummary};
use crate::model::bytes::first_nonzero;
use crate::model::{Code, Fault, FaultKind, Findings, LogIndex, Severity, Term};
use crate::store::detect::Packing;
use crate::store::etcd_wal::EtcdctlBackup as EtcdDatabase;
use crate::store::servers::{Owner, SavedForm, all, names};
use crate::store::snapshots::read_meta;

/// Members of a snapshot archive: the metadata, the state machine's data, and the SHA-256 of both.
const META_NAME: &str = "meta.json";
const STATE_NAME: &str = "state.bin";
const SUMS_NAME: &str = "SHA256SUMS";
/// Vault and OpenBao add a second copy of `SHA256SUMS`, encrypted with a cluster key.
const SEALED_NAME: &str = "SHA256SUMS.sealed";

/// They also give every snapshot this id.
const SEALED_ID: &str = "bolt-snapshot";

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
    Etcd(Option<EtcdDatabase>),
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

/// Whether a member with this name holds metadata or checksums for other members.
pub(super) fn describes_members(name: &str) -> bool {
    matches!(name, META_NAME | SUMS_NAME)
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

/// Whether a member holds a snapshot's state machine data.
pub(super) fn is_snapshot_state_file(member: &str) -> bool {
    member.rsplit('/').next() == Some(STATE_NAME)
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

    /// Identifies a manifest-less archive by its member names, and verifies any checksums in it.
    pub(super) fn of(
        path: &Path,
        members: &BTreeMap<String, MemberSummary>,
    ) -> (Foreign, Findings) {
        if let Some(snapshot) = Snapshot::of(path, members) {
            return snapshot.verify();
        }
        let has_member = |name: &str| {
            let ending = format!("/{name}");
            members.keys().any(|member| member == name || member.ends_with(&ending))
        };
        let was_backup = has_member(END_NAME) && has_member(DATA_NAME);
        let mut findings = Findings::default();
        if let Some(name) = members.keys().find(|name| name.starts_with('/')) {
            let found =
                "the archive contains absolute paths: `tar -P` would overwrite the original files";
            let fault = Fault::new(Code::STRAY_FILES, FaultKind::Note { found: found.to_owned() });
            findings.add(fault.at(member_place(path, name, 0)).as_severity(Severity::Info));
        }
        (Foreign::Tree { was_backup }, findings)
    }
}

/// A snapshot archive.
struct Snapshot<'s> {
    path: &'s Path,
    members: &'s BTreeMap<String, MemberSummary>,
    /// The directory that holds the members, with a trailing slash; empty at the archive root.
    prefix: &'s str,
}

impl<'s> Snapshot<'s> {
    /// Returns `None` if the members are not those of a snapshot archive. A snapshot archive has
    /// `meta.json` and `state.bin` in one directory, and no other files except checksum lists.
    fn of(path: &'s Path, members: &'s BTreeMap<String, MemberSummary>) -> Option<Snapshot<'s>> {
        let state = members.keys().find(|name| is_snapshot_state_file(name))?;
        let prefix = state.strip_suffix(STATE_NAME)?;
        let known = [META_NAME, STATE_NAME, SUMS_NAME, SEALED_NAME];
        let has_only_known = members.iter().all(|(name, member)| {
            let inside = name.strip_prefix(prefix);
            // macOS adds files whose names begin with `._`.
            let is_known = |name: &str| known.contains(&name) || name.starts_with("._");
            member.kind != MemberKind::File || inside.is_some_and(is_known)
        });
        let snapshot = Snapshot { path, members, prefix };
        (has_only_known && snapshot.member(META_NAME).is_some()).then_some(snapshot)
    }

    fn member(&self, name: &str) -> Option<&'s MemberSummary> {
        self.members.get(&format!("{}{name}", self.prefix))
    }

    fn verify(&self) -> (Foreign, Findings) {
        let mut findings = Findings::default();
        let mut add_fault = |name: &str, kind| {
            let size_bytes = self.member(name).map_or(0, |member| member.size_bytes);
            let place = member_place(self.path, &format!("{}{name}", self.prefix), size_bytes);
            findings.add(Fault::new(Code::BROKEN_SNAPSHOT, kind).at(place));
        };
        let text = |name| self.member(name).and_then(|member| member.text.as_deref());
        let sums = text(SUMS_NAME).unwrap_or_default();
        let meta = read_meta(text(META_NAME).unwrap_or_default());
        let seal_bytes = self.member(SEALED_NAME).map(|seal| seal.size_bytes);
        let sealed = seal_bytes.is_some() || meta.as_ref().is_ok_and(|meta| meta.id == SEALED_ID);
        if sealed && seal_bytes.unwrap_or_default() == 0 {
            let found = format!(
                "{SEALED_NAME} is {}.\nAn ordinary restore of such a file crashes {} with a panic{}",
                if seal_bytes.is_some() { "empty" } else { "missing" },
                SavedForm::Sealed.servers().first().map_or("the server", |it| it.name),
                if seal_bytes.is_some() { "" } else { "; only a restore with -force succeeds" },
            );
            let expected = format!("{SUMS_NAME}, encrypted with a key of the cluster");
            add_fault(SEALED_NAME, FaultKind::Rule { expected, found });
        }
        let mut unlisted = vec![META_NAME, STATE_NAME];
        for line in String::from_utf8_lossy(sums).lines() {
            let Some((expected, name)) = line.split_once(char::is_whitespace) else { continue };
            // `sha256sum` writes a space or `*` before the name.
            let name = name.trim_start_matches([' ', '*']);
            unlisted.retain(|other| *other != name);
            let Some(member) = self.member(name) else {
                let name = name.to_owned();
                add_fault(SUMS_NAME, FaultKind::Missing { what: "file", name });
                continue;
            };
            let found =
                member.content_digest.and_then(|digest| digest.sha256).map(|sha| sha.to_string());
            if let Some(found) = found.filter(|found| !found.eq_ignore_ascii_case(expected)) {
                let expected = expected.to_owned();
                add_fault(name, FaultKind::Checksum { what: "a file's SHA-256", expected, found });
            }
        }
        // A server's snapshot directory, packed with `tar`, has a CRC-64 instead of `SHA256SUMS`.
        let has_sums = self.member(SUMS_NAME).is_some();
        let is_directory = !has_sums && meta.as_ref().is_ok_and(|meta| meta.crc.is_some());
        if !is_directory && !unlisted.is_empty() {
            let expected = format!("the SHA-256 of {META_NAME} and {STATE_NAME} in {SUMS_NAME}");
            // This was tried with the first of them.
            let refuses = SavedForm::Plain.servers().first().filter(|_| !sealed).map(|it| it.name);
            let refuses =
                refuses.map_or(String::new(), |name| format!(", and {name} refuses to restore it"));
            let found = format!(
                "the archive has no checksum of {}, so it cannot be verified{refuses}",
                unlisted.join(" and ")
            );
            add_fault(SUMS_NAME, FaultKind::Rule { expected, found });
        }
        if self.member(STATE_NAME).is_some_and(|state| state.content_digest.is_none()) {
            let expected =
                format!("a regular file with at most {} GiB of holes", HOLES_DIGESTED_MAX >> 30);
            let found = format!(
                "{STATE_NAME} cannot be verified, because it is not a regular file or its holes \
                 are too large: pack it again, with `tar --dereference` and without `--sparse`"
            );
            add_fault(STATE_NAME, FaultKind::Rule { expected, found });
        }
        let (mut index, mut term) = (LogIndex(0), Term(0));
        match meta {
            Err(found) => {
                let expected = "valid snapshot metadata".to_owned();
                add_fault(META_NAME, FaultKind::Field { what: META_NAME, expected, found });
            }
            Ok(meta) => {
                (index, term) = (meta.index, meta.term);
                let state = self.member(STATE_NAME);
                let found = state.map_or(0, |state| state.size_bytes);
                // Consul writes the metadata before it knows the size, and records 0.
                if found != meta.size_bytes && meta.size_bytes != 0 {
                    let (what, expected) =
                        ("size of the snapshot's state in bytes", meta.size_bytes);
                    add_fault(STATE_NAME, FaultKind::Count { what, expected, found });
                }
                if let (Some(expected), Some(found)) =
                    (meta.crc, state.and_then(|state| state.crc64))
                    && expected != found
                {
                    let what = "the state of a snapshot";
                    let (expected, found) =
                        (format!("crc64 {expected:016x}"), format!("crc64 {found:016x}"));
                    add_fault(STATE_NAME, FaultKind::Checksum { what, expected, found });
                }
            }
        }
        (Foreign::Snapshot { index, term, sealed }, findings)
    }
}
