//! Reads the old redb log, writes its copies, and compares them with it.

use std::collections::BTreeMap;
use std::path::Path;

use crate::error::{Error, warn};
use crate::import::old_group::{OldGroup, cannot_import};
use crate::import::redb_log::{never_cancel, open_checked, refuse_damage};
use crate::import::{Progress, Work};
use crate::log::LISTED_MAX;
use crate::node_record;
use crate::records::keys;
use crate::records::lost::NAME_IT;
use crate::settings::Settings;
use raftlog_model::{GroupId, IndexRange, LogIndex, LogState, Severity};
use raftlog_store_core::api::{LogSource, Store, StoreError};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{
    Declarations, Forecast, GroupLayout, Record, RestartVote, RollbackRoute, fold_records,
    record_departure,
};
use raftlog_store_core::formats::fastlog::{FastLogSink, FastLogStore};
use raftlog_store_core::formats::redb::described::RecordedLayout;
use raftlog_store_core::formats::redb::other_tables::{self, LogView, MarkKey, Split, StateKeys};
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
    /// What a later rollback will need.
    forecast: Forecast,
}

impl<'s> Source<'s> {
    /// Opens the old log, and refuses it if it is damaged or if its vote may have been missed.
    pub(super) fn open(settings: &'s Settings, path: &'s Path) -> Result<Source<'s>, Error> {
        if !settings.fs.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::File) {
            let what = "expected a redb file, found a link or a directory. Specify the file \
                itself, or use `import_from`";
            return Err(Error::refused(path, what));
        }
        let store = open_checked(settings, path)?;
        let mut groups = BTreeMap::new();
        for id in store.groups()? {
            let group = OldGroup::read(settings, path, store.as_ref(), &id)?;
            groups.insert(id, group);
        }
        let mut source = Source { settings, path, store, groups, forecast: Forecast::default() };
        source.refuse_hidden_vote()?;
        let states =
            source.groups.iter().map(|(id, group)| (id.clone(), group.source_state().clone()));
        let declarations =
            Declarations { is_split: settings.other_tables.is_some(), ..Declarations::default() };
        let fs = settings.fs.as_ref();
        source.forecast = Forecast::of(fs, source.store.as_ref(), states.collect(), declarations)?;
        if let Some(obstacle) = &source.forecast.stranded_members {
            return Err(cannot_import(path, obstacle));
        }
        Ok(source)
    }

    /// Refuses a log without any vote, if the file has other rows or keys that could hold the vote.
    fn refuse_hidden_vote(&self) -> Result<(), Error> {
        let has_vote = self.groups.values().any(|group| group.state.hard.term.is_some());
        let has_rows = self.store.other_contents().iter().any(|(_, rows)| *rows > 0);
        let has_keys =
            self.groups.values().any(|group| !other_tables::other_keys(&group.state).is_empty());
        // If the program has named the key of its vote, no other key can hold it.
        let may_be_in_key = has_keys && !self.settings.has_declared(Record::Vote);
        let may_be_hidden = has_rows || may_be_in_key;
        if has_vote || !may_be_hidden {
            return Ok(());
        }
        let others = self.names_of_other_data();
        let what = format!("expected a vote, found none, but it may be in {others}. {NAME_IT}");
        Err(Error::refused(self.path, what))
    }

    /// The old log, with the program's keys in the note of each group.
    pub(super) fn with_keys(&self) -> Result<LogView<'_>, Error> {
        let state_with_keys = |id: &GroupId, state| {
            self.groups.get(id).map_or(state, |group| group.source_state().clone())
        };
        Ok(LogView::new(self.store.as_ref(), state_with_keys)?)
    }

    /// Whether the file has another table, or a key that the application may have to go on writing.
    pub(super) fn has_state_machine(&self) -> bool {
        let has_state_keys = |group: &OldGroup| {
            let state = group.source_state();
            StateKeys::of(state).is_some() || other_tables::has_long_unknown_key(state)
        };
        !self.store.other_contents().is_empty() || self.groups.values().any(has_state_keys)
    }

    /// The names of the tables and keys that are not the log's, for a message.
    pub(super) fn names_of_other_data(&self) -> String {
        let tables = self.store.other_contents().into_iter();
        let mut names: Vec<_> = tables.map(|(name, _)| format!("the table {name:?}")).collect();
        if let Some(first_group) = self.groups.values().next() {
            for key in other_tables::other_keys(first_group.source_state()) {
                names.push(format!("the key \"{}\"", key.escape_ascii()));
            }
        }
        if names.len() > LISTED_MAX {
            let more = names.split_off(LISTED_MAX).len();
            names.push(format!("{more} more"));
        }
        names.join(", ")
    }

    /// Whether raftlog's codec and the program's types decode a record of the group differently.
    fn codec_misreads_records(&self, id: &GroupId, group: &OldGroup) -> bool {
        let Ok(by_codec) = self.store.state(id) else { return false };
        let numbers = |state: &LogState| (state.hard.term, state.hard.commit, state.compacted);
        group.layout.codec().is_of_openraft() && numbers(&by_codec) != numbers(&group.state)
    }

    /// Copies the log to `target`, and publishes the copy if it equals the log. `is_split` says that
    /// the other tables and keys get a file of their own.
    pub(super) fn copy_log(&self, target: Target, is_split: bool) -> Result<(), Error> {
        let mut sink = Box::new(FastLogSink::create(target, None)?);
        let mark = if is_split { Some(MarkKey::of(&self.with_keys()?)?) } else { None };
        let record = node_record::for_import(self.settings, self.path, is_split);
        let mut progress = Progress::new(&self.settings.clock, self.path);
        for (id, group) in &self.groups {
            progress.begin(Work::Copy, id);
            let state = self.with_schema_of_copy(group);
            let new_layout = self.settings.program.layout(self.path, &state)?;
            let state = group.by_layout.clone().unwrap_or(state);
            let mut state = self.state_of_copy(id, group, state, mark.as_ref())?;
            record.write_at_departure(&mut state);
            sink.begin_group(id, &state)?;
            self.copy_entries(id, group, &new_layout, &mut sink, &mut progress)?;
        }
        let sealed = sink.seal()?;
        if let Some(difference) = self.difference(&sealed.partial())? {
            let copy = sealed.set_aside()?;
            let what = format!(
                "its copy {} differs in {difference}. The log is unchanged",
                copy.display()
            );
            return Err(Error::refused(self.path, what));
        }
        sealed.publish()?;
        Ok(())
    }

    /// The state of `group`. If its rows were read as plain bytes, its schema names the program's codec.
    fn with_schema_of_copy(&self, group: &OldGroup) -> LogState {
        let program = &self.settings.program;
        let mut state = group.state.clone();
        if group.layout.codec() == ValueCodec::Raw {
            // The records of raft-rs are known even if some rows are not.
            let codec = if program.is_raft_rs() { program.codec } else { ValueCodec::Raw };
            state.schema = Some(program.schema_name(codec.as_str().to_owned(), codec));
        }
        state
    }

    /// Turns the `state` of `group` into the form that FastLog stores, with the notes for a rollback.
    /// `split_mark` is `None` unless the other tables are split off.
    fn state_of_copy(
        &self,
        id: &GroupId,
        group: &OldGroup,
        mut state: LogState,
        split_mark: Option<&MarkKey>,
    ) -> Result<LogState, Error> {
        let store = self.store.as_ref();
        if self.settings.types.is_none() {
            fold_records(&mut state, store, id);
        }
        record_departure(&mut state, store, id)?;
        self.forecast.record_in(id, &mut state);
        if let Some(mark) = split_mark {
            mark.note_in(&mut state);
            state = other_tables::after_split(state, store);
        }
        if self.codec_misreads_records(id, group) {
            state.note = GroupLayout::note_with_opaque(&state.note, true);
        }
        Ok(state)
    }

    /// Appends the entries of `group` to `sink`. The program's types must decode every entry.
    fn copy_entries(
        &self,
        id: &GroupId,
        group: &OldGroup,
        new_layout: &GroupLayout,
        sink: &mut FastLogSink,
        progress: &mut Progress,
    ) -> Result<(), Error> {
        let program = &self.settings.program;
        let mut batch = Vec::new();
        let mut batch_bytes = 0;
        for located in self.store.entries(id, group.range)? {
            let located = located?;
            refuse_damage(self.path, &located.faults)?;
            let mut entry = located.entry;
            let entry_id = program.check_entry(self.path, &group.layout, &entry)?;
            batch_bytes += entry.payload_bytes().len();
            // The reader knows no terms in a codec that it cannot read, so such an entry is rebuilt
            // with the id that the program has decoded.
            if entry.id() != entry_id
                && let Some(row) = program.row(&group.layout, &entry)
            {
                entry = new_layout.entry(entry_id, row.into_owned());
            }
            batch.push(entry);
            if batch_bytes >= BATCH_BYTES || batch.len() >= BATCH_ENTRIES {
                sink.append(&std::mem::take(&mut batch))?;
                batch_bytes = 0;
                progress.reach(entry_id.index.0, group.last_index());
            }
        }
        sink.append(&batch)?;
        Ok(())
    }

    /// Says what a later rollback will need, unless the application's layout supplies it.
    pub(super) fn warn_of_obstacles(&self) {
        for obstacle in &self.forecast.obstacles {
            let is_supplied =
                obstacle.route == RollbackRoute::Layout && self.settings.redb_layout.is_some();
            if is_supplied || !obstacle.needs_answer() {
                continue;
            }
            let line = obstacle.record.map_or(String::new(), |record| {
                format!(
                    ", or `.redb_key_of(Record::{record:?}, \"KEY\")` or \
                    `.redb_optional_key_of(…)` to the application"
                )
            });
            warn(self.path, &format!("{obstacle}{line}"));
        }
    }

    /// Copies the tables and keys that are not the log's into a new redb file.
    pub(super) fn copy_other_tables(&self, target: Target) -> Result<(), Error> {
        other_tables::split(&self.with_keys()?, target, &mut never_cancel)?.publish()?;
        Ok(())
    }

    /// Whether the redb file at `path` holds exactly the other tables.
    pub(super) fn is_split_into(&self, path: &Path) -> Result<bool, Error> {
        let split = Split::read(&self.settings.fs, &self.with_keys()?, &mut never_cancel)?;
        Ok(split.difference_at(path, &mut never_cancel)?.is_none())
    }

    /// Describes the first difference between the log and the FastLog at `path`. Entries and records
    /// are compared in the bytes that the program reads.
    pub(super) fn difference(&self, path: &Path) -> Result<Option<String>, Error> {
        let program = &self.settings.program;
        let copy = FastLogStore::open(&self.settings.fs, path)?;
        let damage =
            copy.opening_findings().into_iter().find(|fault| fault.severity == Severity::Error);
        if let Some(fault) = damage {
            return Err(StoreError::from(fault.clone()).into());
        }
        if copy.groups()? != self.store.groups()? {
            return Ok(Some("their groups".to_owned()));
        }
        let mut progress = Progress::new(&self.settings.clock, self.path);
        for (id, old) in &self.groups {
            progress.begin(Work::Compare, id);
            let mut state = copy.state(id)?;
            if old.by_layout.is_some() {
                state = RecordedLayout::for_adapter(&state, program.codec).unwrap_or(state);
            }
            // No adapter has opened the copy yet, so only the old log knows the program's keys.
            for record in program.records() {
                let key = old.layout.key_note(record).cloned().unwrap_or_default();
                state.note = GroupLayout::note_with_key(&state.note, record, key);
            }
            let layout = match GroupLayout::guessed(&state) {
                Some(guessed) => guessed,
                None => program.layout(path, &state)?,
            };
            let copied = CopiedGroup { store: &copy, id, state, layout };
            if let Some(record) = self.differing_record(old, &copied)? {
                return Ok(Some(format!("the {}", keys::word(record))));
            }
            if let Some(key) = self.differing_key(old, &copied) {
                return Ok(Some(format!("the key \"{}\"", key.escape_ascii())));
            }
            if let Some(index) = self.differing_entry(old, &copied, &mut progress)? {
                return Ok(Some(format!("entry {index}")));
            }
        }
        Ok(None)
    }

    /// The first record that differs between a group and its copy.
    fn differing_record(
        &self,
        old: &OldGroup,
        copy: &CopiedGroup<'_>,
    ) -> Result<Option<Record>, Error> {
        let lookup = |index| {
            let mut entries = copy.store.entries(copy.id, IndexRange::single(index)).ok()?;
            Some(entries.next()?.ok()?.entry)
        };
        for record in self.settings.program.records() {
            let expected = old.layout.whole_record(&old.state, record);
            let found = copy.layout.record(&copy.state, record, &lookup).map_err(Error::Codec)?;
            // A rollback writes the restart vote in place of the stored vote.
            let is_restart_vote = record == Record::Vote
                && RestartVote::of(&copy.state).is_some_and(|restart| {
                    restart.belongs_to(found.as_deref()) && Some(&*restart.vote) == expected
                });
            // A rollback writes no commit index for a program that stores none.
            let is_unused = record == Record::Committed && expected.is_none();
            if !is_restart_vote && !is_unused && found.as_deref() != expected {
                return Ok(Some(record));
            }
        }
        Ok(None)
    }

    /// The first further key, such as a version, that stays with the log and differs in the copy.
    fn differing_key<'g>(&self, old: &'g OldGroup, copy: &CopiedGroup<'_>) -> Option<&'g [u8]> {
        if self.settings.other_tables.is_some() {
            return None;
        }
        let state = old.source_state();
        let mut keys = other_tables::other_keys(state).into_iter();
        keys.find(|key| copy.state.stable.get(*key) != state.stable.get(*key))
    }

    /// The index of the first entry that differs between a group and its copy, or that only one has.
    fn differing_entry(
        &self,
        old: &OldGroup,
        copy: &CopiedGroup<'_>,
        progress: &mut Progress,
    ) -> Result<Option<LogIndex>, Error> {
        let program = &self.settings.program;
        let mut copied_entries = copy.store.entries(copy.id, IndexRange::ALL)?;
        for located in self.store.entries(copy.id, old.range)? {
            let expected = located?.entry;
            let Some(found) = copied_entries.next().transpose()? else {
                return Ok(Some(expected.index));
            };
            let is_equal = found.entry.index == expected.index
                && program.row(&copy.layout, &found.entry) == program.row(&old.layout, &expected);
            if !is_equal {
                return Ok(Some(expected.index));
            }
            progress.reach(expected.index.0, old.last_index());
        }
        let extra = copied_entries.next().transpose()?;
        Ok(extra.map(|extra| extra.entry.index))
    }
}

/// One group of the FastLog that is compared with the old log.
struct CopiedGroup<'c> {
    store: &'c FastLogStore,
    id: &'c GroupId,
    state: LogState,
    layout: GroupLayout,
}
