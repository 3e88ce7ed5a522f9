//! The vote, the committed and the last purged entry of an open group.
//!
//! Each is whole in its key, in the bytes that the program's types gave. FastLog's own fields repeat
//! their numbers for the engine and the tool.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::builder::Settings;
use crate::keys::Key;
use crate::purged_members::MembershipPlaces;
use crate::{Error, Value};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::{Ack, Durability};
use raftlog_fastlog::{Batch, FastLog, Ticket};
use raftlog_model::{HardState, LogIndex, LogState, StableValue};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{GroupLayout, Record, RestartVote};

/// How a log was opened, and its engine.
pub(crate) type Context<'l> = (&'l Settings, &'l FastLog);

/// The newest entry that may change the members, until that change is over.
#[derive(Clone, Copy)]
pub(crate) struct Change {
    pub(crate) index: LogIndex,
    /// Whether a second entry has to follow.
    pub(crate) is_joint: bool,
}

/// What all handles of a group share.
pub(crate) struct Records {
    pub(crate) layout: GroupLayout,
    keys: Vec<(Record, Key)>,
    /// The newest committed entry. Its key gets it only with a purge and at the close, because a changed
    /// key needs a sync.
    committed: Mutex<Option<Value>>,
    /// Whether the group's note is known to say that raftlog's codec does not read everything.
    is_marked: AtomicBool,
    change: Mutex<Option<Change>>,
    membership_places: Mutex<MembershipPlaces>,
    /// The newest write that has to reach each stage, oldest first.
    awaited: Mutex<Vec<(Arc<Ticket>, Ack)>>,
}

fn codec_error(settings: &Settings, why: String) -> Error {
    Error::Codec(format!("{}: a record does not decode: {why}", settings.path.display()))
}

impl Records {
    pub(crate) fn new(
        layout: GroupLayout,
        keys: Vec<(Record, Key)>,
        committed: Option<Value>,
    ) -> Records {
        let is_marked =
            (layout.is_opaque() == Some(true) || layout.codec() == ValueCodec::Raw).into();
        let (change, awaited) = Default::default();
        Records {
            layout,
            keys,
            committed: Mutex::new(committed),
            is_marked,
            change,
            membership_places: Mutex::default(),
            awaited,
        }
    }

    /// The HardState for a vote that is stored as `bytes`. It names the node if raftlog reads that.
    pub(crate) fn hard_state(layout: &GroupLayout, bytes: &[u8], vote: &Value) -> HardState {
        let read = layout.codec().hard_state(bytes).flatten();
        let read = read.filter(|_| layout.reads_as(Record::Vote, bytes, vote.id));
        read.unwrap_or(HardState { term: Some(vote.id.term), ..HardState::default() })
    }

    fn find(&self, record: Record) -> Option<&Key> {
        self.keys.iter().find(|(one, _)| *one == record).map(|(_, key)| key)
    }

    pub(crate) fn key(&self, record: Record) -> &[u8] {
        self.find(record).map_or(&[], |key| &key.name)
    }

    pub(crate) fn committed(&self) -> MutexGuard<'_, Option<Value>> {
        self.committed.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn change(&self) -> MutexGuard<'_, Option<Change>> {
        self.change.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn membership_places(&self) -> MutexGuard<'_, MembershipPlaces> {
        self.membership_places.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn awaited(&self) -> MutexGuard<'_, Vec<(Arc<Ticket>, Ack)>> {
        self.awaited.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The value in the key of a record.
    pub(crate) fn read(
        &self,
        settings: &Settings,
        state: &LogState,
        record: Record,
    ) -> Result<Option<Value>, Error> {
        let (Some(types), Some(key)) = (settings.types, self.find(record)) else { return Ok(None) };
        let Some(stored) = state.stable.get(&key.name) else { return Ok(None) };
        (types.read)(record, &stored.bytes, key.is_option).map_err(|why| codec_error(settings, why))
    }

