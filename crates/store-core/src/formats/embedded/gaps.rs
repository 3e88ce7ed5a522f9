//! Says at the conversion which rollback will work, and what it will need that raftlog does not know.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::api::{Store, StoreError};
use crate::codec::{Flavor, ValueCodec};
use crate::formats::embedded::purge_record::SharedEncodings;
use crate::formats::embedded::raft_rs::{self, USE_EXPORT_TO, USE_IMPORT_FROM};
use crate::formats::embedded::rollback::old_records::OldRecords;
use crate::formats::embedded::rows::entry_at;
use crate::formats::embedded::siblings;
use crate::formats::embedded::{GroupLayout, KeyNote, MarkExample, Marks, Record, RustLibrary};
use crate::formats::redb::described::{LogLayout, RecordedLayout};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::ends::{COMPARED_GROUPS_MAX, refresh_after};
use crate::formats::redb::other_tables::leftovers::Leftovers;
use crate::formats::redb::other_tables::stale::Change;
use crate::formats::redb::other_tables::{
    RedbFile, Row, Whereabouts, is_key_of_raftlog, is_log_key, rows_of_small_tables,
};
use crate::formats::redb::words::{Words, parts_of_key};
use raftlog_model::{GroupId, IndexRange, LogId, LogIndex, LogState, StableValue, Term};
use raftlog_vfs::Fs;

/// The simplest rollback that works once a node has run on FastLog and compacted its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RollbackRoute {
    /// `migrate --to redb`.
    Migrate,
    /// The same, with a layout file or with the keys of some records.
    Layout,
    /// Only the application's own code.
    Export,
    /// The same, and an adapter does not even start on the converted log.
    ImportAndExport,
}

/// A reason for which a rollback will be refused once the node has run on FastLog.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollbackGap {
    /// The rollback that works nevertheless.
    pub route: RollbackRoute,
    /// Whether a rollback works until entries have been purged from the FastLog.
    pub follows_purge: bool,
    /// Whether a rollback works unless the node has not voted in its current term.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_term_without_vote: bool,
    /// What raftlog does not know, or cannot write.
    pub cause: String,
    advice: String,
    /// The role of the record whose key is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    role: Option<String>,
}

impl fmt::Display for RollbackGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RollbackGap { cause, advice, .. } = self;
        let rollback = if self.follows_purge {
            "after the FastLog has been purged, a rollback"
        } else {
            "a later rollback"
        };
        match self.route {
            RollbackRoute::ImportAndExport => {
                write!(f, "the adapter for raft-rs will not open the FastLog")?
            }
            RollbackRoute::Export => write!(f, "{rollback} to redb is refused")?,
            RollbackRoute::Migrate => write!(f, "{rollback} to redb may be refused")?,
            RollbackRoute::Layout => write!(f, "{rollback} to redb needs more information")?,
        }
        write!(f, ": {cause}; {advice}")
    }
}

impl RollbackGap {
    /// A gap that prevents every rollback. `advice` says what to do.
    pub fn new(route: RollbackRoute, cause: String, advice: &str) -> RollbackGap {
        RollbackGap {
            route,
            follows_purge: false,
            follows_term_without_vote: false,
            cause,
            advice: advice.to_owned(),
            role: None,
        }
    }

    /// The same gap, for a rollback that works until entries have been purged.
    #[must_use]
    pub fn after_purge(self) -> RollbackGap {
        RollbackGap { follows_purge: true, ..self }
    }

    /// The record of an adapter whose key is unknown.
    pub fn record(&self) -> Option<Record> {
        Record::ALL.into_iter().find(|record| self.role.as_deref() == Some(record.role()))
    }

