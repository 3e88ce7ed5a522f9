//! Opens a group: checks it with the program's types, and brings what earlier releases, conversions
//! and crashes have left into the form that a running node reads without any guess.

use std::path::Path;

use crate::builder::Settings;
use crate::copied::{Anchor, is_changing_members};
use crate::import::own_store::note_imported_groups;
use crate::keys::Key;
use crate::records::{Change, Records, has_grant};
use crate::witness::{Witness, last_index};
use crate::{Error, Types, Value, guessed_codec};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, FastLog, REDB_LAYOUT_KEY};
use raftlog_model::{GroupId, HardState, IndexRange, LogState, StableValue};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{
    GroupLayout, NodeRecord, Record, RestartVote, USE_IMPORT_FROM, with_lookup,
};
use raftlog_store_core::formats::redb::described::RecordedLayout;

/// A group while it is being opened. Nothing is written before every check has passed.
struct Opening<'l> {
    settings: &'l Settings,
    engine: &'l FastLog,
    number: GroupNo,
    /// The state that the group is going to have.
    state: LogState,
}

/// Checks a group, and returns its records. `new_group` has the schema and the note for a group
/// without a schema.
pub(crate) fn open(
    (settings, engine): (&Settings, &FastLog),
    (id, number): (&GroupId, GroupNo),
    new_group: &LogState,
    witness: Option<&Witness>,
    node_record: Option<&NodeRecord>,
    anchor: Option<Anchor>,
) -> Result<Records, Error> {
    let mut stored = engine.state(number).unwrap_or_default();
    // The checks below must not take the layout for one of the program's records.
    let stored_layout = stored.stable.remove(REDB_LAYOUT_KEY);
    let by_layout = RecordedLayout::for_adapter(&stored, settings.program.codec);
    let is_by_layout = by_layout.is_some();
    let state = by_layout.or_else(|| GroupLayout::empty_in(&stored, settings.program.codec));
    let state = state.unwrap_or_else(|| stored.clone());
    let state = guessed_codec::corrected(settings, engine, number, &state)?.unwrap_or(state);
    let mut group = Opening { settings, engine, number, state };
    let may_lack_records = is_by_layout || group.layout()?.may_lack_records(&group.state);
    if stored.schema.is_none() {
        (group.state.schema, group.state.note) = (new_group.schema.clone(), new_group.note.clone());
    }
    if let Some(record) = node_record {
        record.write(&mut group.state);
    }
    note_imported_groups(settings, &mut group.state);
    let was_examined = group.layout()?.is_opaque();
    let mut keys = Vec::new();
    for record in settings.program.records() {
        keys.push((record, settings.find_key(group.path(), &mut group.state, record)?));
    }
    settings.note_compaction_key(&mut group.state);
    let mut is_opaque = was_examined == Some(true);
    let mut committed = None;
    match settings.types {
        Some(types) => {
            is_opaque |= group.misreads_a_record(&types, &keys)?;
            if is_opaque {
                group.state.note = GroupLayout::note_with_opaque(&group.state.note, true);
            }
            committed = group.complete_records(&types, &keys)?;
        }
        None => group.check_hard_state()?,
    }
    let layout = group.layout()?;
    let has = |record| group.has(&layout, record, &keys);
    let lost = settings.lost_record(&group.state, has, was_examined.is_some());
    if let Some(what) = lost.filter(|_| may_lack_records) {
        return Err(Error::Import { path: settings.path.clone(), what });
    }
    // A node that has already run keeps starting.
    let has_left_redb = was_examined.is_none() && stored.schema.is_some();
    if settings.program.is_raft_rs() {
        if let Some(obstacle) = layout.obstacle_to_raft_rs(&group.state).filter(|_| has_left_redb) {
            return Err(group.cannot_run(&obstacle));
        }
        layout.note_own_encodings(&mut group.state);
    }
    group.check_ends(&layout)?;
    if is_by_layout {
        group.check_undecoded_rows()?;
    }
    is_opaque |= was_examined.is_none() && group.has_unread_row(&layout)?;
    group.state.note = GroupLayout::note_with_opaque(&group.state.note, is_opaque);
    let records = Records::new(group.layout()?, keys, committed);
    records.membership_places().inherited = stored.bounds.map(IndexRange::last);
    let is_confirmed = witness.and_then(|witness| witness.confirms(number, &stored));
    let is_copy = anchor.is_some_and(|anchor| anchor.is_copy_for(&stored));
    group.settle_crash(&records, is_confirmed, is_copy)?;
    if let Some(anchor) = anchor {
        anchor.stamp.write(&mut group.state);
    }
    group.prepare_restart(&records, witness)?;
    let layout = settings.redb_layout.as_ref().map(|text| StableValue::bytes(text.as_bytes()));
    if let Some(layout) = layout.filter(|layout| Some(layout) != stored_layout.as_ref()) {
        group.state.stable.insert(REDB_LAYOUT_KEY.to_vec(), layout);
    }
    group.write_changes(id, &stored)?;
    Ok(records)
}