    /// An encoded value in the form that the key of its record has.
    pub(crate) fn stored_form(
        &self,
        settings: &Settings,
        record: Record,
        bare: &[u8],
    ) -> Result<Vec<u8>, Error> {
        match settings.types.filter(|_| self.find(record).is_some_and(|key| key.is_option)) {
            Some(types) => (types.wrap)(record, bare).map_err(|why| codec_error(settings, why)),
            None => Ok(bare.to_vec()),
        }
    }

    /// Puts a value into the key of its record. Returns whether raftlog's codec reads it.
    pub(crate) fn write(
        &self,
        settings: &Settings,
        (batch, number): (&mut Batch, GroupNo),
        state: &mut LogState,
        (record, value): (Record, &Value),
    ) -> Result<bool, Error> {
        // A program that keeps a plain number there could not read a log id.
        if record == Record::Committed && self.read(settings, state, record).is_err() {
            return Ok(true);
        }
        let stored = StableValue::bytes(&self.stored_form(settings, record, &value.bytes)?);
        let is_read = self.layout.reads_as(record, &stored.bytes, value.id);
        if state.stable.get(self.key(record)) != Some(&stored) {
            batch.set_stable(number, self.key(record), &stored)?;
            state.stable.insert(self.key(record).to_vec(), stored);
        }
        Ok(is_read)
    }

    /// The note that says that raftlog's codec does not read everything, if the group lacks it.
    pub(crate) fn opaque_note(&self, state: impl FnOnce() -> LogState) -> Option<LogState> {
        if self.is_marked.load(Ordering::Relaxed) {
            return None;
        }
        let state = state();
        let note = GroupLayout::note_with_opaque(&state.note, true);
        // Only the engine knows whether the batch with the note was accepted.
        self.is_marked.store(note == state.note, Ordering::Relaxed);
        (note != state.note).then_some(LogState { note, ..state })
    }

    /// The vote in `state` as it was before a majority granted it, if a leader could resume with it.
    pub(crate) fn unelected(
        &self,
        (settings, engine): Context<'_>,
        state: &LogState,
    ) -> Result<Option<RestartVote>, Error> {
        let (Some(types), Some(vote)) = (settings.types, self.read(settings, state, Record::Vote)?)
        else {
            return Ok(None);
        };
        let (Some(unelected), Some(granted)) =
            ((types.unelected)(&vote.bytes), state.stable.get(self.key(Record::Vote)))
        else {
            return Ok(None);
        };
        Ok(Some(RestartVote {
            is_log_whole: types.appends_before_sending
                && engine.settings().level == Durability::High,
            granted: granted.bytes.to_vec(),
            vote: self.stored_form(settings, Record::Vote, &unelected)?,
        }))
    }

    /// Whether a leader must be able to resume after any crash, and so syncs all that it acts on. While
    /// the members change, it may be no voter any more, and yet the only node that can lead.
    pub(crate) fn keeps_grant(&self, settings: &Settings) -> bool {
        settings.syncs_commits || self.change().is_some()
    }

    /// Brings the vote for the start after a crash in line with the vote in `state`.
    pub(crate) fn write_restart_vote(
        &self,
        context: Context<'_>,
        (batch, number): (&mut Batch, GroupNo),
        state: &mut LogState,
    ) -> Result<(), Error> {
        let Some(mut restart) = self.unelected(context, state)? else {
            state.stable.remove(RestartVote::KEY);
            return Ok(batch.remove_stable(number, RestartVote::KEY)?);
        };
        if self.keeps_grant(context.0) {
            restart.vote.clone_from(&restart.granted);
            // The way back keeps this vote too, and cannot make the entry from its index in every codec.
            let committed = self.committed().clone();
            if let Some(value) = committed.filter(|it| Some(it.id.index) == state.hard.commit) {
                self.write(context.0, (batch, number), state, (Record::Committed, &value))?;
            }
        }
        state.stable.insert(RestartVote::KEY.to_vec(), restart.value());
        Ok(batch.set_stable(number, RestartVote::KEY, &restart.value())?)
    }
}

/// Whether the node that stored `restart` syncs all that it acts on.
pub(crate) fn has_grant(restart: &RestartVote) -> bool {
    restart.belongs_to(Some(&restart.vote))
}
