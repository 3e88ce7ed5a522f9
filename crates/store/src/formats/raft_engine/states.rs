//! The keys that raft-engine stores alongside the entries of a Raft group (a "region" in TiKV). The
//! values are protobuf messages, and the last column below gives their field numbers. raftlog adds
//! one key of its own for data that TiKV does not store.
//!
//! | group | key | value |
//! |---|---|---|
//! | region | `R` | RaftLocalState: 1 HardState (1 term, 2 vote, 3 commit), 2 last index |
//! | region | `03`, applied index (u64 BE) | RegionLocalState |
//! | region | `04`, applied index (u64 BE) | RaftApplyState |
//! | 0 | `01` | StoreIdent: 1 cluster, 2 store |
//! | any | [`RAFTLOG_STATE`] | raftlog's own message, see below |
//!
//! TiKV stores the RegionLocalState, the RaftApplyState and the StoreIdent here only if its engine
//! is `partitioned-raft-kv`. Otherwise they are in the database `db`.
//!
//! The message under [`RAFTLOG_STATE`] only exists in logs that raftlog wrote. Its field 1 is set
//! if the group is unnamed. Field 2 is the last compacted entry, field 3 the snapshot, and field 4
//! the term at the commit index.

use raftlog_model::bytes::{Field, fields, put_bytes, put_number};
use std::collections::BTreeMap;

use raftlog_model::{
    Candidate, HardState, LogId, LogIndex, LogState, Server, SharedBytes, SnapshotNote,
    StableValue, Suffrage, Term, Vote,
};

/// The key of the RaftLocalState.
pub const LOCAL_STATE: &[u8] = b"R";
/// The key under which raftlog stores data that TiKV has no key for.
pub const RAFTLOG_STATE: &[u8] = b"raftlog";
/// First byte of the key of a RaftApplyState.
const APPLY_STATE: u8 = 4;
/// First byte of the key of a RegionLocalState.
const REGION_STATE: u8 = 3;
/// The key of the StoreIdent, in group 0.
pub const STORE_IDENT: &[u8] = &[1];

/// The numeric values of fields 1 to `N` of a message; `None` if the message is invalid.
fn numbers<const N: usize>(message: &[u8]) -> Option<[Option<u64>; N]> {
    let mut numbers = [None; N];
    for field in fields(message) {
        if let (field @ 1.., Field::Number(number)) = field.ok()?
            && let Some(slot) = numbers.get_mut(usize::try_from(field - 1).ok()?)
        {
            *slot = Some(number);
        }
    }
    Some(numbers)
}

/// The message nested in field number `wanted`.
fn inner_message(message: &[u8], wanted: u64) -> Option<&[u8]> {
    fields(message).flatten().find_map(|field| match field {
        (field, Field::Bytes(inner_message)) if field == wanted => Some(inner_message),
        _ => None,
    })
}

/// The state from which TiKV starts a region.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalState {
    pub hard: HardState,
    /// Index of the last entry.
    pub last: u64,
}

impl LocalState {
    /// Parses a RaftLocalState.
    pub fn read(message: &[u8]) -> Option<LocalState> {
        let [_, last] = numbers(message)?;
        let [term, vote, commit] = numbers(inner_message(message, 1).unwrap_or_default())?;
        let term = term.map(Term);
        let candidate = vote.filter(|vote| *vote != 0).map(Candidate::Id);
        let vote = candidate.map(|candidate| Vote { term, candidate: Some(candidate) });
        let hard = HardState { term, vote, commit: commit.map(LogIndex) };
        Some(LocalState { hard, last: last.unwrap_or_default() })
    }

    /// The bytes of the HardState in a RaftLocalState.
    pub fn hard_state_in(message: &[u8]) -> &[u8] {
        inner_message(message, 1).unwrap_or_default()
    }

    /// Encodes a RaftLocalState. A field of the HardState is omitted if it is `None`, but written
    /// if it is zero.
    pub fn write(&self) -> Vec<u8> {
        let (mut hard, mut out) = (Vec::new(), Vec::new());
        if let Some(term) = self.hard.term {
            put_number(&mut hard, 1, term.0);
        }
        let candidate = self.hard.vote.as_ref().and_then(|vote| vote.candidate.as_ref());
        if let Some(Candidate::Id(id)) = candidate {
            put_number(&mut hard, 2, *id);
        }
        if let Some(commit) = self.hard.commit {
            put_number(&mut hard, 3, commit.0);
        }
        if !hard.is_empty() {
            put_bytes(&mut out, 1, &hard);
        }
        if self.last != 0 {
            put_number(&mut out, 2, self.last);
        }
        out
    }
}

/// The last applied index of a region, and the start of its log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ApplyState {
    /// Index of the last applied entry.
    pub applied: u64,
    /// The last entry that TiKV no longer needs. It may already have been deleted.
    pub truncated: LogId,
    /// The newest entry that is known to be committed.
    pub commit: LogId,
}

