//! `MANIFEST.json`, the first member of an archive. `MANIFEST.md` in this directory describes it.

use std::collections::BTreeMap;

use raftlog_model::{
    Candidate, Code, Finding, Findings, GroupId, HardState, LogIndex, LogState, Place, Severity,
    StoredFinding, Term, Vote,
};
use raftlog_store::Level;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::target::privacy::Guard;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The newest manifest version that this raftlog reads. It also versions the archive layout.
pub(crate) const MANIFEST_VERSION: u32 = 2;

/// The manifest version that every raftlog reads. An archive gets this version if it stores every
/// file in full. It needs version 2 if it omits the holes of a sparse file.
pub(crate) const PLAIN_VERSION: u32 = 1;

/// Name of the first member.
pub(crate) const MANIFEST_NAME: &str = "MANIFEST.json";

/// Name of the last member.
pub(crate) const END_NAME: &str = "END.json";

/// The archive directory that holds all backed-up files, so that none can collide with the
/// manifest.
pub(crate) const DATA_NAME: &str = "data";

/// Maximum size of a manifest, for both writing and reading.
pub(crate) const MANIFEST_BYTES_MAX: u64 = 32 << 20;

/// Maximum number of files and directories that an archive holds.
pub(crate) const NAMES_MAX: usize = 100_000;

/// The manifest. The fields are declared in the order in which they are written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// SHA-256 of the manifest, computed with zeros in place of these 64 digits. Always the first
    /// field.
    pub manifest_sha256: String,
    /// 1, or 2 if a file has `stored_bytes`.
    pub manifest_version: u32,
    /// The program that wrote the archive.
    pub tool: Tool,
    /// Time of the backup, RFC 3339 in UTC.
    pub created_at: String,
    /// Time of the backup, in seconds since 1970.
    pub created_unix_s: u64,
    /// Base name of the file or directory that was backed up.
    pub source: String,
    /// Format of the store; `unknown` if the backup makes no claim about a log.
    pub format: String,
    /// How the format was recognised.
    pub evidence: Vec<String>,
    /// The program that owns the data directory, if recognised.
    pub layout: Option<LayoutNote>,
    /// The Raft groups with their index ranges and HardState, if the store could be opened.
    pub groups: Vec<GroupNote>,
    /// The result of verifying the store.
    pub verdict: Verdict,
    /// Links and special files in the source, which are not packed.
    pub not_packed: Vec<NotPacked>,
    /// Directories, sorted by name. Names are compared by path component, and have no trailing
    /// slash.
    pub directories: Vec<DirectoryLine>,
    /// Files, sorted like `directories`.
    pub files: Vec<FileLine>,
    /// Where the node's files are.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) origin: Option<Origin>,
    /// Whether the server may have been running.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) live: bool,
    /// The patterns of `--exclude`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) excluded: Vec<String>,
    /// For each member whose name ends with a substitute, its path below the source in hexadecimal.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) original_paths: BTreeMap<String, String>,
    /// The node's id, if [`LayoutNote::node`] does not have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) member: Option<String>,
    /// Whether `member` was only guessed from the name of a directory.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) member_by_name_only: bool,
    /// See [`Provenance::wal_dir`](crate::backup::Provenance::wal_dir).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) wal_dir: Option<String>,
    /// The symbolic links that are stored as links, sorted like the files.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) links: Vec<LinkLine>,
    /// Only for the node of an application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) scope: Option<crate::backup::Scope>,
    /// The layout of the node's redb log, if it has one that is proven or confirmed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) redb_layout: Option<ConfirmedLayout>,
    /// The directories above the source that not everybody could enter.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) guards: Vec<Guard>,
}

/// Where a node's files are.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Origin {
    /// The name of the machine.
    pub host: String,
    /// The absolute path on it.
    pub path: String,
}

/// The manifest's record for a symbolic link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LinkLine {
    /// The name of the link in the archive.
    pub path: String,
    /// Where it leads, from its own directory.
    pub target: String,
    /// The bytes of the target in hexadecimal, if they are not UTF-8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target_hex: Option<String>,
    pub uid: u32,
    pub gid: u32,
}

/// The program that wrote an archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Tool {
    /// `raftlog`.
    pub name: String,
    /// Its version.
    pub version: String,
}

/// A recognised data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LayoutNote {
    /// The program, for example `dkron`.
    pub product: String,
    /// The name of the node, if the directory contains it.
    pub node: Option<String>,
}

/// A path of the source that the archive lacks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct NotPacked {
    /// The path below the source, escaped if it is not UTF-8.
    pub path: String,
    /// `link`; `task-link` for a link among the files of a task that the server runs; `other` for a
    /// socket, pipe or device; `placeholder` for the link that takes the name `raft.db` beside raft-wal.
    pub kind: String,
}

