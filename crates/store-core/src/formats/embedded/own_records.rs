//! Decides whether an application's own records explain why its log lacks entries. A store may install a
//! snapshot by changing one record, and leave its older entries in the table.

use crate::codec::{Flavor, ValueCodec};
use crate::formats::embedded::{ConfirmedMarks, GroupLayout, Marks, Record, RustLibrary};
use crate::formats::redb::described::{Number, RecordedLayout, holds_number};
use crate::formats::redb::words::{Topic, Words, boundary_of};
use raftlog_model::rules::{Explanation, OwnRecords};
use raftlog_model::{LogIndex, LogState, Severity, StableMap};

/// The records of a group that may say where its log begins or ends.
#[derive(Debug)]
pub struct Boundaries<'s> {
    state: &'s LogState,
    records: Vec<Boundary<'s>>,
    is_raft_rs: bool,
    /// A table outside the log that may have such a record.
    table: Option<String>,
    /// See [`OwnRecords::mark_before_gap`].
    mark_before_gap: Option<LogIndex>,
}

#[derive(Debug)]
pub(super) struct Boundary<'s> {
    pub(super) topic: Topic,
    pub(super) key: &'s [u8],
    pub(super) value: &'s [u8],
}

impl<'s> Boundary<'s> {
    pub(super) fn all_in(stable: &'s StableMap) -> Vec<Boundary<'s>> {
        let rows = stable.iter().filter_map(|(key, value)| {
            Some(Boundary { topic: boundary_of(key)?, key, value: &value.bytes })
        });
        rows.collect()
    }

    /// Whether the record has this number. Only the ends of a long value count, because the data of a
    /// snapshot may have any number.
    pub(super) fn holds(&self, number: u64) -> bool {
        const END_BYTES: usize = 48;
        let head = self.value.get(..END_BYTES).unwrap_or(self.value);
        let tail = self.value.get(self.value.len().saturating_sub(END_BYTES)..).unwrap_or_default();
        // A value that continues with text hides its varints from `holds_number`.
        let is_leading = |form: Number| {
            let Some((first, len)) = form.read(head) else { return false };
            let second = head.get(len..).and_then(|rest| form.read(rest));
            first == number.into() || second.is_some_and(|(second, _)| second == number.into())
        };
        holds_number(head, number)
            || holds_number(tail, number)
            || self.topic == Topic::Snapshot
                && [Number::Varint, Number::Bincode].into_iter().any(is_leading)
    }

    /// Whether the record may say that the log begins after `index`.
    fn begins_after(&self, index: LogIndex) -> bool {
        match self.topic {
            Topic::First => self.holds(index.0.saturating_add(1)),
            Topic::Snapshot | Topic::Purge => self.holds(index.0),
            _ => false,
        }
    }

    pub(super) fn is_blank(&self) -> bool {
        self.value.iter().all(|byte| *byte == 0) || self.value == b"null"
    }
}

fn has_no_known_role(key: &[u8]) -> bool {
    let is_plain = |name: Words| {
        !name.says_end()
            && !name.may_name_members()
            && name
                .topic()
                .is_none_or(|topic| matches!(topic, Topic::Snapshot | Topic::Purge | Topic::First))
    };
    // The name of a table, such as `meta`, says nothing about one of its rows.
    let row = key.rsplit(|byte| *byte == b'/').next().unwrap_or(key);
    Record::of(row, &[]).is_none() && boundary_of(key).is_none() && is_plain(Words::of(row))
}

/// Whether what the rows of a group mean is raftlog's interpretation of an application's own store.
pub fn is_interpreted(state: &LogState) -> bool {
    let has_own_codec =
        |layout: GroupLayout| layout.codec() != ValueCodec::RaftLog && layout.opaque.is_none();
    RecordedLayout::of(state).is_some() || GroupLayout::of(state).is_some_and(has_own_codec)
}

impl<'s> Boundaries<'s> {
    /// The first of these tables that has rows and the name of a snapshot or a purge mark.
    pub fn table_among(tables: Vec<(String, u64)>) -> Option<String> {
        let with_rows = tables.into_iter().filter(|(_, rows)| *rows > 0);
        with_rows.map(|(name, _)| name).find(|name| boundary_of(name.as_bytes()).is_some())
    }

