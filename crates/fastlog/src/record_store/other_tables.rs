//! Records where the application keeps the tables that shared the redb file with its log.
//!
//! Only the application knows that, and a rollback must put those tables back. Each start must agree with
//! the conversion or the start before it, or the node would run on an empty state machine.

use std::path::{Path, PathBuf};

use crate::error::Error;
use crate::format::{GroupNo, OTHER_TABLES_KEY, TablesRecord};
use crate::log::FastLog;
use crate::node_record::{NodeRecord, moved_along};
use crate::paths::{absolute, is_same_place, spelled_like};
use raftlog_model::LogState;
use raftlog_vfs::Fs;

const REVERT: &str = "Undo the conversion with `raftlog revert DIR`";
const ROLL_BACK: &str = "Return to redb with `raftlog rollback DIR`";
const CONVERT: &str = "where DIR is the data directory, and run `raftlog migrate DIR --in-place \
    --own-records`";

/// Where the application keeps the tables that its redb build has in the file of the log, apart from those
/// with the entries and the vote. Usually they are the state machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OtherTables<'p> {
    /// In the store, as keys. This is also right if that file has no such tables, because the state machine
    /// is in memory or has always had a file of its own.
    Kept,
    /// In this redb file, which `raftlog migrate --other-tables-to` writes. A rollback merges it into the
    /// file of the log.
    MovedTo(&'p Path),
}

impl OtherTables<'_> {
    /// Refuses the log in `dir` if the tables are not where the application looks for them.
    pub(super) fn check(
        self,
        fs: &dyn Fs,
        log: &FastLog,
        group: GroupNo,
        dir: &Path,
    ) -> Result<(), Error> {
        let stored = log.stable_value(group, OTHER_TABLES_KEY);
        let Some(recorded) = stored.and_then(|value| TablesRecord::parse(&value)) else {
            return Ok(());
        };
        let state = log.state(group).unwrap_or_default();
        let contradiction = match self {
            OtherTables::Kept => why_not_in_keys(&recorded, &state),
            OtherTables::MovedTo(file) => {
                why_not_in_file(fs, &recorded, &state, &absolute(fs, dir), file)
            }
        };
        contradiction.map_or(Ok(()), |what| Err(Error::Unsupported { path: dir.to_owned(), what }))
    }

    /// The record of a node with its log in `dir` and its placeholder at `old`.
    pub(super) fn record(self, fs: &dyn Fs, dir: &Path, old: &Path) -> TablesRecord {
        let OtherTables::MovedTo(file) = self else { return TablesRecord::Kept };
        let fastlog = absolute(fs, dir);
        let old_log = spelled_like(fs, &fastlog, old);
        let state = spelled_like(fs, &fastlog, file);
        TablesRecord::Moved { fastlog, old_log, state }
    }
}

fn why_not_in_keys(recorded: &TablesRecord, state: &LogState) -> Option<String> {
    let way_back = match recorded {
        TablesRecord::ConvertedSplit => REVERT,
        TablesRecord::Moved { .. } if has_had_rows(state) => ROLL_BACK,
        _ => return None,
    };
    Some(format!(
        "the application expects its other tables in the log, but they are in a file of their own. If the \
         application opens that file, pass `OtherTables::MovedTo`. If they belong into the log: \
         {way_back}, {CONVERT} without --other-tables-to"
    ))
}

fn why_not_in_file(
    fs: &dyn Fs,
    recorded: &TablesRecord,
    state: &LogState,
    dir: &Path,
    file: &Path,
) -> Option<String> {
    let expectation = format!("the application expects its other tables in {file:?}");
    if let Some(other) = recorded_file(fs, recorded, state, dir)
        && !is_same_place(fs, &other, file)
    {
        return Some(format!(
            "{expectation}, but they are in {other:?}. Move that file to the expected path, or pass its \
             path to `OtherTables::MovedTo`"
        ));
    }
    let is_missing = !fs.metadata(file).is_ok_and(|found| found.size_bytes > 0);
    let is_complete = state.bounds.is_none_or(|bounds| bounds.first().0 <= 1);
    let way_back = match recorded {
        TablesRecord::ConvertedWhole => REVERT,
        TablesRecord::Kept if is_missing && has_had_rows(state) => ROLL_BACK,
        TablesRecord::Kept => return None,
        TablesRecord::Moved { .. } if is_complete => return None,
        TablesRecord::Moved { .. } | TablesRecord::ConvertedSplit => {
            return is_missing.then(|| {
                format!(
                    "{expectation}, but that file is missing or has no bytes. Put it back, restore a \
                     backup, or let the node rejoin under a new id"
                )
            });
        }
    };
    Some(format!(
        "{expectation}, but they are keys of the log. If the redb build has always had that file, pass \
         `OtherTables::Kept`. Otherwise: {way_back}, {CONVERT} with `--other-tables-to {file:?}`"
    ))
}

/// Whether the log in which the application keeps this `state` may have been applied.
fn has_had_rows(state: &LogState) -> bool {
    // Only a conversion writes a note.
    state.bounds.is_some() || !state.note.is_empty()
}

/// The file that has had the tables until now, if it exists. `dir` is the absolute path of the log.
fn recorded_file(
    fs: &dyn Fs,
    recorded: &TablesRecord,
    state: &LogState,
    dir: &Path,
) -> Option<PathBuf> {
    let (old_dir, old_file) = match recorded {
        TablesRecord::Moved { fastlog, state, .. } => (fastlog.clone(), state.clone()),
        TablesRecord::ConvertedSplit => {
            let record = NodeRecord::in_note(&state.note)?;
            (record.fastlog()?, record.path("state")?)
        }
        TablesRecord::ConvertedWhole | TablesRecord::Kept => return None,
    };
    let file = moved_along(&old_file, &old_dir, dir);
    fs.metadata(&file).is_ok().then_some(file)
}
