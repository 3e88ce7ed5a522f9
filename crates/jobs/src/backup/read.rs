//! Reads an archive and compares it with its own manifest. `backup`, `verify` and `restore` all use
//! this module, so that they accept the same archives.
//!
//! The manifest is authoritative, because repacking or recompressing an archive can change the
//! order of its members (files and directories), their headers and their parent directories. Every
//! file in the manifest must exist and match its digests, and only these files are restored.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::io::{Cursor, Read};
use std::path::Path;

use raftlog_model::bytes::{Crc64, first_nonzero};
use raftlog_model::{Code, FaultKind, Finding, Findings, IoError, Severity};
use raftlog_store::Level;
use raftlog_store::etcd_wal::EtcdctlBackup as EtcdDatabase;

use crate::archive::{
    self, BLOCK_BYTES, Content, ContentDigester, Digest, Digested, Digester, End, Fingerprint,
    Framing, Hashing, Member, MemberKind, NameFault, Piece, Unpacker, check_name, member_place,
};
use crate::backup::codec::{self, Refusal};
use crate::backup::content::SPARSE_HOLE_BYTES_MIN;
use crate::backup::foreign::{
    BOLT_HEAD_BYTES, Foreign, HEAD_BYTES, is_bolt, is_in_place_of_log, is_wiped, may_hold_snapshot,
};
use crate::backup::links::{self, Link};
use crate::backup::manifest::{
    DATA_NAME, END_NAME, FileLine, MANIFEST_BYTES_MAX, MANIFEST_NAME, MANIFEST_VERSION, Manifest,
    NAMES_MAX, Origin,
};
use crate::backup::own_paths::OwnPaths;
use crate::backup::progress::Progress;
use crate::backup::saved::{Snapshot, Verified, describes_members, is_snapshot_state_file};
use crate::backup::{Error, Provenance, etcd, findings_of, special_files};

/// The highest compression ratio that zstd can achieve. That of gzip is lower.
pub(super) const INFLATION_MAX: u64 = 32_768;

/// Maximum total size of the holes (the unstored ranges of sparse files) that are hashed as zeros.
/// The limit is needed because a tiny archive can claim holes of any size.
pub(super) const HOLES_DIGESTED_MAX: u64 = 16 << 30;

/// Maximum number of members that are tracked: twice as many as a manifest can list.
const MEMBERS_MAX: usize = 2 * NAMES_MAX;

/// Progress is reported each time this many members have been read. Otherwise only bytes that are
/// read would cause reports, and a long series of empty members would cause none.
const MEMBERS_PER_REPORT: u64 = 1_024;

/// Memory budget for member names and for the contents of metadata files such as `SHA256SUMS`.
const TEXT_BYTES_MAX: u64 = 64 << 20;

/// The smallest all-zero block that `restore` turns into a hole.
const ZERO_BLOCK_BYTES_MIN: usize = 64 << 10;

/// Whether `restore` leaves a hole instead of writing this block.
pub(super) fn becomes_hole(block: &[u8]) -> bool {
    block.len() >= ZERO_BLOCK_BYTES_MIN && first_nonzero(block).is_none()
}

/// Why an archive is read. That decides what is hashed.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    /// The report has the SHA-256 of the archive. [`Level::Full`] also checks that of each file.
    Verify(Level),
    /// The SHA-256 of each file is checked before anything is written. The fingerprints then show that
    /// the restored files have the same bytes.
    Restore,
    /// This process has computed the digests in the manifest, and compares the fingerprints.
    ReadBack,
}

impl Purpose {
    fn digester(self) -> fn() -> Digester {
        match self {
            Purpose::Verify(Level::Quick) => Digester::quick,
            Purpose::Verify(Level::Full) => Digester::full,
            Purpose::Restore => Digester::first_pass,
            Purpose::ReadBack => Digester::later_pass,
        }
    }

