//! Takes a drawn node through a backup, a conversion and a rollback, without any help for raftlog. Half
//! of the stores have a hard [`Style`].
//! For every seed:
//!
//! 1. A reading that is not marked as a guess is the true one, and the node is not `DAMAGED`, with or
//!    without its printed layout.
//! 2. Each dry run has the exit code of the real run.
//! 3. If the line `rollback` promises it, `raftlog rollback` alone succeeds after appends, a vote and a compaction.
//!    No conversion or rollback is wrong.
//! 4. The backup restores in place, or into a new directory if raftlog cannot tell which table is the log.
//!
//! `RAFTLOG_LAYOUT_SEED=0..1000` chooses the seeds, `RAFTLOG_TEST_BINARY` another release, and
//! `RAFTLOG_LAYOUT_KEEP=DIR` keeps the directory of each seed that fails. With `--nocapture`, the test
//! prints the outcomes of each seed and their counts, even if it fails.

#![allow(clippy::print_stdout)]

mod on_engine;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::{env, fs};

use fastrand::Rng;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::check_each;
use super::generator::{Design, Files, History, RaftRsStore, Start, Style, pick};
use super::property::seeds_or;
use super::rollback::run_on_engine;
use super::rules::{read_fastlog_at, runs};
use super::tables::Contents;
use crate::support::{ci_or_deep, copy_tree, raftlog_in};

const REDB: &str = "n/raft.redb";
const FASTLOG: &str = "n/raft.redb.fastlog";
const STATE: &str = "n/state.redb";
const SAMPLE_MIN: u64 = 12;
/// The share of all seeds whose outcome must be `Right`.
const RIGHT_PERCENT_MIN: [(&str, u64); 2] = [("conversions", 65), ("rollbacks", 30)];

#[derive(Debug)]
pub enum Application {
    OwnRaft(Box<Design>),
    RaftRs(RaftRsStore),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    Right,
    /// The purge mark was only copied, so the FastLog does not know the term before its first entry.
    RightWithoutMark,
    Refused,
    Wrong,
    NotTried,
}

pub struct Node {
    application: Application,
    pub histories: Vec<History>,
    dir: TempDir,
    /// Whether the conversion has said that `migrate` alone rolls the node back.
    promises_rollback: bool,
    /// The properties that do not hold, one line each.
    pub violations: Vec<String>,
}

impl Node {
    pub fn new(application: Application, histories: Vec<History>) -> Node {
        let dir = tempfile::tempdir().unwrap();
        let node =
            Node { application, histories, dir, promises_rollback: false, violations: Vec::new() };
        fs::create_dir(node.path("n")).unwrap();
        node.files().contents.write(&node.path(REDB));
        node
    }

    fn draw(rng: &mut Rng, style: Style) -> Node {
        if rng.u8(..4) > 0 && style != Style::EqualNumbers {
            let (store, histories) = RaftRsStore::draw(rng);
            return Node::new(Application::RaftRs(RaftRsStore { style, ..store }), histories);
        }
        let start = pick(rng, &[Start::Unpurged, Start::Purged, Start::Purged]);
        let design = Design { style, ..Design::with_marks(rng, start) };
        let history = |group| History::at_start(rng, group, (start, 1));
        let mut histories = Vec::from_iter(design.groups().into_iter().map(history));
        for history in histories.iter_mut().filter(|_| style == Style::EqualNumbers) {
            history.commit = history.last().map_or(0, |at| at.index);
        }
        Node::new(Application::OwnRaft(Box::new(design)), histories)
    }