impl NotPacked {
    pub(super) const LINK: &str = "link";
    pub(super) const TASK_LINK: &str = "task-link";
    pub(super) const OTHER: &str = "other";
    pub(super) const PLACEHOLDER: &str = "placeholder";
}

/// The manifest's record for a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DirectoryLine {
    /// The name of the directory in the archive.
    pub path: String,
    /// Permission bits, octal digits.
    pub mode: String,
    /// Modification time: seconds since 1970, negative for earlier times.
    pub mtime_s: i64,
    /// Modification time: nanoseconds within the second.
    pub mtime_ns: u32,
    /// The owner's user id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid: Option<u32>,
    /// The id of the Unix group that owns the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gid: Option<u32>,
}

/// The manifest's record for a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FileLine {
    /// The name of the file in the archive.
    pub path: String,
    /// Size.
    pub size_bytes: u64,
    /// Permission bits, octal digits.
    pub mode: String,
    /// Modification time: seconds since 1970, negative for earlier times.
    pub mtime_s: i64,
    /// Modification time: nanoseconds within the second.
    pub mtime_ns: u32,
    /// The owner's user id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uid: Option<u32>,
    /// The id of the Unix group that owns the file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gid: Option<u32>,
    /// Number of stored bytes, if the file is stored without its holes. The digests of such a file
    /// skip all-zero blocks, as `MANIFEST.md` describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored_bytes: Option<u64>,
    /// CRC-32 of the content, eight hexadecimal digits.
    pub crc32: String,
    /// SHA-256 of the content, 64 hexadecimal digits.
    pub sha256: String,
}

/// What `verify` found in a store when it was backed up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Verdict {
    /// `quick` or `full`; null if the store was not verified.
    pub level: Option<String>,
    /// True if there were no errors or warnings. Null if the store was not verified, except that it
    /// is false for a store that was too damaged to be opened.
    pub sound: Option<bool>,
    /// Why the store was not verified. If the reason is that the store is too damaged to be opened,
    /// `sound` is false instead of null.
    pub not_judged: Option<String>,
    /// Number of errors.
    pub errors: u64,
    /// Number of warnings.
    pub warnings: u64,
    /// Number of notes.
    pub infos: u64,
    /// One summary per finding code and store.
    pub findings: Vec<VerdictFinding>,
}

/// A summary of all findings with the same code. The finding shown is the first one with the
/// highest severity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VerdictFinding {
    /// The code.
    pub code: String,
    /// The highest severity of these findings.
    pub severity: String,
    /// The number of findings.
    pub count: u64,
    /// The one-line message of the finding shown.
    pub message: String,
    /// The finding's Raft group, if the group has a name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The index of the entry, if the finding is about one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u64>,
    /// Where the finding is, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<VerdictPlace>,
}

/// The location of a finding.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VerdictPlace {
    /// The file, relative to the directory that was backed up.
    pub file: String,
    /// Offset in the file.
    pub offset_bytes: u64,
    /// Number of bytes.
    pub len_bytes: u64,
}

impl Verdict {
    /// The verdict on a store that was not verified, with the reason.
    pub fn not_judged(reason: &str) -> Verdict {
        Verdict { not_judged: Some(reason.to_owned()), ..Verdict::default() }
    }

    /// Whether the store had errors, or was too damaged to be opened.
    pub fn is_damaged(&self) -> bool {
        let failed_to_open = self.sound == Some(false) && self.not_judged.is_some();
        self.errors > 0 || failed_to_open
    }

    /// Combines the verdicts on two stores in the same backup.
    pub(super) fn combine(self, other: Verdict) -> Verdict {
        let sound = match (self.sound, other.sound) {
            (Some(true), Some(true)) => Some(true),
            (Some(false), _) | (_, Some(false)) => Some(false),
            // No store is known to be unsound, but at least one was not verified.
            _ => None,
        };
        Verdict {
            level: self.level.or(other.level),
            sound,
            not_judged: self.not_judged.or(other.not_judged),
            errors: self.errors.saturating_add(other.errors),
            warnings: self.warnings.saturating_add(other.warnings),
            infos: self.infos.saturating_add(other.infos),
            findings: self.findings.into_iter().chain(other.findings).collect(),
        }
    }

    /// The verdict for these findings.
    pub fn of(level: Level, findings: &Findings) -> Verdict {
        let mut lines: Vec<(Code, Severity, VerdictFinding)> = Vec::new();
        for fault in findings.iter() {
            let line = || VerdictFinding::of(fault, findings.with_code(fault.code));
            match lines.iter_mut().find(|(code, ..)| *code == fault.code) {
                Some((_, severity, shown)) if *severity < fault.severity => {
                    *severity = fault.severity;
                    *shown = line();
                }
                Some(_) => {}
                None => lines.push((fault.code, fault.severity, line())),
            }
        }
        Verdict {
            level: Some(level.as_str().to_owned()),
            sound: Some(findings.is_sound()),
            not_judged: None,
            errors: findings.errors(),
            warnings: findings.warnings(),
            infos: findings.infos(),
            findings: lines.into_iter().map(|(_, _, line)| line).collect(),
        }
    }
}

