//! Reads and writes the keys in hashicorp/raft's stable store: the term, the vote and other values
//! kept apart from the entries. Integers take eight bytes. They are big-endian in raft-boltdb and
//! little-endian in raft-fastlog.

use raftlog_model::{
    ByteOrder, Candidate, Code, FaultKind, Finding, HardState, Place, SharedBytes, StableMap,
    StableValue, Term, Vote,
};

const CURRENT_TERM: &[u8] = b"CurrentTerm";
/// Term of the last vote.
const LAST_VOTE_TERM: &[u8] = b"LastVoteTerm";
/// Candidate of the last vote.
const LAST_VOTE_CANDIDATE: &[u8] = b"LastVoteCand";

/// Real terms stay far below this number. If a stored term exceeds it but the byte-swapped value
/// does not, the term was written in the wrong byte order.
const PLAUSIBLE_TERM_END: u64 = 1 << 32;

fn is_integer(key: &[u8]) -> bool {
    [CURRENT_TERM, LAST_VOTE_TERM].contains(&key)
}

/// Wraps the `bytes` stored under `key`. If the key holds an integer, the value is tagged with the
/// store's byte order.
pub fn stable_value(key: &[u8], bytes: SharedBytes, order: ByteOrder) -> StableValue {
    StableValue { bytes, integer: is_integer(key).then_some(order) }
}

/// Returns fault R125 if a stored term has the wrong length or byte order. Values of other keys are
/// not checked.
pub fn integer_fault(key: &[u8], value: &[u8], order: ByteOrder, place: Place) -> Option<Finding> {
    if !is_integer(key) {
        return None;
    }
    let what = if key == CURRENT_TERM { "CurrentTerm" } else { "LastVoteTerm" };
    let (right, other) = match order {
        ByteOrder::Big => ("big-endian", "little-endian"),
        ByteOrder::Little => ("little-endian", "big-endian"),
    };
    let Ok(bytes) = <[u8; 8]>::try_from(value) else {
        let expected = format!("8 bytes, a {right} number");
        let found = format!("{} bytes", value.len());
        return Some(
            Finding::new(Code::IMPOSSIBLE_STATE, FaultKind::Field { what, expected, found })
                .at(place),
        );
    };
    let (big, little) = (u64::from_be_bytes(bytes), u64::from_le_bytes(bytes));
    let (number, in_other_order) = match order {
        ByteOrder::Big => (big, little),
        ByteOrder::Little => (little, big),
    };
    if number < PLAUSIBLE_TERM_END || in_other_order >= PLAUSIBLE_TERM_END {
        return None;
    }
    let expected = format!("a {right} number");
    let found = format!("{number}; as a {other} number it would be {in_other_order}");
    Some(Finding::new(Code::IMPOSSIBLE_STATE, FaultKind::Field { what, expected, found }).at(place))
}

/// The HardState that hashicorp/raft reads from the stable keys.
pub fn hard_state(stable: &StableMap) -> HardState {
    let term = |key: &[u8]| stable.get(key).and_then(StableValue::as_u64).map(Term);
    // For hashicorp/raft, an empty candidate means that there was no vote.
    let candidate = stable
        .get(LAST_VOTE_CANDIDATE)
        .filter(|value| !value.bytes.is_empty())
        .map(|value| Candidate::Bytes(value.bytes.clone()));
    let vote = Vote { term: term(LAST_VOTE_TERM), candidate };
    HardState {
        term: term(CURRENT_TERM),
        vote: (vote != Vote::default()).then_some(vote),
        commit: None,
    }
}

/// The sorted key-value pairs to write to a target's stable store for one group. Integers are
/// encoded in `order`. A term or vote that is missing from `stable` is taken from `hard`.
pub fn stable_to_store(
    stable: &StableMap,
    hard: &HardState,
    order: ByteOrder,
) -> Vec<(Vec<u8>, SharedBytes)> {
    let ordered = |number: u64| match order {
        ByteOrder::Big => SharedBytes::from(&number.to_be_bytes()[..]),
        ByteOrder::Little => SharedBytes::from(&number.to_le_bytes()[..]),
    };
    let mut rows = Vec::with_capacity(stable.len() + 3);
    for (key, value) in stable {
        let bytes = match value.as_u64() {
            Some(number) if is_integer(key) => ordered(number),
            _ => value.bytes.clone(),
        };
        rows.push((key.clone(), bytes));
    }
    let mut add = |key: &[u8], bytes: Option<SharedBytes>| {
        if let Some(bytes) = bytes.filter(|_| !stable.contains_key(key)) {
            rows.push((key.to_vec(), bytes));
        }
    };
    let number = |term: Term| ordered(term.0);
    add(CURRENT_TERM, hard.term.map(number));
    if let Some(vote) = &hard.vote {
        add(LAST_VOTE_TERM, vote.term.map(number));
        add(
            LAST_VOTE_CANDIDATE,
            vote.candidate.as_ref().map(|candidate| match candidate {
                Candidate::Bytes(bytes) => bytes.clone(),
                Candidate::Id(id) => SharedBytes::from(id.to_string().into_bytes()),
            }),
        );
    }
    rows.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
    rows
}
