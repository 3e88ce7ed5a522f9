//! What raft-wal does with a log that has lost entries, and which of them its files still hold.

use std::path::Path;

use crate::api::StoreFile;
use crate::formats::raft_wal::format::{HEADER_BYTES, SegmentName};
use raftlog_model::{Code, FaultKind, Finding, LogIndex};

/// Why the last segment has none of the entries that the list gives it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum LostTail {
    /// Its file is missing, or has no sound batch. raft-wal begins it anew.
    Gone,
    /// Its file has only entries that the list calls deleted. hashicorp/raft asks for the last of
    /// them, and ends with "failed to get last log".
    Outdated,
}

impl LostTail {
    /// For a `finding` about a log without entries.
    pub fn of(finding: &Finding) -> Option<LostTail> {
        let place = finding.place.as_ref().filter(|it| name_of(&it.file).is_some())?;
        let is_about_tail = finding.code == Code::MISSING_FILES
            && finding.is_error()
            && finding.index.is_some()
            && !matches!(finding.facts, FaultKind::Missing { .. } | FaultKind::Field { .. });
        // The place is the rest of the file, after its last sound batch.
        let has_batch = place.offset_bytes > HEADER_BYTES;
        is_about_tail.then_some(if has_batch { LostTail::Outdated } else { LostTail::Gone })
    }
}

/// The first entry in the segments among `files`. Deleted entries stay until their whole segment goes.
pub fn first_in_files(files: &[StoreFile]) -> Option<LogIndex> {
    files.iter().filter_map(|file| name_of(&file.path)).map(|name| LogIndex(name.base)).min()
}

/// Whether `finding` is about unreadable frames in the last segment among `files`. raft-wal drops all
/// that follows them.
pub fn cuts_tail(finding: &Finding, files: &[StoreFile]) -> bool {
    let tail = files.iter().filter_map(|file| name_of(&file.path)).max();
    matches!(finding.facts, FaultKind::Broken { .. })
        && finding.file().and_then(name_of).is_some_and(|name| Some(name) == tail)
}

fn name_of(file: &Path) -> Option<SegmentName> {
    SegmentName::parse(file.file_name()?.to_str()?)
}