    fn hashing(self) -> Hashing {
        match self {
            Purpose::Verify(_) => Hashing::Archive,
            Purpose::Restore | Purpose::ReadBack => Hashing::Nothing,
        }
    }
}

/// The result of reading an archive and comparing it with its manifest.
#[derive(Debug, Default)]
pub(super) struct ReadResult {
    /// Problems found. If none is an error, every file in the manifest exists and is undamaged.
    pub findings: Findings,
    /// The manifest, if it is undamaged.
    pub manifest: Option<Manifest>,
    /// Where the backup was made, if the manifest says it.
    pub origin: Option<Origin>,
    /// Set together with `manifest`.
    pub provenance: Option<Provenance>,
    pub is_live: bool,
    /// The symbolic links that the manifest lists.
    pub links: Vec<Link>,
    /// The fingerprint of each undamaged file by its name in the manifest, if the [`Purpose`] needs them.
    pub fingerprints: HashMap<String, Fingerprint>,
    pub own_paths: OwnPaths,
    /// The directory in the archive that holds the manifest. Listed paths are relative to it.
    pub prefix: String,
    /// What the archive is, if it is not a raftlog backup.
    pub foreign: Option<Foreign>,
    /// The error for a snapshot that raftlog can read, but that its server refuses.
    pub refusal: Option<Finding>,
    /// Size and digest of the archive, if it was read to its end for [`Purpose::Verify`].
    pub end: Option<End>,
    /// Number of undamaged files.
    pub files: u64,
    /// Total size of these files.
    pub bytes: u64,
    /// Total size of the all-zero blocks that `restore` turns into holes.
    pub zero_bytes: u64,
    /// Total size of the holes in all files.
    pub holes_bytes: u64,
    /// Whether a file in it may be a snapshot, and its names are not those of a data directory.
    pub may_wrap: bool,
}

/// An archive to read.
pub(super) struct Input<'i> {
    pub source: Box<dyn Read + Send>,
    /// The path used in error messages.
    pub path: &'i Path,
    /// The archive's size; `None` for a stream.
    pub archive_bytes: Option<u64>,
    /// A summary of the etcd database, if the input is a file written by `etcdctl snapshot save`.
    /// Always `None` for a stream.
    pub database: Option<EtcdDatabase>,
}

/// The size, digests and type of a member that has been read.
#[derive(Debug)]
pub(super) struct MemberSummary {
    pub kind: MemberKind,
    pub size_bytes: u64,
    /// The digest of the whole content. `None` if the holes are too large to hash, or if the
    /// manifest only needs `stored_digest`.
    pub content_digest: Option<Digest>,
    /// The digest of the nonzero blocks. Computed only for files that may be stored as sparse.
    stored_digest: Option<Digested>,
    /// The fingerprint that goes with `content_digest`.
    content_fingerprint: Option<Fingerprint>,
    /// Empty unless the member is a symbolic link.
    link_target: Vec<u8>,
    /// The content's CRC-64, as hashicorp/raft records it. Computed only for a snapshot's state.
    pub crc64: Option<u64>,
    /// The content itself, kept only for metadata files such as `SHA256SUMS`.
    pub text: Option<Vec<u8>>,
    /// Whether another member has the same name.
    pub is_duplicate: bool,
    /// Whether it begins like a snapshot or a container, or may have done so.
    may_hold_snapshot: bool,
}

