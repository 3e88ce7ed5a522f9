//! Encodes, decodes and validates the backup manifest. A "line" of the manifest is its record for
//! one file or directory.

use std::cmp::Ordering;
use std::collections::HashSet;

use raftlog_model::FaultKind;
use raftlog_vfs::Owner;
use serde::{Deserialize, Serialize};

use crate::archive::{MTIME_S_MAX, Member, MemberKind, Sha, check_name};
use crate::backup::manifest::{
    DATA_NAME, DirectoryLine, FileLine, MANIFEST_VERSION, Manifest, NAMES_MAX, PLAIN_VERSION,
};

/// Every manifest begins with these bytes. Its checksum follows, as 64 hexadecimal digits.
const OPENING: &[u8] = b"{\n  \"manifest_sha256\": \"";
const DIGITS: usize = 64;
/// Stands in for the checksum's digits while the checksum is computed.
const ZEROS: &[u8; DIGITS] = &[b'0'; DIGITS];

const NS_PER_S: i128 = 1_000_000_000;

/// Why a manifest is refused.
#[derive(Debug)]
pub(super) enum Refusal {
    /// The manifest is damaged, or was edited.
    Fault(FaultKind),
    /// The manifest has an unsupported version.
    Version(u64),
}

impl From<FaultKind> for Refusal {
    fn from(kind: FaultKind) -> Self {
        Refusal::Fault(kind)
    }
}

fn fault(what: &'static str, expected: &str, found: impl Into<String>) -> FaultKind {
    FaultKind::Field { what, expected: expected.to_owned(), found: found.into() }
}

/// Encodes `manifest`, and stores its checksum both in the returned bytes and in `manifest`.
pub(super) fn encode(manifest: &mut Manifest) -> Result<Vec<u8>, FaultKind> {
    manifest.manifest_sha256 = "0".repeat(DIGITS);
    let mut bytes = serde_json::to_vec_pretty(manifest)
        .map_err(|error| fault("the manifest", "serialisable data", error.to_string()))?;
    bytes.push(b'\n');
    let digits = Sha::of(&[&bytes]).to_string();
    if let Some(field) = bytes.get_mut(OPENING.len()..OPENING.len() + DIGITS) {
        field.copy_from_slice(digits.as_bytes());
    }
    manifest.manifest_sha256 = digits;
    Ok(bytes)
}

/// Parses a manifest and validates its checksum, its version and every line.
pub(super) fn decode(bytes: &[u8]) -> Result<Manifest, Refusal> {
    #[derive(Deserialize)]
    struct Version {
        manifest_version: u64,
    }
    check_own_digest(bytes)?;
    let version: Version = serde_json::from_slice(bytes).map_err(json_fault)?;
    let known = u64::from(PLAIN_VERSION)..=u64::from(MANIFEST_VERSION);
    if !known.contains(&version.manifest_version) {
        return Err(Refusal::Version(version.manifest_version));
    }
    let manifest: Manifest = serde_json::from_slice(bytes).map_err(json_fault)?;
    check_lines(&manifest)?;
    Ok(manifest)
}

fn json_fault(error: serde_json::Error) -> FaultKind {
    fault("the manifest", "a manifest in raftlog's JSON format", error.to_string())
}

fn check_own_digest(bytes: &[u8]) -> Result<(), FaultKind> {
    let opening_fault = || {
        let expected = "a manifest that begins with its own checksum";
        fault("the manifest", expected, "something else")
    };
    let rest = bytes.strip_prefix(OPENING).ok_or_else(opening_fault)?;
    let (digits, rest) = rest.split_at_checked(DIGITS).ok_or_else(opening_fault)?;
    let found = Sha::of(&[OPENING, ZEROS, rest]).to_string();
    if digits == found.as_bytes() {
        return Ok(());
    }
    let expected = String::from_utf8_lossy(digits).into_owned();
    Err(FaultKind::Checksum { what: "the manifest", expected, found })
}

