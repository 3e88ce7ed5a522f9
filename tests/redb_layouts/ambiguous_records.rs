//! Takes stores whose records have several readings through a conversion and a rollback. For every seed:
//!
//! 1. No rollback writes other records than the application would have written.
//! 2. A rollback that the conversion has promised needs no flag.
//! 3. The true layout cures each refusal, and is recorded, unless the store has derived data.
//! 4. A layout that contradicts the file is refused.
//!
//! `RAFTLOG_LAYOUT_SEED=0..1000` chooses the seeds. With `--nocapture`, the test prints the counts.

#![allow(clippy::print_stdout)]

use std::collections::BTreeMap;
use std::fs;

use fastrand::Rng;
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Candidate, LogIndex, Term};

use super::check_each;
use super::own_store;
use super::property::seeds_or;
use super::tables::{Cell, Contents, Type};
use crate::support::case::Case;
use crate::support::{ci_or_deep, raftlog_in};

const CONVERT: &str = "migrate n --to fastlog --in-place";

/// What the application knows.
#[derive(Clone, Copy)]
struct Node {
    term: u64,
    vote: u64,
    commit: u64,
    last: u64,
}

/// The rows of the records, as table, key and value.
type Records = Vec<(&'static str, &'static str, Vec<u8>)>;

struct Style {
    name: &'static str,
    records: fn(Node) -> Records,
    /// The table, the key and the fields of each record in the true layout.
    fields: &'static [(&'static str, &'static str, &'static str)],
}

