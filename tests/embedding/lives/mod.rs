//! Whole lives of a node on the adapters: its time on redb, a conversion, its time on FastLog, and a rollback. The
//! oracle is a twin that gets the same calls on redb.

mod declarations;
mod further_rows;
mod imported_store;
pub mod node;
pub mod redb_log;
mod seeded;
mod state_keys;

use crate::support::case::Case;
use crate::support::{confirmed_layout, raftlog_in};
use node::{Library, Node, Step};
use redb_log::Names;

/// Two terms and a purge, after which the redb file has every record.
const WITH_PURGE: &[Step] = &[Step::Term(150), Step::Term(20), Step::Purge];
/// Also enough entries and leaders after the purge to show every field in postcard.
const WITH_LATER_TERMS: &[Step] = &[Step::Term(150), Step::Purge, Step::Term(60), Step::Term(60)];
const WITHOUT_PURGE: &[Step] = &[Step::Term(150), Step::Term(20)];
const ROLLBACK: &str = "rollback n";

/// A node without any file, and the directory in which commands find it as `n`.
fn new_node(library: Library, names: Names) -> (Case, Node) {
    let case = Case::empty();
    let node = Node::new(&case.path(""), library, names);
    (case, node)
}

/// The route in the line `rollback`.
pub fn route(case: &Case) -> String {
    let report = case.json("inspect n");
    report["result"]["rollback"]["route"].as_str().unwrap_or("none").to_owned()
}

/// The rollback must be forecast, need no flag, and write the rows of the twin.
#[track_caller]
pub fn assert_rolls_back(case: &Case, node: &Node) {
    assert_eq!(route(case), "migrate", "{}", case.out("inspect n -v"));
    roll_back(case);
    node.assert_like_twin();
}

/// Runs a rollback that must succeed without a flag.
#[track_caller]
fn roll_back(case: &Case) {
    let (code, out, errors) = raftlog_in(&case.path(""), &["rollback", "n"]);
    // A few entries in postcard do not show `verify` which field is which.
    let has_unchecked_field =
        code == 3 && ["(R113)", "(R122)"].iter().any(|it| out.contains(it) || errors.contains(it));
    assert!(code == 0 || has_unchecked_field, "{out}{errors}");
}

/// The rollback must be refused as forecast, print all of `wanted`, and change nothing.
#[track_caller]
pub fn assert_refused(case: &Case, wanted: &[&str]) {
    assert_ne!(route(case), "migrate");
    case.run(0, "rm -rf before; cp -a n before");
    case.says(ROLLBACK, 12, wanted);
    case.run(0, "diff -r -x .raftlog before n");
}

/// The layout of a node that has run on redb, with these further `rows` beside its vote.
fn layout_of_old_node(library: Library, names: Names, rows: &[(&str, &[u8])]) -> String {
    let (case, node) = new_node(library, names);
    node.run_on_redb(WITH_LATER_TERMS);
    for (key, value) in rows {
        node.put(&node.redb(), key, value);
    }
    printed_layout(&case)
}

/// The layout that `inspect` prints for the node, with each guess confirmed.
fn printed_layout(case: &Case) -> String {
    let (_, layout, errors) = raftlog_in(&case.path(""), &["inspect", "n", "--layout"]);
    assert_ne!(layout, "", "{errors}");
    confirmed_layout(&layout)
}
