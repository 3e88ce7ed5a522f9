//! A node converts its log, runs on FastLog, and rolls back.
//!
//! Each program can say which redb file it would have written for a history. A rollback must produce
//! that file, or exit with 12 and write nothing. `RAFTLOG_LAYOUT_SEED` chooses seeds, and
//! `RAFTLOG_LAYOUT_KEEP=DIR` keeps the directory of a seed that fails.

#![allow(clippy::print_stdout)]

mod adapters;
mod engine;

use std::path::Path;
use std::{env, fmt, fs, thread};

use fastrand::Rng;
use serde_json::Value;
use tempfile::TempDir;

use super::check_each;
use super::generator::{Files, History, Start, Step};
use super::property::seeds_or;
use super::rules::{FASTLOG, SOURCE, goes_on};
use super::tables::Contents;
use crate::support::{ci_or_deep, confirmed_layout, copy_tree, quick_or_ci, raftlog_in};

pub use self::engine::run_on_engine;

const LAYOUT: &str = "raft.layout";
const STATE: &str = "state.redb";

/// A program that keeps its log in redb, and has a release that uses FastLog.
trait Program: fmt::Debug + Sized {
    fn draw(rng: &mut Rng, start: Start) -> (Self, Vec<History>);
    /// What its release on redb would have written.
    fn files(&self, histories: &[History]) -> Files;
    /// Converts [`SOURCE`] to [`FASTLOG`], unless the node is born there.
    fn switch(&mut self, dir: &Path, start: Start, histories: &[History]) -> Switched;
    fn run(&self, dir: &Path, history: &History, steps: &[Step]);
    /// Whether it can enter a term without voting.
    const MAY_ABSTAIN: bool;
}

#[derive(Default)]
struct Switched {
    /// Whether the conversion has said that a rollback needs more. `None` if `migrate` did not run.
    has_warned: Option<bool>,
    /// Whether the rollback needs `--redb-layout`.
    needs_layout: bool,
}

/// Converts with `flags`, and gives the state machine its own file if `migrate` asks for that.
/// Returns whether it has warned about the rollback, or `None` if it refuses.
fn convert(dir: &Path, flags: &[&str]) -> Option<bool> {
    let command = [&["migrate", SOURCE, FASTLOG, "--to", "fastlog", "--json"], flags].concat();
    [&[][..], &["--other-tables-to", STATE]].into_iter().find_map(|more| {
        let (code, out, err) = raftlog_in(dir, &[&command, more].concat());
        assert!([0, 3, 12].contains(&code), "exit code {code} of the conversion\n{out}{err}");
        let report: Value = serde_json::from_str(&out).unwrap();
        let notes = report["result"]["plan"]["notes"].to_string();
        println!("conversion {flags:?} {more:?}: {code} {} {notes}", report["error"]["message"]);
        (code != 12).then(|| notes.contains("rollback"))
    })
}

/// The layout that raftlog prints for another node of the program, which has purged its log.
/// `files` makes the redb file of that program.
pub fn layout_of_peer(
    files: impl Fn(&[History]) -> Files,
    histories: &[History],
    given: Option<&str>,
) -> String {
    let (dir, rng) = (tempfile::tempdir().unwrap(), &mut Rng::with_seed(1));
    let peer = |history: &History| {
        let mut peer = History::at_start(rng, history.group, (Start::Unpurged, history.first));
        peer.run(rng, false);
        peer.purge(rng);
        peer.run(rng, false);
        peer
    };
    let peers: Vec<_> = histories.iter().map(peer).collect();
    files(&peers).contents.write(&dir.path().join(SOURCE));
    let mut command = format!("inspect {SOURCE} --layout");
    if let Some(given) = given {
        fs::write(dir.path().join(LAYOUT), given).unwrap();
        command += &format!(" --redb-layout {LAYOUT}");
    }
    confirmed_layout(&goes_on(dir.path(), &command))
}

struct Node<P: Program> {
    seed: u64,
    start: Start,
    program: P,
    histories: Vec<History>,
    dir: TempDir,
}