/// Reads the archive in `input` to its end, or until damage makes the rest unreadable.
pub(super) fn read_through(
    input: Input<'_>,
    purpose: Purpose,
    progress: Progress<'_>,
) -> Result<ReadResult, Error> {
    let path = input.path;
    let (mut source, mut head) = (input.source, Vec::new());
    let read = source.by_ref().take(BOLT_HEAD_BYTES).read_to_end(&mut head);
    read.map_err(|error| IoError::new("read", path, error))?;
    let is_database = input.database.is_some() || is_bolt(&head);
    let source = Box::new(Cursor::new(head).chain(source));
    if is_database {
        return etcd::read_through(Input { source, ..input }, progress);
    }
    let unpacker = Unpacker::hashing(source, path, purpose.hashing())
        .map_err(|error| archive_error(path, error))?;
    let mut reader = ArchiveReader {
        path: input.path,
        archive_bytes: input.archive_bytes,
        purpose,
        progress,
        manifest: None,
        members: BTreeMap::new(),
        text_bytes: 0,
        members_read: 0,
        ignored_members: 0,
        holes_bytes: 0,
        zero_bytes: 0,
        buffer: vec![0; BLOCK_BYTES],
    };
    let read =
        unpacker.read_with_framing(&mut |member, content| reader.read_member(member, content));
    let (end, framing, fault) = match read {
        Ok((end, framing)) => (end, framing, None),
        Err(Halt::Fault(fault)) => (None, Framing::default(), Some(*fault)),
        Err(halt) => return Err(halt.into_error(path)),
    };
    reader.finish(end, &framing, fault)
}

/// Calls `visit` for each file of a verified archive, in archive order, and returns the number of
/// files visited.
pub(super) fn visit_files(
    input: Input<'_>,
    manifest: &Manifest,
    prefix: &str,
    visit: &mut dyn FnMut(&FileLine, &mut Content<'_>) -> Result<(), Halt>,
) -> Result<usize, Error> {
    let mut lines: HashMap<&str, &FileLine> =
        manifest.files.iter().map(|line| (line.path.as_str(), line)).collect();
    let path = input.path;
    let unpacker = Unpacker::hashing(input.source, path, Hashing::Nothing)
        .map_err(|error| archive_error(path, error))?;
    let mut visited = 0;
    let read = unpacker.read_with_framing(&mut |member: &Member, content: &mut Content<'_>| {
        let name = member.name.strip_prefix(prefix).unwrap_or_default();
        // A verified archive has each file of the manifest only once.
        let Some(line) = lines.remove(name) else { return Ok(()) };
        visited += 1;
        visit(line, content)
    });
    match read {
        Ok(_) => Ok(visited),
        // All files have been visited, so the damage comes after the last of them. Such damage was
        // already reported when the archive was verified.
        Err(Halt::Fault(_)) if lines.is_empty() => Ok(visited),
        Err(halt) => Err(halt.into_error(path)),
    }
}

/// Why reading ended early. `Fault` means that the archive is damaged.
pub(super) enum Halt {
    Fault(Box<Finding>),
    Archive(archive::Error),
    Error(Error),
}

impl From<Error> for Halt {
    fn from(error: Error) -> Self {
        Halt::Error(error)
    }
}

impl From<IoError> for Halt {
    fn from(error: IoError) -> Self {
        Halt::Error(Error::Io(error))
    }
}

impl From<Finding> for Halt {
    fn from(fault: Finding) -> Self {
        Halt::Fault(Box::new(fault))
    }
}

impl From<archive::Error> for Halt {
    fn from(error: archive::Error) -> Self {
        match error {
            archive::Error::Fault(fault) => Halt::Fault(fault),
            error => Halt::Archive(error),
        }
    }
}

impl Halt {
    /// The error for a caller that needs the whole archive.
    pub(super) fn into_error(self, path: &Path) -> Error {
        match self {
            Halt::Fault(fault) => damaged(path, *fault),
            Halt::Archive(error) => archive_error(path, error),
            Halt::Error(error) => error,
        }
    }
}

pub(super) fn damaged(path: &Path, fault: Finding) -> Error {
    Error::Damaged { path: path.to_owned(), findings: findings_of(fault) }
}

/// Converts an error from the archive reader.
pub(super) fn archive_error(path: &Path, error: archive::Error) -> Error {
    match error {
        archive::Error::Io(error) => Error::Io(error),
        archive::Error::Fault(fault) => damaged(path, *fault),
        archive::Error::NoArchive { head, is_compressed } => {
            let foreign = Foreign::by_first_bytes(&head, is_compressed);
            Error::Foreign { path: path.to_owned(), foreign }
        }
        archive::Error::Name { ref name, .. } | archive::Error::Length { ref name, .. } => {
            Error::Name { path: name.into(), reason: error.to_string() }
        }
    }
}

