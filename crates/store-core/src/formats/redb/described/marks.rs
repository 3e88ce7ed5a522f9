//! The answers of [`Marks`](crate::formats::embedded::Marks) for a log that is read by a layout.

use crate::codec::ValueCodec;
use crate::codec::openraft::{is_granted, without_grant};
use crate::formats::embedded::RustLibrary;
use crate::formats::redb::described::field::{Field, Value};
use crate::formats::redb::described::layout::{Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use raftlog_model::{LogIndex, LogState, StableMap, StableValue};

impl RecordedLayout {
    /// An empty log shows no codec, but each library has its own form of the vote.
    pub(in crate::formats) fn library(&self) -> Option<RustLibrary> {
        let layout = &self.layout;
        if let Some(library) = layout.codec().and_then(RustLibrary::of_codec) {
            return Some(library);
        }
        if layout.has(Role::Granted) {
            return Some(RustLibrary::Openraft);
        }
        layout.records.iter().any(is_protobuf_hard_state).then_some(RustLibrary::RaftRs)
    }

    /// `None` if neither a field nor the codec shows the grant, or if a FastLog has a later vote than the records.
    pub(in crate::formats) fn is_vote_granted(&self, state: &LogState) -> Option<bool> {
        let records = self.records(&state.stable);
        if records.hard_state().term != state.hard.term {
            return None;
        }
        if let Some(flag) = records.number(Role::Granted) {
            return Some(flag != 0);
        }
        let ValueCodec::Openraft(encoding, form) = self.layout.codec()? else { return None };
        is_granted(encoding, form, self.layout.record_with(Role::Vote)?.bytes_in(&state.stable)?)
    }

    /// The records of a granted vote, without the grant. `None` if one of them cannot be written.
    pub(in crate::formats) fn records_without_grant(
        &self,
        stable: &StableMap,
    ) -> Option<StableMap> {
        let records = self.records(stable);
        let mut changed = StableMap::new();
        for (record, _) in self.layout.fields(Role::Granted) {
            if record.is_in(stable) {
                let vote = records.written(record, &[(Role::Granted, Value::Number(0))], None)?;
                changed.insert(record.stable_key(), StableValue::bytes(&vote));
            }
        }
        // Without a field for the grant, only the codec can remove it.
        if changed.is_empty() {
            let ValueCodec::Openraft(encoding, form) = self.layout.codec()? else { return None };
            let record = self.layout.record_with(Role::Vote)?;
            let vote = without_grant(encoding, form, record.bytes_in(stable)?)?;
            changed.insert(record.stable_key(), StableValue::bytes(&vote));
        }
        Some(changed)
    }

    /// The last entry that a record says is purged or in a snapshot, even if its term is not known.
    pub(in crate::formats) fn covered(&self, stable: &StableMap) -> Option<LogIndex> {
        let records = self.records(stable);
        let before_first = records.number(Role::FirstIndex).and_then(|first| first.checked_sub(1));
        let marked = records.number(Role::Snapshot).max(records.number(Role::Purged));
        marked.max(before_first).map(LogIndex)
    }

    /// The index in the purge mark, even if its term is not known.
    pub(crate) fn purged_index(&self, stable: &StableMap) -> Option<LogIndex> {
        self.records(stable).number(Role::Purged).map(LogIndex)
    }

    /// Whether no purge is recorded. If the layout has no place for the mark, that is known only if it
    /// explains every row of the file.
    pub(in crate::formats) fn lacks_purge_mark(
        &self,
        stable: &StableMap,
        has_other_rows: bool,
    ) -> bool {
        let layout = &self.layout;
        if layout.has(Role::Purged) {
            return self.records(stable).has_no_value(Role::Purged);
        }
        !has_other_rows && !stable.is_empty() && layout.records.iter().all(is_vote_or_commit)
    }

    /// Writes `commit` into each record that holds the commit index. `None` if a field cannot hold it.
    pub(in crate::formats) fn with_commit(
        &self,
        stable: &StableMap,
        commit: LogIndex,
    ) -> Option<StableMap> {
        let records = self.records(stable);
        let change = [(Role::Commit, Value::Number(commit.0.into()))];
        let mut changed = stable.clone();
        for (record, _) in self.layout.fields(Role::Commit) {
            let bytes = records.written(record, &change, None)?;
            changed.insert(record.stable_key(), StableValue::bytes(&bytes));
        }
        Some(changed)
    }
}

fn is_protobuf_hard_state(record: &Record) -> bool {
    [Role::CurrentTerm, Role::Vote, Role::Commit]
        .iter()
        .all(|role| record.fields.get(role).is_some_and(Field::is_protobuf))
}

fn is_vote_or_commit(record: &Record) -> bool {
    let has_only = |family| record.fields.keys().all(|role| role.family() == family);
    !record.fields.is_empty() && (has_only(Role::CurrentTerm) || has_only(Role::Commit))
}