/// Records a crash in every group in which a leader may have run without leaving a vote for it, as it
/// did in earlier releases. The engine forgets the crash at its next close, even if this start is
/// refused or opens only some groups.
pub(crate) fn note_crash(engine: &FastLog) -> Result<(), Error> {
    if engine.recovery().clean {
        return Ok(());
    }
    let flag = RestartVote { is_log_whole: true, granted: Vec::new(), vote: Vec::new() }.value();
    for (_, number) in engine.groups() {
        let state = engine.state(number).unwrap_or_default();
        let may_resume = match GroupLayout::of(&state).as_ref().map(GroupLayout::codec) {
            Some(codec) => codec.is_of_openraft() || codec == ValueCodec::Raw,
            None => state.schema.is_none() || GroupLayout::own_codec(&state).is_some(),
        };
        if may_resume && !state.stable.contains_key(RestartVote::KEY) {
            let mut batch = Batch::new();
            batch.set_stable(number, RestartVote::KEY, &flag)?;
            engine.submit(batch)?;
        }
    }
    Ok(())
}

impl<'l> Opening<'l> {
    fn path(&self) -> &'l Path {
        &self.settings.path
    }

    fn layout(&self) -> Result<GroupLayout, Error> {
        self.settings.program.layout(self.path(), &self.state)
    }

    fn has(&self, layout: &GroupLayout, record: Record, keys: &[(Record, Key)]) -> bool {
        let key = keys.iter().find(|(one, _)| *one == record).map(|(_, key)| key);
        match (self.settings.types, key, layout.whole_record(&self.state, record)) {
            (Some(types), Some(key), Some(bytes)) => {
                (types.read)(record, bytes, key.is_option) != Ok(None)
            }
            (None, ..) if record == Record::Vote => self.state.hard.term.is_some(),
            (.., whole) => whole.is_some(),
        }
    }

    /// Decodes a record. A committed entry in another type stays as it is, and is not used.
    fn read(
        &self,
        types: &Types,
        (record, key): (Record, &Key),
        bytes: &[u8],
    ) -> Result<Option<Value>, Error> {
        match (types.read)(record, bytes, key.is_option) {
            Err(_) if record == Record::Committed => Ok(None),
            read => {
                read.map_err(|why| self.settings.program.other_record(self.path(), record, &why))
            }
        }
    }

    /// Whether raftlog's codec reads a whole record otherwise than the program does.
    fn misreads_a_record(&self, types: &Types, keys: &[(Record, Key)]) -> Result<bool, Error> {
        let (layout, mut misreads) = (self.layout()?, false);
        for (record, key) in keys {
            let Some(bytes) = layout.whole_record(&self.state, *record) else { continue };
            let Some(value) = self.read(types, (*record, key), bytes)? else { continue };
            let is_misread = !layout.reads_as(*record, bytes, value.id);
            let seen = layout.codec().hard_state(bytes).flatten().and_then(|hard| hard.term);
            let term =
                self.state.hard.term.filter(|term| *term > value.id.term && Some(*term) != seen);
            if let Some(term) = term.filter(|_| *record == Record::Vote && is_misread) {
                let found = format!(
                    "a vote of term {} together with a HardState of term {term}",
                    value.id.term
                );
                return Err(self.settings.program.other_codec(self.path(), found));
            }
            misreads |= is_misread && layout.codec() != ValueCodec::Raw;
        }
        Ok(misreads)
    }

    /// Puts the vote and the last purged entry whole into their keys, and sets the fields from their
    /// decoded values. Returns the committed entry.
    fn complete_records(
        &mut self,
        types: &Types,
        keys: &[(Record, Key)],
    ) -> Result<Option<Value>, Error> {
        let (layout, engine, number) = (self.layout()?, self.engine, self.number);
        layout.settle(&mut self.state);
        let read = |index| engine.read(number, index);
        let (mut committed, mut purged) = (None, None);
        for (record, key) in keys {
            let bytes = match record {
                Record::Committed => layout.whole_record(&self.state, *record).map(<[u8]>::to_vec),
                _ => with_lookup(read, |lookup| layout.record(&self.state, *record, lookup))?
                    .map_err(|why| Error::Codec(format!("{}: {why}", self.path().display())))?,
            };
            let Some(bytes) = bytes else {
                self.state.stable.remove(&key.name);
                continue;
            };
            let value = self.read(types, (*record, key), &bytes)?;
            match (record, value) {
                (Record::Vote, Some(vote)) => {
                    let commit = self.state.hard.commit;
                    self.state.hard =
                        HardState { commit, ..Records::hard_state(&layout, &bytes, &vote) };
                }
                (Record::Committed, value) => committed = value,
                (_, value) => purged = value,
            }
            self.state.stable.insert(key.name.clone(), StableValue::bytes(&bytes));
        }
        let stored = committed.as_ref().map(|value| value.id.index);
        let Some(commit) = self.state.hard.commit.filter(|commit| Some(*commit) > stored) else {
            return Ok(committed);
        };
        // While it is open, the log stores only the index. The rest of the id is in that entry.
        let entry = engine.read(number, commit)?;
        let row = entry.as_ref().and_then(|entry| self.settings.program.row(&layout, entry));
        let of_entry = row.and_then(|row| (types.id_of)(&row).ok());
        Ok(of_entry.or(purged.filter(|purged| Some(purged.id.index) > stored)).or(committed))
    }

    /// Decodes the HardState of raft-rs, whose fields FastLog has too.
    fn check_hard_state(&mut self) -> Result<(), Error> {
        let (layout, program) = (self.layout()?, &self.settings.program);
        layout.settle(&mut self.state);
        let bytes = layout.record(&self.state, Record::Vote, &|_| None).map_err(Error::Codec)?;
        let vote = bytes.as_deref().map(program.vote).transpose();
        let vote = vote.map_err(|why| program.other_record(self.path(), Record::Vote, &why))?;
        if let Some(vote) = vote.filter(|_| self.state.hard.term.is_none()) {
            // A conversion cannot read the term in a codec of the program's own.
            self.state.hard = HardState { commit: self.state.hard.commit.max(vote.commit), ..vote };
        }
        Ok(())
    }

    fn check_ends(&self, layout: &GroupLayout) -> Result<(), Error> {
        for index in
            self.state.bounds.into_iter().flat_map(|bounds| [bounds.first(), bounds.last()])
        {
            if let Some(entry) = self.engine.read(self.number, index)? {
                self.settings.program.check_entry(self.path(), layout, &entry)?;
            }
        }
        Ok(())
    }

    fn cannot_run(&self, obstacle: &str) -> Error {
        let what = format!(
            "the adapter cannot run on this log: {obstacle}. Revert the conversion with the raftlog \
             tool, and {USE_IMPORT_FROM}"
        );
        Error::Import { path: self.path().to_owned(), what }
    }

    /// A conversion by a layout has copied each row whole, so a row that is no entry is no command either.
    fn check_undecoded_rows(&self) -> Result<(), Error> {
        let Some(bounds) = self.state.bounds else { return Ok(()) };
        let program = &self.settings.program;
        for placed in self.engine.entries(self.number, bounds) {
            let entry = placed?.entry;
            if !(program.entry)(entry.payload_bytes()).is_ok_and(|id| id.index == entry.index) {
                return Err(self.cannot_run(&format!(
                    "row {} is not an entry in {}",
                    entry.index, program.name
                )));
            }
        }
        Ok(())
    }

    /// Whether a row is stored whole because raftlog's codec does not read it. The way back would take
    /// it for a bare command. This reads the log, once in its life.
    fn has_unread_row(&self, layout: &GroupLayout) -> Result<bool, Error> {
        let range = self.state.bounds.filter(|_| layout.codec() != ValueCodec::Raw);
        for placed in
            range.into_iter().flat_map(|range: IndexRange| self.engine.entries(self.number, range))
        {
            let entry = placed?.entry;
            // The default entry of raft-rs has no bytes, and so no note.
            if !entry.payload_bytes().is_empty()
                && self.settings.program.is_whole_row(&entry)
                && layout.entry(entry.id(), entry.payload_bytes().to_vec()).extra.note.is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Takes the grant from the vote, if a crash or a restore may have left less than the node had
    /// acted on. `is_confirmed` is what the witness says.
    fn settle_crash(
        &mut self,
        records: &Records,
        is_confirmed: Option<bool>,
        is_copy: bool,
    ) -> Result<(), Error> {
        let unelected = records.unelected((self.settings, self.engine), &self.state)?;
        let Some(mut unelected) = unelected else { return Ok(()) };
        let has_crashed = self.state.stable.contains_key(RestartVote::KEY);
        let left = RestartVote::of(&self.state);
        unelected.is_log_whole &= left.as_ref().is_some_and(|left| left.is_log_whole);
        // An earlier release may have voted since.
        let left = left.filter(|left| left.belongs_to(Some(&unelected.granted)));
        let mut may_resume = match (is_confirmed, left) {
            // The backup of a stopped node shows no crash.
            (Some(false), _) => false,
            (Some(true), Some(_)) => true,
            // A committed last entry proves nothing, because the copy of an idle leader has one too.
            // A node without any log knows no members, and so does not lead.
            (None, Some(left)) => has_grant(&left) || last_index(&self.state).is_none(),
            // The log was closed, its close was interrupted, or an earlier release has crashed.
            (_, None) => !has_crashed || !unelected.is_needed(&self.state),
        };
        if may_resume && is_copy {
            let context = (self.settings, self.engine);
            may_resume = is_changing_members(context, self.number, &self.state, &records.layout)?;
        }
        if !may_resume {
            let key = records.key(Record::Vote).to_vec();
            self.state.stable.insert(key, StableValue::bytes(&unelected.vote));
        }
        Ok(())
    }

    /// Leaves what the start after the next crash needs.
    fn prepare_restart(
        &mut self,
        records: &Records,
        witness: Option<&Witness>,
    ) -> Result<(), Error> {
        let state = &mut self.state;
        state.note = RestartVote::note_with_run(&state.note, witness.map(|witness| witness.run));
        // Any entry may be a change of members, and the witness knows nothing of this run yet.
        *records.change() = last_index(state).map(|index| Change { index, is_joint: false });
        // `write_changes` finds the changes in the state.
        let unused = (&mut Batch::new(), self.number);
        records.write_restart_vote((self.settings, self.engine), unused, state)
    }

    /// This batch needs no sync. The log keeps its order, so it is durable before anything that the
    /// node does with the group. It is written at once, because a kill would otherwise leave a log
    /// that is neither closed nor has the vote for the next start.
    fn write_changes(&self, id: &GroupId, stored: &LogState) -> Result<(), Error> {
        let (state, number, mut batch) = (&self.state, self.number, Batch::new());
        if (&state.schema, &state.note) != (&stored.schema, &stored.note) {
            batch.name_group(number, id, state.schema.as_deref(), &state.note)?;
        }
        if state.hard != stored.hard {
            batch.hard_state(number, &state.hard)?;
        }
        for key in stored.stable.keys().filter(|key| !state.stable.contains_key(*key)) {
            batch.remove_stable(number, key)?;
        }
        for (key, value) in
            state.stable.iter().filter(|(key, value)| stored.stable.get(*key) != Some(value))
        {
            batch.set_stable(number, key, value)?;
        }
        if !batch.is_empty() {
            self.engine.submit(batch)?.wait_for(Ack::Written)?;
        }
        Ok(())
    }
}