fn numbers(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn packed(values: &[u64]) -> Records {
    vec![("meta", "hard_state", numbers(values))]
}

fn term_and(node: Node, vote: Vec<u8>) -> Records {
    vec![("meta", "current_term", numbers(&[node.term])), ("meta", "voted_for", vote)]
}

fn two_keys_and(node: Node, key: &'static str, value: u64) -> Records {
    let mut records = term_and(node, numbers(&[node.vote]));
    records.push(("meta", key, numbers(&[value])));
    records
}

const TERM: (&str, &str, &str) = ("meta", "current_term", "current_term = 'u64le'");
const VOTE: (&str, &str, &str) = ("meta", "voted_for", "vote = 'u64le'");
const BYTE_COUNT: &str = "a byte count";
const TABLE_OF_TERMS: &str = "a table of terms";

const STYLES: &[Style] = &[
    Style {
        name: "term, vote",
        records: |node| packed(&[node.term, node.vote]),
        fields: &[("meta", "hard_state", "current_term = 'u64le'\nvote = 'skip 8, u64le'")],
    },
    Style {
        name: "vote, term",
        records: |node| packed(&[node.vote, node.term]),
        fields: &[("meta", "hard_state", "vote = 'u64le'\ncurrent_term = 'skip 8, u64le'")],
    },
    Style {
        name: "term, vote, commit",
        records: |node| packed(&[node.term, node.vote, node.commit]),
        fields: &[(
            "meta",
            "hard_state",
            "current_term = 'u64le'\nvote = 'skip 8, u64le'\ncommit = 'skip 16, u64le'",
        )],
    },
    Style {
        name: "term, commit, vote",
        records: |node| packed(&[node.term, node.commit, node.vote]),
        fields: &[(
            "meta",
            "hard_state",
            "current_term = 'u64le'\ncommit = 'skip 8, u64le'\nvote = 'skip 16, u64le'",
        )],
    },
    Style {
        name: "vote, term, commit",
        records: |node| packed(&[node.vote, node.term, node.commit]),
        fields: &[(
            "meta",
            "hard_state",
            "vote = 'u64le'\ncurrent_term = 'skip 8, u64le'\ncommit = 'skip 16, u64le'",
        )],
    },
    Style {
        name: "term, vote, last index",
        records: |node| packed(&[node.term, node.vote, node.last]),
        fields: &[(
            "meta",
            "hard_state",
            "current_term = 'u64le'\nvote = 'skip 8, u64le'\nlast_index = 'skip 16, u64le'",
        )],
    },
    Style {
        name: "version, term, vote",
        records: |node| packed(&[2, node.term, node.vote]),
        fields: &[(
            "meta",
            "hard_state",
            "current_term = 'skip 8, u64le'\nvote = 'skip 16, u64le'",
        )],
    },
    Style {
        name: "a node id beside two keys",
        records: |node| two_keys_and(node, "node_id", 2),
        fields: &[TERM, VOTE],
    },
    Style {
        name: "an unrelated number beside two keys",
        records: |node| two_keys_and(node, "epoch_of_keys", 977),
        fields: &[TERM, VOTE, ("meta", "epoch_of_keys", "")],
    },
    Style {
        name: "a table for each record",
        records: |node| {
            vec![
                ("state", "current_term", numbers(&[node.term])),
                ("votes", "voted_for", numbers(&[node.vote])),
                ("progress", "commit_index", numbers(&[node.commit])),
            ]
        },
        fields: &[
            ("state", "current_term", "current_term = 'u64le'"),
            ("votes", "voted_for", "vote = 'u64le'"),
            ("progress", "commit_index", "commit = 'u64le'"),
        ],
    },
    Style {
        name: "the vote as a name",
        records: |node| term_and(node, format!("node-{}", node.vote).into()),
        fields: &[TERM, ("meta", "voted_for", "vote = 'skip 5, decimal'")],
    },
    Style {
        name: "the vote as digits in JSON",
        records: |node| {
            let json = format!(r#"{{"term":{},"voted_for":"{}"}}"#, node.term, node.vote);
            vec![("meta", "hard_state", json.into())]
        },
        fields: &[("meta", "hard_state", "current_term = 'json term'\nvote = 'json voted_for'")],
    },
    Style {
        name: "a node id in the table of the HardState",
        records: |node| {
            let rows = [("current_term", node.term), ("voted_for", node.vote), ("node_id", 1)];
            Vec::from(rows.map(|(key, value)| ("hard_state", key, numbers(&[value]))))
        },
        fields: &[
            ("hard_state", "current_term", "current_term = 'u64le'"),
            ("hard_state", "voted_for", "vote = 'u64le'"),
            ("hard_state", "node_id", ""),
        ],
    },
    Style {
        name: "an abbreviated member in JSON",
        records: |node| {
            let Node { term, vote, commit, .. } = node;
            let json = format!(r#"{{"term":{term},"voted_for":{vote},"ci":{commit}}}"#);
            vec![("meta", "hard_state", json.into())]
        },
        fields: &[(
            "meta",
            "hard_state",
            "current_term = 'json term'\nvote = 'json voted_for'\ncommit = 'json ci'",
        )],
    },
    Style {
        name: BYTE_COUNT,
        records: |node| two_keys_and(node, "log_bytes", 1000 + node.last * 33),
        fields: &[TERM, VOTE],
    },
    Style {
        name: TABLE_OF_TERMS,
        records: |node| term_and(node, numbers(&[node.vote])),
        fields: &[TERM, VOTE],
    },
];

impl Style {
    fn has_derived_data(&self) -> bool {
        [BYTE_COUNT, TABLE_OF_TERMS].contains(&self.name)
    }

    fn layout(&self) -> String {
        let mut text = "version = 1\n[log]\ntable = 'logs'\nkey = '{index}'\nindex = 'u64le'\n\
            term = 'skip 8, u64le'\n"
            .to_owned();
        for (table, key, fields) in self.fields {
            text += &format!("[[record]]\ntable = '{table}'\nkey = '{key}'\n{fields}\n");
        }
        text
    }

    /// The file that the application has in the state `node`, with entries of these `terms`.
    fn contents(&self, node: Node, terms: &[u64]) -> Contents {
        let mut contents = Contents::new(3);
        contents.create("logs", Type::U64, Type::Bytes);
        for (index, term) in (1..).zip(terms) {
            contents.set("logs", &Cell::number(index), Some(&Cell::Plain(row(index, *term))));
            if self.name == TABLE_OF_TERMS {
                contents.create("terms", Type::U64, Type::Bytes);
                contents.set("terms", &Cell::number(index), Some(&Cell::number(*term)));
            }
        }
        for (table, key, value) in (self.records)(node) {
            contents.create(table, Type::Str, Type::Bytes);
            contents.set(table, &Cell::text(key), Some(&Cell::Plain(value)));
        }
        contents
    }
}

fn row(index: u64, term: u64) -> Vec<u8> {
    let command = format!("set key{index}");
    [numbers(&[index, term, command.len() as u64]), command.into()].concat()
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Right,
    RightAfterAnswer,
    Refused,
}

/// A node of one style, with the true layout in `true.layout`.
struct Life {
    case: Case,
    style: &'static Style,
    node: Node,
    terms: Vec<u64>,
}

impl Life {
    /// Small numbers, so that they are often equal.
    fn draw(rng: &mut Rng, style: &'static Style) -> Life {
        let last = rng.u64(30..60);
        let commit = last - rng.u64(..2) * rng.u64(1..5);
        let node = Node { term: rng.u64(2..5), vote: rng.u64(1..4), commit, last };
        let terms = Vec::from_iter((1..=last).map(|index| if index > 10 { node.term } else { 1 }));
        let case = Case::empty();
        fs::create_dir(case.path("n")).unwrap();
        style.contents(node, &terms).write(&case.path("n/raft.redb"));
        fs::write(case.path("true.layout"), style.layout()).unwrap();
        Life { case, style, node, terms }
    }

    fn exit_code(&self, command: &str) -> i32 {
        raftlog_in(&self.case.dir, &Vec::from_iter(command.split_whitespace())).0
    }

    /// Returns whether the conversion has needed the layout.
    fn convert(&self) -> bool {
        let split =
            if self.style.has_derived_data() { "--other-tables-to n/state.redb" } else { "" };
        for flags in [split, "--other-tables-to n/state.redb"] {
            if self.exit_code(&format!("{CONVERT} {flags}")) != 12 {
                return false;
            }
        }
        fs::write(self.case.path("printed.layout"), self.case.raftlog(3, "inspect n --layout").0)
            .unwrap();
        self.case.says(&format!("{CONVERT} --redb-layout printed.layout"), 12, &["[guessed]"]);
        self.case.out(&format!("{CONVERT} --redb-layout true.layout {split}"));
        true
    }

    fn has_question_before_purge(&self) -> bool {
        let report = self.case.json("inspect n");
        let reasons = report["result"]["rollback"]["reasons"].as_array().unwrap();
        reasons.iter().any(|reason| reason.as_str().unwrap().starts_with("a later rollback"))
    }

    fn vote_and_append(&mut self, rng: &mut Rng) {
        let first = self.node.last + 1;
        let last = first + rng.u64(2..6);
        let node = Node { term: 7, vote: rng.u64(1..4), commit: last - 2, last };
        let new = self.case.path("n/raft.redb.fastlog");
        let old = self.case.path("n/raft.redb");
        let (log, group) = FastLog::on_disk_replacing(new, old, None, &Options::default()).unwrap();
        own_store::vote(&log, group, Term(node.term), Some(Candidate::Id(node.vote))).unwrap();
        let rows = Vec::from_iter((first..=last).map(|it| (Term(node.term), row(it, node.term))));
        own_store::replace(&log, group, first, &rows).unwrap();
        if self.style.layout().contains("\ncommit = ") {
            let mut batch = Batch::new();
            batch.commit_index(group, LogIndex(node.commit));
            log.write(batch).unwrap();
        }
        log.close().unwrap();
        self.terms.resize(last as usize, node.term);
        self.node = node;
    }

    fn assert_rolled_back(&self) {
        let found = Contents::read(&self.case.path("n/raft.redb"), &[]);
        self.style.contents(self.node, &self.terms).assert_same_tables(&found);
    }
}

fn check(seed: u64) -> Outcome {
    let rng = &mut Rng::with_seed(seed);
    let style = &STYLES[seed as usize % STYLES.len()];
    let mut life = Life::draw(rng, style);
    let has_needed_layout = life.convert();
    let has_question = life.has_question_before_purge();
    life.vote_and_append(rng);
    if style.has_derived_data() {
        assert!(has_question, "{}", style.name);
        life.case.says("verify n", 0, &["rollback"]);
        life.case.says("rollback n", 12, &["may describe the log", "export_to"]);
        return Outcome::Refused;
    }
    if life.exit_code("rollback n") == 0 {
        life.assert_rolled_back();
        return if has_needed_layout { Outcome::RightAfterAnswer } else { Outcome::Right };
    }
    // Only the running application shows that it gives FastLog a number for a name.
    assert!(has_question || style.name == "the vote as a name", "{}: false forecast", style.name);
    let (_, key, _) = style.fields[0];
    let wrong = style.layout().replace(&format!("key = '{key}'"), "key = 'other'");
    fs::write(life.case.path("wrong.layout"), wrong).unwrap();
    assert_eq!(life.exit_code("rollback n --redb-layout wrong.layout"), 12, "{}", style.name);
    life.case.out("migrate n --in-place --redb-layout true.layout");
    life.case.out("rollback n");
    life.assert_rolled_back();
    Outcome::RightAfterAnswer
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_writes_no_guess_and_one_answer_cures_a_refusal() {
    let seeds = seeds_or(STYLES.len() as u64 * ci_or_deep(2, 30));
    let mut counts = BTreeMap::new();
    for outcome in check_each(seeds, |seed| check(*seed)) {
        *counts.entry(outcome).or_insert(0) += 1;
    }
    println!("{counts:?}");
}

#[test]
fn a_node_id_beside_the_vote_gets_no_question() {
    let style = STYLES.iter().find(|style| style.name == "a node id beside two keys").unwrap();
    let rng = &mut Rng::with_seed(1);
    let mut life = Life::draw(rng, style);
    life.case.out(&format!("{CONVERT} --redb-key no-vote=0"));
    assert!(!life.has_question_before_purge());
    life.vote_and_append(rng);
    life.case.out("rollback n");
    life.assert_rolled_back();
}

/// A converted node with the term and the vote in rows of their own, after a vote on FastLog.
fn voted_on_fastlog() -> Life {
    let style = STYLES.iter().find(|style| style.name == "a node id beside two keys").unwrap();
    let rng = &mut Rng::with_seed(1);
    let mut life = Life::draw(rng, style);
    assert!(!life.convert());
    life.vote_and_append(rng);
    life
}

#[test]
fn a_later_layout_may_not_read_another_term_or_vote_than_the_file_has_shown() {
    let life = voted_on_fastlog();
    let layout = life.style.layout();
    for wrong in [
        layout.replace("current_term = 'u64le'", "current_term = 'u64be'"),
        layout.replace("vote = 'u64le'", "vote = 'u64be'"),
    ] {
        fs::write(life.case.path("wrong.layout"), wrong).unwrap();
        for command in ["migrate n --in-place", "rollback n"] {
            life.case.says(
                &format!("{command} --redb-layout wrong.layout"),
                12,
                &["the old file has"],
            );
        }
    }
    life.case.out("rollback n");
    life.assert_rolled_back();
}

#[test]
fn an_edited_layout_is_recorded_by_the_same_command() {
    let life = voted_on_fastlog();
    let answer = "migrate n --in-place --redb-layout true.layout";
    life.case.says(answer, 0, &["records these flags"]);
    life.case.says(answer, 0, &["nothing was changed"]);
    let mark = "[[record]]\ntable = 'meta'\nkey = 'purged'\npurged = 'u64le'\n";
    fs::write(life.case.path("true.layout"), life.style.layout() + mark).unwrap();
    life.case.says(answer, 0, &["records these flags"]);
}
