//! Decides whether a change is tried in memory before it is offered. The result then gets the check that the
//! command itself will make.

use std::path::Path;

use raftlog_vfs::{FileKind, Fs};

/// For a state, and again for the entries.
pub(crate) const SOURCE_BYTES_MAX: u64 = 64 << 20;
/// About what a log needs for an entry besides its payload.
const ENTRY_BYTES: u64 = 128;
const NAMES_MAX: usize = 10_000;
/// The path of a result that exists only in an overlay.
pub(crate) const REHEARSED: &str = "/raftlog-rehearsal";

pub(crate) fn fits_in_memory(fs: &dyn Fs, source: &Path) -> bool {
    let Ok(found) = fs.metadata(source) else { return false };
    if found.kind != FileKind::Dir {
        return found.size_bytes <= SOURCE_BYTES_MAX;
    }
    let Ok(files) = fs.walk_node(source, NAMES_MAX) else { return false };
    files.iter().map(|(_, file)| file.size_bytes).fold(0, u64::saturating_add) <= SOURCE_BYTES_MAX
}

/// Like [`fits_in_memory`], for a new log.
pub(crate) fn is_small(entries: u64, payload_bytes: u64) -> bool {
    entries.saturating_mul(ENTRY_BYTES).saturating_add(payload_bytes) <= SOURCE_BYTES_MAX
}
