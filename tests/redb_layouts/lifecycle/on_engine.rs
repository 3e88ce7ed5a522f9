//! The lives of an application with its own Raft on the engine's calls, on converted and on joined nodes.
//!
//! The node is rolled back, and that rollback is reverted, at four points: at once, after votes and appends, in
//! a term without a vote, and after a compaction. Once a forecast has said that the rollback works, no later
//! one may be refused. No rollback may be wrong, neither without flags nor with the true answer about "no vote".
//! In every second life, the operator answers the questions of the first forecast from the application's source.

use std::collections::BTreeMap;
use std::fs;
use std::panic::catch_unwind;

use fastrand::Rng;

use super::{Application, FASTLOG, Node, Outcome, is_promise};
use crate::redb_layouts::generator::{Design, History, Machine, Start, Step, Style, pick};
use crate::redb_layouts::own_store;
use crate::redb_layouts::property::seeds_or;
use crate::redb_layouts::rollback::{layout_of_peer, run_on_engine};
use crate::redb_layouts::rules::read_fastlog_at;
use crate::support::ci_or_deep;

const SAMPLE_MIN: u64 = 10;

/// How a life has gone, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Life {
    /// The first forecast has promised the rollback, and each one was right.
    Right,
    /// The rollback was promised after the operator's answers, and each one was right.
    Answered,
    /// The first forecast had a question or a condition, and no rollback was wrong.
    Asked,
    /// A promised rollback was refused.
    Refused,
    Wrong,
}

fn design_of(node: &Node) -> &Design {
    let Application::OwnRaft(design) = &node.application else { panic!("the node uses raft-rs") };
    design
}

/// A layout has no role for a derived row.
fn has_layout(design: &Design) -> bool {
    !matches!(design.style, Style::ByteCount(_))
}

/// A node that has never had a redb file, and has the layout that raftlog prints for another node.
fn joined(design: Design, histories: Vec<History>) -> Node {
    // Such a node keeps its state machine in a file of its own, which no rollback merges.
    let design = Design { machine: Machine::Elsewhere, ..design };
    let whole = design.layout_file(&histories[0], true);
    let layout = layout_of_peer(|peers| design.files(peers), &histories, Some(&whole));
    let mut node = Node::new(Application::OwnRaft(Box::new(design)), histories);
    fs::remove_file(node.path(super::REDB)).unwrap();
    own_store::open(&node.path(FASTLOG), Some(&layout)).unwrap().0.close().unwrap();
    node.promises_rollback = is_promise(&node.report("inspect n").1);
    node
}

/// A node that is converted with the layout that raftlog finds, or else with the one from its source. `None` if
/// its log has a named encoding, on which the application could not append its rows.
fn converted(design: Design, histories: Vec<History>) -> Option<Node> {
    let layout = design.layout_file(&histories[0], true);
    let has_layout = has_layout(&design);
    let mut node = Node::new(Application::OwnRaft(Box::new(design)), histories);
    let mut outcome = node.convert();
    if outcome == Outcome::Refused && has_layout {
        fs::write(node.path("raft.layout"), layout).unwrap();
        outcome = node.convert_with("--redb-layout raft.layout");
    }
    if outcome == Outcome::Refused {
        return None;
    }
    let groups = read_fastlog_at(&node.path(FASTLOG));
    groups.values().all(|group| group.state.schema.as_deref() == Some("layout")).then_some(node)
}

fn draw(rng: &mut Rng, start: Start) -> Option<Node> {
    let style = match Style::draw(rng) {
        Style::Contradicted(_) => Style::Plain,
        // Nothing can tell a node without a redb file of the rows that its application derives.
        Style::ByteCount(_) | Style::TableOfTerms if start == Start::Born => Style::Plain,
        style => style,
    };
    let design = Design { style, ..Design::with_marks(rng, start) };
    let first = pick(rng, &[1, 1, 1, 0]);
    let history = |group| History::at_start(rng, group, (start, first));
    let histories = design.groups().into_iter().map(history).collect();
    if start == Start::Born {
        Some(joined(design, histories))
    } else {
        converted(design, histories)
    }
}

fn run(node: &mut Node, mut draw_steps: impl FnMut(&mut History) -> Vec<Step>) {
    let all_steps = Vec::from_iter(node.histories.iter_mut().map(&mut draw_steps));
    for (history, steps) in node.histories.iter().zip(&all_steps) {
        run_on_engine(design_of(node), &node.path(FASTLOG), history, steps);
    }
}