    /// The gaps of a group in FastLog. `None` if it is not an application's, or if its conversion has
    /// recorded none. `supplied` is the layout that the application has given to the group.
    pub fn all_of(state: &LogState, supplied: Option<LogLayout>) -> Option<Vec<RollbackGap>> {
        let note = RedbNote::read(&state.note);
        let layout = GroupLayout::of(state);
        let has_supplied_layout = supplied.is_some();
        let was_converted = note.has_examples();
        let mut gaps = match note.rollback_gaps {
            // The application may have added a key since.
            Some(gaps) if gaps.is_empty() && is_in_hashicorp_encoding(state) => {
                Vec::from_iter((!has_only_term_and_vote(state)).then(unknown_purge_mark))
            }
            Some(gaps) => gaps,
            None if was_converted || layout.as_ref()?.opaque.is_none() => return None,
            None if note.tables_unknown && !has_supplied_layout => {
                let cause = "the FastLog does not record the application's redb tables".to_owned();
                let advice = format!(
                    "{USE_EXPORT_TO}, or pass the layout of a node that was on redb to --redb-layout"
                );
                return Some(vec![RollbackGap::new(RollbackRoute::Export, cause, &advice)]);
            }
            None => layout.as_ref()?.unknown_keys(state),
        };
        if let Some(supplied) = supplied {
            // It may be the layout of a node that had never compacted its log.
            let lacks_compaction = !RecordedLayout::describes_compaction(supplied);
            gaps.retain(|gap| {
                gap.route != RollbackRoute::Layout || gap.follows_purge && lacks_compaction
            });
        } else if let Some(layout) = layout {
            // The application may have declared a key since.
            gaps.retain(|gap| gap.record().is_none_or(|record| layout.lacks_key(state, record)));
        }
        Some(gaps)
    }
}

fn is_in_hashicorp_encoding(state: &LogState) -> bool {
    GroupLayout::of(state).is_some_and(|layout| layout.codec() == ValueCodec::RaftLog)
}

fn has_only_term_and_vote(state: &LogState) -> bool {
    const KEYS: [&[u8]; 3] = [b"CurrentTerm", b"LastVoteTerm", b"LastVoteCand"];
    state.stable.keys().all(|key| KEYS.contains(&key.as_slice()) || is_key_of_raftlog(key))
}

/// hashicorp/raft stores no purge mark, but a port with further records may have added one.
fn unknown_purge_mark() -> RollbackGap {
    let cause = "the application's other records may say where its log begins".to_owned();
    let advice = "if they do not, add --allow-loss snapshot-marker to the rollback. Otherwise pass a \
        layout with the fields of that record to --redb-layout";
    RollbackGap::new(RollbackRoute::Layout, cause, advice).after_purge()
}

/// Without a purge mark, the old application takes the start of its log from its snapshot record.
fn bound_by_snapshot(description: &RecordedLayout) -> Option<RollbackGap> {
    let record = description.snapshot_in_place_of_mark()?;
    let cause = format!(
        "the file has no purge mark, so the log must continue the snapshot in the {record}"
    );
    let advice = "on FastLog, let the application go on updating that record at each snapshot";
    Some(RollbackGap::new(RollbackRoute::Migrate, cause, advice).after_purge())
}

/// Whether the conversion of this group has shown that its application stores neither a purge mark nor a
/// commit index in redb, so that it misses neither after a rollback.
pub fn stores_no_marks(state: &LogState) -> bool {
    let has_no_gaps = RedbNote::read(&state.note).rollback_gaps.is_some_and(|gaps| gaps.is_empty());
    // The application may have no other copy of what it has put into the marker.
    let has_plain_marker = state.snapshot.as_ref().is_none_or(|snapshot| snapshot.note.is_empty());
    has_no_gaps
        && has_plain_marker
        && is_in_hashicorp_encoding(state)
        && has_only_term_and_vote(state)
}

impl GroupLayout {
    /// Whether a rollback would need the key of `record`, and could only guess it.
    fn lacks_key(&self, state: &LogState, record: Record) -> bool {
        // The purge mark stands for a snapshot that has gone into the file of the state machine.
        let is_spare = record == Record::Snapshot
            && self.key_note(Record::Purged).is_some_and(|key| !key.assumed)
            && RedbNote::read(&state.note).other_tables == Some(Whereabouts::SplitOff);
        self.is_guessed(state, record) && !is_spare
    }