impl ApplyState {
    /// Parses a RaftApplyState.
    pub fn read(message: &[u8]) -> Option<ApplyState> {
        let [applied, _, _, commit, commit_term] = numbers(message)?;
        let truncated = log_id(inner_message(message, 2).unwrap_or_default())?;
        let commit = LogId {
            index: LogIndex(commit.unwrap_or_default()),
            term: Term(commit_term.unwrap_or_default()),
        };
        Some(ApplyState { applied: applied.unwrap_or_default(), truncated, commit })
    }

    /// Reads the newest RaftApplyState among the keys of a group.
    pub fn newest(keys: &BTreeMap<Vec<u8>, SharedBytes>) -> Option<ApplyState> {
        ApplyState::read(newest(keys, APPLY_STATE)?)
    }
}

/// The members of a region, and whether the region was removed from this TiKV node (which TiKV
/// calls a store).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RegionState {
    /// Whether the region was removed. TiKV then keeps a tombstone for it.
    pub is_removed: bool,
    /// Whether TiKV was installing a snapshot of the region.
    pub is_installing: bool,
    /// The region's peers. Each address identifies a store, as in `store 4`.
    pub members: Vec<Server>,
    /// During joint consensus, the ids of the old and of the new voters.
    pub joint: Option<[Vec<String>; 2]>,
}

impl RegionState {
    /// Parses a RegionLocalState.
    pub fn read(message: &[u8]) -> Option<RegionState> {
        // Values of PeerState in TiKV's protocol.
        const APPLYING: u64 = 1;
        const TOMBSTONE: u64 = 2;
        // Values of PeerRole.
        const LEARNER: u64 = 1;
        const INCOMING_VOTER: u64 = 2;
        const DEMOTING_VOTER: u64 = 3;
        let [state] = numbers(message)?;
        let (mut members, mut old, mut new) = (Vec::new(), Vec::new(), Vec::new());
        for field in fields(inner_message(message, 2).unwrap_or_default()) {
            let (5, Field::Bytes(peer)) = field.ok()? else { continue };
            let [id, store, role] = numbers(peer)?.map(Option::unwrap_or_default);
            old.extend((role != LEARNER && role != INCOMING_VOTER).then(|| id.to_string()));
            new.extend((role != LEARNER && role != DEMOTING_VOTER).then(|| id.to_string()));
            members.push(Server {
                id: id.to_string(),
                address: super::peer_address(store),
                suffrage: if role == LEARNER { Suffrage::Nonvoter } else { Suffrage::Voter },
            });
        }
        let joint = (old != new).then_some([old, new]);
        let (is_removed, is_installing) = (state == Some(TOMBSTONE), state == Some(APPLYING));
        Some(RegionState { is_removed, is_installing, members, joint })
    }

    /// Reads the newest RegionLocalState among the keys of a group.
    pub fn newest(keys: &BTreeMap<Vec<u8>, SharedBytes>) -> Option<RegionState> {
        RegionState::read(newest(keys, REGION_STATE)?)
    }
}

/// The value with the highest applied index among the keys that begin with `kind`.
fn newest(keys: &BTreeMap<Vec<u8>, SharedBytes>, kind: u8) -> Option<&SharedBytes> {
    let is_of_kind = |key: &Vec<u8>| key.first() == Some(&kind) && key.len() == 9;
    keys.iter().rfind(|(key, _)| is_of_kind(key)).map(|(_, value)| value)
}

/// Parses an index (field 1) and a term (field 2).
fn log_id(message: &[u8]) -> Option<LogId> {
    let [index, term] = numbers(message)?;
    let (index, term) = (LogIndex(index.unwrap_or_default()), Term(term.unwrap_or_default()));
    Some(LogId { index, term })
}

/// Parses a StoreIdent. Returns the cluster id and the store id.
pub fn store_ident(message: &[u8]) -> Option<(u64, u64)> {
    let [cluster, store] = numbers(message)?;
    Some((cluster?, store?))
}

/// State that was migrated from another program's log and has no equivalent in TiKV.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExtraState {
    /// Whether the group had no name.
    pub is_unnamed: bool,
    compacted: Option<LogId>,
    snapshot: Option<SnapshotNote>,
    committed_term: Option<Term>,
}

impl ExtraState {
    /// Extracts the fields of `state` that TiKV does not store.
    pub fn of(state: &LogState, is_unnamed: bool) -> ExtraState {
        ExtraState {
            is_unnamed,
            compacted: state.compacted,
            snapshot: state.snapshot.clone(),
            committed_term: state.committed_term,
        }
    }