/// The manifest closest to the archive root. Any deeper manifests are just backed-up files.
struct FoundManifest {
    /// The manifest's directory, with a trailing slash; empty at the archive root.
    prefix: String,
    content: Result<ValidManifest, FaultKind>,
}

/// An undamaged manifest.
struct ValidManifest {
    manifest: Manifest,
    origin: Option<Origin>,
    provenance: Provenance,
    live: bool,
    own_paths: OwnPaths,
    links: Vec<Link>,
    /// The expected content of `END.json`.
    end_bytes: Vec<u8>,
    /// Names of the members that are stored without their holes.
    sparse_names: HashSet<String>,
}

struct ArchiveReader<'r, 'o> {
    path: &'r Path,
    archive_bytes: Option<u64>,
    purpose: Purpose,
    progress: Progress<'o>,
    manifest: Option<FoundManifest>,
    members: BTreeMap<String, MemberSummary>,
    /// Bytes charged against [`TEXT_BYTES_MAX`].
    text_bytes: u64,
    /// Number of members seen so far.
    members_read: u64,
    /// Number of members that were ignored because there are too many.
    ignored_members: u64,
    /// Total size of the holes seen so far.
    holes_bytes: u64,
    /// As [`ReadResult::zero_bytes`].
    zero_bytes: u64,
    buffer: Vec<u8>,
}

impl ArchiveReader<'_, '_> {
    fn read_member(&mut self, member: &Member, content: &mut Content<'_>) -> Result<(), Halt> {
        self.members_read += 1;
        if self.members_read.is_multiple_of(MEMBERS_PER_REPORT) {
            self.progress.begin(None)?;
            self.progress.advance(0)?;
        }
        if let Some(first) = self.members.get_mut(&member.name) {
            // A directory may occur twice.
            first.is_duplicate |= [first.kind, member.kind] != [MemberKind::Directory; 2];
            return Ok(());
        }
        self.text_bytes += (member.name.len() + content.link_target().len()) as u64;
        if self.members.len() >= MEMBERS_MAX || self.text_bytes > TEXT_BYTES_MAX {
            self.ignored_members += 1;
            return Ok(());
        }
        let mut summary = MemberSummary::new(member);
        summary.link_target = content.link_target().to_vec();
        if member.kind == MemberKind::File {
            self.read_file(member, content, &mut summary)?;
        }
        self.members.insert(member.name.clone(), summary);
        Ok(())
    }

    fn read_file(
        &mut self,
        member: &Member,
        content: &mut Content<'_>,
        summary: &mut MemberSummary,
    ) -> Result<(), Halt> {
        let (prefix, name) = match member.name.rfind('/') {
            Some(slash) => member.name.split_at(slash + 1),
            None => ("", member.name.as_str()),
        };
        let depth = |prefix: &str| prefix.matches('/').count();
        let is_above = |found: &FoundManifest| depth(prefix) < depth(&found.prefix);
        let is_manifest = name == MANIFEST_NAME && self.manifest.as_ref().is_none_or(is_above);
        if !is_manifest {
            let needs_text =
                name == END_NAME || (self.manifest.is_none() && describes_members(name));
            let has_room = self.text_bytes.saturating_add(member.size_bytes) <= TEXT_BYTES_MAX;
            summary.text = (needs_text && has_room).then(Vec::new);
            self.progress.begin(None)?;
            return self.read_content(member, content, summary);
        }
        if member.size_bytes > MANIFEST_BYTES_MAX {
            let (value, limit) = (member.size_bytes, MANIFEST_BYTES_MAX);
            let kind = FaultKind::Bounds { what: "the size of the manifest", value, limit };
            return Err(self.fault(member, kind).into());
        }
        summary.text = Some(Vec::new());
        self.read_content(member, content, summary)?;
        let bytes = summary.text.take().unwrap_or_default();
        let content = self.decode_manifest(&bytes, prefix)?;
        self.manifest = Some(FoundManifest { prefix: prefix.to_owned(), content });
        Ok(())
    }

