//! Decides which parts of a log the target can hold. Planning, copying and comparing all use this
//! module, so that they agree.

use raftlog_model::{
    Candidate, EntryFields, EntryKind, EntryRef, FlatEntry, LogState, SharedBytes, StateFields,
    TimeForm, Vote,
};
use raftlog_store::codec::{
    HASHICORP_KINDS, code_of_kind, convert_append_time, kind_of, stable_value,
};
use raftlog_store::{EntryBatch, Format, Profile, VoteForm};

use crate::migrate::LossName;

/// A format stores the kind of an entry as a numeric code. If the target does not support a kind,
/// the entry keeps its code from the source, but with this bit set.
const FOREIGN_KIND_BIT: u32 = 0x80;
/// The largest kind code that every target can hold.
const KIND_CODE_MAX: u32 = 0xff;
/// Stable keys that every target can hold. hashicorp/raft stores the term and the vote in them.
const COMMON_KEYS: [&[u8]; 3] = [b"CurrentTerm", b"LastVoteTerm", b"LastVoteCand"];

/// Which parts of one group the target can hold.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fit {
    target: &'static Profile,
    /// Whether the target preserves the fields and encodings that are specific to the source's
    /// format: it stores them as opaque bytes (notes), or has the same schema as the source.
    pub(super) keeps_encoding: bool,
    /// Form in which append times are written, if the operator chose one.
    pub(super) time_form: Option<TimeForm>,
}

impl Fit {
    pub(super) fn new(
        target: &'static Profile,
        state: &LogState,
        time_form: Option<TimeForm>,
    ) -> Fit {
        let is_same_schema = state.schema.as_deref().is_some_and(|schema| schema == target.schema);
        Fit { target, keeps_encoding: target.holds.notes || is_same_schema, time_form }
    }

    /// Whether the target can hold every entry in full, so that losses can be counted without
    /// reading entry contents.
    pub(super) fn holds_every_entry(&self) -> bool {
        let holds = &self.target.holds;
        holds.terms && holds.appended_at && holds.extensions && self.keeps_encoding
    }

    /// Calls `lose` for each part of `entry` that is lost.
    pub(super) fn entry_losses(&self, entry: &EntryRef<'_>, mut lose: impl FnMut(LossName)) {
        let holds = &self.target.holds;
        // A target without terms loses none if it keeps the encoding, because a row that raftlog
        // cannot decode contains its term.
        if !holds.terms && !self.keeps_encoding {
            lose(LossName::Term);
        }
        if !holds.appended_at && entry.appended_at.instant().is_some() {
            lose(LossName::AppendedAt);
        }
        if !holds.extensions && entry.extensions.is_some_and(|bytes| !bytes.is_empty()) {
            lose(LossName::Extensions);
        }
        if !self.keeps_encoding && !entry.note.is_empty() {
            lose(LossName::UnknownFields);
        }
    }

    /// Calls `lose` for each kind of data in `state` that is lost, with the number of lost values.
    pub(super) fn state_losses(&self, state: &LogState, mut lose: impl FnMut(LossName, u64)) {
        let holds = &self.target.holds;
        let mut lose_if = |is_lost: bool, name| {
            if is_lost {
                lose(name, 1);
            }
        };
        let has_marker = state.compacted.is_some() || state.snapshot.is_some();
        lose_if(!holds.commit && state.hard.commit.is_some(), LossName::CommitIndex);
        lose_if(!holds.snapshot_marker && has_marker, LossName::SnapshotMarker);
        let candidate = state.hard.vote.as_ref().and_then(|vote| vote.candidate.as_ref());
        let loses_candidate = candidate.is_some_and(|candidate| !self.holds_candidate(candidate));
        lose_if(loses_candidate, LossName::VoteCandidate);
        lose_if(!self.keeps_encoding && !state.note.is_empty(), LossName::UnknownFields);
        let lost_keys = state.stable.keys().filter(|key| !self.holds_key(key)).count();
        if lost_keys > 0 {
            lose(LossName::StableKeys, lost_keys as u64);
        }
    }

    /// Whether the target has only hashicorp/raft's number for a kind, and the source uses the same.
    fn stores_kind_as_code(&self) -> bool {
        self.keeps_encoding && self.target.kinds == HASHICORP_KINDS
    }

    /// Whether the target holds this kind of entry with this number.
    pub(super) fn keeps_kind(&self, kind: EntryKind, code: Option<u32>) -> bool {
        let is_of_kind = |code: u32| u8::try_from(code).is_ok_and(|code| kind_of(code) == kind);
        self.target.keeps_kind(kind, code)
            && (!self.stores_kind_as_code() || code.is_none_or(is_of_kind))
    }

    /// Removes from each entry what the target cannot hold, and converts the form of its append time.
    pub(super) fn reduce(&self, batch: &mut EntryBatch) {
        batch.entries_mut().for_each(|entry| self.reduce_entry(entry));
        if let Some(form) = self.time_form
            && self.target.holds.time_form_matters
        {
            batch.convert(|mut located| {
                convert_append_time(&mut located.entry, form);
                Ok(located)
            });
        }
    }

