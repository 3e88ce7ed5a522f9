//! Notices that a record of a redb log was overlooked, because it is under a key that raftlog does
//! not know. A node that started without its vote could vote twice in one term.

use crate::records::keys::{record_in, word};
use crate::settings::Settings;
use raftlog_model::{LogIndex, LogState};
use raftlog_store_core::formats::embedded::Record;
use raftlog_store_core::formats::redb::other_tables::other_keys;

/// What to do about a record that was not found.
pub(crate) const NAME_IT: &str = "Specify its table with `redb_tables` and its key with \
    `redb_key_of`, or let the application's own store read the log, with `import_from`. A layout \
    applies only if the tool converts the file first";

impl Settings {
    /// Returns the reason for a refusal, if a record of a group that comes from redb may have been
    /// overlooked. `has` tells which records were found. `has_run` says that an adapter has opened
    /// the group before.
    pub(crate) fn lost_record(
        &self,
        state: &LogState,
        has: impl Fn(Record) -> bool,
        has_run: bool,
    ) -> Option<String> {
        let unknown_keys = other_keys(state);
        for record in self.program.records() {
            if has(record) {
                continue;
            }
            if let Some(key) = unknown_keys.iter().find(|key| self.may_hold(state, key, record)) {
                let word = word(record);
                let key = key.escape_ascii();
                return Some(format!(
                    "expected the {word} under a key that raftlog knows, but the key \"{key}\" may hold \
                     it. If it does, add `.redb_key_of(Record::{record:?}, \"{key}\")`; if not, use \
                     `import_from`"
                ));
            }
        }
        // The entries of a group that has run prove nothing: the program may have written them on
        // FastLog, and have been killed before its first vote.
        if has_run {
            return None;
        }
        let missing = self.record_implied_by_entries(state, has)?;
        Some(format!("{missing}. {NAME_IT}"))
    }

    /// Whether the name or the value of the unknown `key` suggests that it holds `record`.
    fn may_hold(&self, state: &LogState, key: &[u8], record: Record) -> bool {
        let name_fits = record_in(&String::from_utf8_lossy(key)) == Some(record);
        let value_fits =
            state.stable.get(key).is_some_and(|value| self.decodes_as(record, &value.bytes));
        match record {
            Record::Vote => value_fits || (name_fits && !self.has_declared(record)),
            // The value alone is not enough, because the last applied entry is a log id too.
            Record::Committed | Record::Purged => name_fits && value_fits,
            _ => name_fits && !self.has_declared(record),
        }
    }

    /// Whether `bytes` are a value of the program's type for `record`.
    fn decodes_as(&self, record: Record, bytes: &[u8]) -> bool {
        if let Some(types) = self.types {
            let decodes = |is_option| matches!((types.read)(record, bytes, is_option), Ok(Some(_)));
            return decodes(false) || decodes(true);
        }
        // Of the records of raft-rs, only a HardState with a term can be recognised.
        if record != Record::Vote {
            return false;
        }
        let Ok(hard) = (self.program.vote)(bytes) else { return false };
        hard.term.is_some_and(|term| term.0 > 0)
    }

    /// Describes a record that was not found, although a log with these entries must have it.
    fn record_implied_by_entries(
        &self,
        state: &LogState,
        has: impl Fn(Record) -> bool,
    ) -> Option<String> {
        let bounds = state.bounds?;
        // Only the first entry of a new cluster is written before a vote.
        if !has(Record::Vote) && bounds.last() > LogIndex(1) {
            return Some("expected a vote in addition to the entries, found none".to_owned());
        }
        let first = bounds.first();
        if first > LogIndex(1) && !has(Record::Purged) && !self.program.is_raft_rs() {
            return Some(format!(
                "expected the last purged entry, since the log begins at {first}, but found none"
            ));
        }
        None
    }
}
