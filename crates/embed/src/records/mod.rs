//! The *records* of an open group: its vote, its committed entry and its last purged entry.
//!
//! Each record is stored under a stable key, in exactly the bytes that the program's own types produce. With
//! openraft and JSON, for example, the key `vote` has `{"leader_id":{"term":3,"node_id":1},"committed":true}`.
//! FastLog's own fields repeat the numbers, here term 3 and node 1 in the HardState, because the engine and
//! the raftlog tool do not have the program's types.

pub(crate) mod declarations;
pub(crate) mod guessed_codec;
pub(crate) mod keys;
pub(crate) mod lost;
pub(crate) mod membership_places;
mod newest_entries;
pub(crate) mod resume;

use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use crate::error::Error;
use crate::persisting::AwaitedWrite;
use crate::program::Value;
use crate::records::keys::Key;
use crate::records::membership_places::MembershipPlaces;
use crate::records::newest_entries::NewestEntries;
use crate::records::resume::Run;
use crate::settings::Settings;
use raftlog_fastlog::Batch;
use raftlog_fastlog::format::GroupNo;
use raftlog_model::{HardState, LogState, StableValue};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{GroupLayout, Record};

/// The stable key of each record that the program's Raft library has.
pub(crate) type RecordKeys = Vec<(Record, Key)>;

/// Whether raftlog's built-in codec reads a value as the program does. If it does not, the group is marked as
/// *opaque*, and the raftlog tool treats its values as bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Readability {
    Readable,
    Opaque,
}

/// What all handles of a group share.
pub(crate) struct Records {
    pub(crate) number: GroupNo,
    pub(crate) layout: GroupLayout,
    keys: RecordKeys,
    /// The newest committed entry. A changed key needs a sync, so the key is updated only now and then, such
    /// as with a purge and at the close. In between, the log stores only the commit index.
    committed: Mutex<Option<Value>>,
    /// Whether the group's note is known to have the mark "opaque", or needs none.
    has_opaque_mark: AtomicBool,
    run: Mutex<Run>,
    membership_places: Mutex<MembershipPlaces>,
    newest_entries: Mutex<NewestEntries>,
    newest_write: Mutex<Option<Arc<AwaitedWrite>>>,
    /// Its type is the adapter's own.
    pub(crate) cache: OnceLock<Arc<dyn Any + Send + Sync>>,
}

fn codec_error(settings: &Settings, why: String) -> Error {
    Error::Codec(format!("{}: a record does not decode: {why}", settings.path.display()))
}

/// The key of `record` among `keys`.
pub(crate) fn key_of(keys: &[(Record, Key)], record: Record) -> Option<&Key> {
    keys.iter().find(|(candidate, _)| *candidate == record).map(|(_, key)| key)
}

impl Records {
    pub(crate) fn new(
        number: GroupNo,
        layout: GroupLayout,
        keys: RecordKeys,
        committed: Option<Value>,
    ) -> Records {
        // The tool treats the values of the raw codec as bytes anyway.
        let has_opaque_mark = layout.is_opaque() == Some(true) || layout.codec() == ValueCodec::Raw;
        Records {
            number,
            layout,
            keys,
            committed: Mutex::new(committed),
            has_opaque_mark: AtomicBool::new(has_opaque_mark),
            run: Mutex::default(),
            membership_places: Mutex::default(),
            newest_entries: Mutex::default(),
            newest_write: Mutex::default(),
            cache: OnceLock::new(),
        }
    }

    /// The HardState for a `vote` that is stored as `bytes`. It has the candidate only if raftlog's codec
    /// reads the vote as the program does, and otherwise only the term.
    pub(crate) fn hard_state(layout: &GroupLayout, bytes: &[u8], vote: &Value) -> HardState {
        if let Some(decoded) = layout.codec().hard_state(bytes).flatten()
            && layout.reads_as(Record::Vote, bytes, vote.id)
        {
            return decoded;
        }
        HardState { term: Some(vote.id.term), ..HardState::default() }
    }

    /// The name of the stable key of `record`.
    pub(crate) fn key(&self, record: Record) -> &[u8] {
        key_of(&self.keys, record).map_or(&[], |key| &key.name)
    }

    pub(crate) fn committed(&self) -> MutexGuard<'_, Option<Value>> {
        self.committed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn membership_places(&self) -> MutexGuard<'_, MembershipPlaces> {
        self.membership_places.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn newest_entries(&self) -> MutexGuard<'_, NewestEntries> {
        self.newest_entries.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[inline]
    pub(crate) fn newest_write(&self) -> MutexGuard<'_, Option<Arc<AwaitedWrite>>> {
        self.newest_write.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn run(&self) -> MutexGuard<'_, Run> {
        self.run.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Decodes the value in the key of `record` with the program's types.
    pub(crate) fn read(
        &self,
        settings: &Settings,
        state: &LogState,
        record: Record,
    ) -> Result<Option<Value>, Error> {
        let Some(types) = settings.types else { return Ok(None) };
        let Some(key) = key_of(&self.keys, record) else { return Ok(None) };
        let Some(stored) = state.stable.get(&key.name) else { return Ok(None) };
        (types.read)(record, &stored.bytes, key.is_option).map_err(|why| codec_error(settings, why))
    }

    /// The bytes to store for an `encoded` value. Some programs keep a record inside an `Option`.
    pub(crate) fn stored_form(
        &self,
        settings: &Settings,
        record: Record,
        encoded: &[u8],
    ) -> Result<Vec<u8>, Error> {
        let is_option = key_of(&self.keys, record).is_some_and(|key| key.is_option);
        if is_option && let Some(types) = settings.types {
            return (types.wrap)(record, encoded).map_err(|why| codec_error(settings, why));
        }
        Ok(encoded.to_vec())
    }

    /// Puts `value` into the key of `record`, in both `batch` and `state`. An unchanged value is left out of
    /// the batch, because a stable key needs a sync.
    pub(crate) fn write(
        &self,
        settings: &Settings,
        batch: &mut Batch,
        state: &mut LogState,
        record: Record,
        value: &Value,
    ) -> Result<Readability, Error> {
        // The old store may have kept a plain index under this key. That value stays, because the old store
        // could not read a log id there after a rollback.
        if record == Record::Committed && self.read(settings, state, record).is_err() {
            return Ok(Readability::Readable);
        }
        let stored = StableValue::bytes(&self.stored_form(settings, record, &value.bytes)?);
        let is_readable = self.layout.reads_as(record, &stored.bytes, value.id);
        let key = self.key(record);
        if state.stable.get(key) != Some(&stored) {
            batch.set_stable(self.number, key, &stored)?;
            state.stable.insert(key.to_vec(), stored);
        }
        Ok(if is_readable { Readability::Readable } else { Readability::Opaque })
    }

    /// The group's state with the mark "opaque" in its note. `None` if the note has that mark already.
    /// `read_state` copies every stable key, so it is called only until the mark has been seen.
    pub(crate) fn state_with_opaque_mark(
        &self,
        read_state: impl FnOnce() -> LogState,
    ) -> Option<LogState> {
        if self.has_opaque_mark.load(Ordering::Relaxed) {
            return None;
        }
        let state = read_state();
        let note = GroupLayout::note_with_opaque(&state.note, true);
        // Only the engine's state shows whether the batch with the mark was accepted.
        let has_mark = note == state.note;
        self.has_opaque_mark.store(has_mark, Ordering::Relaxed);
        if has_mark { None } else { Some(LogState { note, ..state }) }
    }
}