/// Checks that names are sorted and unique, that each name is below `data` in a listed directory,
/// and that all numbers are valid.
fn check_lines(manifest: &Manifest) -> Result<(), FaultKind> {
    let names = manifest.directories.len() + manifest.files.len();
    if names > NAMES_MAX {
        let (value, limit) = (names as u64, NAMES_MAX as u64);
        return Err(FaultKind::Bounds { what: "the number of names", value, limit });
    }
    let mut directories = HashSet::new();
    if manifest.directories.is_empty() {
        // The backup of a single file lists no directory.
        directories.insert(DATA_NAME);
    }
    let mut previous = None;
    let mut total = 0u64;
    let mut order = MemberOrder::default();
    while let Some(line) = order.next(manifest) {
        let name = line.name();
        check_line_name(name)?;
        if let Some(previous) = previous
            && compare_names(previous, name) != Ordering::Less
        {
            let found = format!("{name:?} after {previous:?}");
            return Err(fault("a name in the manifest", "every name once and in order", found));
        }
        previous = Some(name);
        if name != DATA_NAME
            && !name.rsplit_once('/').is_some_and(|(parent, _)| directories.contains(parent))
        {
            let found = format!("{name:?}");
            return Err(fault("a name in the manifest", "its directory listed before it", found));
        }
        match line {
            Line::Directory(line) => {
                line.attributes()?;
                directories.insert(line.path.as_str());
            }
            Line::File(_, line) => {
                line.attributes()?;
                line.digest()?;
                total = total.checked_add(line.size_bytes).ok_or(FaultKind::Bounds {
                    what: "the sum of all sizes",
                    value: line.size_bytes,
                    limit: u64::MAX - total,
                })?;
            }
        }
    }
    Ok(())
}

/// A line of a manifest. `File` also carries the line's index in [`Manifest::files`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Line<'m> {
    Directory(&'m DirectoryLine),
    File(usize, &'m FileLine),
}

impl<'m> Line<'m> {
    /// The member's name.
    pub fn name(self) -> &'m str {
        match self {
            Line::Directory(line) => &line.path,
            Line::File(_, line) => &line.path,
        }
    }

    /// The archive member that this line describes.
    pub fn member(self) -> Result<Member, FaultKind> {
        let (kind, size_bytes, mode, mtime_s) = match self {
            Line::Directory(line) => (MemberKind::Directory, 0, &line.mode, line.mtime_s),
            Line::File(_, line) => (MemberKind::File, line.size_bytes, &line.mode, line.mtime_s),
        };
        let (name, mode) = (self.name().to_owned(), mode_bits(mode)?);
        let mtime_s = u64::try_from(mtime_s).unwrap_or(0).min(MTIME_S_MAX);
        Ok(Member { name, kind, size_bytes, mode, mtime_s })
    }
}

/// Merges a manifest's directories and files into archive order, as defined by [`compare_names`].
/// Each directory comes right before its contents, which lets `tar` restore its modification time.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct MemberOrder {
    directories: usize,
    files: usize,
}

impl MemberOrder {
    /// The next line; `None` at the end.
    pub fn next<'m>(&mut self, manifest: &'m Manifest) -> Option<Line<'m>> {
        let directory = manifest.directories.get(self.directories);
        let file = manifest.files.get(self.files);
        match (directory, file) {
            (Some(directory), file)
                if file.is_none_or(|file| compare_names(&directory.path, &file.path).is_le()) =>
            {
                self.directories += 1;
                Some(Line::Directory(directory))
            }
            (_, Some(file)) => {
                self.files += 1;
                Some(Line::File(self.files - 1, file))
            }
            (_, None) => None,
        }
    }
}

/// Compares two names by path component, so that `a/b` comes before `a-b`.
pub(super) fn compare_names(a: &str, b: &str) -> Ordering {
    a.split('/').cmp(b.split('/'))
}

pub(super) fn check_line_name(name: &str) -> Result<(), FaultKind> {
    let expected = "a relative name below data";
    let found = match check_name(name) {
        Ok(()) if name == DATA_NAME => return Ok(()),
        Ok(()) if name.strip_prefix(DATA_NAME).is_some_and(|rest| rest.starts_with('/')) => {
            return Ok(());
        }
        Ok(()) => format!("{name:?}, which is outside data/"),
        Err(reason) => format!("{name:?}, which {reason}"),
    };
    Err(fault("a name in the manifest", expected, found))
}

fn mode_bits(text: &str) -> Result<u32, FaultKind> {
    u32::from_str_radix(text, 8)
        .ok()
        .filter(|mode| *mode <= 0o7777)
        .ok_or_else(|| fault("a mode", "four octal digits", format!("{text:?}")))
}