    /// Reads the content of a file and computes its digests. If the manifest has already been read,
    /// it determines which digests are needed.
    fn read_content(
        &mut self,
        member: &Member,
        content: &mut Content<'_>,
        summary: &mut MemberSummary,
    ) -> Result<(), Halt> {
        let manifest = self.manifest.as_ref().and_then(|found| found.content.as_ref().ok());
        // Only the manifest records which files are stored as sparse. Until it has been read,
        // compute both digests for any file large enough to qualify.
        let is_sparse = manifest.map(|manifest| manifest.sparse_names.contains(&member.name));
        let may_be_sparse = member.size_bytes >= SPARSE_HOLE_BYTES_MIN;
        let (whole, stored) = (is_sparse != Some(true), is_sparse.unwrap_or(may_be_sparse));
        let mut digests = ContentDigester::new(self.purpose.digester(), whole, stored);
        let mut crc64 =
            (manifest.is_none() && is_snapshot_state_file(&member.name)).then(Crc64::new);
        let mut head: Vec<u8> = Vec::new();
        loop {
            let count = match content.next(&mut self.buffer)? {
                Piece::End => break,
                Piece::Hole(len_bytes) => {
                    self.holes_bytes = self.holes_bytes.saturating_add(len_bytes);
                    if self.holes_bytes > HOLES_DIGESTED_MAX {
                        digests.drop_whole();
                        crc64 = None;
                    }
                    digests.add_hole(len_bytes);
                    if let Some(crc64) = &mut crc64 {
                        add_zeros(crc64, len_bytes);
                    }
                    // Discard the text, which would lack the zeros of the hole.
                    summary.text = None;
                    continue;
                }
                Piece::Bytes(count) => count,
            };
            let bytes = self.buffer.get(..count).unwrap_or_default();
            digests.update(bytes);
            head.extend_from_slice(bytes.get(..HEAD_BYTES - head.len()).unwrap_or(bytes));
            if becomes_hole(bytes) {
                self.zero_bytes = self.zero_bytes.saturating_add(count as u64);
            }
            if let Some(crc64) = &mut crc64 {
                crc64.update(bytes);
            }
            if let Some(text) = &mut summary.text {
                text.extend_from_slice(bytes);
                self.text_bytes += count as u64;
            }
            self.progress.advance(count as u64)?;
        }
        let (whole, stored) = digests.digested();
        summary.content_digest = whole.map(|whole| whole.digest);
        summary.content_fingerprint = whole.and_then(|whole| whole.fingerprint);
        summary.stored_digest = stored;
        summary.may_hold_snapshot = may_hold_snapshot(&head) || is_wiped(&head);
        summary.crc64 = crc64.map(|crc64| crc64.value());
        Ok(())
    }

    /// The manifest in `bytes`, or why it is not valid.
    fn decode_manifest(
        &mut self,
        bytes: &[u8],
        prefix: &str,
    ) -> Result<Result<ValidManifest, FaultKind>, Halt> {
        let mut manifest = match codec::decode(bytes) {
            Ok(manifest) => manifest,
            Err(Refusal::Fault(kind)) => return Ok(Err(kind)),
            Err(Refusal::Version(found)) => {
                let path = self.path.to_owned();
                return Err(Error::Unsupported { path, found, known: MANIFEST_VERSION }.into());
            }
        };
        let value = manifest.stored_bytes();
        let inflated_max = self.archive_bytes.unwrap_or(u64::MAX).saturating_mul(INFLATION_MAX);
        let limit = inflated_max.saturating_add(HOLES_DIGESTED_MAX);
        if value > limit {
            return Ok(Err(FaultKind::Bounds { what: "the sum of all sizes", value, limit }));
        }
        self.progress.begin(Some(value))?;
        let sparse = manifest.files.iter().filter(|line| line.stored_bytes.is_some());
        let sparse_names = sparse.map(|line| format!("{prefix}{}", line.path)).collect();
        let end_bytes = codec::encode_end(bytes, &manifest);
        manifest.drop_verdict_by_name();
        Ok(end_bytes.and_then(|end_bytes| {
            let own_paths = OwnPaths::read(&manifest)?;
            Ok(ValidManifest {
                provenance: Provenance::of(&manifest),
                links: links::read(&manifest.links, &own_paths)?,
                origin: manifest.origin.clone(),
                live: manifest.live,
                manifest,
                own_paths,
                end_bytes,
                sparse_names,
            })
        }))
    }

