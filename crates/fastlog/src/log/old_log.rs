//! Tells whether the redb log that a FastLog replaces has got writes that the FastLog lacks.
//!
//! The note of a converted group says where the redb file has its entries and its vote, and where the log
//! ended. Only those rows are compared, because the program may keep its state machine in the same file.
//! The [`OldLogStamp`] covers the whole file, and so also the rows that the engine cannot decode.

mod json;
mod numbers;
mod records;
mod redb_file;
mod stamp;

use std::io::{self, ErrorKind};
use std::ops::ControlFlow;
use std::path::Path;

use super::REDB_LAYOUT_KEY;
use crate::error::Error;
use numbers::KeyPattern;
use raftlog_model::{Entry, IndexRange, IoError, LogIndex, LogState};
use raftlog_vfs::{FileKind, Fs, OpenMode, VfsFile};
use redb_file::{RedbFile, Table};
pub use stamp::OldLogStamp;

/// A group that was converted from redb.
pub(super) struct Converted<'g> {
    /// Empty for the unnamed group.
    pub(super) name: &'g str,
    pub(super) state: &'g LogState,
    pub(super) read: &'g dyn Fn(LogIndex) -> Result<Option<Entry>, Error>,
}

/// How a group compares with the redb log from which it was converted.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// The old log shows no later write.
    Current,
    /// The same, at the first start. It must be recorded, or the program's own writes to the old file would
    /// later look like those of the old build.
    FirstStart,
    /// The old log has an entry, a vote or a snapshot that the group lacks.
    Outdated,
}

/// The member of the note that records a start.
const HAS_STARTED: &str = "has_started";

/// What the redb file has now.
#[derive(Default)]
struct OldLog {
    /// The index and the row of its last entry. `None` if it has none, or the keys cannot be decoded.
    last_entry: Option<(u64, Vec<u8>)>,
    /// Whether its table of entries exists, and has no row.
    is_emptied: bool,
    /// Whether it has a term, a vote or a snapshot that the FastLog lacks.
    has_later_record: bool,
    /// Whether its layout has the vote, and no record with a role has changed since the conversion.
    has_records_as_converted: bool,
    /// Whether tables that are no part of the log have rows.
    has_other_rows: bool,
}

