//! Says at the conversion what a later rollback will need and raftlog does not know.

use std::fmt;

use crate::api::{Store, StoreError};
use crate::formats::embedded::rows::entry_at;
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::other_tables::ends::refresh_after;
use crate::formats::redb::other_tables::stale::Change;
use crate::formats::redb::other_tables::{RedbFile, rows_of_small_tables};
use raftlog_model::{GroupId, LogState};
use raftlog_vfs::Fs;

/// A reason for which a rollback will be refused once the node has run on FastLog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RollbackGap {
    /// The record of an adapter whose key is unknown.
    pub record: Option<Record>,
    /// Whether a rollback works until entries have been purged from the FastLog.
    pub follows_purge: bool,
    cause: String,
    advice: String,
}

impl fmt::Display for RollbackGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rollback = if self.follows_purge {
            "after the FastLog has been purged, a rollback"
        } else {
            "a later rollback"
        };
        write!(f, "{rollback} to redb needs more information: {}; {}", self.cause, self.advice)
    }
}

/// The gaps of a group that leaves the redb file `source` with this `state`.
///
/// # Errors
/// If the file cannot be read.
pub fn rollback_gaps(
    (fs, source): (&dyn Fs, &dyn Store),
    group: &GroupId,
    state: &LogState,
) -> Result<Vec<RollbackGap>, StoreError> {
    let (mut state, mut gaps) = (state.clone(), Vec::new());
    super::record_departure(&mut state, source, group)?;
    let description = RecordedLayout::of(&state);
    if let Some(description) = &description {
        for gap in description.gaps(&state, &|index| entry_at(source, group, index)) {
            let (follows_purge, advice) = (gap.follows_purge(), gap.advice());
            gaps.push(RollbackGap { record: None, follows_purge, cause: gap.cause, advice });
        }
    } else if let Some(layout) = GroupLayout::of(&state) {
        let has_snapshot = layout.whole_record(&state, Record::Snapshot).is_some();
        let records: &[Record] = match layout.is_protobuf() {
            true if has_snapshot => &[Record::Vote, Record::Members],
            true => &[Record::Vote, Record::Members, Record::Snapshot, Record::Purged],
            false if layout.stores_no_commit(&state) => &[Record::Vote, Record::Purged],
            false => &[Record::Vote, Record::Committed, Record::Purged],
        };
        let gap = |record: &Record| RollbackGap {
            record: Some(*record),
            follows_purge: matches!(record, Record::Purged | Record::Snapshot),
            cause: format!(
                "the key of the record `{}` cannot be determined from the file",
                record.role()
            ),
            advice: format!(
                "look it up in the application's source, and add --redb-key {}=KEY to the rollback{}",
                record.role(),
                layout.option_advice()
            ),
        };
        gaps.extend(records.iter().filter(|it| layout.is_guessed(&state, **it)).map(gap));
    }
    let mut rows = Vec::new();
    if let [file] = source.files() {
        let (file, others) = (RedbFile::open(fs, &file.path)?, source.other_contents());
        let tables =
            file.tables.iter().filter(|it| others.iter().any(|(name, _)| *name == it.name));
        rows = rows_of_small_tables(&file.pages, tables, &|table, key| {
            description.as_ref().is_some_and(|it| it.has_row(table, false)(key))
        })?;
    }
    let stale = refresh_after(&Change::future(&state), (source, group), &mut state, &rows).err();
    gaps.extend(stale.map(|stale| RollbackGap {
        record: None,
        follows_purge: false,
        cause: format!("the record {:?} may describe the log", stale.name),
        advice: stale.advice(),
    }));
    Ok(gaps)
}