    /// Compares the members with the manifest. `fault` is the damage that stopped reading, if any.
    fn finish(
        self,
        end: Option<End>,
        framing: &Framing,
        fault: Option<Finding>,
    ) -> Result<ReadResult, Error> {
        let ArchiveReader {
            path,
            members,
            manifest,
            progress,
            ignored_members,
            holes_bytes,
            zero_bytes,
            ..
        } = self;
        let mut result = ReadResult { end, zero_bytes, holes_bytes, ..ReadResult::default() };
        // Other programs also write files named `MANIFEST.json`.
        let is_ours = |found: &FoundManifest| {
            let data = format!("{}{DATA_NAME}", found.prefix);
            found.content.is_ok() || members.keys().any(|name| name.starts_with(&data))
        };
        match manifest.filter(is_ours) {
            None => match fault {
                Some(fault) => result.findings.push(fault),
                None => {
                    let (foreign, findings) = match Snapshot::of(path, &members) {
                        Some(snapshot) => {
                            let Verified { foreign, findings, refusal } = snapshot.verify(framing);
                            result.refusal = refusal;
                            (foreign, findings)
                        }
                        None => Foreign::of_tree(path, &members),
                    };
                    (result.foreign, result.findings) = (Some(foreign), findings);
                    result.may_wrap = members.values().any(|member| member.may_hold_snapshot)
                        && !members.keys().any(|name| is_in_place_of_log(name));
                    let files = members.values().filter(|member| member.kind == MemberKind::File);
                    for file in files {
                        result.files += 1;
                        result.bytes = result.bytes.saturating_add(file.size_bytes);
                    }
                }
            },
            Some(FoundManifest { prefix, content: Err(kind) }) => {
                let name = format!("{prefix}{MANIFEST_NAME}");
                let size_bytes = members.get(&name).map_or(0, |member| member.size_bytes);
                let place = member_place(path, &name, size_bytes);
                result.findings.push(Finding::new(Code::DAMAGE, kind).at(place));
            }
            Some(FoundManifest { prefix, content: Ok(valid) }) => {
                result.prefix = prefix;
                if ignored_members > 0 {
                    let (value, limit) =
                        (members.len() as u64 + ignored_members, MEMBERS_MAX as u64);
                    let kind = FaultKind::Bounds { what: "the number of names", value, limit };
                    result
                        .findings
                        .push(Finding::new(Code::DAMAGE, kind).at(member_place(path, "", 0)));
                }
                result.compare(path, &valid, &members, fault);
                result.findings.extend(special_files::recorded(path, &valid.manifest));
                (result.links, result.provenance) = (valid.links, Some(valid.provenance));
                result.own_paths = valid.own_paths;
                (result.manifest, result.origin) = (Some(valid.manifest), valid.origin);
                result.is_live = valid.live;
            }
        }
        progress.finish()?;
        Ok(result)
    }

    fn fault(&self, member: &Member, kind: FaultKind) -> Finding {
        Finding::new(Code::DAMAGE, kind).at(member_place(
            self.path,
            &member.name,
            member.size_bytes,
        ))
    }
}