impl Converted<'_> {
    /// Compares the group with the file at `old`.
    pub(super) fn standing(&self, fs: &dyn Fs, old: &Path) -> Result<Standing, Error> {
        // Without this path, the group is a new log or only a part of its source.
        if self.noted("node.old_log").is_none() {
            return Ok(Standing::Current);
        }
        let failed = |error| Error::from(IoError::new("read", old, error));
        let stamp = self.noted("node.old_log_stamp").and_then(OldLogStamp::from_text);
        let is_unused = stamp.as_ref().is_some_and(|stamp| stamp.last_index == self.last_index());
        let file = match open_file(fs, old) {
            Ok(Some(file)) => file,
            Ok(None) => return Ok(Standing::Current),
            // An operator may have locked the old program out of a log that is no longer needed.
            Err(error) if error.kind() == ErrorKind::PermissionDenied && !is_unused => {
                return Ok(Standing::Current);
            }
            Err(error) => return Err(failed(error)),
        };
        if let Some(stamp) = &stamp
            && stamp.matches(file.as_ref()).map_err(failed)?
        {
            return Ok(self.standing_beside_log());
        }
        let old_log = match self.read_old_log(file.as_ref()) {
            Ok(old_log) => old_log,
            // A placeholder or a damaged file shows no write.
            Err(error) if redb_file::is_malformed(&error) => OldLog::default(),
            Err(error) => return Err(failed(error)),
        };
        if self.is_outrun_by(&old_log, is_unused)? {
            return Ok(Standing::Outdated);
        }
        if old_log.last_entry.is_none() {
            return Ok(Standing::Current);
        }
        Ok(self.standing_beside_log())
    }

    /// For a group whose old log is still there, and has no later write.
    fn standing_beside_log(&self) -> Standing {
        if self.is_known_to_have_run() { Standing::Current } else { Standing::FirstStart }
    }

    /// The note of the group, with a record of this start. A conversion always writes a JSON object.
    pub(super) fn note_with_start(&self) -> Vec<u8> {
        let members = self.state.note.strip_prefix(b"{").unwrap_or(&self.state.note);
        [format!("{{\"{HAS_STARTED}\":true,").as_bytes(), members].concat()
    }

    /// `is_unused` says that the file has changed since its stamp, and the group has not.
    fn is_outrun_by(&self, old_log: &OldLog, is_unused: bool) -> Result<bool, Error> {
        if old_log.has_later_record {
            return Ok(true);
        }
        let Some((index, row)) = &old_log.last_entry else {
            // A snapshot empties the log, but so may the FastLog build when it cleans up after itself.
            let has_snapshot =
                old_log.is_emptied && self.state.bounds.is_some() && !self.is_known_to_have_run();
            return Ok(is_unused || has_snapshot);
        };
        // The state machine may have written its first rows since the conversion.
        let is_shared = old_log.has_other_rows && self.noted("other_tables") != Some("split-off");
        // The FastLog build may have written a record that is no part of the log, such as a counter.
        let is_own_change = old_log.has_records_as_converted && self.is_known_to_have_run();
        let is_changed_by_old_build = is_unused && !is_shared && !is_own_change;
        Ok(is_changed_by_old_build || self.lacks_entry(*index, row)?)
    }

    /// Whether the FastLog build has opened the group. A start with release 0.8.0 may have left no trace.
    fn is_known_to_have_run(&self) -> bool {
        self.has_appended()
            || self.state.stable.contains_key(REDB_LAYOUT_KEY)
            || self.noted(HAS_STARTED).is_some()
    }

    fn noted(&self, path: &str) -> Option<&str> {
        json::find(std::str::from_utf8(&self.state.note).ok()?, path)
    }

    fn noted_number(&self, path: &str) -> Option<u64> {
        self.noted(path)?.parse().ok()
    }

    fn noted_list(&self, path: &str) -> Vec<&str> {
        self.noted(path).map(json::items).unwrap_or_default()
    }

    fn last_index(&self) -> u64 {
        let compacted = self.state.compacted.map(|id| id.index);
        self.state.bounds.map(IndexRange::last).max(compacted).unwrap_or_default().0
    }

    fn has_appended(&self) -> bool {
        self.noted_number("source_end") != Some(self.last_index())
    }

    /// The name of the table in a `place` or a record of the note.
    fn table_of(&self, place: &str) -> Option<String> {
        Some(json::find(place, "table")?.replace("{group}", self.name).replace("{}", self.name))
    }

    /// The tables and records of the log. The note lists them unless the log is in hashicorp/raft's
    /// encoding, whose tables it names only if they are not the usual ones.
    fn places(&self) -> Vec<String> {
        let seen = self.noted_list("seen");
        if !seen.is_empty() || self.noted("described").is_some() {
            return seen.into_iter().map(str::to_owned).collect();
        }
        let table = |path: &str, usual: &str| {
            if self.name.is_empty() {
                return self.noted(&format!("{path}.names.bare")).unwrap_or(usual).to_owned();
            }
            let part = |position: u8| self.noted(&format!("{path}.names.around.{position}"));
            match part(0).zip(part(1)) {
                Some((before, after)) => format!("{before}{{}}{after}"),
                None => format!("{usual}/{{}}"),
            }
        };
        let record = |key: &str, role: &str| {
            format!(r#"{{"table":"{}","key":"{key}","{role}":"u64be"}}"#, table("confs.0", "conf"))
        };
        vec![
            format!(r#"{{"table":"{}","role":"entries"}}"#, table("logs", "logs")),
            record("CurrentTerm", "current_term"),
            record("LastVoteTerm", "vote_term"),
        ]
    }

    fn read_old_log(&self, file: &dyn VfsFile) -> io::Result<OldLog> {
        let file = RedbFile::open(file)?;
        let places = self.places();
        let own_tables = Vec::from_iter(places.iter().filter_map(|place| self.table_of(place)));
        let mut old_log = OldLog {
            has_other_rows: file.tables_with_rows().any(|name| !own_tables.contains(name)),
            has_later_record: self.has_later_record(&file)?,
            has_records_as_converted: self.has_records_as_converted(&file)?,
            ..OldLog::default()
        };
        for place in &places {
            if json::find(place, "role") == Some("entries")
                && let Some(table) = self.table_of(place).and_then(|name| file.table(&name))
            {
                old_log.is_emptied = table.is_empty();
                old_log.last_entry = self.last_entry_in(&file, table)?;
            }
        }
        Ok(old_log)
    }

    fn last_entry_in(
        &self,
        file: &RedbFile<'_>,
        table: &Table,
    ) -> io::Result<Option<(u64, Vec<u8>)>> {
        let pattern = self.noted("described.layout.log.key");
        let Some(pattern) = KeyPattern::new(pattern, &table.key_type) else { return Ok(None) };
        let mut last: Option<(u64, Vec<u8>)> = None;
        file.visit_backwards(table, &mut |key, row| {
            let Some(index) = pattern.index_in(key) else { return ControlFlow::Continue(()) };
            if last.as_ref().is_none_or(|(highest, _)| index > *highest) {
                last = Some((index, row.to_vec()));
            }
            if pattern.is_ordered { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        Ok(last)
    }

    /// Whether the group lacks the entry at `index`, with which the old log ends in this `row`.
    fn lacks_entry(&self, index: u64, row: &[u8]) -> Result<bool, Error> {
        let Some(source_end) = self.noted_number("source_end") else { return Ok(false) };
        let entry = (self.read)(LogIndex(index))?;
        let payload = entry.as_ref().map(Entry::payload_bytes).filter(|bytes| !bytes.is_empty());
        let differs = payload.map(|bytes| !row.windows(bytes.len()).any(|part| part == bytes));
        if index == source_end {
            // A later leader may have replaced this entry in either log. Only with a layout is the
            // payload certain to have the bytes of the row.
            let left_term = self.noted_number("left_terms.0");
            let is_as_converted = entry.as_ref().is_some_and(|own| Some(own.term.0) == left_term);
            let has_layout = self.noted("described").is_some();
            return Ok(is_as_converted && has_layout && differs == Some(true));
        }
        // Rows below the purge mark of an empty log were not converted.
        let was_empty = self.noted_number("left_with.0") > Some(source_end);
        if was_empty && index < source_end {
            return Ok(false);
        }
        Ok(differs.unwrap_or(index != self.last_index()))
    }
}

/// `None` if no file is at `path`.
fn open_file(fs: &dyn Fs, path: &Path) -> io::Result<Option<Box<dyn VfsFile>>> {
    match fs.metadata(path) {
        Ok(found) if found.kind == FileKind::File => fs.open(path, OpenMode::Read).map(Some),
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(None),
    }
}
