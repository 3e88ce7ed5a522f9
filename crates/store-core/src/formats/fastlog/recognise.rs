//! Recognises FastLog directories and their files by magic numbers. A FastLog directory holds
//! segments and the anchor, a file that records which segments are in use.
//!
//! Directories of archived segments are recognised by their file names instead.

use std::path::{Path, PathBuf};

use crate::api::StoreError;
use crate::formats::content::SEGMENTS_PROBED;
use crate::formats::fastlog::ANCHOR_FILE;
use crate::io::files::{bytes_at, has_bytes_at};
use raftlog_fastlog::format::{
    ANCHOR_MAGIC, Anchor, PAGE_BYTES, SECTOR_BYTES, SEGMENT_MAGIC, SEGMENT_SUFFIX, SegmentNo,
};
use raftlog_model::Durability;
use raftlog_vfs::Fs;

/// The evidence that a directory with these `names` is a FastLog, as lines of text; `None` if it is not.
pub(super) fn evidence_in(
    fs: &dyn Fs,
    dir: &Path,
    names: &[PathBuf],
) -> Result<Option<Vec<String>>, StoreError> {
    let mut evidence = Vec::new();
    let anchor = dir.join(ANCHOR_FILE);
    for (slot, offset) in [(0, 0), (1, PAGE_BYTES)] {
        // Open the anchor only if it is in `names`. In a directory that can be listed but not
        // entered, even opening a missing file gives a permission error.
        if names.contains(&anchor) && has_bytes_at(fs, &anchor, offset, &ANCHOR_MAGIC)? {
            evidence
                .push(format!("magic number of a FastLog anchor in slot {slot} of {ANCHOR_FILE}"));
            break;
        }
    }
    let is_segment = |path: &&std::path::PathBuf| {
        path.file_name().is_some_and(|name| name.to_string_lossy().ends_with(SEGMENT_SUFFIX))
    };
    for path in names.iter().filter(is_segment).take(SEGMENTS_PROBED) {
        if has_bytes_at(fs, path, 0, &SEGMENT_MAGIC)? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            evidence.push(format!("magic number of a FastLog segment in {name}"));
            break;
        }
    }
    Ok((!evidence.is_empty()).then_some(evidence))
}

/// The level with which the log in `dir` was last opened, without reading the log. `None` if `dir`
/// has no valid anchor.
pub fn durability_of(fs: &dyn Fs, dir: &Path) -> Option<Durability> {
    let path = dir.join(ANCHOR_FILE);
    let read_slot = |slot: u64| {
        let sector = bytes_at(fs, &path, slot * PAGE_BYTES, SECTOR_BYTES).ok()??;
        Anchor::decode(sector.as_slice().try_into().ok()?, slot).ok()
    };
    let newest = (0..2).filter_map(read_slot).max_by_key(|anchor| anchor.counter)?;
    Some(newest.settings.level)
}

/// Whether `dir` holds the archived segments of one log. Such a directory is named after the log's
/// uid, with a number after a restore, and has a lock file but no anchor.
pub fn is_archive(dir: &Path, names: &[PathBuf]) -> bool {
    let is_uid = |name: &str| name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_archived_segment = |path: &PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        SegmentNo::from_file_name(name.strip_suffix(".lz4").unwrap_or(name)).is_some()
    };
    let is_history = |name: &str| match name.split_once('-') {
        Some((uid, number)) => is_uid(uid) && number.parse::<u32>().is_ok(),
        None => is_uid(name),
    };
    dir.file_name().and_then(|name| name.to_str()).is_some_and(is_history)
        && names.contains(&dir.join("lock"))
        && names.iter().any(is_archived_segment)
        && !names.contains(&dir.join(ANCHOR_FILE))
}

/// Whether a file that begins with `head` belongs to a FastLog directory.
pub(crate) fn is_part(head: &[u8]) -> bool {
    head.starts_with(&ANCHOR_MAGIC) || head.starts_with(&SEGMENT_MAGIC)
}