impl MemberSummary {
    fn new(member: &Member) -> MemberSummary {
        MemberSummary {
            kind: member.kind,
            size_bytes: member.size_bytes,
            content_digest: None,
            stored_digest: None,
            content_fingerprint: None,
            link_target: Vec::new(),
            crc64: None,
            text: None,
            is_duplicate: false,
            may_hold_snapshot: false,
        }
    }

    /// The fingerprint of the bytes that the digests in `line` cover.
    fn fingerprint(&self, line: &FileLine) -> Option<Fingerprint> {
        match line.stored_bytes {
            Some(_) => self.stored_digest?.fingerprint,
            None => self.content_fingerprint,
        }
    }

    /// How the member differs from its line in the manifest; `None` if the two match. `holes_bytes`
    /// is the total size of the holes in the archive.
    fn difference(&self, line: &FileLine, holes_bytes: u64) -> Option<FaultKind> {
        if self.is_duplicate {
            return Some(duplicate_fault(&line.path));
        }
        let other_kind = match self.kind {
            MemberKind::File => None,
            MemberKind::Directory => Some("a directory"),
            MemberKind::Other(kind) => Some(kind),
        };
        if let Some(found) = other_kind {
            let expected = "a regular file".to_owned();
            return Some(FaultKind::Field {
                what: "a file in the archive",
                expected,
                found: found.to_owned(),
            });
        }
        if self.size_bytes != line.size_bytes {
            let expected = format!("{}, as in the manifest", line.size_bytes);
            let found = self.size_bytes.to_string();
            return Some(FaultKind::Field {
                what: "the size of a file in the archive",
                expected,
                found,
            });
        }
        let (crc32, sha256) = match line.digest() {
            Ok(digests) => digests,
            Err(kind) => return Some(kind),
        };
        let is_sparse = line.stored_bytes.is_some();
        let digest =
            if is_sparse { self.stored_digest.map(|it| it.digest) } else { self.content_digest };
        let Some(found) = digest else {
            let (value, limit) = (holes_bytes, HOLES_DIGESTED_MAX);
            return Some(FaultKind::Bounds { what: "the size of all holes", value, limit });
        };
        let checks = [
            ("a file's CRC-32", format!("{crc32:08x}"), Some(format!("{:08x}", found.crc32))),
            ("a file's SHA-256", sha256.to_string(), found.sha256.map(|sha| sha.to_string())),
        ];
        checks.into_iter().find_map(|(what, expected, found)| {
            let found = found.filter(|found| *found != expected)?;
            Some(FaultKind::Checksum { what, expected, found })
        })
    }
}

fn add_zeros(crc64: &mut Crc64, mut len_bytes: u64) {
    const ZEROS: [u8; 4_096] = [0; 4_096];
    while len_bytes > 0 {
        let part = ZEROS.get(..usize::try_from(len_bytes).unwrap_or(usize::MAX)).unwrap_or(&ZEROS);
        crc64.update(part);
        len_bytes -= part.len() as u64;
    }
}

/// The fault for a duplicate member name.
fn duplicate_fault(name: &str) -> FaultKind {
    let (expected, found) = ("each file once".to_owned(), format!("{name:?}, which occurs twice"));
    FaultKind::Field { what: "a file in the archive", expected, found }
}

