//! Reads the old redb log, writes its copies, and compares them with it.

use std::collections::BTreeMap;
use std::path::Path;

use crate::builder::Settings;
use crate::import::redb_log::{open_checked, refuse_damage, unstopped};
use crate::import::{Progress, Work, warn};
use crate::keys::NAME_IT;
use crate::records::Records;
use crate::{Error, Types, node_record};
use raftlog_model::{GroupId, HardState, IndexRange, LogState, Severity, SnapshotNote};
use raftlog_store_core::api::{HeadPiece, LogSource, Store, StoreError};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{
    Departure, GroupLayout, Record, RestartVote, RollbackGap, RollbackRoute, USE_IMPORT_FROM,
    fold_records, read_purge_record, record_departure,
};
use raftlog_store_core::formats::fastlog::{FastLogSink, FastLogStore};
use raftlog_store_core::formats::redb::other_tables::{self, LogView, Split};
use raftlog_store_core::target::LogSink;
use raftlog_store_core::target::Target;
use raftlog_vfs::FileKind;

const BATCH_BYTES: usize = 1 << 20;
const BATCH_ENTRIES: usize = 4096;

/// The old log, open and locked.
pub(super) struct Source<'s> {
    settings: &'s Settings,
    path: &'s Path,
    store: Box<dyn Store>,
    groups: BTreeMap<GroupId, OldGroup>,
    /// What a later rollback will need. All groups share their keys.
    rollback_gaps: Vec<RollbackGap>,
}

/// One group of the old log.
struct OldGroup {
    /// The state, with the fields that the program's types give, and a note of its keys.
    state: LogState,
    layout: GroupLayout,
    /// The entries to copy. A crash during a purge may have left purged ones before them.
    range: IndexRange,
}

impl OldGroup {
    fn read(settings: &Settings, path: &Path, mut state: LogState) -> Result<OldGroup, Error> {
        let program = &settings.program;
        if settings.types.is_some() {
            // These are what raftlog's codec made of the records.
            (state.hard, state.compacted, state.committed_term) = Default::default();
        }
        for record in program.records() {
            settings.find_key(path, &mut state, record)?;
        }
        settings.note_compaction_key(&mut state);
        let layout = program.layout(path, &state)?;
        match settings.types {
            Some(types) => read_records(&types, &layout, &mut state),
            None => read_hard_state(settings, &layout, &mut state),
        }
        .map_err(|(record, why)| program.other_record(path, record, &why))?;
        let has = |record| match record {
            Record::Vote => state.hard.term.is_some(),
            Record::Purged => state.compacted.is_some(),
            _ => layout.whole_record(&state, record).is_some(),
        };
        if let Some(what) = settings.lost_record(&state, has, false) {
            return Err(Error::Import { path: path.to_owned(), what });
        }
        if let Some(obstacle) = layout.obstacle_to_raft_rs(&state).filter(|_| program.is_raft_rs())
        {
            return Err(cannot_import(path, &obstacle));
        }
        let first = state.compacted.and_then(|purged| purged.index.next()).unwrap_or_default();
        let range = IndexRange::new(first, IndexRange::ALL.last()).unwrap_or(IndexRange::ALL);
        Ok(OldGroup { state, layout, range })
    }

    /// Leaves out the entries from before an installed snapshot, and refuses any other hole.
    fn skip_holes(&mut self, path: &Path, store: &dyn Store, id: &GroupId) -> Result<(), Error> {
        let covered = self.state.snapshot_id().map(|snapshot| snapshot.index);
        let mut previous = None;
        for piece in store.head_runs(id, IndexRange::ALL)? {
            let run = match piece? {
                HeadPiece::Run(run) => run.range,
                HeadPiece::One(located) => IndexRange::single(located.head.index),
            };
            let before = run.first().previous();
            if previous.is_some() && previous != before && run.first() > self.range.first() {
                if covered < before {
                    return Err(cannot_import(
                        path,
                        &format!("entries are missing before {}", run.first()),
                    ));
                }
                self.range = IndexRange::new(run.first(), self.range.last()).unwrap_or(self.range);
                self.state.compacted = None;
            }
            previous = Some(run.last());
        }
        Ok(())
    }
}

