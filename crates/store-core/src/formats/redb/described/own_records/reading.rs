//! Translates between the stored state of a log with own records, and the state that its readers see.
//!
//! | | stored | read |
//! |---|---|---|
//! | schema | `own-records` | `layout` |
//! | a key that the layout lists | by its table and its bytes | by its name in the layout |
//! | HardState, compaction | none, or the engine's own | what the keys say |
//! | the layout in the note | none | the fields that are certain, and that fit the keys |
//! | where the other tables are | a key that the application writes | the record of the node, in the note |
//!
//! So a reader treats the log like the redb file that it came from.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::Store;
use crate::formats::embedded::{NodeRecord, entry_at};
use crate::formats::redb::described::fit::{Ends, misfits};
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
#[cfg(feature = "tool")]
use crate::formats::redb::described::layout_text::parse;
use crate::formats::redb::described::reading::Reading;
use crate::formats::redb::described::recorded::{RecordedLayout, SCHEMA_NAME};
use crate::formats::redb::described::rollback::Returning;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{LAYOUT_KEY, Whereabouts};
use raftlog_fastlog::format::{OTHER_TABLES_KEY, OWN_RECORDS_SCHEMA, TablesRecord, own_key};
use raftlog_model::{Code, Finding, GroupId, LogState, Severity, StableMap, StableValue};

/// Precedes a stored key that has the name which the layout gives to another row, as the integer keys 48
/// and 0 do: the byte of the first is the digit of the second. No stored key begins with this byte.
const DISPLACED: u8 = 0xfe;

/// The `stored` state of a group as its readers see it. Any other group's state is returned as it is.
pub fn as_read(mut stored: LogState) -> LogState {
    if stored.schema.as_deref() != Some(OWN_RECORDS_SCHEMA) {
        return stored;
    }
    let mut note = RedbNote::read(&stored.note);
    let old_file = note.own_records.get_or_insert_default().clone();
    if let Some(record) = stored.stable.remove(OTHER_TABLES_KEY) {
        adopt_tables_record(&mut note, &record.bytes);
    }
    let supplied = supplied_layouts(&note, &stored.stable).into_iter().find_map(Result::ok);
    let may_be_bincode = old_file.may_be_bincode && supplied.is_none();
    let schema = Some(SCHEMA_NAME.to_owned());
    let mut state =
        LogState { stable: stored.stable, bounds: stored.bounds, schema, ..LogState::default() };
    note.described = combined(old_file.description, supplied);
    if let Some(description) = &mut note.described {
        state.stable = description.with_names_of_layout(std::mem::take(&mut state.stable));
        if may_be_bincode {
            description.drop_ambiguous_varints(&state.stable);
        }
        description.drop_misfits(&state.stable);
        // No key leaves the log for a file of the state machine.
        description.kept = description.stored_names().into_values().collect();
        description.interpret(&mut state);
    }
    LogState { note: note.write(), ..state }
}

/// What the application has declared at its last start replaces what the conversion has noted.
fn adopt_tables_record(note: &mut RedbNote, record: &[u8]) {
    let text = String::from_utf8_lossy(record).into_owned();
    note.own_records.get_or_insert_default().tables_record = Some(text);
    let Some(TablesRecord::Moved { fastlog, old_log, state }) = TablesRecord::parse(record) else {
        return;
    };
    let node = NodeRecord {
        fastlog,
        old_log: Some(old_log),
        state: Some(state),
        is_state_declared: true,
        has_placeholder: true,
        ..note.node.take().unwrap_or_default()
    };
    note.other_tables = Some(Whereabouts::SplitOff);
    node.put_in(note);
}

/// The inverse of [`as_read`].
///
/// # Errors
/// What is wrong, if the caller has changed the HardState without changing the keys.
pub fn as_stored(read: &LogState) -> Result<LogState, &'static str> {
    let mut note = RedbNote::read(&read.note);
    let Some(old_file) = &mut note.own_records else { return Ok(read.clone()) };
    let mut stable = stored_keys(read);
    if let Some(record) = old_file.tables_record.take() {
        stable.insert(OTHER_TABLES_KEY.to_vec(), StableValue::bytes(record.as_bytes()));
    }
    let description = note.described.take();
    let in_keys = description.as_ref().map(|it| it.records(&read.stable).hard_state());
    if in_keys.unwrap_or_default() != read.hard {
        return Err("raftlog cannot change the term, the vote or the commit index in the \
            application's own records");
    }
    Ok(LogState {
        stable,
        bounds: read.bounds,
        schema: Some(OWN_RECORDS_SCHEMA.to_owned()),
        note: note.write(),
        ..LogState::default()
    })
}

/// The stable keys of a state that is shown [`as_read`], under their stored names.
pub(super) fn stored_keys(read: &LogState) -> StableMap {
    let names = RecordedLayout::of(read).map(|it| it.stored_names()).unwrap_or_default();
    let by_name = BTreeMap::from_iter(names.iter().map(|(stored, name)| (name, stored)));
    let stored_name = |name: &Vec<u8>| match by_name.get(name) {
        Some(stored) => Vec::clone(stored),
        None => name.strip_prefix(&[DISPLACED]).unwrap_or(name).to_vec(),
    };
    read.stable.iter().map(|(name, value)| (stored_name(name), value.clone())).collect()
}