    /// `None` unless this is an application's log. `table` is the result of [`Boundaries::table_among`].
    pub fn of(state: &'s LogState, table: Option<&str>) -> Option<Boundaries<'s>> {
        let is_raft_rs = Marks::of(state)?.library() == Some(RustLibrary::RaftRs);
        let mut boundaries = Boundaries {
            state,
            records: Vec::new(),
            is_raft_rs,
            table: None,
            mark_before_gap: None,
        };
        // An adapter does not read the application's own records.
        if is_interpreted(state) {
            boundaries.records = Boundary::all_in(&state.stable);
            boundaries.table = table.filter(|_| is_raft_rs).map(str::to_owned);
        }
        Some(boundaries)
    }

    /// The first index of the log, if no record shows that the earlier entries were compacted. An
    /// application need not record that, so these entries may be either compacted or lost.
    pub fn unexplained_start(&self) -> Option<LogIndex> {
        let state = self.state;
        let first = state.bounds?.first();
        let before = first.previous().filter(|before| before.0 > 0)?;
        let decoded = [state.compacted, state.snapshot_id()];
        if decoded.iter().flatten().any(|id| id.index >= before) {
            return None;
        }
        let by_layout = RecordedLayout::of(state).and_then(|layout| layout.covered(&state.stable));
        let is_in_record =
            |index| self.explain(index).is_some_and(|found| found.severity == Severity::Info);
        // Some stores keep the last entry of their snapshot.
        let is_explained = by_layout >= Some(before) || is_in_record(before) || is_in_record(first);
        if is_explained { None } else { Some(first) }
    }

    /// For a log with an [unexplained start](Boundaries::unexplained_start): adds what the other groups
    /// or the layout show about its purge mark.
    pub fn confirm_mark(&mut self, marks: &ConfirmedMarks) {
        self.mark_before_gap = marks.mark_before_gap(self.state);
    }

    /// Whether the rules of Raft already use the value of this record.
    fn is_used_by_rules(&self, record: &Boundary<'_>) -> bool {
        match record.topic {
            Topic::Purge => self.state.compacted.is_some(),
            Topic::Snapshot => GroupLayout::of(self.state).is_some_and(|layout| {
                self.state.snapshot.is_some()
                    && layout.key(self.state, Record::Snapshot) == record.key
            }),
            _ => false,
        }
    }
}

impl OwnRecords for Boundaries<'_> {
    fn may_outrun_snapshot(&self, before_first: LogIndex) -> bool {
        let is_start = |record: &&Boundary<'_>| matches!(record.topic, Topic::First | Topic::Purge);
        let starts = Vec::from_iter(self.records.iter().filter(is_start));
        let agrees = |record: &&Boundary<'_>| {
            record.holds(before_first.0) || record.holds(before_first.0.saturating_add(1))
        };
        self.is_raft_rs && (starts.is_empty() || starts.iter().any(agrees))
    }

    fn mark_before_gap(&self) -> Option<LogIndex> {
        self.mark_before_gap
    }

    fn explain(&self, last_missing: LogIndex) -> Option<Explanation> {
        let named = |record: &Boundary<'_>| format!("the record \"{}\"", record.key.escape_ascii());
        let layout = RecordedLayout::of(self.state);
        // Only in an opaque record may any number be the index.
        let covers = |record: &&Boundary<'_>| {
            let decoded = layout
                .as_ref()
                .and_then(|layout| layout.covers(self.state, record.key, last_missing));
            decoded.unwrap_or_else(|| record.begins_after(last_missing))
        };
        let mut unused = self.records.iter().filter(|record| !self.is_used_by_rules(record));
        if let Some(record) = unused.find(covers) {
            let reason = format!("{} seems to say that the log begins after them", named(record));
            return Some(Explanation { severity: Severity::Info, reason });
        }
        // A snapshot has only committed entries.
        if !self.is_raft_rs || self.state.hard.commit < Some(last_missing) {
            return None;
        }
        let is_hard_state = |bytes: &[u8]| {
            ValueCodec::Protobuf(Flavor::Eraftpb).hard_state(bytes).flatten().as_ref()
                == Some(&self.state.hard)
        };
        // Under a name that says nothing, the value alone decides.
        let unnamed = self
            .state
            .stable
            .iter()
            .filter(|(key, value)| has_no_known_role(key) && !is_hard_state(&value.bytes));
        let mut unnamed =
            unnamed.map(|(key, value)| Boundary { topic: Topic::Purge, key, value: &value.bytes });
        if let Some(record) = unnamed.find(|record| record.begins_after(last_missing))
            && self.state.covered_id().is_none()
            && is_interpreted(self.state)
        {
            let reason = format!("{} may say that the log begins after them", named(&record));
            return Some(Explanation { severity: Severity::Info, reason });
        }
        // A store without any record of its start installs a snapshot by raising its last index.
        let end = self.state.bounds.map_or(last_missing, |bounds| bounds.last().max(last_missing));
        let place = match (&self.records[..], &self.table) {
            ([last], _) if last.topic == Topic::Last && last.holds(end.0) => named(last),
            (_, Some(table)) if self.state.covered_id().is_none() => format!("the table {table:?}"),
            _ => return None,
        };
        let reason = format!(
            "they are lost unless the application has installed a snapshot by changing only {place}"
        );
        Some(Explanation { severity: Severity::Warning, reason })
    }
}
