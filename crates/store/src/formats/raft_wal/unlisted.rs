//! Finds segments of a hashicorp/raft-wal log that `wal-meta.db` does not list, although they hold
//! entries.
//!
//! The segment list has no checksum. One wrong bit in the BoltDB key under which the list is
//! stored, or in one of its field names, makes a log of millions of entries look empty. raft-wal
//! then deletes the segments.
//!
//! raft-wal also deletes segments that are newer than the list. A list can be too old because
//! somebody restored `wal-meta.db` from a backup, or because its newest commit is damaged. raft-wal
//! assigns an id to a new segment and commits the list before it creates the segment's file. So if
//! a file has an id that the list has not assigned yet, the file is newer than the list.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::formats::raft_wal::META_FILE;
use crate::formats::raft_wal::format::{HEADER_BYTES, Header, SEGMENT_BYTES_USUAL, SegmentName};
use crate::formats::raft_wal::meta::{MetaDb, SegmentInfo, SegmentList};
use crate::formats::raft_wal::read::{open_segment, survey_once};
use crate::io::files::{OpenFiles, metadata};
use raftlog_model::remedy::{Precaution, Remedy, RepairEffect};
use raftlog_model::{Code, FaultKind, Finding, LogIndex};
use raftlog_vfs::{FileKind, Fs, OpenMode};

/// How many bytes after a header are searched for the first frame.
const PROBE_BYTES: usize = 4 << 10;
/// The id of the first segment that raft-wal creates in a directory.
const FIRST_ID: u64 = 0;

/// The finding (R119) for a segment list that is unreadable, or that is empty although the directory
/// holds segments with entries.
pub fn lost_list_fault(
    fs: &dyn Fs,
    dir: &Path,
    meta: &MetaDb,
) -> Result<Option<Finding>, StoreError> {
    let lists_segments = meta.segment_list.segments.as_ref().is_some_and(|all| !all.is_empty());
    if meta.list_fault.is_none() && lists_segments {
        return Ok(None);
    }
    let contents = match segments_with_data(fs, dir, FIRST_ID)?.len() {
        0 => return Ok(meta.list_fault.clone()),
        1 => "the directory contains a segment with entries".to_owned(),
        count => format!("the directory contains {count} segments with entries"),
    };
    let why = match &meta.list_fault {
        Some(Finding { facts: FaultKind::Missing { .. }, .. }) => "is missing".to_owned(),
        Some(fault) => format!("is damaged ({})", fault.facts),
        None => "is empty".to_owned(),
    };
    let found = format!("the segment list in {META_FILE} {why}, but {contents}");
    let place = meta.list_fault.as_ref().and_then(|fault| fault.place.clone());
    let place = place.or_else(|| meta.list_at.clone()).unwrap_or_else(|| meta.place());
    let harm = "raft-wal may create an empty log and delete all entries";
    let finding = Finding::note(Code::DAMAGED_DATABASE, found)
        .with_precaution(Precaution::StayStopped { server: "the server", harm });
    Ok(Some(finding.at(place).with_remedy(Remedy::Repair(RepairEffect::RebuildsList(META_FILE)))))
}

/// Builds a segment list from the file names. The names do not show which entries were deleted at
/// the beginning of the first segment, so these entries reappear.
pub fn list_by_names(fs: &dyn Fs, dir: &Path) -> Result<SegmentList, StoreError> {
    let mut list = SegmentList::default();
    segments_with_data(fs, dir, FIRST_ID)?
        .into_iter()
        .for_each(|name| add_segment(&mut list, name));
    Ok(list)
}

/// Adds a segment that is newer than all segments in the list.
fn add_segment(list: &mut SegmentList, name: SegmentName) {
    let segments = list.segments.get_or_insert_default();
    // Before creating this segment, raft-wal deleted all entries at or above its first index.
    segments.retain(|older| older.base_index < name.base);
    for older in segments.iter_mut().filter(|older| older.max_index >= name.base) {
        older.max_index = name.base.saturating_sub(1);
    }
    let usual = u32::try_from(SEGMENT_BYTES_USUAL).unwrap_or(u32::MAX);
    let size_limit = segments.last().map_or(usual, |older| older.size_limit);
    segments.push(SegmentInfo { size_limit, ..SegmentInfo::unsealed(name) });
    list.next_segment_id = name.id.saturating_add(1);
}

/// Segments that are newer than the list and have entries.
pub struct NewerSegments {
    /// In creation order.
    pub names: Vec<SegmentName>,
    /// Reports that the list is too old (R116); `None` if `names` is empty.
    pub fault: Option<Finding>,
}