    /// The gaps for the records whose keys neither the file nor the application has shown.
    fn unknown_keys(&self, state: &LogState) -> Vec<RollbackGap> {
        let mut records = vec![Record::Vote];
        if self.is_protobuf() {
            records.push(Record::Members);
            // A store that has compacted with only a purge mark keeps its snapshots elsewhere.
            if state.compacted.is_none() || state.snapshot.is_some() {
                records.push(Record::Snapshot);
            }
        } else if !self.stores_no_commit(state) {
            records.push(Record::Committed);
        }
        let has_snapshot = self.is_protobuf() && !self.is_guessed(state, Record::Snapshot);
        if !has_snapshot {
            records.push(Record::Purged);
        }
        records.retain(|record| self.lacks_key(state, *record));
        let gap = |record: Record| {
            let role = record.role();
            let otherwise = if self.is_protobuf() {
                ", or use `export_to` if the record is not in protobuf"
            } else {
                self.option_advice()
            };
            RollbackGap {
                route: RollbackRoute::Layout,
                role: Some(role.to_owned()),
                follows_purge: matches!(record, Record::Purged | Record::Snapshot),
                follows_term_without_vote: false,
                cause: format!("the key of the record `{role}` cannot be determined from the file"),
                advice: format!(
                    "look it up in the application's source, and add --redb-key {role}=KEY to the \
                     rollback{otherwise}"
                ),
            }
        };
        records.into_iter().map(gap).collect()
    }
}

/// What the groups of a redb file show about their store. It also holds for a group that has never compacted.
#[derive(Default)]
pub(super) struct SharedFacts {
    marks: SharedEncodings,
    /// Whether a group has compacted with only a purge mark.
    keeps_snapshots_elsewhere: bool,
    /// The roles of the records that some group has stored.
    stored: BTreeSet<&'static str>,
}

impl SharedFacts {
    pub(super) fn mark_example(&self) -> Option<MarkExample> {
        self.marks.example()
    }
}

/// A group that is about to leave its redb file.
pub(crate) struct Departure<'d> {
    source: &'d dyn Store,
    group: &'d GroupId,
    state: LogState,
    /// The rows of the small tables that are not part of the log.
    other_rows: Arc<[Row]>,
}

