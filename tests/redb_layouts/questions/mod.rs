//! The questions about a rollback: which are asked, what answers them, and what they stop.

mod forecast;
mod kept_layout;
mod no_vote;
mod scripts;
mod strict;
mod two_numbers;

use std::collections::BTreeMap;
use std::fs;

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{AppliedAndSynced, Batch};
use raftlog::model::{Candidate, Entry, LogId, LogIndex, Term, Vote};
use serde_json::Value;

use super::own_store;
use super::tables::Contents;
use crate::support::case::Case;
use crate::support::redb_builder::{Rows, TextRows, write_redb};
use crate::support::{archives, confirmed_layout, fixtures};

const REDB: &str = "n/raft.redb";
const FASTLOG: &str = "n/raft.redb.fastlog";
const CONVERT: &str = "migrate n --in-place";
const REFUSED: i32 = 12;
/// The term of the last entry of [`node`], and its current term.
const TERM: u64 = 3;
const LAST: u64 = 20;

/// One of the eight ordinary logs, as the node `n`. Each ends at entry 200 in term 4, with a vote for node 2.
fn ordinary(name: &str) -> Case {
    let case = Case::at("redb/cases/ordinary");
    // Some have their log in a directory `raft`.
    case.run(0, &format!("if [ -d {name}/raft ]; then mv {name}/raft n; else mv {name} n; fi"));
    case
}

/// A node that release 0.10.0 has written, as the node `n`.
fn of_earlier_release(name: &str) -> Case {
    let case = Case::empty();
    archives::unpack_file(&fixtures().join("released/questions-0.10.0.tar.gz"), &case.dir);
    case.run(0, &format!("mv {name} n"));
    case
}

fn numbers(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn row(index: u64, term: u64) -> Vec<u8> {
    bincode::serialize(&(index, term, format!("set k{}", 100 + index))).unwrap()
}

fn with_tables(rows: Rows, tables: &[(&str, TextRows)]) -> Case {
    let case = Case::empty();
    fs::create_dir(case.path("n")).unwrap();
    write_redb(&case.path(REDB), &[("logs", rows)], tables);
    case
}

/// The entries from `first` on, in the terms 2 and 3.
fn rows_from(first: u64) -> Rows {
    let term = |index| if index <= 10 { 2 } else { TERM };
    (first..=LAST).map(|index| (index, row(index, term(index)))).collect()
}

/// The current term, and a purge mark at entry 5.
fn term_and_mark() -> TextRows {
    vec![
        ("current_term", numbers(&[TERM])),
        ("purged_index", numbers(&[5])),
        ("purged_term", numbers(&[2])),
    ]
}

/// A purged log, whose table `conf` has the term, the purge mark and these further `records`.
fn node(mut records: TextRows) -> Case {
    records.extend(term_and_mark());
    with_tables(rows_from(6), &[("conf", records)])
}

/// Starts the application on FastLog, with its `layout` if it has one, and writes one batch.
fn run_with(case: &Case, layout: Option<&str>, write: impl FnOnce(&mut Batch, GroupNo)) {
    let (log, group) = own_store::open(&case.path(FASTLOG), layout).unwrap();
    let mut batch = Batch::new();
    write(&mut batch, group);
    log.write(batch).unwrap();
    log.close().unwrap();
}

fn enter_term(case: &Case, term: u64, candidate: Option<Candidate>) {
    let term = Term(term);
    let vote = candidate.map(|candidate| Vote { term: Some(term), candidate: Some(candidate) });
    run_with(case, None, |batch, group| {
        batch.term_and_vote(group, term, vote).unwrap();
    });
}

/// Appends entry `index` of `term`, with this `payload`.
fn append(case: &Case, index: u64, term: u64, payload: &[u8]) {
    run_with(case, None, |batch, group| {
        batch.append(group, &[Entry::command(LogIndex(index), Term(term), payload)]).unwrap();
    });
}

fn compact(case: &Case, index: u64, term: u64) {
    let id = LogId { index: LogIndex(index), term: Term(term) };
    run_with(case, None, |batch, group| {
        batch.compact(group, id, AppliedAndSynced::through(id.index));
    });
}

/// The flags that answer each open question in the `report` of `migrate` or `inspect`.
fn answers_in(report: &Value) -> Vec<Vec<String>> {
    let questions = report["result"]["rollback"]["questions"].as_array().into_iter().flatten();
    questions.map(|open| serde_json::from_value(open["answers"].clone()).unwrap()).collect()
}

/// Whether the forecast for the converted node says that its rollback works.
fn is_promised(case: &Case) -> bool {
    let rollback = case.json("inspect n")["result"]["rollback"].take();
    rollback == serde_json::json!({"route": "migrate", "reasons": []})
}

/// What `verify` says about the rollback. It must exit with `code`, and its metric must agree.
fn is_ready(case: &Case, code: i32) -> bool {
    let ready = case.report(code, "verify n")["result"]["stores"][0]["rollback_ready"].take();
    let is_ready = ready.as_bool().unwrap();
    let metric = format!("raftlog_rollback_ready{{path=\"n\"}} {}", u8::from(is_ready));
    case.says("verify n --output prometheus", code, &[&metric]);
    is_ready
}

/// The rows of a `table` in the redb file of the node.
fn rows_in(case: &Case, table: &str) -> BTreeMap<Vec<u8>, Vec<u8>> {
    Contents::read(&case.path(REDB), &[]).tables.remove(table).unwrap().rows
}

/// The output of `inspect --layout`, which must exit with `code`, without its guesses.
fn layout_of(case: &Case, code: i32) -> String {
    confirmed_layout(&case.raftlog(code, "inspect n --layout").0)
}

/// Runs `command`, which must be refused and change nothing.
#[track_caller]
fn assert_refused(case: &Case, command: &str) -> String {
    case.run(0, "rm -rf before; cp -a n before");
    let printed = case.says(command, REFUSED, &[]);
    case.run(0, "diff -r before n");
    printed
}
