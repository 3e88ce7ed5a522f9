//! Recognises a log, or a file of a log, that was compressed by hand or by logrotate, and says how to
//! unpack it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::api::leftover;
use crate::io::files::has_bytes_at;
use crate::io::shell::with_suffix;
use crate::target::CHANGES_FOLDER;
use raftlog_model::remedy::{Disorder, FileChange, Remedy};
use raftlog_model::{Finding, Severity};
use raftlog_vfs::{FileKind, Fs, parent_of};

/// A compression format.
struct Compression {
    /// The file extension.
    ending: &'static str,
    /// The command that unpacks a file.
    unpack: &'static [&'static str],
    /// The first bytes of a compressed file.
    magic: &'static [u8],
}

static COMPRESSIONS: [Compression; 4] = [
    Compression { ending: "gz", unpack: &["gunzip"], magic: b"\x1f\x8b\x08" },
    Compression { ending: "xz", unpack: &["unxz"], magic: b"\xfd7zXZ\0" },
    Compression { ending: "bz2", unpack: &["bunzip2"], magic: b"BZh" },
    Compression { ending: "zst", unpack: &["unzstd", "--rm"], magic: b"\x28\xb5\x2f\xfd" },
];

/// The changes that unpack the log that belongs at `log`. `None` if it is not compressed.
pub(super) fn unpacking(fs: &dyn Fs, log: &Path) -> Option<Vec<FileChange>> {
    // A file at `log` is the real log, and any compressed files next to it are only copies.
    let is_file = fs.metadata(log).is_ok_and(|found| found.kind == FileKind::File);
    if is_file { unpack_in_place(fs, log) } else { unpack_beside(fs, log) }
}

/// The changes for a file that is compressed, but lacks the matching extension, such as `.gz`. They
/// first rename the file to add the extension. `None` if a file with that name already exists.
fn unpack_in_place(fs: &dyn Fs, log: &Path) -> Option<Vec<FileChange>> {
    let Compression { ending, unpack, .. } =
        COMPRESSIONS.iter().find(|known| has_bytes_at(fs, log, 0, known.magic).unwrap_or(false))?;
    let packed = with_suffix(log, &format!(".{ending}"));
    if fs.symlink_metadata(&packed).is_ok() {
        return None;
    }
    let rename = FileChange::Move(log.into(), packed.clone());
    Some(vec![rename, FileChange::Unpack(unpack, vec![packed])])
}

/// The change that unpacks a log's compressed files, when there is no regular file at `log`.
fn unpack_beside(fs: &dyn Fs, log: &Path) -> Option<Vec<FileChange>> {
    // d-engine keeps its log in `logs`.
    for dir in [parent_of(log), log, &log.with_file_name("wal"), &log.join("logs")] {
        for Compression { ending, unpack, .. } in &COMPRESSIONS {
            let mut packed = fs.list(dir).unwrap_or_default();
            packed.retain(|path| {
                path.extension() == Some(ending.as_ref()) && is_log_file(&path.with_extension(""))
            });
            if !packed.is_empty() {
                return Some(vec![FileChange::Unpack(unpack, packed)]);
            }
        }
    }
    None
}

fn is_log_file(path: &Path) -> bool {
    let is_segment = path.extension() == Some("wal".as_ref());
    is_segment || ["raft.db", "wal-meta.db", "log.data"].iter().any(|name| path.ends_with(name))
}

/// Returns a fault for each compressed file in the log directory `store` that the log needs.
pub(super) fn compressed_part_faults(fs: &dyn Fs, store: &Path) -> Vec<Finding> {
    const NAMES_MAX: usize = 10_000;
    let found = fs.walk(store, NAMES_MAX).unwrap_or_default();
    let mut paths = BTreeSet::from_iter(found.into_iter().map(|(path, _)| path));
    paths.retain(|path| !path.starts_with(store.join(CHANGES_FOLDER)));
    paths.iter().filter_map(|packed| compressed_part_fault(packed, &paths)).collect()
}

/// The fault for `packed`, if it is a compressed file that the log with these `paths` needs.
fn compressed_part_fault(packed: &Path, paths: &BTreeSet<PathBuf>) -> Option<Finding> {
    const LOG_EXTENSIONS: [&str; 5] = ["wal", "seg", "raftlog", "rewrite", "log"];
    let packed_ending = packed.extension()?;
    let compression = COMPRESSIONS.iter().find(|known| packed_ending == known.ending)?;
    let path = packed.with_extension("");
    let ending = path.extension()?;
    // The files of a log are numbered.
    let is_part = LOG_EXTENSIONS.iter().any(|known| ending == *known)
        && path.file_name()?.to_str()?.starts_with(|letter: char| letter.is_ascii_digit());
    // A file whose number is lower than those of all uncompressed files is an old copy.
    let is_old_copy = paths
        .iter()
        .find(|other| other.parent() == path.parent() && other.extension() == Some(ending))
        .is_some_and(|first| path < *first);
    if !is_part || is_old_copy || paths.contains(&path) {
        return None;
    }
    let changes = vec![FileChange::Unpack(compression.unpack, vec![packed.into()])];
    let fault = leftover(packed, 0, "a compressed file of this log").as_severity(Severity::Error);
    Some(fault.with_remedy(Remedy::Rearrange(Disorder::CompressedPart, changes)))
}
