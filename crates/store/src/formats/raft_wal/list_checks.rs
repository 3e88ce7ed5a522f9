//! Checks the segment list of a hashicorp/raft-wal log for contradictions, and compares it with the
//! files in the directory. The list is stored in `wal-meta.db`, and names the segments, which are
//! the files with the entries.

use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, indexes, io_error};
use crate::formats::raft_wal::META_FILE;
use crate::formats::raft_wal::format::{SUFFIX, SegmentName};
use crate::formats::raft_wal::meta::{SegmentInfo, SegmentList};
use crate::formats::raft_wal::segment::Segment;
use raftlog_model::{Code, Finding, Place, Severity};
use raftlog_vfs::Fs;

/// Finds contradictions in the segment list (R116), and anything in it that raft-wal refuses or
/// misreads (R121). `place` is the location of the list.
pub(super) fn list_faults(state: &SegmentList, place: Option<&Place>) -> Vec<Finding> {
    let infos = state.segments.as_deref().unwrap_or_default();
    let name = |info: &SegmentInfo| info.name().file_name();
    let sealed = || infos.iter().filter(|info| info.is_sealed());
    let mut found = Vec::new();
    for (info, next) in infos.iter().zip(infos.iter().skip(1)) {
        if !info.is_sealed() {
            let words = format!("{} is not sealed, although {} follows", name(info), name(next));
            found
                .push((Code::MISSING_FILES, format!("{words}: raft-wal refuses to open this log")));
        } else if info.max_index.checked_add(1) != Some(next.base_index.max(next.min_index)) {
            let words = format!("{} ends at {}", name(info), info.max_index);
            found.push((
                Code::MISSING_FILES,
                format!("{words}, but {} does not continue there", name(next)),
            ));
        }
    }
    for info in sealed().filter(|info| info.max_index < info.min_index) {
        let (min, max) = (info.min_index, info.max_index);
        let words = format!("{} is sealed without an entry", name(info));
        found.push((
            Code::MISSING_FILES,
            format!(
                "{words}: the segment list records {min} as its first index and {max} as its last"
            ),
        ));
    }
    if infos.last().is_some_and(SegmentInfo::is_sealed) {
        let words = "every segment is sealed: raft-wal creates a new segment at index 1, which \
            overwrites the existing segment that begins at that index";
        found.push((Code::REFUSED_DATA, words.to_owned()));
    }
    let next = state.next_segment_id;
    if let Some(info) = infos.iter().find(|info| info.id >= next) {
        let words = format!(
            "the next segment would get number {next}, but {} already has this number or a higher \
             one: raft-wal may remove the wrong file",
            name(info)
        );
        found.push((Code::REFUSED_DATA, words));
    }
    let fault = |(code, words)| Finding { place: place.cloned(), ..Finding::note(code, words) };
    let mut faults: Vec<Finding> = found.into_iter().map(fault).collect();
    for info in sealed().filter(|info| info.index_start == 0) {
        let first = info.min_index.max(info.base_index);
        let Some(entries) = indexes(first, info.max_index) else { continue };
        let words = format!(
            "{} is sealed without an index (raft-wal up to 0.4.0 does this after deleting entries \
             at the end): raft-wal refuses to read {}, so this node cannot send them to a follower",
            name(info),
            entries.words()
        );
        faults.push(fault((Code::REFUSED_DATA, words)).at_index(entries.last()));
    }
    faults
}

/// Whether `finding` reports a segment without an index, at its last entry. No other refusal of the segment
/// list is about an entry.
pub(crate) fn is_unindexed_segment(finding: &Finding) -> bool {
    let is_in_list = finding.file().is_some_and(|file| file.ends_with(META_FILE));
    finding.code == Code::REFUSED_DATA && is_in_list && finding.index.is_some()
}

/// Reports files that are not in the segment list but look as if they belong to the log. The
/// segments in `newer` are skipped, because another fault reports them.
pub(super) fn stray_files(
    fs: &dyn Fs,
    dir: &Path,
    segments: &[Segment],
    newer: &[SegmentName],
) -> Result<Vec<Finding>, StoreError> {
    let missing = segments.iter().filter(|one| one.file.is_none()).map(|one| one.name.file_name());
    let missing: Vec<String> = missing.collect();
    let mut faults = Vec::new();
    for path in fs.list(dir).map_err(io_error("list", dir))? {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let needed = missing.iter().find(|one| name.contains(one.trim_end_matches(SUFFIX)));
        let advice = needed.map(|one| format!("if this is the missing segment {one}, rename it"));
        let (code, words) = match (SegmentName::parse(&name), &advice) {
            (Some(found), _) if segments.iter().any(|one| one.name == found) => continue,
            (Some(found), _) if newer.contains(&found) => continue,
            (Some(_), _) => {
                (Code::STRAY_FILES, "a segment that is not in the list; raft-wal removes it")
            }
            (None, Some(advice)) => (Code::STRAY_FILES, advice.as_str()),
            (None, None) if name.ends_with(SUFFIX) => (
                Code::REFUSED_DATA,
                "raft-wal treats this as a malformed segment name, and refuses to open the \
                 log",
            ),
            (None, None) if name == format!("{META_FILE}.tmp") => {
                (Code::STRAY_FILES, "left by an interrupted first start")
            }
            (None, None) => continue,
        };
        let size_bytes = fs.symlink_metadata(&path).map_or(0, |found| found.size_bytes);
        let file = Arc::from(path.as_path());
        let place = Place { file, offset_bytes: 0, len_bytes: size_bytes };
        let severity = if code == Code::REFUSED_DATA { Severity::Error } else { code.severity() };
        faults
            .push(Finding::note(code, format!("{name}: {words}")).at(place).as_severity(severity));
    }
    Ok(faults)
}