    fn reduce_entry<Bytes: Default>(&self, entry: &mut FlatEntry<Bytes>) {
        let holds = &self.target.holds;
        if !self.keeps_kind(entry.kind, entry.kind_code) {
            entry.kind = EntryKind::Unknown;
            // The bit keeps the code from being mistaken for one of the target's own kinds.
            let code = entry.kind_code.unwrap_or(KIND_CODE_MAX).min(KIND_CODE_MAX);
            entry.kind_code = Some(code | FOREIGN_KIND_BIT);
        }
        // An entry that a program has appended to a FastLog has a kind, but no number for it.
        if entry.kind_code.is_none() && self.stores_kind_as_code() {
            entry.kind_code = code_of_kind(entry.kind, None).ok().map(u32::from);
        }
        if !holds.appended_at {
            entry.appended_at = Default::default();
        }
        if !holds.extensions {
            entry.extensions = None;
        }
        if !self.keeps_encoding {
            entry.note = Bytes::default();
        }
    }

    /// `state` without what the target cannot hold.
    pub(super) fn reduced_state(&self, state: &LogState) -> LogState {
        let holds = &self.target.holds;
        let mut state = state.clone();
        if !holds.commit {
            state.hard.commit = None;
        }
        if !holds.snapshot_marker {
            state.compacted = None;
            state.snapshot = None;
        }
        let candidate = state.hard.vote.as_mut().and_then(|vote| vote.candidate.as_mut());
        if let Some(candidate) = candidate.filter(|candidate| !self.holds_candidate(candidate)) {
            *candidate = placeholder(candidate);
        }
        if state.hard.vote == Some(Vote::default()) {
            state.hard.vote = None;
        }
        if holds.vote == VoteForm::Number {
            // This target stores no term with the vote: the vote applies to the current term. So a
            // vote from an older term, which no longer matters, must not be written.
            let term = state.hard.term;
            let is_binding = |vote: &Vote| vote.candidate.is_some() && vote.term.or(term) == term;
            state.hard.vote = state.hard.vote.filter(is_binding).map(|vote| Vote { term, ..vote });
        }
        if !self.keeps_encoding {
            state.note = SharedBytes::default();
            let mut foreign_keys = COMMON_KEYS.to_vec();
            foreign_keys.retain(|key| is_in_foreign_form(&state, key));
            state.stable.retain(|key, _| !foreign_keys.contains(&key.as_slice()));
        }
        state.stable.retain(|key, _| self.holds_key(key));
        // A row of redb has the same bytes, but only its key says whether they are a number.
        for (key, value) in &mut state.stable {
            if let Some(order) = value.integer
                && self.target.format == Format::Redb
            {
                *value = stable_value(key, value.bytes.clone(), order);
            }
        }
        state
    }

    /// The fields of entries that must be equal after the copy.
    pub(super) fn entry_fields(&self) -> EntryFields {
        EntryFields {
            term: self.target.holds.terms,
            kind_code: self.keeps_encoding,
            nil_payload: self.target.holds.nil_payload,
            time_form: self.keeps_encoding,
            note: self.keeps_encoding,
            ..EntryFields::EXACT
        }
    }

    /// The parts of the state that must be equal after the copy.
    pub(super) fn state_fields(&self) -> StateFields {
        StateFields {
            stable_form: self.keeps_encoding,
            note: self.keeps_encoding,
            ..StateFields::EXACT
        }
    }

    /// Whether the target may have stable keys that the source lacks. Some formats store the
    /// HardState (term, vote and commit index) in stable keys, and others elsewhere.
    pub(super) fn may_add_keys(&self) -> bool {
        !self.keeps_encoding
    }

    fn holds_candidate(&self, candidate: &Candidate) -> bool {
        match (self.target.holds.vote, candidate) {
            (VoteForm::Both, _) => true,
            (VoteForm::Number, candidate) => matches!(candidate, Candidate::Id(_)),
            (VoteForm::Bytes, candidate) => matches!(candidate, Candidate::Bytes(_)),
        }
    }

    fn holds_key(&self, key: &[u8]) -> bool {
        self.target.holds.stable_keys || COMMON_KEYS.contains(&key)
    }
}

/// A nonexistent candidate that replaces one the target cannot store. Without a candidate the
/// target would record no vote, and the node could vote a second time in the same term. With the
/// placeholder the node refuses all candidates in this term, which costs one election at most.
fn placeholder(candidate: &Candidate) -> Candidate {
    match candidate {
        // The text contains spaces, so it is never the address of a server.
        Candidate::Id(id) => {
            Candidate::Bytes(format!("node {id} (hex {id:x})").into_bytes().into())
        }
        Candidate::Bytes(_) => Candidate::Id(u64::MAX),
    }
}

/// Whether `key`, one of [`COMMON_KEYS`], stores part of the HardState in an encoding that only the
/// source's program reads. Such a key is not copied: the target uses its own encoding.
fn is_in_foreign_form(state: &LogState, key: &[u8]) -> bool {
    let vote = state.hard.vote.as_ref();
    let is_known = match key {
        b"CurrentTerm" => state.hard.term.is_some(),
        b"LastVoteTerm" => vote.is_some_and(|vote| vote.term.is_some()),
        _ => vote.is_some_and(|vote| vote.candidate.is_some()),
    };
    is_known && state.stable.contains_key(key) && !state.repeats_hard_state(key)
}
