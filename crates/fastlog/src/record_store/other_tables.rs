//! Records where the application keeps the tables that shared the redb file with its log.
//!
//! Only the application knows that, and a rollback must put those tables back. Its first start after a
//! conversion must also agree with that conversion, or it would run on an empty state machine.

use std::path::Path;

use crate::error::Error;
use crate::format::{GroupNo, OTHER_TABLES_KEY, TablesRecord};
use crate::log::FastLog;
use crate::paths::{absolute, spelled_like};
use raftlog_vfs::Fs;

const CONVERT_AGAIN: &str = "Undo the conversion with `raftlog revert DIR`, where DIR is the data \
    directory, and run `raftlog migrate DIR --in-place --own-records`";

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
    /// Refuses the log in `dir` if its conversion has put the tables elsewhere.
    pub(super) fn check(
        self,
        fs: &dyn Fs,
        log: &FastLog,
        group: GroupNo,
        dir: &Path,
    ) -> Result<(), Error> {
        let stored = log.stable_value(group, OTHER_TABLES_KEY);
        let what = match (stored.and_then(|value| TablesRecord::parse(&value)), self) {
            (Some(TablesRecord::ConvertedWhole), OtherTables::MovedTo(file)) => format!(
                "the application expects its other tables in {file:?}, but the conversion has kept them in \
                 the log. {CONVERT_AGAIN} with `--other-tables-to {file:?}`. If the redb build has always \
                 had that file, pass `OtherTables::Kept` instead"
            ),
            (Some(TablesRecord::ConvertedSplit), OtherTables::Kept) => format!(
                "the application expects its other tables in the log, but the conversion has moved them to \
                 a file of their own. {CONVERT_AGAIN} without --other-tables-to. If the application opens \
                 that file, pass `OtherTables::MovedTo` instead"
            ),
            (Some(TablesRecord::ConvertedSplit), OtherTables::MovedTo(file))
                if fs.metadata(file).is_err() =>
            {
                format!(
                    "the application expects its other tables in {file:?}, which does not exist. Move the \
                     file that --other-tables-to has named to that path"
                )
            }
            _ => return Ok(()),
        };
        Err(Error::Unsupported { path: dir.to_owned(), what })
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
