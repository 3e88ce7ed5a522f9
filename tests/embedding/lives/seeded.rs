//! Draws lives, and judges `raftlog rollback` alone at the end of each. For every seed:
//!
//! 1. No rollback writes other rows than the twin has.
//! 2. If the line `rollback` says "works" after the last start, the rollback succeeds after any further steps.
//! 3. A refused rollback changes nothing, so that the node still starts on FastLog.
//!
//! `RAFTLOG_LIFE_SEEDS=COUNT` draws more lives, and `RAFTLOG_TEST_BINARY` judges another release of the command.
//! With `--nocapture`, the test prints how many lives of each kind of conversion were right, asked, refused and wrong.

#![allow(clippy::print_stdout)]

use std::collections::BTreeMap;
use std::env;

use fastrand::Rng;

use super::node::{Build, Import, Library, Node, Step};
use super::{ROLLBACK, layout_of_old_node, new_node, route};
use crate::support::case::Case;
use crate::support::{ci_or_deep, quick_or_ci, raftlog_in};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum WayIn {
    Migrate,
    ImportRedb,
    ImportFrom,
    /// The node has joined on FastLog, and declares its tables and keys.
    JoinedWithNames,
    /// The node has joined on FastLog, and has the layout of another node.
    JoinedWithLayout,
}

const WAYS_IN: [WayIn; 5] = [
    WayIn::Migrate,
    WayIn::ImportRedb,
    WayIn::ImportFrom,
    WayIn::JoinedWithNames,
    WayIn::JoinedWithLayout,
];

/// What the application keeps beside its vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FurtherRow {
    None,
    /// Written when the redb file is created.
    Version,
    /// Rewritten after each run.
    StateMachine,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Outcome {
    Right,
    /// Refused, and forecast as a question.
    Asked,
    /// Refused, and forecast as needing `export_to`.
    Refused,
    /// Other rows than those of the twin, or a false forecast.
    Wrong,
}

#[derive(Debug)]
struct Life {
    way_in: WayIn,
    library: Library,
    has_own_names: bool,
    further_row: FurtherRow,
    /// Whether the last build declares the right names.
    declares: bool,
    /// Whether an earlier build has declared a wrong key, or on a joined node wrong tables too.
    was_declared_wrongly: bool,
    on_redb: Vec<Step>,
    on_fastlog: [Vec<Step>; 2],
}

fn draw_steps(rng: &mut Rng) -> Vec<Step> {
    let mut steps = Vec::new();
    for _ in 0..rng.u32(1..=3) {
        steps.push(Step::Term(rng.u64(6..90)));
        if rng.u32(0..5) < 2 {
            steps.push(Step::Purge);
        }
    }
    steps
}

impl Life {
    fn draw(seed: u64) -> Life {
        let rng = &mut Rng::with_seed(seed);
        let way_in = WAYS_IN[seed as usize % WAYS_IN.len()];
        let library = rng.choice(Library::ALL).unwrap();
        let rows = [FurtherRow::None, FurtherRow::Version, FurtherRow::StateMachine];
        let mut further_row = rng.choice(rows).unwrap();
        // raft-rs has its state in its snapshot, and table names cannot describe a version.
        let has_no_place = match further_row {
            FurtherRow::StateMachine => library == Library::RaftRs,
            _ => way_in == WayIn::JoinedWithNames,
        };
        if has_no_place {
            further_row = FurtherRow::None;
        }
        let declares = way_in == WayIn::JoinedWithNames || rng.bool();
        Life {
            way_in,
            library,
            has_own_names: rng.bool(),
            further_row,
            declares,
            was_declared_wrongly: declares && rng.bool(),
            on_redb: draw_steps(rng),
            on_fastlog: [draw_steps(rng), draw_steps(rng)],
        }
    }

    fn has_joined(&self) -> bool {
        matches!(self.way_in, WayIn::JoinedWithNames | WayIn::JoinedWithLayout)
    }