    /// Tries `command` with the declaration that contradicts the file, and without it if that is refused.
    fn as_declared(&mut self, command: &str) -> (i32, Value) {
        let style = match &self.application {
            Application::OwnRaft(design) => design.style,
            Application::RaftRs(store) => store.style,
        };
        if let Style::Contradicted(key) = style {
            let (code, report) = self.with_dry_run(&format!("{command} --redb-key {key}"));
            if [0, 3].contains(&code) {
                return (code, report);
            }
        }
        self.with_dry_run(command)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn files(&self) -> Files {
        match &self.application {
            Application::OwnRaft(design) => design.files(&self.histories),
            Application::RaftRs(store) => store.files(&self.histories),
        }
    }

    /// The exit code and the standard output.
    pub fn raftlog(&self, command: &str) -> (i32, String) {
        let (code, out, _) =
            raftlog_in(self.dir.path(), &Vec::from_iter(command.split_whitespace()));
        (code, out)
    }

    pub fn report(&self, command: &str) -> (i32, Value) {
        let (code, out) = self.raftlog(&format!("{command} --json"));
        (code, serde_json::from_str(&out).unwrap_or_default())
    }

    fn require(&mut self, holds: bool, violation: String) {
        if !holds {
            self.violations.push(violation);
        }
    }

    /// Checks the first property. Returns the exit code of `inspect --layout`.
    pub fn check_readings(&mut self) -> i32 {
        self.check_verify("");
        self.check_inspect("");
        let (layout_code, layout) = self.raftlog("inspect n --layout");
        if ![0, 3].contains(&layout_code) {
            return layout_code;
        }
        fs::write(self.path("raft.layout"), &layout).unwrap();
        self.check_verify("--redb-layout raft.layout");
        if layout_code != 0 {
            return layout_code;
        }
        self.check_inspect("--redb-layout raft.layout");
        // Equal numbers read the same in a wrong field.
        if let Application::RaftRs(store) = &self.application {
            for (role, field) in ["purged", "purged_term"].into_iter().zip(store.mark_fields()) {
                let prefix = format!("{role} = ");
                for shown in layout.lines().filter_map(|line| line.strip_prefix(&prefix)) {
                    let is_true = [field, "unknown"].contains(&shown.trim_matches('"'));
                    self.require(is_true, format!("reading: the layout has {role} = {shown}"));
                }
            }
        }
        layout_code
    }

    /// `verify` passes the node, or asks how to read it.
    fn check_verify(&mut self, flags: &str) {
        let arguments = Vec::from_iter(["verify", "n"].into_iter().chain(flags.split_whitespace()));
        let (code, out, err) = raftlog_in(self.dir.path(), &arguments);
        let text = out + &err;
        let asks_for_layout = [10, 12].contains(&code)
            && flags.is_empty()
            && ["--layout", "--redb-layout", "--redb-logs-table"]
                .iter()
                .any(|flag| text.contains(flag));
        let passes = [0, 3].contains(&code) || asks_for_layout;
        self.require(
            passes && !text.contains("panicked"),
            format!("damage: verify {flags} exits with {code}: {text}"),
        );
    }

    /// `inspect` may leave a value out, but what it shows is true.
    fn check_inspect(&mut self, flags: &str) {
        let (_, report) = self.report(&format!("inspect n {flags}"));
        for shown in report["result"]["groups"].as_array().into_iter().flatten() {
            let group = shown["group"].as_str().and_then(|name| name.parse().ok());
            let Some(history) = self.histories.iter().find(|history| history.group == group) else {
                let is_empty = shown["last_index"].is_null();
                self.require(
                    is_empty,
                    format!("reading: inspect {flags} invents the group {group:?}"),
                );
                continue;
            };
            let truth = [
                ("/compacted/index", json!(history.purged.map(|at| at.index))),
                ("/compacted/term", json!(history.purged.map(|at| at.term))),
                ("/hard_state/term", json!(history.current_term)),
                ("/hard_state/commit", json!(history.commit)),
                ("/last_term", json!(history.last().map(|at| at.term))),
            ];
            for (pointer, value) in truth {
                let Some(found) = shown.pointer(pointer).filter(|found| !found.is_null()) else {
                    continue;
                };
                let violation =
                    format!("reading: inspect {flags} has {pointer} {found}, not {value}");
                self.require(*found == value, violation);
            }
        }
    }

    fn check_backup(&mut self) {
        let (code, _) = self.raftlog("backup n backup.tar");
        self.require([0, 3].contains(&code), format!("restore: backup exits with {code}"));
        let mut restore = "restore backup.tar restored".to_owned();
        if self.raftlog("inspect n").0 != 12 {
            fs::create_dir(self.path("restored")).unwrap();
            restore += " --in-place";
        }
        let (code, _) = self.with_dry_run(&restore);
        let is_same =
            fs::read(self.path("restored/raft.redb")).ok() == fs::read(self.path(REDB)).ok();
        self.require([0, 3].contains(&code) && is_same, format!("restore: exit code {code}"));
    }

    fn with_dry_run(&mut self, command: &str) -> (i32, Value) {
        let (foretold, _) = self.raftlog(&format!("{command} --dry-run"));
        let (code, report) = self.report(command);
        self.require(foretold == code, format!("dry run: {foretold}, and then {code}: {command}"));
        (code, report)
    }

    pub fn convert(&mut self) -> Outcome {
        self.convert_with("")
    }

    fn convert_with(&mut self, flags: &str) -> Outcome {
        let command = &format!("migrate n --to fastlog --in-place {flags}");
        let (mut code, mut report) = self.as_declared(command);
        if code == 12 {
            (code, report) = self.as_declared(&format!("{command} --other-tables-to {STATE}"));
        }
        if ![0, 3].contains(&code) {
            return Outcome::Refused;
        }
        self.promises_rollback = is_promise(&report);
        let groups = read_fastlog_at(&self.path(FASTLOG));
        let mut outcome =
            if groups.len() == self.histories.len() { Outcome::Right } else { Outcome::Wrong };
        for history in &self.histories {
            let Some(found) = groups.get(&history.id()) else { return self.wrong("conversion") };
            let mark = found.state.compacted.map(|id| (id.index.0, id.term.0));
            let is_right = found.log.terms
                == runs(history.entries.iter().map(|at| (at.index, at.term)))
                && found.log.current_term == Some(history.current_term)
                && found.log.vote.is_some() == history.vote.is_some()
                && found.state.hard.commit.is_none_or(|commit| commit.0 == history.commit)
                && (mark.is_none() || mark == history.purged.map(|at| (at.index, at.term)));
            if !is_right {
                outcome = Outcome::Wrong;
            } else if mark.is_none() && history.purged.is_some() {
                outcome = outcome.max(Outcome::RightWithoutMark);
            }
        }
        if outcome == Outcome::Wrong { self.wrong("conversion") } else { outcome }
    }

    fn wrong(&mut self, change: &str) -> Outcome {
        self.violations.push(format!("wrong {change}"));
        Outcome::Wrong
    }

    /// Lets the first `count` groups vote, append and compact on FastLog. Returns whether they could.
    pub fn run(&mut self, rng: &mut Rng, count: usize) -> bool {
        let fastlog = self.path(FASTLOG);
        let mut all_steps = Vec::new();
        for history in self.histories.iter_mut().take(count) {
            let mut steps = history.run(rng, true);
            steps.push(history.purge(rng));
            all_steps.push((history.group, steps));
        }
        let Application::OwnRaft(design) = &self.application else {
            let Err(error) = RaftRsStore::run(&fastlog, &all_steps) else { return true };
            self.require(!self.promises_rollback, format!("forecast: the adapter fails: {error}"));
            return false;
        };
        // The application appends whole rows, which a named encoding would have taken apart.
        let groups = read_fastlog_at(&fastlog);
        if groups.values().any(|group| group.state.schema.as_deref() != Some("layout")) {
            return false;
        }
        for (history, (_, steps)) in self.histories.iter().zip(&all_steps) {
            run_on_engine(design, &fastlog, history, steps);
        }
        true
    }

    pub fn roll_back(&mut self, flags: &str) -> Outcome {
        let answer = self.as_declared(&format!("rollback n {flags}"));
        self.compare_rollback(answer)
    }

    /// Compares the result of a rollback with the forecast, and with the file that the application would write.
    fn compare_rollback(&mut self, (code, report): (i32, Value)) -> Outcome {
        if ![0, 3].contains(&code) {
            let violation =
                format!("forecast: the rollback is refused: {}", report["error"]["message"]);
            self.require(!self.promises_rollback, violation);
            return Outcome::Refused;
        }
        let expected = self.files();
        let mut found = Contents::read(&self.path(REDB), &expected.contents.own_types());
        if let Application::RaftRs(store) = &self.application {
            store.normalise(&self.histories, &mut found);
        }
        match catch_unwind(AssertUnwindSafe(|| expected.assert_matches(&found))) {
            Ok(()) => Outcome::Right,
            Err(_) => self.wrong("rollback"),
        }
    }
}

/// Whether the `report` of `migrate` or `inspect` says that the rollback works.
fn is_promise(report: &Value) -> bool {
    report["result"]["rollback"] == json!({"route": "migrate", "reasons": []})
}

/// The outcomes of the conversion and the rollback of a plain store, and the violations.
pub fn check(seed: u64) -> ([Outcome; 2], Vec<String>) {
    check_in_style(seed, Style::Plain)
}

fn check_in_style(seed: u64, style: Style) -> ([Outcome; 2], Vec<String>) {
    let rng = &mut Rng::with_seed(seed);
    let mut node = Node::draw(rng, style);
    node.check_readings();
    node.check_backup();
    let conversion = node.convert();
    let has_run = conversion <= Outcome::RightWithoutMark && node.run(rng, usize::MAX);
    let rollback = if has_run { node.roll_back("") } else { Outcome::NotTried };
    let forecast = if node.promises_rollback { "promised" } else { "asked" };
    println!(
        "seed {seed}: {style:?}, conversion {conversion:?}, {forecast}, rollback {rollback:?}"
    );
    if !node.violations.is_empty() {
        println!("  {:?}", node.application);
        if let Some(kept) = env::var_os("RAFTLOG_LAYOUT_KEEP") {
            copy_tree(node.dir.path(), &Path::new(&kept).join(seed.to_string()));
        }
    }
    ([conversion, rollback], node.violations)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conversion_does_what_it_foretold_and_changes_no_value() {
    let mut counts = [BTreeMap::new(), BTreeMap::new()];
    let mut violations = Vec::new();
    let seeds = seeds_or(ci_or_deep(SAMPLE_MIN, 200));
    for seed in seeds.clone() {
        let style = Style::draw(&mut Rng::with_seed(!seed));
        let Ok((outcomes, mut found)) = catch_unwind(|| check_in_style(seed, style)) else {
            violations.push(format!("seed {seed}: the test has panicked"));
            continue;
        };
        for (count, outcome) in counts.iter_mut().zip(outcomes) {
            *count.entry(outcome).or_insert(0) += 1;
        }
        found.dedup();
        violations.extend(found.iter().map(|violation| format!("seed {seed}: {violation}")));
    }
    println!("conversions: {:?}\nrollbacks: {:?}", counts[0], counts[1]);
    assert!(violations.is_empty(), "{}", violations.join("\n"));
    // Refusing everything would violate no property. A few chosen seeds may all be hard ones.
    if seeds.start == 0 && seeds.end >= SAMPLE_MIN {
        for (count, (changes, percent_min)) in counts.iter().zip(RIGHT_PERCENT_MIN) {
            let right = count.get(&Outcome::Right).copied().unwrap_or(0);
            assert!(right * 100 >= seeds.end * percent_min, "too few right {changes}: {count:?}");
        }
    }
}

/// In the first four stores, a table with a row for each group is the purge mark, and its name does not say so.
/// The last one has its unread mark among hundreds of entries.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_unread_purge_mark_is_not_taken_for_an_absent_one() {
    check_each([66, 407, 85, 472, 243], |seed| assert_eq!(check(*seed).1, [""; 0]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn records_in_unusual_places_are_read_or_asked_about() {
    let cases = [
        // An emptied log has its purge mark in a second table.
        (7, Style::SeveralTables),
        // That mark has a name that says nothing.
        (124, Style::SeveralTables),
        // The table of terms is empty.
        (173, Style::TableOfTerms),
        (63, Style::TableOfTerms),
        // The term of a purge mark comes before the current term, and the rest has the length of a UUID.
        (247, Style::EqualNumbers),
        // A name and two numbers have that length.
        (262, Style::EqualNumbers),
        // A version byte looks like the tag of an `Option`.
        (367, Style::EqualNumbers),
        // A magic number of letters reads as a term and a name.
        (819, Style::EqualNumbers),
        // The bytes of a protobuf message also read as varints.
        (1316, Style::Plain),
        // A protobuf message has the last index beside the commit index.
        (1613, Style::EqualNumbers),
        // A version byte and the tag of an `Option` look like the term 1.
        (1620, Style::Contradicted("vote=elsewhere/vote")),
        // The upper byte of a time rises as a term does.
        (1632, Style::Plain),
        // The commit index is a short number in a table of its own.
        (1675, Style::SeveralTables),
        // Only the vote shows that the numbers are varints.
        (1712, Style::Plain),
        // The end of the leader's id and the start of the term make a number that rises.
        (1809, Style::EqualNumbers),
        // A program's own message has its index where raft-rs has it.
        (1816, Style::EqualNumbers),
        // In an empty log, a commit index of one byte fits a varint and CBOR.
        (572, Style::EqualNumbers),
    ];
    for (seed, style) in cases {
        assert_eq!(check_in_style(seed, style).1, [""; 0], "seed {seed}");
    }
}