impl VerdictFinding {
    /// Summarises `count` findings with the same code, using `finding` as the example.
    fn of(finding: &Finding, count: u64) -> VerdictFinding {
        let StoredFinding { code, severity, message, group, index, place } = finding.stored();
        let group = group.as_ref().and_then(GroupId::name).map(Into::into);
        let place = place.map(|Place { file, offset_bytes, len_bytes }| VerdictPlace {
            file: file.to_string_lossy().into_owned(),
            offset_bytes,
            len_bytes,
        });
        VerdictFinding {
            code,
            severity,
            count,
            message,
            group,
            index: index.map(|index| index.0),
            place,
        }
    }

    /// Converts this summary back to a finding, whose message says that a backup has recorded it.
    pub(super) fn read(&self) -> Finding {
        let VerdictFinding { code, severity, count, message, group, index, place } = self.clone();
        let message = match count {
            1 => format!("recorded by the backup: {message}"),
            count => format!("recorded by the backup, {count} times: {message}"),
        };
        let place = place.map(|VerdictPlace { file, offset_bytes, len_bytes }| Place {
            file: std::path::Path::new(&file).into(),
            offset_bytes,
            len_bytes,
        });
        let group = group.as_deref().map(GroupId::named);
        let index = index.map(LogIndex);
        StoredFinding { code, severity, message, group, index, place }.read()
    }
}

/// A summary of one Raft group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GroupNote {
    /// The group's name; null if the store has a single unnamed group.
    pub group: Option<String>,
    /// First index; null for an empty log.
    pub first_index: Option<u64>,
    /// Last index.
    pub last_index: Option<u64>,
    /// Term of the last entry, if it could be read.
    pub last_term: Option<u64>,
    /// Term, vote, commit index.
    pub hard_state: HardStateNote,
    /// The newest snapshot that the store records.
    pub snapshot: Option<SnapshotLine>,
}

/// The HardState of a node. A field is null if the store does not record that value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HardStateNote {
    /// Current term.
    pub term: Option<u64>,
    /// The vote.
    pub vote: Option<VoteNote>,
    /// Commit index.
    pub commit: Option<u64>,
}

/// A vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct VoteNote {
    /// Term of the vote.
    pub term: Option<u64>,
    /// The candidate's id as text. A numeric id is written in decimal. Null if the vote names no
    /// candidate, or if the id consists of bytes that are not UTF-8.
    pub candidate: Option<String>,
    /// The candidate's bytes in hexadecimal. A numeric id is big-endian.
    pub candidate_hex: Option<String>,
}

/// The newest snapshot that a store records.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SnapshotLine {
    /// Last index that it covers.
    pub index: u64,
    /// Term of that index.
    pub term: u64,
    /// Its name.
    pub id: Option<String>,
}

impl GroupNote {
    /// The summary of a group with this state.
    pub fn new(group: &GroupId, state: &LogState, last_term: Option<Term>) -> GroupNote {
        GroupNote {
            group: group.name().map(str::to_owned),
            first_index: state.bounds.map(|bounds| bounds.first().0),
            last_index: state.bounds.map(|bounds| bounds.last().0),
            last_term: last_term.map(|term| term.0),
            hard_state: HardStateNote::new(&state.hard),
            snapshot: state.snapshot.as_ref().map(|snapshot| SnapshotLine {
                index: snapshot.index.0,
                term: snapshot.term.0,
                id: snapshot.id.clone(),
            }),
        }
    }
}

impl HardStateNote {
    fn new(hard: &HardState) -> HardStateNote {
        HardStateNote {
            term: hard.term.map(|term| term.0),
            vote: hard.vote.as_ref().map(VoteNote::new),
            commit: hard.commit.map(|index| index.0),
        }
    }
}

impl VoteNote {
    fn new(vote: &Vote) -> VoteNote {
        let (candidate, bytes) = match &vote.candidate {
            None => (None, None),
            Some(Candidate::Id(id)) => (Some(id.to_string()), Some(id.to_be_bytes().to_vec())),
            Some(Candidate::Bytes(bytes)) => {
                (String::from_utf8(bytes.to_vec()).ok(), Some(bytes.to_vec()))
            }
        };
        VoteNote {
            term: vote.term.map(|term| term.0),
            candidate,
            candidate_hex: bytes.map(|bytes| data_encoding::HEXLOWER.encode(&bytes)),
        }
    }
}
