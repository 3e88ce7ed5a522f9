//! The commit index, the purge mark and the grant of the vote in an application's log, in a named
//! encoding or a layout, and in redb or FastLog.

use crate::codec::ValueCodec;
use crate::codec::openraft::without_grant;
use crate::formats::embedded::{GroupLayout, Record, RestartVote, recorded_node_id};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use raftlog_model::{LogIndex, LogState, StableMap, StableValue};

/// The Raft library of a Rust application.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RustLibrary {
    /// The crate `openraft`.
    Openraft,
    /// The crate `raft`.
    RaftRs,
}

impl RustLibrary {
    pub(in crate::formats) fn of_codec(codec: ValueCodec) -> Option<RustLibrary> {
        if codec.is_of_openraft() {
            return Some(RustLibrary::Openraft);
        }
        codec.is_of_raft_rs().then_some(RustLibrary::RaftRs)
    }
}

/// The marks of one group.
pub struct Marks<'s> {
    state: &'s LogState,
    encoding: Encoding,
}

enum Encoding {
    Named(Box<GroupLayout>),
    Described(Box<RecordedLayout>),
}

impl<'s> Marks<'s> {
    /// `None` unless the log came from redb, or an adapter has written it.
    pub fn of(state: &'s LogState) -> Option<Marks<'s>> {
        let encoding = match RecordedLayout::of(state) {
            Some(layout) => Encoding::Described(Box::new(layout)),
            None => Encoding::Named(Box::new(GroupLayout::of(state)?)),
        };
        Some(Marks { state, encoding })
    }

    /// The library that wrote the log, if its entries or its records show that.
    pub fn library(&self) -> Option<RustLibrary> {
        // Only the adapter for openraft lets an application choose its codec.
        if GroupLayout::own_codec(self.state).is_some() {
            return Some(RustLibrary::Openraft);
        }
        let by_encoding = match &self.encoding {
            Encoding::Named(layout) => RustLibrary::of_codec(layout.codec()),
            Encoding::Described(layout) => layout.library(),
        };
        let mut keys = self.state.stable.keys();
        let has_conf_state = keys.any(|key| Record::of(key, &[]) == Some(Record::Members));
        by_encoding.or(has_conf_state.then_some(RustLibrary::RaftRs))
    }

    /// Whether an adapter has opened the log. It gives the marks to the library as they are stored.
    pub fn is_of_adapter(&self) -> bool {
        matches!(&self.encoding, Encoding::Named(layout) if layout.opaque.is_some())
    }

    /// Whether a majority has granted the stored vote. `None` if that is unknown; only openraft records it.
    pub fn is_vote_granted(&self) -> Option<bool> {
        match &self.encoding {
            Encoding::Named(layout) => layout.is_vote_granted(self.state),
            Encoding::Described(layout) => layout.is_vote_granted(self.state),
        }
    }

    /// The records that differ if the vote is no longer granted. `None` unless raftlog can read a grant.
    pub fn records_without_grant(&self) -> Option<StableMap> {
        if self.is_vote_granted() != Some(true) {
            return None;
        }
        let layout = match &self.encoding {
            Encoding::Named(layout) => layout,
            Encoding::Described(layout) => return layout.records_without_grant(&self.state.stable),
        };
        let ValueCodec::Openraft(encoding, form) = layout.codec() else { return None };
        let vote = without_grant(encoding, form, layout.whole_record(self.state, Record::Vote)?)?;
        Some(StableMap::from([(layout.key(self.state, Record::Vote), StableValue::bytes(&vote))]))
    }

    /// Whether the member that the vote names may lead without an election, if it starts on an old copy
    /// with this state. Followers store the same vote as their leader.
    pub fn lets_leader_resume(&self) -> bool {
        self.library() == Some(RustLibrary::Openraft)
            && self.state.hard.term.is_some()
            && self.is_vote_granted() != Some(false)
            && !self.adapter_prevents_resuming()
    }

    /// Whether an adapter has recorded that the next start, or a rollback, holds an election.
    fn adapter_prevents_resuming(&self) -> bool {
        let Encoding::Named(layout) = &self.encoding else { return false };
        let Some(restart) = RestartVote::of(self.state) else {
            // An adapter that knows the node's id writes a restart vote for every node that could resume.
            return recorded_node_id(self.state).is_some();
        };
        restart.belongs_to(layout.whole_record(self.state, Record::Vote)) && !restart.keeps_grant()
    }

    /// The last entry that is recorded as purged, or as part of a snapshot.
    fn covered(&self) -> Option<LogIndex> {
        let in_state = self.state.covered_id().map(|id| id.index);
        match &self.encoding {
            Encoding::Named(_) => in_state,
            Encoding::Described(layout) => in_state.max(layout.covered(&self.state.stable)),
        }
    }

    /// Whether an adapter has run on the log, and a rollback leaves out its purge mark, because the application
    /// stores none in redb.
    pub fn derives_purge_mark(&self) -> bool {
        self.is_of_adapter() && RedbNote::read(&self.state.note).stores_no_purge_mark()
    }

    /// Whether it is certain that no purge is recorded. `has_other_rows` says whether the application has
    /// rows that raftlog has not read.
    pub fn lacks_purge_mark(&self, has_other_rows: bool) -> bool {
        let state = self.state;
        if state.compacted.is_some() {
            return false;
        }
        match &self.encoding {
            Encoding::Described(layout) => layout.lacks_purge_mark(&state.stable, has_other_rows),
            Encoding::Named(layout) => {
                let has_all_records = !state.stable.is_empty() && !layout.may_lack_records(state);
                let mark = layout.whole_record(state, Record::Purged);
                let is_unset = mark.is_none_or(|bytes| layout.codec().log_id(bytes) == Some(None));
                is_unset && (self.is_of_adapter() || has_all_records)
            }
        }
    }

    /// The commit index that raft-rs needs, if the stored index lies before the log. Only committed
    /// entries are purged or get into a snapshot, so the result is committed too.
    pub fn needed_commit(&self) -> Option<LogIndex> {
        let commit = self.state.hard.commit?;
        let covered = self.covered().filter(|covered| commit < *covered)?;
        if self.library() != Some(RustLibrary::RaftRs) {
            return None;
        }
        let Some(bounds) = self.state.bounds else { return Some(covered) };
        let base = bounds.first().previous().filter(|base| commit < *base && *base <= covered)?;
        // A log that ends before its snapshot may have entries that were never committed.
        Some(if covered <= bounds.last() { covered } else { base })
    }

    /// The state of a log of raft-rs with the higher commit index `commit`. `None` if raftlog cannot write
    /// the application's record.
    pub fn with_commit(&self, commit: LogIndex) -> Option<LogState> {
        let mut state = self.state.clone();
        state.hard.commit = Some(commit);
        match &self.encoding {
            Encoding::Described(layout) => {
                state.stable = layout.with_commit(&state.stable, commit)?
            }
            Encoding::Named(layout) if layout.is_protobuf() => {
                if let Some(old) = layout.whole_record(self.state, Record::Vote) {
                    if !layout.reproduces(Record::Vote, old) {
                        return None;
                    }
                    let new = layout.record(&state, Record::Vote, &|_| None).ok()??;
                    let key = layout.key(&state, Record::Vote);
                    state.stable.insert(key, StableValue::bytes(&new));
                }
            }
            Encoding::Named(_) => return None,
        }
        Some(state)
    }
}