/// The layout that the user has recorded, and then that of the application, or why one is invalid.
pub(super) fn supplied_layouts(
    note: &RedbNote,
    stable: &StableMap,
) -> Vec<Result<LogLayout, String>> {
    let of_user = note.answered_layout.as_deref().map(str::as_bytes);
    let of_application = stable.get(LAYOUT_KEY).map(|value| &*value.bytes);
    of_user.into_iter().chain(of_application).map(parse).collect()
}

/// An adapter reads such a log only to refuse it, so it needs no parser.
#[cfg(not(feature = "tool"))]
fn parse(_text: &[u8]) -> Result<LogLayout, String> {
    Err("this application was built without the parser for layouts".to_owned())
}

/// The place of the entries is the one that the old file has shown. For a record, a `supplied` layout wins
/// unless it has only guesses.
fn combined(
    recorded: Option<RecordedLayout>,
    supplied: Option<LogLayout>,
) -> Option<RecordedLayout> {
    let Some(supplied) = supplied else { return recorded };
    let mut supplied = RecordedLayout::of_layout(&supplied).without_guesses();
    let Some(mut recorded) = recorded else { return Some(supplied) };
    for record in supplied.layout.records {
        let records = &mut recorded.layout.records;
        match records.iter_mut().find(|known| known.stable_key() == record.stable_key()) {
            Some(_) if record.fields.is_empty() => {}
            Some(known) => *known = record,
            None => records.push(record),
        }
    }
    let log = &mut recorded.layout.log;
    // An empty log has not shown where its entries have their terms.
    if log.term.is_none()
        && (&log.table, &log.key) == (&supplied.layout.log.table, &supplied.layout.log.key)
    {
        *log = supplied.layout.log;
    }
    supplied.types.append(&mut recorded.types);
    Some(RecordedLayout { types: supplied.types, ..recorded })
}

/// Whether a log with own records and this `state` has keys, and no layout shows which has the vote.
pub fn cannot_read_vote(state: &LogState) -> bool {
    let note = RedbNote::read(&state.note);
    let reads_vote =
        |it: &RecordedLayout| it.layout.has(Role::CurrentTerm) && it.layout.has(Role::Vote);
    note.own_records.is_some()
        && !note.described.as_ref().is_some_and(reads_vote)
        && state.stable.keys().any(|key| key != LAYOUT_KEY)
}

/// A healthy node may have such keys, so this is no warning.
pub fn note_about_unread_vote(state: &LogState) -> Option<Finding> {
    let words = "term and vote are not checked: no confirmed layout shows which of the application's \
        keys has them";
    let note = || Finding::note(Code::MISSING_TERM, words.to_owned()).as_severity(Severity::Info);
    cannot_read_vote(state).then(note)
}

/// The layout with which the redb file of the FastLog `store` is read. Its newest entry chooses among the
/// fields that the old file could not tell apart. `None` if that entry fits none of them.
pub fn layout_of_entries(store: &dyn Store, state: LogState) -> Option<LogLayout> {
    let lookup = |index| entry_at(store, &GroupId::Unnamed, index);
    let last = state.bounds.and_then(|bounds| lookup(bounds.last()));
    let description = Returning::new(state, None, &lookup)?.into_description();
    last.is_none_or(|last| description.fits_row(&last)).then_some(description.layout)
}

impl RecordedLayout {
    /// The description without the fields that are still a guess.
    pub(in crate::formats::redb::described) fn without_guesses(mut self) -> RecordedLayout {
        let guessed = std::mem::take(&mut self.guessed);
        for record in &mut self.layout.records {
            let whole = record.clone();
            record.fields.retain(|role, _| guessed.field(&whole, *role).is_none());
        }
        if guessed.has_field_of_log("term") {
            self.layout.log.term = None;
            self.layout.log.leader = None;
        }
        self.layout = LogLayout { file: None, guessed: Default::default(), ..self.layout };
        self
    }

    /// The name in the layout of each record whose table goes with the log, by its stored name.
    fn stored_names(&self) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let stored_name = |record: &Record| {
            let pattern = self.key_pattern(&record.table, &record.key)?;
            let key = pattern.write(&GroupId::Unnamed, None)?;
            let content = key.get(pattern.key_type().content(&key)?)?;
            Some(own_key(&record.table, content))
        };
        let records = self.layout.records.iter();
        records.filter_map(|record| Some((stored_name(record)?, record.stable_key()))).collect()
    }

    fn with_names_of_layout(&self, stored: StableMap) -> StableMap {
        let names = self.stored_names();
        let taken = BTreeSet::from_iter(self.layout.records.iter().map(Record::stable_key));
        let name_of = |key: Vec<u8>| match names.get(&key) {
            Some(name) => name.clone(),
            None if taken.contains(&key) => [&[DISPLACED], key.as_slice()].concat(),
            None => key,
        };
        stored.into_iter().map(|(key, value)| (name_of(key), value)).collect()
    }

    /// Removes the fields that postcard and bincode 2 now read differently.
    fn drop_ambiguous_varints(&mut self, stable: &StableMap) {
        let whole = self.clone();
        let records = whole.records(stable);
        for (record, same) in self.layout.records.iter_mut().zip(&whole.layout.records) {
            record.fields.retain(|_, field| {
                records.read(same, field) == records.read(same, &field.in_bincode())
            });
        }
    }

    /// Removes the fields that do not fit the keys, as the reader of a redb file does.
    fn drop_misfits(&mut self, stable: &StableMap) {
        let doubts = misfits(self.records(stable), Ends::default());
        self.layout = Reading { doubts, ..Reading::recorded(self) }.proven();
    }
}
