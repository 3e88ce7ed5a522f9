//! Where the state machine's store is. If the program's own code has imported the log, that store is the
//! old store as a whole, and still holds the log as it was at the import.

use std::path::PathBuf;

use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::Whereabouts;
use raftlog_model::LogState;

/// What the note of a group says about the store that it has shared with the state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StateStore {
    /// Its path, relative to the parent directory of the FastLog.
    At(PathBuf),
    /// Earlier releases recorded only that it exists.
    Unnamed {
        /// Whether the program has named no redb tables, as is usual with `import_from`.
        has_own_code: bool,
    },
}

impl StateStore {
    /// The path of the store, if it had data that the log cannot bring back: it was imported, or the
    /// log was purged. A node that has just joined may not have created the store yet.
    pub fn required_by(state: &LogState) -> Option<PathBuf> {
        let note = RedbNote::read(&state.note);
        let had_data = note.imported_groups.is_some() || state.compacted.is_some();
        // The file of a conversion by raftlog is only a hint.
        let is_required = had_data && note.left_with.is_none() && note.split_tables.is_empty();
        is_required.then_some(note.other_tables_file?.into())
    }

    /// `None` if nothing shows that such a store may hold an old log.
    pub fn of(state: &LogState) -> Option<StateStore> {
        let note = RedbNote::read(&state.note);
        // A file that raftlog has split off has no log.
        let may_hold_log = note.other_tables == Some(Whereabouts::SplitOff)
            && note.split_tables.is_empty()
            && !note.split_was_empty;
        let unnamed = StateStore::Unnamed { has_own_code: note.tables_unknown };
        let named = note.other_tables_file.map(|path| StateStore::At(path.into()));
        named.or(may_hold_log.then_some(unnamed))
    }
}