impl<P: Program> Node<P> {
    fn run(&mut self, mut draw: impl FnMut(&mut History) -> Vec<Step>) {
        for history in &mut self.histories {
            let steps = draw(history);
            self.program.run(self.dir.path(), history, &steps);
        }
    }

    /// Returns whether the rollback is done, in which case it is exact.
    fn roll_back(&self, target: &str, switched: &Switched) -> bool {
        let dir = self.dir.path();
        let mut command = vec!["migrate", FASTLOG, target, "--to", "redb"];
        if dir.join(STATE).exists() {
            command.extend(["--other-tables-from", STATE]);
        }
        if switched.needs_layout {
            command.extend(["--redb-layout", LAYOUT]);
        }
        let (code, out, err) = raftlog_in(dir, &command);
        println!("raftlog {}: {code}\n{out}{err}", command.join(" "));
        assert!([0, 3, 12].contains(&code), "exit code {code} of the rollback to {target}");
        assert_eq!(dir.join(target).exists(), code != 12, "exit code {code}, and {target}");
        if code != 12 {
            let expected = self.program.files(&self.histories);
            expected
                .assert_matches(&Contents::read(&dir.join(target), &expected.contents.own_types()));
        }
        code != 12
    }
}

impl<P: Program> Drop for Node<P> {
    fn drop(&mut self) {
        if !thread::panicking() {
            return;
        }
        let Node { seed, start, program, .. } = self;
        let layout = fs::read_to_string(self.dir.path().join(LAYOUT)).unwrap_or_default();
        println!(
            "RAFTLOG_TESTS=ci RAFTLOG_LAYOUT_SEED={seed} drew {start:?}, {program:?}\n{layout}"
        );
        if let Some(kept) = env::var_os("RAFTLOG_LAYOUT_KEEP") {
            copy_tree(self.dir.path(), &Path::new(&kept).join(seed.to_string()));
        }
    }
}

/// Returns whether the rollbacks before and after a purge were done.
fn check<P: Program>(seed: u64) -> [bool; 2] {
    let (rng, start) = (&mut Rng::with_seed(seed), Start::of(seed));
    let (program, histories) = P::draw(rng, start);
    println!("seed {seed}: {start:?}, {program:?}");
    let mut node = Node { seed, start, program, histories, dir: tempfile::tempdir().unwrap() };
    if start != Start::Born {
        node.program.files(&node.histories).contents.write(&node.dir.path().join(SOURCE));
    }
    let switched = node.program.switch(node.dir.path(), start, &node.histories);
    node.run(|history| history.run(rng, P::MAY_ABSTAIN));
    let before = node.roll_back("appended.redb", &switched);
    node.run(|history| vec![history.purge(rng)]);
    let after = node.roll_back("purged.redb", &switched);
    // Whether a purge removes the last entry of a leader is not known at the conversion.
    if before && !after && node.histories.iter().all(History::shows_leader_of_mark) {
        assert_ne!(switched.has_warned, Some(false), "a refusal after a purge was not announced");
    }
    println!("seed {seed}: rolled back before the purge: {before}, after it: {after}");
    [before, after]
}

fn check_seeds<P: Program>() {
    let seeds = seeds_or(ci_or_deep(quick_or_ci(5, 40), 50));
    let outcomes = check_each(seeds, |seed| check::<P>(*seed));
    for (at, when) in ["before", "after"].into_iter().enumerate() {
        let (done, all) = (outcomes.iter().filter(|it| it[at]).count(), outcomes.len());
        println!("{done} of {all} rollbacks {when} a purge were done");
        assert!(
            all < 5 || done * 2 >= all,
            "only {done} of {all} rollbacks {when} a purge were done"
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_raft_of_its_own_rolls_back_exactly_or_is_refused() {
    check_seeds::<engine::OwnRaft>();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_program_on_openraft_rolls_back_exactly_or_is_refused() {
    check_seeds::<adapters::OnOpenraft>();
}

#[test]
fn a_program_on_raft_rs_rolls_back_exactly_or_is_refused() {
    check_seeds::<adapters::OnRaftRs>();
}