/// Rolls the node back with `flags`, and returns it to its FastLog.
fn try_rollback(node: &mut Node, flags: &str) -> Life {
    let outcome = node.compare_rollback(node.report(&format!("rollback n {flags}")));
    if outcome != Outcome::Refused {
        let (code, _) = node.raftlog("revert n");
        node.require([0, 3].contains(&code), format!("revert: exit code {code}"));
    }
    match outcome {
        Outcome::Wrong => Life::Wrong,
        Outcome::Refused if node.promises_rollback => Life::Refused,
        _ => Life::Right,
    }
}

/// Asks for a new forecast, and then rolls back without flags.
fn check_point(node: &mut Node) -> Life {
    node.promises_rollback |= is_promise(&node.report("inspect n").1);
    try_rollback(node, "")
}

/// The flag with the true answer about "no vote", if the forecast asks for it.
fn answer_about_no_vote(node: &Node) -> Option<String> {
    let answer = format!("--redb-key no-vote={}", design_of(node).no_vote());
    let (_, forecast) = node.report("inspect n");
    forecast["result"]["rollback"]["questions"].to_string().contains(&answer).then_some(answer)
}

/// Records the layout from the application's source, and what it stores for "no vote".
fn answer_questions(node: &mut Node, rng: &mut Rng) {
    // Only a purged log has all records.
    let purged = History::at_start(rng, node.histories[0].group, (Start::Purged, 1));
    fs::write(node.path("whole.layout"), design_of(node).layout_file(&purged, true)).unwrap();
    node.raftlog("migrate n --to fastlog --in-place --redb-layout whole.layout");
    if let Some(answer) = answer_about_no_vote(node) {
        node.raftlog(&format!("migrate n --to fastlog --in-place {answer}"));
    }
    node.promises_rollback = is_promise(&node.report("inspect n").1);
}

/// `None` if the node is not converted by a layout.
fn live(seed: u64) -> Option<(Life, Vec<String>)> {
    let rng = &mut Rng::with_seed(seed);
    let start = Start::of(seed);
    let mut node = draw(rng, start)?;
    let mut life = if node.promises_rollback { Life::Right } else { Life::Asked };
    if life == Life::Asked && seed % 2 == 1 && has_layout(design_of(&node)) {
        answer_questions(&mut node, rng);
        life = if node.promises_rollback { Life::Answered } else { Life::Asked };
    }
    // The history of a joined node begins with its first vote on FastLog.
    if start != Start::Born {
        life = life.max(try_rollback(&mut node, ""));
    }

    run(&mut node, |history| history.run(rng, false));
    life = life.max(check_point(&mut node));

    run(&mut node, |history| vec![history.vote_in_new_term(rng, None)]);
    life = life.max(check_point(&mut node));
    if let Some(answer) = answer_about_no_vote(&node) {
        life = life.max(try_rollback(&mut node, &answer));
    }

    run(&mut node, |history| vec![history.vote_in_new_term(rng, Some(1)), history.purge(rng)]);
    life = life.max(check_point(&mut node));
    if !node.violations.is_empty() {
        println!("  {:?}", node.application);
    }
    Some((life, node.violations))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_forecast_is_false_and_no_rollback_is_wrong() {
    let mut counts = BTreeMap::new();
    let mut violations = Vec::new();
    let seeds = seeds_or(ci_or_deep(SAMPLE_MIN, 200));
    for seed in seeds.clone() {
        match catch_unwind(|| live(seed)) {
            Ok(Some((life, found))) => {
                println!("seed {seed}: {:?}, {life:?}", Start::of(seed));
                *counts.entry(life).or_insert(0) += 1;
                violations.extend(found.iter().map(|found| format!("seed {seed}: {found}")));
            }
            Ok(None) => println!("seed {seed}: not converted by a layout"),
            Err(_) => violations.push(format!("seed {seed}: the test has panicked")),
        }
    }
    println!("lives: {counts:?}");
    assert!(violations.is_empty(), "{}", violations.join("\n"));
    // Asking about everything would violate no property.
    let is_whole_sample = seeds.start == 0 && seeds.end >= SAMPLE_MIN;
    let has_promise = counts.keys().any(|life| *life <= Life::Answered);
    assert!(!is_whole_sample || has_promise, "{counts:?}");
}
