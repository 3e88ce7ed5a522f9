//! Twenty styles of records, many of which raftlog can only guess from their bytes. Each is converted in
//! term 2, where the term equals the vote and the commit index equals the last index, and in term 3.

use super::style::{Records, State, Style};
use crate::record_store::stores::{Key, Schema};
use crate::record_store::tables::{INDEX_TO_BYTES, TEXT_TO_BYTES};

const NODE_ID: u64 = 2;
const VERSION: u64 = 2;

type Named = (&'static str, fn(&State) -> Records);

/// A field of a record without names.
#[derive(Clone, Copy)]
enum Field {
    Term,
    /// 0 means no vote.
    Vote,
    OptionalVote,
    Commit,
    Last,
    Constant(u64),
}

use Field::{Commit, Constant, Last, OptionalVote, Term, Vote};

const STYLES: [Named; 20] = [
    ("term, vote", |state| hard_state(state, &[Term, Vote])),
    ("vote, term", |state| hard_state(state, &[Vote, Term])),
    ("term, vote, commit", |state| hard_state(state, &[Term, Vote, Commit])),
    ("term, commit, vote", |state| hard_state(state, &[Term, Commit, Vote])),
    ("vote, term, commit", |state| hard_state(state, &[Vote, Term, Commit])),
    ("term, vote, last", |state| hard_state(state, &[Term, Vote, Last])),
    ("term, Some(vote), commit", |state| hard_state(state, &[Term, OptionalVote, Commit])),
    ("term, Some(vote), last", |state| hard_state(state, &[Term, OptionalVote, Last])),
    ("state: term, Some(vote), last", |state| state_key(state, &[Term, OptionalVote, Last])),
    ("state: term, Some(vote), commit, last", |state| {
        state_key(state, &[Term, OptionalVote, Commit, Last])
    }),
    ("state: term, Some(vote), last, commit", |state| {
        state_key(state, &[Term, OptionalVote, Last, Commit])
    }),
    ("state: id, term, Some(vote)", |state| {
        state_key(state, &[Constant(NODE_ID), Term, OptionalVote])
    }),
    ("state: version, term, vote", |state| state_key(state, &[Constant(VERSION), Term, Vote])),
    ("two keys", |state| two_keys(state, number)),
    ("vote as digits", |state| two_keys(state, |id| id.to_string().into_bytes())),
    ("vote as a name", |state| two_keys(state, |id| format!("node-{id}").into_bytes())),
    ("JSON, vote as text", json_with_text),
    ("keys of raft-boltdb", raft_boltdb_keys),
    ("a byte count", with_byte_count),
    ("a table of terms", with_table_of_terms),
];

fn number(value: u64) -> Vec<u8> {
    value.to_le_bytes().to_vec()
}

fn entry(index: u64, term: u64) -> Vec<u8> {
    let command = format!("set key{index}");
    [number(index), number(term), number(command.len() as u64), command.into_bytes()].concat()
}

fn encode(state: &State, fields: &[Field]) -> Vec<u8> {
    let bytes_of = |field: &Field| match field {
        Term => number(state.term),
        Vote => number(state.vote().unwrap_or(0)),
        OptionalVote => state.vote().map_or(vec![0], |id| [vec![1], number(id)].concat()),
        Commit => number(state.commit),
        Last => number(state.last_index()),
        Constant(value) => number(*value),
    };
    fields.iter().flat_map(bytes_of).collect()
}

fn hard_state(state: &State, fields: &[Field]) -> Records {
    vec![(Key::new("meta", "hard_state"), encode(state, fields))]
}

fn state_key(state: &State, fields: &[Field]) -> Records {
    vec![(Key::new("meta", "state"), encode(state, fields))]
}

fn two_keys(state: &State, encode_vote: fn(u64) -> Vec<u8>) -> Records {
    let mut records = vec![(Key::new("meta", "current_term"), number(state.term))];
    if let Some(candidate) = state.vote() {
        records.push((Key::new("meta", "voted_for"), encode_vote(candidate)));
    }
    records
}

fn json_with_text(state: &State) -> Records {
    let vote = state.vote().map(|id| id.to_string()).unwrap_or_default();
    let text = format!(r#"{{"term":{},"voted_for":"{vote}"}}"#, state.term);
    vec![(Key::new("meta", "hard_state"), text.into_bytes())]
}

fn raft_boltdb_keys(state: &State) -> Records {
    let mut records = vec![(Key::new("conf", "CurrentTerm"), state.term.to_be_bytes().to_vec())];
    if let Some((term, candidate)) = state.last_vote {
        records.push((Key::new("conf", "LastVoteTerm"), term.to_be_bytes().to_vec()));
        records.push((Key::new("conf", "LastVoteCand"), candidate.to_string().into_bytes()));
    }
    records
}

fn with_byte_count(state: &State) -> Records {
    let bytes: usize = state.terms.iter().map(|(index, term)| entry(*index, *term).len()).sum();
    let mut records = two_keys(state, number);
    records.push((Key::new("meta", "log_bytes"), number(bytes as u64)));
    records
}

fn with_table_of_terms(state: &State) -> Records {
    let mut records = two_keys(state, number);
    for (index, term) in &state.terms {
        records.push((Key::new("terms", number(*index)), number(*term)));
    }
    records
}

fn style((name, records): Named, term: u64, commit: u64) -> Style {
    let terms = (1..=40).map(|index| (index, if index <= 10 { 1 } else { term })).collect();
    let start = State { term, last_vote: Some((term, 2)), commit, terms, ..State::default() };
    let mut key_tables = Vec::new();
    for (key, _) in records(&start) {
        let types = if key.table == "terms" { INDEX_TO_BYTES } else { TEXT_TO_BYTES };
        key_tables.push((key.table, types));
    }
    key_tables.dedup_by_key(|(table, _)| *table);
    Style {
        name: format!("{name} (term {term})"),
        fixture: None,
        file: "raft.redb",
        schema: Schema { log: INDEX_TO_BYTES, key_tables },
        start,
        entry,
        records,
        save_state_machine: |_, _| {},
    }
}

pub fn styles() -> Vec<Style> {
    STYLES.into_iter().flat_map(|named| [style(named, 2, 40), style(named, 3, 38)]).collect()
}
