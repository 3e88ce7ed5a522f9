//! Checks and completes the records of a group that is being opened.
//!
//! After a conversion, the numbers of a record may be only in FastLog's own fields. A running adapter for
//! openraft needs each record *whole*: in its stable key, in the bytes that the program's types produce.

use crate::error::Error;
use crate::log::open_group::Opening;
use crate::program::{Types, Value};
use crate::records::keys::Key;
use crate::records::{Records, key_of};
use raftlog_model::{HardState, StableValue};
use raftlog_store_core::codec::ValueCodec;
use raftlog_store_core::formats::embedded::{GroupLayout, Record, with_lookup};

impl Opening<'_> {
    /// Refuses a group from which a conversion has dropped a record that the node needs.
    pub(super) fn refuse_lost_record(
        &self,
        layout: &GroupLayout,
        keys: &[(Record, Key)],
        is_first_check: bool,
    ) -> Result<(), Error> {
        let has_record = |record| self.has_record(layout, keys, record);
        let lost = self.settings.lost_record(&self.state, has_record, !is_first_check);
        if self.may_lack_records
            && let Some(what) = lost
        {
            return Err(Error::Import { path: self.settings.path.clone(), what });
        }
        Ok(())
    }

    fn has_record(&self, layout: &GroupLayout, keys: &[(Record, Key)], record: Record) -> bool {
        let whole = layout.whole_record(&self.state, record);
        let Some(types) = self.settings.types else {
            // The adapter for raft-rs keeps the vote in FastLog's HardState.
            let is_vote = record == Record::Vote;
            return if is_vote { self.state.hard.term.is_some() } else { whole.is_some() };
        };
        match (key_of(keys, record), whole) {
            // A stored `None` is no record, but a value that does not decode may be one.
            (Some(key), Some(bytes)) => (types.read)(record, bytes, key.is_option) != Ok(None),
            _ => whole.is_some(),
        }
    }

    /// Decodes a record with the program's types. A committed entry of another type, such as a plain index,
    /// stays as it is and is not used.
    fn decode(
        &self,
        types: &Types,
        record: Record,
        key: &Key,
        bytes: &[u8],
    ) -> Result<Option<Value>, Error> {
        match (types.read)(record, bytes, key.is_option) {
            Ok(value) => Ok(value),
            Err(_) if record == Record::Committed => Ok(None),
            Err(why) => Err(self.settings.program.other_record(self.path(), record, &why)),
        }
    }

    /// Whether raftlog's codec reads a whole record differently from the program's types.
    pub(super) fn tool_misreads_a_record(
        &self,
        types: &Types,
        keys: &[(Record, Key)],
    ) -> Result<bool, Error> {
        let layout = self.layout()?;
        let mut has_misread = false;
        for (record, key) in keys {
            let Some(bytes) = layout.whole_record(&self.state, *record) else { continue };
            let Some(value) = self.decode(types, *record, key, bytes)? else { continue };
            if layout.reads_as(*record, bytes, value.id) {
                continue;
            }
            if *record == Record::Vote {
                self.refuse_vote_behind_hard_state(&layout, bytes, &value)?;
            }
            has_misread = true;
        }
        // The raw codec claims to read nothing.
        Ok(has_misread && layout.codec() != ValueCodec::Raw)
    }

    /// The HardState may have a higher term than the `vote` because raftlog's codec has misread the vote's
    /// `bytes`. Any other higher term is real, and the node would forget it if it started with this vote.
    fn refuse_vote_behind_hard_state(
        &self,
        layout: &GroupLayout,
        bytes: &[u8],
        vote: &Value,
    ) -> Result<(), Error> {
        let Some(stored_term) = self.state.hard.term else { return Ok(()) };
        let misread_term = layout.codec().hard_state(bytes).flatten().and_then(|hard| hard.term);
        if stored_term <= vote.id.term || Some(stored_term) == misread_term {
            return Ok(());
        }
        let vote_term = vote.id.term;
        let found =
            format!("a vote of term {vote_term} together with a HardState of term {stored_term}");
        Err(self.settings.program.other_codec(self.path(), found))
    }

    /// Puts each record whole into its key, and sets the HardState from the decoded vote. Returns the newest
    /// committed entry.
    pub(super) fn complete_records(
        &mut self,
        types: &Types,
        keys: &[(Record, Key)],
    ) -> Result<Option<Value>, Error> {
        let layout = self.layout()?;
        layout.settle(&mut self.state);
        let mut committed = None;
        let mut purged = None;
        for (record, key) in keys {
            let Some(bytes) = self.whole_bytes_of(&layout, *record)? else {
                self.state.stable.remove(&key.name);
                continue;
            };
            match (record, self.decode(types, *record, key, &bytes)?) {
                (Record::Vote, Some(vote)) => {
                    let of_vote = Records::hard_state(&layout, &bytes, &vote);
                    self.state.hard = HardState { commit: self.state.hard.commit, ..of_vote };
                }
                (Record::Committed, value) => committed = value,
                (_, value) => purged = value,
            }
            self.state.stable.insert(key.name.clone(), StableValue::bytes(&bytes));
        }
        self.newest_committed(types, &layout, committed, purged)
    }

    /// The bytes of `record` as the program would have written them. The vote and the last purged entry are
    /// rebuilt from FastLog's fields if necessary.
    fn whole_bytes_of(
        &self,
        layout: &GroupLayout,
        record: Record,
    ) -> Result<Option<Vec<u8>>, Error> {
        if record == Record::Committed {
            return Ok(layout.whole_record(&self.state, record).map(<[u8]>::to_vec));
        }
        let read_entry = |index| self.engine.read(self.number, index);
        let rebuilt = with_lookup(read_entry, |lookup| layout.record(&self.state, record, lookup))?;
        rebuilt.map_err(|why| Error::Codec(format!("{}: {why}", self.path().display())))
    }

    /// A running node stores only the commit index, so after a crash that index may be ahead of the
    /// `committed` record. The rest of the log id then comes from the entry at that index, or else from the
    /// `purged` record.
    fn newest_committed(
        &self,
        types: &Types,
        layout: &GroupLayout,
        committed: Option<Value>,
        purged: Option<Value>,
    ) -> Result<Option<Value>, Error> {
        let recorded_index = committed.as_ref().map(|value| value.id.index);
        let Some(commit) = self.state.hard.commit else { return Ok(committed) };
        if Some(commit) <= recorded_index {
            return Ok(committed);
        }
        if let Some(entry) = self.engine.read(self.number, commit)?
            && let Some(row) = self.settings.program.row(layout, &entry)
            && let Ok(id) = (types.id_of)(&row)
        {
            return Ok(Some(id));
        }
        match purged {
            Some(purged) if Some(purged.id.index) > recorded_index => Ok(Some(purged)),
            _ => Ok(committed),
        }
    }

    /// Checks that the HardState of raft-rs decodes. FastLog has a field for each of its values.
    pub(super) fn check_hard_state_of_raft_rs(&mut self) -> Result<(), Error> {
        let layout = self.layout()?;
        let program = &self.settings.program;
        layout.settle(&mut self.state);
        let no_entries = &|_| None;
        let bytes = layout.record(&self.state, Record::Vote, no_entries).map_err(Error::Codec)?;
        let Some(bytes) = bytes else { return Ok(()) };
        let decoded = (program.vote)(&bytes);
        let decoded =
            decoded.map_err(|why| program.other_record(self.path(), Record::Vote, &why))?;
        // A conversion cannot read the term in a codec of the program's own, and leaves the field empty.
        if self.state.hard.term.is_none() {
            let commit = self.state.hard.commit.max(decoded.commit);
            self.state.hard = HardState { commit, ..decoded };
        }
        Ok(())
    }
}