/// The owner, mode and modification time that a line records.
pub(super) struct Attributes {
    /// `None` if an earlier version of raftlog wrote the archive.
    pub owner: Option<Owner>,
    pub mode: u32,
    /// Modification time in nanoseconds since 1970.
    pub modified_unix_ns: i128,
}

fn attributes(
    mode: &str,
    (mtime_s, mtime_ns): (i64, u32),
    (uid, gid): (Option<u32>, Option<u32>),
) -> Result<Attributes, FaultKind> {
    let mode = mode_bits(mode)?;
    if i128::from(mtime_ns) >= NS_PER_S {
        let (value, limit) = (u64::from(mtime_ns), 999_999_999);
        return Err(FaultKind::Bounds { what: "nanoseconds of a time", value, limit });
    }
    let modified_unix_ns = i128::from(mtime_s) * NS_PER_S + i128::from(mtime_ns);
    let owner = uid.zip(gid).map(|(uid, gid)| Owner { uid, gid });
    Ok(Attributes { owner, mode, modified_unix_ns })
}

/// Splits nanoseconds since 1970 into seconds and nanoseconds. The seconds saturate at the bounds
/// of `i64`.
pub(super) fn split_timestamp(unix_ns: i128) -> (i64, u32) {
    let seconds = unix_ns.div_euclid(NS_PER_S);
    let nanoseconds = u32::try_from(unix_ns.rem_euclid(NS_PER_S)).unwrap_or_default();
    let nearest = if seconds < 0 { i64::MIN } else { i64::MAX };
    (i64::try_from(seconds).unwrap_or(nearest), nanoseconds)
}

impl Manifest {
    /// Total size of all files.
    pub fn total_bytes(&self) -> u64 {
        self.files.iter().fold(0, |sum, line| sum.saturating_add(line.size_bytes))
    }

    /// Total size of all files, excluding holes that the archive does not store.
    pub fn stored_bytes(&self) -> u64 {
        let stored = |line: &FileLine| line.stored_bytes.unwrap_or(line.size_bytes);
        self.files.iter().fold(0, |sum, line| sum.saturating_add(stored(line)))
    }
}

impl DirectoryLine {
    pub(super) fn attributes(&self) -> Result<Attributes, FaultKind> {
        attributes(&self.mode, (self.mtime_s, self.mtime_ns), (self.uid, self.gid))
    }
}

impl FileLine {
    pub(super) fn attributes(&self) -> Result<Attributes, FaultKind> {
        attributes(&self.mode, (self.mtime_s, self.mtime_ns), (self.uid, self.gid))
    }

    /// CRC-32 and SHA-256 of the content.
    pub(super) fn digest(&self) -> Result<(u32, Sha), FaultKind> {
        let crc32 = u32::from_str_radix(&self.crc32, 16)
            .ok()
            .filter(|_| self.crc32.len() == 8)
            .ok_or_else(|| fault("a CRC-32", "8 hexadecimal digits", format!("{:?}", self.crc32)));
        let sha256 = data_encoding::HEXLOWER
            .decode(self.sha256.as_bytes())
            .ok()
            .and_then(|bytes| <[u8; 32]>::try_from(bytes).ok())
            .ok_or_else(|| {
                fault("a SHA-256", "64 hexadecimal digits", format!("{:?}", self.sha256))
            });
        Ok((crc32?, Sha(sha256?)))
    }
}

/// The content of `END.json`, the last member. Its digest covers the manifest's bytes, followed by
/// each file's SHA-256 (32 bytes) in order.
pub(super) fn encode_end(manifest_bytes: &[u8], manifest: &Manifest) -> Result<Vec<u8>, FaultKind> {
    #[derive(Serialize)]
    struct End {
        members: usize,
        sha256: String,
    }
    let files = manifest.files.iter().map(FileLine::digest).collect::<Result<Vec<_>, _>>()?;
    let mut parts: Vec<&[u8]> = vec![manifest_bytes];
    parts.extend(files.iter().map(|(_, sha)| sha.0.as_slice()));
    // Links do not count, because releases that do not know them expect this number.
    let members = 1 + manifest.directories.len() + manifest.files.len();
    let end = End { members, sha256: Sha::of(&parts).to_string() };
    let mut bytes = serde_json::to_vec_pretty(&end).map_err(|error| {
        fault("the last file of the archive", "serialisable data", error.to_string())
    })?;
    bytes.push(b'\n');
    Ok(bytes)
}