    /// Parses the message that [`ExtraState::write`] encodes.
    pub fn read(message: &[u8]) -> Option<ExtraState> {
        let [unnamed, _, _, committed_term] = numbers(message)?;
        let snapshot = inner_message(message, 3).map(|snapshot| {
            let id = inner_message(snapshot, 3).map(|id| String::from_utf8_lossy(id).into_owned());
            let note = SharedBytes::from(inner_message(snapshot, 4).unwrap_or_default());
            log_id(snapshot).map(|LogId { index, term }| SnapshotNote { index, term, id, note })
        });
        Some(ExtraState {
            is_unnamed: unnamed.is_some(),
            compacted: match inner_message(message, 2) {
                Some(id) => Some(log_id(id)?),
                None => None,
            },
            snapshot: match snapshot {
                Some(snapshot) => Some(snapshot?),
                None => None,
            },
            committed_term: committed_term.map(Term),
        })
    }

    pub fn write(&self) -> Vec<u8> {
        let id = |LogId { index, term }: LogId| {
            let mut out = Vec::new();
            put_number(&mut out, 1, index.0);
            put_number(&mut out, 2, term.0);
            out
        };
        let mut out = Vec::new();
        if self.is_unnamed {
            put_number(&mut out, 1, 1);
        }
        if let Some(compacted) = self.compacted {
            put_bytes(&mut out, 2, &id(compacted));
        }
        if let Some(SnapshotNote { index, term, id: name, note }) = &self.snapshot {
            let mut snapshot = id(LogId { index: *index, term: *term });
            if let Some(name) = name {
                put_bytes(&mut snapshot, 3, name.as_bytes());
            }
            if !note.is_empty() {
                put_bytes(&mut snapshot, 4, note);
            }
            put_bytes(&mut out, 3, &snapshot);
        }
        if let Some(term) = self.committed_term {
            put_number(&mut out, 4, term.0);
        }
        out
    }

    /// Adds this data to `state`.
    fn add_to(self, state: &mut LogState) {
        state.compacted = self.compacted;
        state.snapshot = self.snapshot;
        state.committed_term = self.committed_term;
    }
}

/// The snapshot that covers the entries TiKV has truncated; `None` if it has truncated none.
/// Truncated entries may still be in the files, because some compaction records are lost when
/// raft-engine removes old files.
pub fn snapshot_of(apply: &ApplyState) -> Option<SnapshotNote> {
    let LogId { index, term } = apply.truncated;
    let note = SharedBytes::default();
    (index.0 > 0).then_some(SnapshotNote { index, term, id: None, note })
}

/// Builds the state of a group from its keys. `last` is the index of the last entry of the group.
/// Keys that raftlog does not decode are kept unchanged as stable keys.
pub fn state_of(keys: &BTreeMap<Vec<u8>, SharedBytes>, last: u64) -> LogState {
    let mut state = LogState::default();
    for (key, value) in keys {
        let extra = if key == RAFTLOG_STATE { ExtraState::read(value) } else { None };
        if let Some(extra) = extra {
            extra.add_to(&mut state);
            continue;
        }
        if key == LOCAL_STATE
            && let Some(local) = LocalState::read(value)
        {
            // A value that does not round-trip contains more than the decoded fields, so it is also
            // kept as a stable key.
            let is_fully_decoded = LocalState { last, ..local.clone() }.write() == **value;
            state.hard = local.hard;
            if is_fully_decoded {
                continue;
            }
        }
        state.stable.insert(key.clone(), StableValue { bytes: value.clone(), integer: None });
    }
    if !keys.contains_key(RAFTLOG_STATE) {
        state.snapshot = ApplyState::newest(keys).as_ref().and_then(snapshot_of);
    }
    state
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_local_state_is_read_and_written_as_tikv_does() {
        let bytes = [0x0a, 6, 8, 8, 16, 5, 24, 58, 16, 62];
        let local = LocalState::read(&bytes).unwrap();
        let vote = Vote { term: Some(Term(8)), candidate: Some(Candidate::Id(5)) };
        let hard = HardState { term: Some(Term(8)), vote: Some(vote), commit: Some(LogIndex(58)) };
        assert_eq!(local, LocalState { hard, last: 62 });
        assert_eq!(local.write(), bytes);
        let fresh = LocalState::read(&[]).unwrap();
        assert_eq!((fresh.write(), fresh), (vec![], LocalState::default()));
        // The HardState is shorter than its length prefix.
        assert_eq!(LocalState::read(&[0x0a, 9, 8]), None);
    }

    #[test]
    fn extra_state_round_trips() {
        let id = LogId { index: LogIndex(40), term: Term(3) };
        let snapshot = SnapshotNote {
            index: LogIndex(44),
            term: Term(0),
            id: Some("3-44".to_owned()),
            note: SharedBytes::from(&[1, 2][..]),
        };
        let state = LogState {
            compacted: Some(id),
            snapshot: Some(snapshot),
            committed_term: Some(Term(4)),
            ..LogState::default()
        };
        for state in [state, LogState::default()] {
            let extra = ExtraState::of(&state, true);
            assert_eq!(ExtraState::read(&extra.write()), Some(extra.clone()));
            let mut read = LogState::default();
            extra.add_to(&mut read);
            assert_eq!(read, state);
        }
    }
}