fn last_index(state: &LogState) -> u64 {
    state.bounds.map_or(0, |bounds| bounds.last().0)
}

fn cannot_import(path: &Path, obstacle: &str) -> Error {
    let what = format!("{obstacle}. The file is unchanged; {USE_IMPORT_FROM}");
    Error::Import { path: path.to_owned(), what }
}

/// Sets the fields of `state` from openraft's records.
fn read_records(
    types: &Types,
    layout: &GroupLayout,
    state: &mut LogState,
) -> Result<(), (Record, String)> {
    let read = |record| {
        let is_option = layout.key_note(record).is_some_and(|key| key.option);
        let Some(bytes) = layout.whole_record(state, record) else { return Ok(None) };
        let value = (types.read)(record, bytes, is_option).map_err(|why| (record, why))?;
        Ok(value.map(|value| (Records::hard_state(layout, bytes, &value), value.id)))
    };
    let (vote, purged) = (read(Record::Vote)?, read(Record::Purged)?);
    // Some programs keep a plain number there.
    let number = || layout.codec().number(layout.whole_record(state, Record::Committed)?);
    let commit = read(Record::Committed).ok().flatten().map(|(_, id)| id.index);
    let commit = commit.or_else(|| number().map(raftlog_model::LogIndex));
    state.hard = HardState { commit, ..vote.map(|(hard, _)| hard).unwrap_or_default() };
    state.compacted = purged.map(|(_, id)| id);
    Ok(())
}

/// Sets the fields of `state` from the records of raft-rs, whatever their keys are called.
fn read_hard_state(
    settings: &Settings,
    layout: &GroupLayout,
    state: &mut LogState,
) -> Result<(), (Record, String)> {
    let program = &settings.program;
    if let Some(bytes) = layout.whole_record(state, Record::Vote) {
        state.hard = (program.vote)(bytes).map_err(|why| (Record::Vote, why))?;
    }
    if let Some(bytes) = layout.whole_record(state, Record::Purged) {
        state.compacted = if program.is_raft_rs() {
            read_purge_record(bytes, state)
        } else {
            (program.purged)(bytes).map_err(|why| (Record::Purged, why))?
        };
    }
    let snapshot = layout
        .whole_record(state, Record::Snapshot)
        .and_then(|bytes| program.codec.snapshot(bytes));
    if let Some((id, members)) = snapshot {
        state.snapshot =
            Some(SnapshotNote { index: id.index, term: id.term, id: None, note: members.into() });
    }
    Ok(())
}

