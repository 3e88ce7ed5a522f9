//! Keeps a rollback from writing a record under a name that nothing has shown.

use crate::codec::ValueCodec;
use crate::formats::embedded::purge_record::SharedEncodings;
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::note::RedbNote;
use crate::io::shell::quoted;
use raftlog_model::LogState;

impl GroupLayout {
    /// Whether only the documentation of the adapters gives the key of `record`.
    pub(super) fn is_guessed(&self, state: &LogState, record: Record) -> bool {
        let key = self.key(state, record);
        // A table with a single row has no keys that could be wrong.
        let has_own_table = self.tables.confs.iter().any(|table| {
            matches!(table.key, KeyForm::Unit | KeyForm::Group) && table.row_key(&key).is_some()
        });
        let is_unshown = || self.writes_records() && !state.stable.contains_key(&key);
        self.key_note(record).map_or_else(is_unshown, |key| key.assumed)
            && !has_own_table
            && (!self.is_of_one_project() || matches!(record, Record::Purged | Record::Snapshot))
    }

    /// Whether the schema proves which project has written the log. Any program on openraft may have
    /// the tables of a known one, and other keys.
    pub(super) fn is_of_one_project(&self) -> bool {
        self.schema.known && !self.codec().is_of_openraft()
    }

    /// Whether the program had no commit index in its redb file, although it would have stored one by
    /// then. Earlier releases did not always record the ends of the log, but a purge shows its age too.
    pub(super) fn stores_no_commit(&self, state: &LogState) -> bool {
        let note = RedbNote::read(&state.note);
        let has_purged = note.left_with.is_none()
            && ![Record::Vote, Record::Purged].into_iter().any(|it| self.is_guessed(state, it));
        !self.is_protobuf()
            && self.is_guessed(state, Record::Committed)
            && (note.has_shown_commit() || has_purged)
    }

    /// Goes after the advice to name a key, if the name alone does not give the encoding.
    pub(super) fn option_advice(&self) -> &'static str {
        match self.shows_options() {
            true => {
                " (if the application stores the value in an `Option`, put `optional-` before the role)"
            }
            false => "",
        }
    }

    /// The flag that accepts the documented key of `record`.
    pub(super) fn flag_for(&self, state: &LogState, record: Record) -> String {
        let key = match (record, self.codec()) {
            (Record::Purged, ValueCodec::Protobuf(_)) => SNAPSHOT_METADATA.to_vec(),
            _ => self.key(state, record),
        };
        let named = format!("{}={}", record.role(), String::from_utf8_lossy(&key));
        format!("--redb-key {}", quoted(named.as_ref()))
    }

    /// The cause and the advice, if `written` has any record under a key that is a guess in `state`. The
    /// commit index alone is only an obstacle.
    pub(super) fn refuse_guesses(
        &self,
        state: &LogState,
        written: &LogState,
        shared: &SharedEncodings,
    ) -> Result<(), (String, String)> {
        let is_guess = |record: &Record| {
            let is_written = match (record, self.codec()) {
                (Record::Purged, ValueCodec::Protobuf(_)) => {
                    written.stable.contains_key(SNAPSHOT_METADATA)
                        && !state.stable.contains_key(SNAPSHOT_METADATA)
                        && !shared.shows_metadata(SNAPSHOT_METADATA)
                }
                (Record::Committed, _) => self.lacks_commit_key(state),
                _ => written.stable.contains_key(&self.key(state, *record)),
            };
            is_written && self.is_guessed(state, *record)
        };
        let guessed: Vec<Record> = Record::ALL.into_iter().filter(is_guess).collect();
        if guessed.iter().all(|record| *record == Record::Committed) {
            return Ok(());
        }
        let roles: Vec<&str> = guessed.iter().map(|record| record.role()).collect();
        let flags: Vec<String> = guessed.iter().map(|it| self.flag_for(state, *it)).collect();
        let logs = &self.tables.logs;
        let tables = self.tables.confs.iter().map(|it| (&it.names, it.key, it.value));
        let tables: Vec<String> = [(&logs.names, logs.key, logs.value)]
            .into_iter()
            .chain(tables)
            .map(|(names, key, value)| {
                format!("{} ({} -> {})", names.pattern(), key.redb_type().0, value.redb_type())
            })
            .collect();
        let meanings: Vec<&str> = guessed.iter().map(|record| meaning(*record)).collect();
        let what = format!(
            "raftlog cannot determine under which key the application stores {}",
            meanings.join(" and ")
        );
        let wanted: Vec<String> =
            roles.iter().map(|role| format!("--redb-key {role}=KEY")).collect();
        let mut advice = format!(
            "look up KEY in the application's source, and add {}{}. There are three other ways. \
             (1) Pass the layout of a node whose redb log has every record to --redb-layout. (2) Only \
             if the source has the tables {}, and the keys in these flags, add {}",
            wanted.join(" "),
            self.option_advice(),
            tables.join(", "),
            flags.join(" ")
        );
        if guessed.contains(&Record::Vote) {
            advice += "; for an application on redb 2, also --redb-format 2";
        }
        if self.is_protobuf() {
            advice += "; raftlog then writes protobuf, and does not update other records of a \
                       compaction, such as a first index";
        }
        advice += &format!(". (3) As a last resort, {USE_EXPORT_TO}");
        let name = self.schema.name();
        let project = (self.schema.known && !self.is_of_one_project()).then(|| {
            format!("if the application is {name}, add --to-redb-schema {name}. If not, ")
        });
        Err((what, project.unwrap_or_default() + &advice))
    }

    /// Whether the node has a commit index, and the program may store it under an unknown key.
    pub(super) fn lacks_commit_key(&self, state: &LogState) -> bool {
        state.hard.commit.is_some()
            && !self.is_protobuf()
            && self.is_guessed(state, Record::Committed)
    }
}

/// The documented key in which a store of raft-rs records its last compacted entry.
pub(super) const SNAPSHOT_METADATA: &[u8] = b"snapshot_metadata";

/// What the application stores in `record`, for a reader who does not know raftlog's roles.
fn meaning(record: Record) -> &'static str {
    match record {
        Record::Vote => "the vote",
        Record::Committed => "the commit index",
        Record::Purged => "the last deleted entry",
        Record::Members => "the members",
        Record::Snapshot => "the snapshot",
    }
}
