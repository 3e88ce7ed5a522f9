//! Replaces what an earlier start has declared about the application's redb store with what this start declares.
//!
//! | the tables, the file format or a key | at a start that declares another |
//! |---|---|
//! | were declared | are replaced |
//! | were shown by a redb file, or named in a recorded answer | stay |
//! | may be either, because an earlier release has not recorded which | The imported store decides. Without it, a key stays and is noted as disputed, so that the rollback asks |

use std::cell::OnceCell;

use crate::error::Error;
use crate::node_record;
use crate::records::keys::{Key, word};
use crate::settings::Settings;
use raftlog_fastlog::FastLog;
use raftlog_model::{LogState, StableValue};
use raftlog_store_core::api::RedbSchema;
use raftlog_store_core::app_files::states_of;
use raftlog_store_core::formats::embedded::{
    GroupLayout, KeyNote, KeyRole, NamedKey, Record, RedbPlace,
};
use raftlog_store_core::formats::redb::RedbStore;

/// Where the noted key of a record comes from.
enum Origin {
    Declared,
    Shown,
    Unknown,
}

/// The declarations of one start, for one group that exists.
pub(crate) struct Declarations<'d> {
    settings: &'d Settings,
    engine: &'d FastLog,
    /// The groups of the imported store, if raftlog reads a log there. Only a changed declaration needs them.
    imported: OnceCell<Option<Vec<LogState>>>,
}

impl<'d> Declarations<'d> {
    pub(crate) fn new(settings: &'d Settings, engine: &'d FastLog) -> Declarations<'d> {
        Declarations { settings, engine, imported: OnceCell::new() }
    }

    /// Gives `state` the declared tables and file format. Returns whether it has had other tables.
    pub(crate) fn replace_tables(&self, state: &mut LogState) -> bool {
        let Some(declared) = GroupLayout::with_declared_tables(state, &self.settings.tables) else {
            return false;
        };
        // The earliest releases have recorded nothing about the file that they have imported.
        if GroupLayout::imported_groups(state).is_none() && self.imported().is_some() {
            return false;
        }
        let has_other_tables = !GroupLayout::have_same_tables(state, &declared);
        *state = declared;
        has_other_tables
    }

    /// Moves each stored record to its declared key, in its declared form. All records move at once, because the
    /// application may have exchanged two keys.
    pub(crate) fn replace_keys(&self, state: &mut LogState) -> Result<(), Error> {
        let layout = self.settings.program.layout(&self.settings.path, state)?;
        let mut moves = Vec::new();
        for record in self.settings.program.records() {
            let Some(noted) = layout.key_note(record).filter(|key| !key.assumed) else { continue };
            let Some(declared) = self.settings.given_key(&layout, state, record) else { continue };
            let stored = Key { name: layout.key(state, record), is_option: noted.option };
            let mut noted = KeyNote::clone(noted);
            noted.disputed_by = None;
            if stored != declared && state.stable.contains_key(&stored.name) {
                match self.origin(&layout, state, record) {
                    Origin::Declared => moves.push((record, stored, declared)),
                    Origin::Shown => {}
                    Origin::Unknown => noted.disputed_by = Some(as_answer(record, &declared)),
                }
            }
            state.note = GroupLayout::note_with_key(&state.note, record, noted);
        }

        // A row that already has the declared key is the record itself, which `find_key` adopts.
        let vacated = Vec::from_iter(moves.iter().map(|(_, from, _)| from.name.clone()));
        moves.retain(|(.., to)| vacated.contains(&to.name) || !state.stable.contains_key(&to.name));
        let values =
            Vec::from_iter(moves.iter().map(|(_, from, _)| state.stable.remove(&from.name)));
        for ((record, from, to), value) in moves.into_iter().zip(values) {
            let note = KeyNote::new(&to.name, to.is_option);
            state.note = GroupLayout::note_with_key(&state.note, record, note);
            let Some(value) = value else { continue };
            let Some(value) = self.in_form(record, value, &from, &to)? else { continue };
            if state.stable.insert(to.name.clone(), value).is_some() {
                return Err(self.shared_key(record, &to));
            }
        }
        Ok(())
    }

    fn origin(&self, layout: &GroupLayout, state: &LogState, record: Record) -> Origin {
        if layout.has_shown(state, record) {
            return Origin::Shown;
        }
        if RedbPlace::are_recorded(state) || GroupLayout::imported_groups(state).is_some() {
            return Origin::Declared;
        }
        let key = layout.key(state, record);
        let has_key = |old: &LogState| old.stable.keys().any(|name| is_same_key(name, &key));
        match self.imported() {
            Some(groups) if groups.iter().any(has_key) => Origin::Shown,
            Some(_) => Origin::Declared,
            None if GroupLayout::has_left_redb(state) => Origin::Unknown,
            None => Origin::Declared,
        }
    }

    fn imported(&self) -> Option<&[LogState]> {
        let read = || {
            let path = node_record::read(self.settings, self.engine).base?;
            let fs = self.settings.fs.as_ref();
            let store = RedbStore::open(fs, &path, &RedbSchema::default(), None).ok()?;
            Some(states_of(&store).into_iter().map(|(_, state)| state).collect())
        };
        self.imported.get_or_init(read).as_deref()
    }

    /// The `value` of the key `from`, in the form of the key `to`. A stored `None` has no bare form.
    fn in_form(
        &self,
        record: Record,
        value: StableValue,
        from: &Key,
        to: &Key,
    ) -> Result<Option<StableValue>, Error> {
        let Some(types) = self.settings.types else { return Ok(Some(value)) };
        if from.is_option == to.is_option {
            return Ok(Some(value));
        }
        let undecodable =
            |why: String| self.settings.program.other_record(&self.settings.path, record, &why);
        let bare = (types.read)(record, &value.bytes, from.is_option).map_err(undecodable)?;
        let Some(bare) = bare else { return Ok(None) };
        if !to.is_option {
            return Ok(Some(StableValue::bytes(&bare.bytes)));
        }
        let wrapped = (types.wrap)(record, &bare.bytes).map_err(undecodable)?;
        Ok(Some(StableValue::bytes(&wrapped)))
    }

    fn shared_key(&self, record: Record, key: &Key) -> Error {
        Error::Settings(format!(
            "{}: the application declares the key \"{}\" for the {}, but another record has that key. \
             Give each record the key that it has in the source of the redb store",
            self.settings.path.display(),
            key.name.escape_ascii(),
            word(record)
        ))
    }
}

/// A log that is read by a layout has the table before each key.
fn is_same_key(one: &[u8], other: &[u8]) -> bool {
    let is_in_table = |long: &[u8], short: &[u8]| {
        long.strip_suffix(short).is_some_and(|table| table.ends_with(b"/"))
    };
    one == other || is_in_table(one, other) || is_in_table(other, one)
}

fn as_answer(record: Record, key: &Key) -> NamedKey {
    let name = String::from_utf8_lossy(&key.name);
    if key.is_option {
        return NamedKey::optional(record, &name);
    }
    NamedKey::new(KeyRole::Record(record), &name)
}
