//! The application as the oracle. In a seeded life, a node on `RecordStore` and its twin on redb get the
//! same calls. After the rollback, both files must have the same tables, types and rows.
//!
//! Each test prints how many lives were right, asked, refused and wrong; see them with `--nocapture`.

mod ambiguous;
mod life;
mod ordinary;
mod style;

use std::path::Path;

use fastrand::Rng;
use raftlog_fastlog::{Options, OtherTables, RecordStore};
use redb::Database;

use self::life::{EVENTS, Event};
use self::style::{State, Style};
use super::operator::{self, Failure, Operator};
use super::stores::{RedbStore, Store};
use super::tables::Contents;
use crate::support::case::Case;
use crate::support::lock::wait_for_starting_children;
use crate::support::{ci_or_deep, quick_or_ci, seeded_sample};

/// How a node comes to the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Converted,
    /// It starts on the store, with the layout of an old node.
    Joined,
}

/// Creates a redb file in `state`, and keeps it open.
fn create_redb(file: &Path, style: &Style, state: &State) -> Box<RedbStore> {
    let store = RedbStore::new(Database::create(file).unwrap(), &style.schema);
    let needs_sync = true;
    store.write(&style.key_changes(&State::default(), state, needs_sync));
    store.write(&[style.rows(state.terms.clone())]);
    Box::new(store)
}

/// A data directory on redb, in the state `style.start`.
fn old_node(style: &Style) -> Case {
    if let Some(name) = style.fixture {
        return Case::beside("ordinary").below(name);
    }
    let node = Case::empty();
    create_redb(&node.path(style.file), style, &style.start).close();
    node
}

fn open_store(node: &Case, style: &Style, layout: &str) -> Box<dyn Store> {
    wait_for_starting_children();
    let options = Options { segment_bytes: Some(16 << 10), ..Options::default() };
    let options = options.beside(node.path(ordinary::STATE_MACHINE_FILE));
    let dir = node.path(&format!("{}.fastlog", style.file));
    let old = node.path(style.file);
    Box::new(RecordStore::on_disk_replacing(dir, old, layout, OtherTables::Kept, &options).unwrap())
}

fn check_reads(
    store: &dyn Store,
    twin: &dyn Store,
    style: &Style,
    state: &State,
) -> Result<(), Failure> {
    let has_same_keys =
        (style.records)(state).iter().all(|(key, _)| store.get(key) == twin.get(key));
    if !has_same_keys || store.rows(0..=u64::MAX) != twin.rows(0..=u64::MAX) {
        return Err(Failure::Wrong("the store returns other rows or keys than redb".to_owned()));
    }
    Ok(())
}

fn live(style: &Style, way: Way, seed: u64, operator: &mut Operator) -> Result<(), Failure> {
    let mut rng = Rng::with_seed(seed);
    let old_node = old_node(style);
    let layout = operator::layout(&old_node.dir)?;
    let (node, mut state) = match way {
        Way::Converted => {
            operator.migrate(&old_node.dir)?;
            (old_node, style.start.clone())
        }
        Way::Joined => (Case::empty(), State::default()),
    };
    let twin_node = Case::empty();
    let twin_file = twin_node.path("raft.redb");
    let twin = create_redb(&twin_file, style, &state);
    let mut store = open_store(&node, style, &layout);
    check_reads(&*store, &*twin, style, &state)?;

    for event in life::draw_events(&mut rng, EVENTS[seed as usize % EVENTS.len()]) {
        let changes = life::apply(event, style, &mut state, &mut rng);
        store.write(&changes);
        twin.write(&changes);
        if event == Event::Restart {
            store.close();
            store = open_store(&node, style, &layout);
        }
    }
    check_reads(&*store, &*twin, style, &state)?;
    (style.save_state_machine)(&node.dir, &state);
    twin.close();
    // Many programs exit without closing their store.
    if rng.bool() {
        store.close();
    } else {
        drop(store);
    }

    operator.roll_back(&node.dir)?;
    let rolled_back = Contents::of(&node.path(style.file));
    if let Some(difference) = rolled_back.difference_from(&Contents::of(&twin_file)) {
        return Err(Failure::Wrong(difference));
    }
    operator.verify(&node.dir)
}

/// Consecutive seeds end their lives with each event in turn.
#[allow(clippy::print_stdout, reason = "the counts are the result of the test")]
fn assert_all_lives_are_right(styles: Vec<Style>, way: Way, lives_per_style: u64) {
    let count = quick_or_ci(1, styles.len());
    let mut right = 0;
    let mut asked = Vec::new();
    let mut refused = Vec::new();
    let mut wrong = Vec::new();
    for (number, style) in seeded_sample(count, (0..).zip(styles)) {
        for seed in number * lives_per_style..(number + 1) * lives_per_style {
            let describe = |what| format!("{}, seed {seed}: {what}", style.name);
            let mut operator = Operator::default();
            match live(&style, way, seed, &mut operator) {
                Ok(()) if operator.questions.is_empty() => right += 1,
                Ok(()) => asked.push(describe(operator.questions.join("\n  "))),
                Err(Failure::Refused(what)) => refused.push(describe(what)),
                Err(Failure::Wrong(what)) => wrong.push(describe(what)),
            }
        }
    }
    let counts = format!(
        "{way:?}: {right} right, {} asked, {} refused, {} wrong",
        asked.len(),
        refused.len(),
        wrong.len()
    );
    println!("{counts}");
    let failures = [wrong, refused, asked].concat();
    assert!(failures.is_empty(), "{counts}\n{}", failures.join("\n"));
}

#[test]
fn the_ordinary_styles_write_the_rows_of_their_fixtures() {
    for style in ordinary::styles() {
        let node = old_node(&style);
        create_redb(&node.path("twin.redb"), &style, &style.start).close();
        let written = Contents::of(&node.path("twin.redb"));
        let difference = written.difference_from(&Contents::of(&node.path(style.file)));
        assert_eq!(difference, None, "{}", style.name);
    }
}

#[test]
fn converted_ordinary_nodes_roll_back_exactly() {
    let lives = quick_or_ci(1, ci_or_deep(2, 33));
    assert_all_lives_are_right(ordinary::styles(), Way::Converted, lives);
}

#[test]
fn joined_ordinary_nodes_roll_back_exactly() {
    let lives = quick_or_ci(1, ci_or_deep(2, 33));
    assert_all_lives_are_right(ordinary::styles(), Way::Joined, lives);
}

#[test]
fn converted_nodes_with_ambiguous_records_roll_back_exactly() {
    assert_all_lives_are_right(ambiguous::styles(), Way::Converted, ci_or_deep(1, 11));
}

#[test]
fn joined_nodes_with_ambiguous_records_roll_back_exactly() {
    assert_all_lives_are_right(ambiguous::styles(), Way::Joined, ci_or_deep(1, 11));
}