impl<'s> Source<'s> {
    /// Opens the old log, and refuses it if it is damaged or if its vote may have been missed.
    pub(super) fn open(settings: &'s Settings, path: &'s Path) -> Result<Source<'s>, Error> {
        if !settings.fs.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::File) {
            let what = "expected a redb file, found a link or a directory. Specify the file \
                itself, or use `import_from`";
            return Err(Error::Import { path: path.to_owned(), what: what.to_owned() });
        }
        let (store, mut groups) = (open_checked(settings, path)?, BTreeMap::new());
        for id in store.groups()? {
            let mut group = OldGroup::read(settings, path, store.state(&id)?)?;
            group.skip_holes(path, store.as_ref(), &id)?;
            groups.insert(id, group);
        }
        let mut source = Source { settings, path, store, groups, rollback_gaps: Vec::new() };
        source.refuse_hidden_vote()?;
        if let Some((id, group)) = source.groups.first_key_value() {
            let departure = Departure::read(
                settings.fs.as_ref(),
                source.store.as_ref(),
                id,
                group.state.clone(),
            )?;
            if let Some(obstacle) = departure.stranded_members() {
                return Err(cannot_import(path, &obstacle));
            }
            source.rollback_gaps = departure.gaps();
        }
        Ok(source)
    }

    /// A log without any vote is only believed if the file has no other place for one.
    fn refuse_hidden_vote(&self) -> Result<(), Error> {
        let has_vote = self.groups.values().any(|group| group.state.hard.term.is_some());
        let has_rows = self.store.other_contents().iter().any(|(_, rows)| *rows > 0);
        let has_keys =
            self.groups.values().any(|group| !other_tables::other_keys(&group.state).is_empty());
        if has_vote || !(has_rows || (has_keys && !self.settings.has_declared(Record::Vote))) {
            return Ok(());
        }
        let others = self.others()?.join(", ");
        Err(self
            .refused(format!("expected a vote, found none, but it may be in {others}. {NAME_IT}")))
    }

    /// The old log, with the program's keys in the note of each group.
    pub(super) fn with_keys(&self) -> Result<LogView<'_>, Error> {
        let own =
            |id: &GroupId, state| self.groups.get(id).map_or(state, |group| group.state.clone());
        Ok(LogView::new(self.store.as_ref(), own)?)
    }

    /// The names of the tables and keys that are not the log's.
    pub(super) fn others(&self) -> Result<Vec<String>, Error> {
        let tables = self.store.other_contents().into_iter();
        let mut names: Vec<_> = tables.map(|(name, _)| format!("the table {name:?}")).collect();
        let keys =
            self.groups.values().take(1).flat_map(|group| other_tables::other_keys(&group.state));
        names.extend(keys.map(|key| format!("the key \"{}\"", key.escape_ascii())));
        Ok(names)
    }

    fn refused(&self, what: String) -> Error {
        Error::Import { path: self.path.to_owned(), what }
    }

    /// Whether raftlog's codec reads a record of the group otherwise than the program does.
    fn misreads(&self, id: &GroupId) -> bool {
        let (Some(group), Ok(read)) = (self.groups.get(id), self.store.state(id)) else {
            return false;
        };
        let numbers = |state: &LogState| (state.hard.term, state.hard.commit, state.compacted);
        group.layout.codec().is_of_openraft() && numbers(&read) != numbers(&group.state)
    }

    /// Copies the log, and publishes the copy if it equals the log.
    pub(super) fn copy_log(&self, target: Target, is_split: bool) -> Result<(), Error> {
        let (program, store) = (&self.settings.program, self.store.as_ref());
        let mut sink = Box::new(FastLogSink::create(target, None)?);
        let record = node_record::for_import(self.settings, self.path, is_split);
        let mut progress = Progress::new(&self.settings.clock, self.path);
        for (id, OldGroup { state, layout, range }) in &self.groups {
            progress.begin(Work::Copy, id);
            let mut state = state.clone();
            if layout.codec() == ValueCodec::Raw {
                // The records of raft-rs are known even if some rows are not.
                let codec = if program.is_raft_rs() { program.codec } else { ValueCodec::Raw };
                state.schema = Some(program.schema_name(codec.as_str().to_owned(), codec));
            }
            let new_layout = program.layout(self.path, &state)?;
            if self.settings.types.is_none() {
                fold_records(&mut state, store, id);
            }
            record_departure(&mut state, store, id)?;
            if self.groups.keys().next() == Some(id) {
                RollbackGap::record_all(&self.rollback_gaps, &mut state);
            }
            if is_split {
                state = other_tables::after_split(state, store);
            }
            if self.misreads(id) {
                state.note = GroupLayout::note_with_opaque(&state.note, true);
            }
            record.write_at_departure(&mut state);
            sink.begin_group(id, &state)?;
            let (mut batch, mut bytes) = (Vec::new(), 0);
            for located in store.entries(id, *range)? {
                let located = located?;
                refuse_damage(self.path, &located.faults)?;
                let (entry_id, entry) =
                    (program.check_entry(self.path, layout, &located.entry)?, located.entry);
                bytes += entry.payload_bytes().len();
                // The reader knows no terms in a codec that it cannot read.
                let row = program.row(layout, &entry).filter(|_| entry.id() != entry_id);
                batch.push(
                    row.map(|row| new_layout.entry(entry_id, row.into_owned())).unwrap_or(entry),
                );
                if bytes >= BATCH_BYTES || batch.len() >= BATCH_ENTRIES {
                    sink.append(&std::mem::take(&mut batch))?;
                    bytes = 0;
                    progress.reach(entry_id.index.0, last_index(&state));
                }
            }
            sink.append(&batch)?;
        }
        let sealed = sink.seal()?;
        if let Some(difference) = self.difference(&sealed.partial())? {
            let copy = sealed.set_aside()?;
            return Err(self.refused(format!(
                "its copy {} differs in {difference}. The log is unchanged",
                copy.display()
            )));
        }
        Ok(sealed.publish().map(drop)?)
    }

    /// Says what a later rollback will need, unless the application's layout supplies it.
    pub(super) fn warn_of_rollback_gaps(&self) {
        for gap in &self.rollback_gaps {
            let is_supplied =
                gap.route == RollbackRoute::Layout && self.settings.redb_layout.is_some();
            if is_supplied || gap.route == RollbackRoute::Migrate {
                continue;
            }
            let line = gap.record().map_or(String::new(), |record| {
                format!(
                    ", or `.redb_key_of(Record::{record:?}, \"KEY\")` or \
                    `.redb_optional_key_of(…)` to the application"
                )
            });
            warn(self.path, &format!("{gap}{line}"));
        }
    }

    pub(super) fn copy_other_tables(&self, target: Target) -> Result<(), Error> {
        Ok(other_tables::split(&self.with_keys()?, target, &mut unstopped)?.publish().map(drop)?)
    }

    /// Whether the redb file at `path` holds exactly the other tables.
    pub(super) fn is_split_into(&self, path: &Path) -> Result<bool, Error> {
        let split = Split::read(&self.settings.fs, &self.with_keys()?, &mut unstopped)?;
        Ok(split.difference_at(path, &mut unstopped)?.is_none())
    }

    /// The first thing in which the FastLog at `path` differs from the log. Entries and records are
    /// compared in the bytes that the program reads.
    pub(super) fn difference(&self, path: &Path) -> Result<Option<String>, Error> {
        let (copy, program) =
            (FastLogStore::open(&self.settings.fs, path)?, &self.settings.program);
        if let Some(fault) =
            copy.opening_faults().iter().find(|fault| fault.severity == Severity::Error)
        {
            return Err(StoreError::from(fault.clone()).into());
        }
        if copy.groups()? != self.store.groups()? {
            return Ok(Some("their groups".to_owned()));
        }
        let mut progress = Progress::new(&self.settings.clock, self.path);
        for (id, old) in &self.groups {
            progress.begin(Work::Compare, id);
            let mut state = copy.state(id)?;
            // The copy was not opened yet, so only the old log has shown the program's keys.
            for record in program.records() {
                let key = old.layout.key_note(record).cloned().unwrap_or_default();
                state.note = GroupLayout::note_with_key(&state.note, record, key);
            }
            let layout =
                GroupLayout::guessed(&state).map_or_else(|| program.layout(path, &state), Ok)?;
            let lookup =
                |index| Some(copy.entries(id, IndexRange::single(index)).ok()?.next()?.ok()?.entry);
            for record in program.records() {
                let whole = old.layout.whole_record(&old.state, record);
                let found = layout.record(&state, record, &lookup).map_err(Error::Codec)?;
                // After a crash, the way back writes this form of the vote.
                let is_unelected = record == Record::Vote
                    && RestartVote::of(&state).is_some_and(|one| {
                        one.belongs_to(found.as_deref()) && Some(&*one.vote) == whole
                    });
                // A rollback writes no commit index for a program that stores none.
                let is_unused = record == Record::Committed && whole.is_none();
                if !is_unelected && !is_unused && found.as_deref() != whole {
                    return Ok(Some(format!("the {}", crate::keys::word(record))));
                }
            }
            let mut copied = copy.entries(id, IndexRange::ALL)?;
            for entry in self.store.entries(id, old.range)? {
                let (entry, found) = (entry?.entry, copied.next().transpose()?);
                let found =
                    found.map(|found| found.entry).filter(|found| found.index == entry.index);
                if found.is_none_or(|found| {
                    program.row(&layout, &found) != program.row(&old.layout, &entry)
                }) {
                    return Ok(Some(format!("entry {}", entry.index)));
                }
                progress.reach(entry.index.0, last_index(&old.state));
            }
            if let Some(extra) = copied.next().transpose()? {
                return Ok(Some(format!("entry {}", extra.entry.index)));
            }
        }
        Ok(None)
    }
}