impl ReadResult {
    /// Compares the members with the manifest. `fault` is the damage that stopped reading, if any.
    fn compare(
        &mut self,
        path: &Path,
        valid: &ValidManifest,
        members: &BTreeMap<String, MemberSummary>,
        fault: Option<Finding>,
    ) {
        let fault_of = |name: &str, size_bytes, kind| {
            Finding::new(Code::DAMAGE, kind).at(member_place(path, name, size_bytes))
        };
        let mut is_incomplete = false;
        for line in &valid.manifest.files {
            let member = members.get(&format!("{}{}", self.prefix, line.path));
            let difference = match member {
                Some(member) => member.difference(line, self.holes_bytes),
                None => {
                    is_incomplete = true;
                    // If reading ended early, `fault` is the reason. It is reported below.
                    let name = line.path.clone();
                    fault.is_none().then_some(FaultKind::Missing { what: "file", name })
                }
            };
            match difference {
                Some(kind) => self.findings.push(fault_of(&line.path, line.size_bytes, kind)),
                None if member.is_some() => {
                    self.files += 1;
                    self.bytes += line.size_bytes;
                    if let Some(fingerprint) = member.and_then(|it| it.fingerprint(line)) {
                        self.fingerprints.insert(line.path.clone(), fingerprint);
                    }
                }
                None => {}
            }
        }
        self.findings.extend(fault.map(|fault| {
            if is_incomplete {
                return fault.as_severity(Severity::Error);
            }
            let found = format!(
                "all files are complete, but the end of the archive is damaged: {}",
                fault.facts
            );
            Finding { facts: FaultKind::Note { found }, ..fault }.as_severity(Severity::Warning)
        }));
        self.check_unlisted_members(path, valid, members);
    }

    /// Checks the members that are not in the manifest. They are never restored, but a name that
    /// escapes the target directory is an error, because `tar` would write the file.
    fn check_unlisted_members(
        &mut self,
        path: &Path,
        valid: &ValidManifest,
        members: &BTreeMap<String, MemberSummary>,
    ) {
        let fault_of = |name: &str, kind| {
            let size_bytes = members.get(name).map_or(0, |member| member.size_bytes);
            Finding::new(Code::DAMAGE, kind).at(member_place(path, name, size_bytes))
        };
        let end_name = format!("{}{END_NAME}", self.prefix);
        for name in [&end_name, &format!("{}{MANIFEST_NAME}", self.prefix)] {
            if members.get(name).is_some_and(|member| member.is_duplicate) {
                self.findings.push(fault_of(name, duplicate_fault(name)));
            }
        }
        let end = members.get(&end_name);
        if end.is_some_and(|member| member.text.as_ref() != Some(&valid.end_bytes)) {
            let kind = FaultKind::Field {
                what: "the last file of the archive",
                expected: "the checksum of everything before it".to_owned(),
                found: "something else".to_owned(),
            };
            self.findings.push(fault_of(&end_name, kind));
        }
        let mut listed: HashSet<&str> =
            valid.manifest.files.iter().map(|line| line.path.as_str()).collect();
        listed.extend([MANIFEST_NAME, END_NAME]);
        // `tar` would create the link of the header, so one with another target counts as unlisted.
        let is_as_listed = |link: &&Link| {
            let member = members.get(&format!("{}{}", self.prefix, link.name));
            member.is_some_and(|it| !it.is_duplicate && it.link_target == link.target_bytes())
        };
        listed.extend(valid.links.iter().filter(is_as_listed).map(|link| link.name.as_str()));
        let mut others = Vec::new();
        for (name, member) in members.iter().filter(|(name, _)| !name.is_empty()) {
            // A name that is too long for raftlog to write is not a fault here, because other
            // programs can write longer names.
            let reason = check_name(name).err().filter(|reason| *reason != NameFault::TooLong);
            if let Some(reason) = reason {
                let expected = "a path inside the target directory".to_owned();
                let found = format!("{name:?}, which {reason}");
                let kind = FaultKind::Field { what: "a name in the archive", expected, found };
                self.findings.push(fault_of(name, kind));
            }
            let inside = name.strip_prefix(&self.prefix).unwrap_or_default();
            if member.kind != MemberKind::Directory && !listed.contains(inside) {
                others.push(name);
            }
        }
        if let [first, ..] = others.as_slice() {
            let found = match others.len() {
                1 => format!("{first:?} is not in the manifest; restore ignores it"),
                count => format!(
                    "{count} files are not in the manifest (the first is {first:?}); restore \
                     ignores them"
                ),
            };
            let fault = Finding::new(Code::STRAY_FILES, FaultKind::Note { found });
            self.findings.push(fault.at(member_place(path, first, 0)).as_severity(Severity::Info));
        }
    }
}