    /// The last build of the application, and the one before it.
    fn builds(&self, node: &Node) -> (Build, Build) {
        let import = if self.way_in == WayIn::ImportFrom { Import::From } else { Import::Redb };
        let mut last = Build::new(import);
        last.names = self.declares.then_some(node.names);
        last.has_state_file = self.further_row == FurtherRow::StateMachine;
        if self.way_in == WayIn::JoinedWithLayout {
            let rows: &[(&str, &[u8])] = match self.further_row {
                FurtherRow::None => &[],
                FurtherRow::Version => &[("format_version", b"3")],
                FurtherRow::StateMachine => &[("state_machine", b"a state machine")],
            };
            last.layout = Some(layout_of_old_node(self.library, node.names, rows));
        }
        let mut earlier = last.clone();
        if self.was_declared_wrongly {
            let library = self.library;
            let other =
                if self.has_own_names { library.usual_names() } else { library.own_names() };
            // An import refuses a declaration that contradicts its file.
            if self.has_joined() || import == Import::From {
                earlier.names = Some(other);
            } else if !self.on_redb.contains(&Step::Purge) {
                earlier.names = Some(super::Names { purged: other.purged, ..node.names });
            }
        }
        (last, earlier)
    }

    /// Lets the state machine in `file` apply the whole log.
    fn apply(&self, node: &Node, file: &std::path::Path) {
        if self.further_row != FurtherRow::StateMachine {
            return;
        }
        let (rows, _) = node.contents(&node.twin());
        let (last, _) = rows.last().unwrap();
        node.put(file, "state_machine", format!(r#"{{"last_applied":{last}}}"#).as_bytes());
    }

    fn live_on_redb(&self, case: &Case, node: &Node) {
        if self.further_row == FurtherRow::Version {
            let file = if self.has_joined() { node.twin() } else { node.redb() };
            node.put(&file, "format_version", b"3");
        }
        if self.has_joined() {
            return;
        }
        node.run_on_redb(&self.on_redb);
        self.apply(node, &node.redb());
        if self.way_in != WayIn::Migrate {
            return;
        }
        // The operator adds the flag only if the conversion asks for it.
        let (code, ..) = raftlog_in(&case.path(""), &["migrate", "n", "--in-place"]);
        if code == 12 {
            case.raftlog(0, "migrate n --in-place --other-tables-to n/state.redb");
        }
    }

    fn judge(&self) -> Outcome {
        let library = self.library;
        let names = if self.has_own_names { library.own_names() } else { library.usual_names() };
        let (case, node) = new_node(library, names);
        self.live_on_redb(&case, &node);
        let (last, earlier) = self.builds(&node);
        let [first_steps, later_steps] = &self.on_fastlog;
        // An import that cannot find a record leaves the redb log as it is.
        if node.run_on_fastlog(&earlier, first_steps).is_err() {
            assert!(node.is_like_twin(), "{self:?}");
            return Outcome::Refused;
        }
        self.apply(&node, &node.state_file());
        node.run_on_fastlog(&last, &[]).unwrap();
        let was_promised = route(&case) == "migrate";
        node.run_on_fastlog(&last, later_steps).unwrap();
        self.apply(&node, &node.state_file());

        let route = route(&case);
        let (code, ..) = raftlog_in(&case.path(""), &Vec::from_iter(ROLLBACK.split(' ')));
        if code != 12 {
            // The code is 3 if the new file is too short for `verify` to tell its fields apart.
            let is_right = matches!(code, 0 | 3) && node.is_like_twin();
            return if is_right { Outcome::Right } else { Outcome::Wrong };
        }
        node.run_on_fastlog(&last, &[]).unwrap();
        match route.as_str() {
            _ if was_promised => Outcome::Wrong,
            "migrate-with-layout" => Outcome::Asked,
            "export-to" => Outcome::Refused,
            _ => Outcome::Wrong,
        }
    }
}

#[test]
fn no_forecast_is_false_and_no_rollback_is_wrong() {
    let usual_count = quick_or_ci(5, ci_or_deep(20, 1000));
    let count = env::var("RAFTLOG_LIFE_SEEDS").map_or(usual_count, |text| text.parse().unwrap());
    let mut counts = BTreeMap::<WayIn, BTreeMap<Outcome, u64>>::new();
    let mut wrong = Vec::new();
    for seed in 0..count {
        let life = Life::draw(seed);
        let outcome = life.judge();
        *counts.entry(life.way_in).or_default().entry(outcome).or_default() += 1;
        if outcome != Outcome::Right {
            println!("seed {seed}: {outcome:?}: {life:?}");
        }
        if outcome == Outcome::Wrong {
            wrong.push(seed);
        }
    }
    for (way_in, outcomes) in &counts {
        println!("{way_in:?}: {outcomes:?}");
    }
    assert_eq!(wrong, [0; 0], "the seeds whose forecast or rollback is wrong");
    let right: u64 = counts.values().filter_map(|outcomes| outcomes.get(&Outcome::Right)).sum();
    assert!(right * 2 > count, "most rollbacks need no answer, but only {right} of {count} did");
}