/// Finds segments that were created after the list in `meta` was written.
pub fn newer_segments(
    fs: &Arc<dyn Fs>,
    dir: &Path,
    meta: &MetaDb,
) -> Result<NewerSegments, StoreError> {
    let listed = meta.segment_list.segments.as_deref().unwrap_or_default();
    let next_after_listed =
        listed.iter().map(|info| info.id.saturating_add(1)).max().unwrap_or_default();
    let next = meta.segment_list.next_segment_id.max(next_after_listed);
    let (mut names, mut first, mut last) = (Vec::new(), u64::MAX, 0);
    for name in segments_with_data(fs.as_ref(), dir, next)? {
        let open = OpenFiles::new(fs);
        let info = SegmentInfo::unsealed(name);
        let segment = open_segment(fs.as_ref(), &open, dir, &info, (None, None))?;
        let survey = survey_once(&segment, &mut |_| ControlFlow::Continue(()))?;
        // The file may be a copy of another segment under a new name. Its header then does not
        // match its name, so no entries are read from it, and it is skipped here.
        if let Some(end) = survey.and_then(|survey| survey.last(name.base)) {
            (first, last) = (first.min(name.base), last.max(end));
            names.push(name);
        }
    }
    let fault = names.first().map(|name| {
        let segments = match names.len() {
            1 => format!("the segment {}, which {META_FILE} does not list", name.file_name()),
            count => format!(
                "{count} segments that {META_FILE} does not list, from {} on",
                name.file_name()
            ),
        };
        let found = format!(
            "{META_FILE} is older than the segment files.\nEntries {first} to {last} are in \
             {segments}"
        );
        let place = meta.list_at.clone().unwrap_or_else(|| meta.place());
        Finding::note(Code::MISSING_FILES, found)
            .with_precaution(Precaution::StayStopped {
                server: "the server",
                harm: "raft-wal deletes such segments",
            })
            .with_remedy(Remedy::Repair(RepairEffect::FindsSegments))
            .at(place)
            .at_index(LogIndex(first))
    });
    Ok(NewerSegments { names, fault })
}

/// Returns `list` with the `newer` segments added. Leading segments whose files are missing are
/// dropped, because raft-wal has deleted them since the list was written.
pub fn list_with_newer(
    fs: &dyn Fs,
    dir: &Path,
    list: &SegmentList,
    newer: &[SegmentName],
) -> SegmentList {
    let mut list = list.clone();
    if newer.is_empty() {
        return list;
    }
    let segments = list.segments.get_or_insert_default();
    let is_deleted =
        |info: &&SegmentInfo| matches!(metadata(fs, &dir.join(info.name().file_name())), Ok(None));
    let deleted = segments.iter().take_while(is_deleted).count();
    segments.drain(..deleted);
    newer.iter().for_each(|name| add_segment(&mut list, *name));
    list
}

/// The names of the segment files in `dir`, in no particular order.
pub fn segment_names(fs: &dyn Fs, dir: &Path) -> Result<Vec<SegmentName>, StoreError> {
    let names = fs.list(dir).map_err(io_error("list", dir))?;
    let name = |path: &PathBuf| SegmentName::parse(&path.file_name()?.to_string_lossy());
    Ok(names.iter().filter_map(name).collect())
}

/// The codec in a segment's header; `None` without a valid header.
pub fn codec_of(fs: &dyn Fs, dir: &Path, name: SegmentName) -> Result<Option<u64>, StoreError> {
    let path = dir.join(name.file_name());
    if fs.metadata(&path).is_err() {
        return Ok(None);
    }
    let bytes: [u8; 32] = read_at(fs, &path, 0)?;
    Ok(Header::read(&bytes).map(|header| header.codec))
}

/// The segments in `dir` that have an id of at least `from` and data after the header, oldest
/// first.
fn segments_with_data(fs: &dyn Fs, dir: &Path, from: u64) -> Result<Vec<SegmentName>, StoreError> {
    let mut names = Vec::new();
    for name in segment_names(fs, dir)?.into_iter().filter(|name| name.id >= from) {
        let path = dir.join(name.file_name());
        let found = fs.metadata(&path).map_err(io_error("access", &path))?;
        if found.kind == FileKind::File
            && found.size_bytes > HEADER_BYTES
            && read_at::<PROBE_BYTES>(fs, &path, HEADER_BYTES)?.iter().any(|byte| *byte != 0)
        {
            names.push(name);
        }
    }
    names.sort_by_key(|name| name.id);
    Ok(names)
}

/// The bytes of a file from `offset` on, padded with zeros past the end of the file.
fn read_at<const N: usize>(fs: &dyn Fs, path: &Path, offset: u64) -> Result<[u8; N], StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let mut bytes = [0; N];
    file.read_at(offset, &mut bytes).map_err(io_error("read", path))?;
    Ok(bytes)
}