impl<'d> Departure<'d> {
    /// Reads what the file has beside the group with this `state`.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn read(
        fs: &dyn Fs,
        source: &'d dyn Store,
        group: &'d GroupId,
        mut state: LogState,
    ) -> Result<Departure<'d>, StoreError> {
        super::record_departure(&mut state, source, group)?;
        let description = RecordedLayout::of(&state);
        let mut other_rows = Vec::new();
        if let [file] = source.files() {
            let file = RedbFile::open(fs, &file.path)?;
            let others = source.other_contents();
            let tables = file
                .tables
                .iter()
                .filter(|table| others.iter().any(|(name, _)| *name == table.name));
            other_rows = rows_of_small_tables(&file.pages, tables, &|table, key| {
                description.as_ref().is_some_and(|layout| layout.has_row(table, false)(key))
            })?;
        }
        Ok(Departure { source, group, state, other_rows: other_rows.into() })
    }

    /// The departure of the group at `position` in the same file, which is not read again.
    pub(super) fn of_sibling(
        &self,
        position: usize,
        group: &'d GroupId,
        mut state: LogState,
    ) -> Result<Departure<'d>, StoreError> {
        super::record_departure(&mut state, self.source, group)?;
        let mut other_rows = Arc::clone(&self.other_rows);
        if position >= COMPARED_GROUPS_MAX {
            other_rows = Arc::default();
        }
        Ok(Departure { source: self.source, group, state, other_rows })
    }

    pub(super) fn leftovers(&self) -> Option<Leftovers> {
        if is_in_hashicorp_encoding(&self.state) {
            return None;
        }
        Leftovers::of(&self.state, &self.other_rows)
    }

    /// The layout and the state that the adapter for raft-rs would see, if this is a log of that library.
    fn for_raft_rs(&self) -> Option<(GroupLayout, LogState)> {
        if Marks::of(&self.state)?.library() != Some(RustLibrary::RaftRs) {
            return None;
        }
        let by_layout =
            RecordedLayout::for_adapter(&self.state, ValueCodec::Protobuf(Flavor::Eraftpb));
        let state = by_layout.unwrap_or_else(|| self.state.clone());
        Some((GroupLayout::of(&state).filter(GroupLayout::is_protobuf)?, state))
    }

    /// Says where the file has a ConfState that would not reach the FastLog.
    pub(crate) fn stranded_members(&self) -> Option<String> {
        let (layout, mut state) = self.for_raft_rs()?;
        let is_own = |key: &Vec<u8>| is_log_key(&self.state, key);
        if state.stable.keys().any(|key| is_own(key) && *key == layout.key(&state, Record::Members))
        {
            return None;
        }
        let has_snapshot =
            state.snapshot.as_ref().is_some_and(|snapshot| !snapshot.note.is_empty());
        let may_be_members =
            |name: Words| name.names_members() || !has_snapshot && name.may_name_members();
        let is_candidate = |key: &[u8]| parts_of_key(key).any(may_be_members);
        let mut records = state
            .stable
            .iter()
            .filter(|(_, value)| raft_rs::is_opaque(Record::Members, &value.bytes));
        if let Some((key, _)) = records.find(|(key, _)| is_candidate(key)) {
            return Some(format!(
                "the voters seem to be in the record \"{}\", which is not a ConfState in protobuf, so the node would start without them",
                key.escape_ascii()
            ));
        }
        state.stable.retain(|key, _| !is_own(key));
        for row in self.other_rows.iter() {
            state
                .stable
                .extend(row.value.as_ref().map(|value| (row.name(), StableValue::bytes(value))));
        }
        let mut rows = state.stable.iter();
        let (key, _) =
            rows.find(|(key, value)| raft_rs::is_record(Record::Members, key, &value.bytes))?;
        Some(format!(
            "the ConfState in \"{}\" would not reach the FastLog, so the node would have no voters",
            key.escape_ascii()
        ))
    }

    /// Adds what this group shows about its store.
    pub(super) fn add_facts_to(&self, shared: &mut SharedFacts) {
        if let Some(layout) = GroupLayout::of(&self.state)
            && siblings::is_model(&layout, &RedbNote::read(&self.state.note))
        {
            let is_stored =
                |record: &Record| siblings::shown_key(&layout, &self.state, *record).is_some();
            shared.stored.extend(Record::ALL.into_iter().filter(is_stored).map(Record::role));
        }
        let Some((layout, state)) = self.for_raft_rs() else { return };
        if let Some(old) = OldRecords::of(&layout, &state, None) {
            old.add_marks_to(&mut shared.marks);
        }
        shared.keeps_snapshots_elsewhere |= state.compacted.is_some() && state.snapshot.is_none();
    }

    /// What the rollback of the group will lack.
    pub(super) fn gaps(mut self, shared: &SharedFacts) -> Vec<RollbackGap> {
        if is_in_hashicorp_encoding(&self.state) {
            let has_other_rows = self.source.other_contents().iter().any(|(_, rows)| *rows > 0);
            let may_have_mark = has_other_rows || !has_only_term_and_vote(&self.state);
            return Vec::from_iter(may_have_mark.then(unknown_purge_mark));
        }
        let mut gaps = Vec::from_iter(self.try_raft_rs(&shared.marks));
        if gaps.iter().any(|gap| gap.route > RollbackRoute::Migrate) {
            return gaps;
        }
        let Departure { source, group, mut state, other_rows } = self;
        if let Some(description) = RecordedLayout::of(&state) {
            for gap in description.gaps(&state, &|index| entry_at(source, group, index)) {
                let lacks_field =
                    RollbackGap::new(RollbackRoute::Layout, gap.cause.clone(), &gap.advice());
                gaps.push(RollbackGap {
                    follows_purge: gap.follows_purge(),
                    follows_term_without_vote: gap.follows_term_without_vote,
                    ..lacks_field
                });
            }
            if gaps.is_empty() {
                gaps.extend(bound_by_snapshot(&description));
            }
        } else if let Some(layout) = GroupLayout::of(&state) {
            if !layout.writes_records() && layout.codec() != ValueCodec::Raw {
                let codec = layout.codec().as_str();
                let cause = format!("raftlog cannot write a new vote or purge mark in {codec}");
                let advice = "to keep the rollback with `migrate`, pass a layout file to \
                    --redb-layout at the conversion";
                return vec![RollbackGap::new(RollbackRoute::Export, cause, advice)];
            }
            let is_unknown = |gap: &RollbackGap| {
                gap.role.as_deref().is_none_or(|role| !shared.stored.contains(role))
            };
            gaps.extend(layout.unknown_keys(&state).into_iter().filter(is_unknown));
            if shared.keeps_snapshots_elsewhere && state.snapshot.is_none() {
                gaps.retain(|gap| gap.record() != Some(Record::Snapshot));
            }
        }
        if let Err(stale) =
            refresh_after(&Change::future(&state), (source, group), &mut state, &other_rows)
        {
            let cause = format!("the record {:?} may describe the log", stale.name);
            gaps.push(RollbackGap::new(RollbackRoute::Layout, cause, &stale.advice()));
        }
        gaps
    }

    /// Tries the start on raft-rs, and the rollback after a compaction. Notes the key of a purge mark that
    /// this rollback can write.
    fn try_raft_rs(&mut self, marks: &SharedEncodings) -> Option<RollbackGap> {
        /// Further than any index or term that the file has.
        const AHEAD: u64 = 1_000_003;
        let (layout, mut later) = self.for_raft_rs()?;
        let description = RecordedLayout::of(&self.state);
        let mut obstacle = layout.obstacle_to_raft_rs(&later);
        if later.bounds.is_some() && description.as_ref().is_some_and(RecordedLayout::has_own_rows)
        {
            obstacle = Some("the entries are not in protobuf".to_owned());
        }
        if let Some(cause) = obstacle {
            return Some(RollbackGap::new(RollbackRoute::ImportAndExport, cause, USE_IMPORT_FROM));
        }
        let index = LogIndex(super::last_index(&later).unwrap_or_default().0.saturating_add(AHEAD));
        later.compacted = Some(LogId { index, term: Term(AHEAD - 1) });
        later.bounds = index.next().map(IndexRange::single);
        let old = OldRecords::of(&layout, &later, None)?;
        if let Err(cause) = old.refuse_outgrown() {
            return Some(
                RollbackGap::new(RollbackRoute::Export, cause, USE_EXPORT_TO).after_purge(),
            );
        }
        let mark = match description {
            Some(description) if description.layout.has_purge_mark() => return None,
            Some(_) => Ok(None),
            None => old.current_mark(marks),
        };
        match mark {
            Ok(None) if old.needs_no_mark() || old.snapshot_index().is_none() => None,
            Ok(None) => {
                let cause =
                    "the store has no record for a compaction beyond its snapshot".to_owned();
                let advice = "only after such a compaction, use `export_to`";
                let gap = RollbackGap::new(RollbackRoute::Migrate, cause, advice).after_purge();
                Some(RollbackGap { role: Some(Record::Purged.role().to_owned()), ..gap })
            }
            Ok(Some(mark)) => {
                let key = KeyNote::new(&mark.key, false);
                self.state.note = GroupLayout::note_with_key(&self.state.note, Record::Purged, key);
                None
            }
            Err(cause) => {
                let advice = "pass a layout with the fields of that record to --redb-layout, or use `export_to` (adapters only)";
                Some(RollbackGap::new(RollbackRoute::Layout, cause, advice).after_purge())
            }
        }
    }
}
