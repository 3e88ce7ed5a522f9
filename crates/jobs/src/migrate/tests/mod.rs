//! Tests of `migrate` with a source and a target in memory. The test format `EVERYTHING` can hold
//! all data; `MINIMAL_PROFILE` holds little more than bare entries.

#![allow(clippy::disallowed_methods)]

mod any_source_to_any_target;
mod early_copy;
mod free_space;
mod memory_targets;
mod reading_ahead;

use std::cell::RefCell;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, Mutex};

use raftlog_model::event::{Event, Phase, Unobserved};
use raftlog_model::{
    Candidate, Entry, EntryKind, FaultKind, Finding, HardState, LogId, LogIndex, LogState,
    SharedBytes, SnapshotNote, StableValue, Term, Vote,
};
use raftlog_store::memory::{EVERYTHING, MemoryStore, entry, located, place};
use raftlog_store::{Holds, LogSink, Profile, SpaceEstimator, VoteForm};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Fs, OpenMode};

use super::*;
use memory_targets::{MINIMAL_PROFILE, TestMigration, test_migration};

/// A log without faults: entries 1 and 2 of term 1, and entry 3 of term 2.
fn sound_log() -> MemoryStore {
    MemoryStore::of(&[(1, 1), (2, 1), (3, 2)])
}

/// The name and count of each loss, and whether it is accepted.
fn losses(outcome: &Outcome) -> Vec<(LossName, u64, bool)> {
    let losses = &outcome.migration.plan.losses;
    losses.iter().map(|loss| (loss.name, loss.count, loss.accepted)).collect()
}

/// Unwraps a refused migration into the reason and the plan.
fn refused(result: Result<Outcome, Error>) -> (String, Outcome) {
    match result {
        Err(Error::Refused { what, outcome } | Error::Unfit { what, outcome }) => (what, *outcome),
        other => panic!("not refused: {other:?}"),
    }
}

#[test]
fn a_sound_log_is_copied_compared_and_published() {
    let test = test_migration(&EVERYTHING);
    let outcome = test.run(&sound_log()).expect("migrated");
    assert_eq!(test.files_except_source(), ["target"]);
    let Migration { plan, copied, compared } = outcome.migration;
    assert_eq!((plan.from.as_str(), plan.to.as_str()), ("fastlog", "fastlog"));
    assert_eq!(plan.losses, []);
    assert_eq!(plan.notes, ["a note"]);
    let group = GroupPlan {
        group: GroupId::Unnamed,
        first_index: Some(LogIndex(1)),
        last_index: Some(LogIndex(3)),
        entries: 3,
        payload_bytes: 3 * "payload 1".len() as u64,
        state_keys: 0,
    };
    assert_eq!(plan.groups, [group]);
    let copied = copied.expect("written");
    assert_eq!((copied.groups, copied.entries), (1, 3));
    assert_eq!((copied.files, copied.bytes), (1, "partial".len() as u64));
    assert_eq!(compared, Some(Compared { entries: 3, state_keys: 0, equal: true }));
}

#[test]
fn a_dry_run_plans_and_writes_nothing() {
    let mut test = test_migration(&EVERYTHING);
    test.options.dry_run = true;
    let outcome = test.run(&sound_log()).expect("planned");
    assert_eq!(test.files_except_source(), [""; 0]);
    assert_eq!(outcome.migration.plan.groups[0].entries, 3);
    assert!(outcome.migration.copied.is_none() && outcome.migration.compared.is_none());
}

/// A log with data of every kind that the format `MINIMAL_PROFILE` cannot hold.
fn log_with_everything() -> MemoryStore {
    let mut store = MemoryStore::of(&[(5, 1), (6, 1), (9, 2), (10, 2)]);
    store.other_contents = vec![("users".to_owned(), 12)];
    store.checked.counts = vec![(raftlog_store::SUPERSEDED_RECORDS, 4)];
    let state = store.unnamed_state();
    state.snapshot = Some(SnapshotNote {
        index: LogIndex(8),
        term: Term(1),
        id: None,
        note: SharedBytes::default(),
    });
    state.compacted = Some(LogId { index: LogIndex(4), term: Term(1) });
    state.hard = HardState {
        term: Some(Term(2)),
        vote: Some(Vote { term: Some(Term(2)), candidate: Some(Candidate::Id(7)) }),
        commit: Some(LogIndex(9)),
    };
    state.stable.insert(b"CurrentTerm".to_vec(), StableValue::bytes(b"2"));
    state.stable.insert(b"other".to_vec(), StableValue::bytes(b"x"));
    let instant = raftlog_model::AppendInstant {
        unix_seconds: 5,
        nanoseconds: 0,
        form: raftlog_model::TimeForm::Old,
        zone: raftlog_model::Zone::Utc,
    };
    let last = store.unnamed_entry(3);
    last.kind = EntryKind::Noop;
    last.extra.extensions = Some(SharedBytes::from(b"e".as_slice()));
    last.extra.appended_at = raftlog_model::AppendTime::At(instant);
    last.extra.note = SharedBytes::from(b"n".as_slice());
    store
}

#[test]
fn every_loss_is_counted_and_stops_the_migration_until_it_is_accepted() {
    use LossName as L;
    let mut test = test_migration(&MINIMAL_PROFILE);
    let (what, outcome) = refused(test.run(&log_with_everything()));
    assert_eq!(what, "the target cannot hold everything: 9 losses need your consent");
    let expected = [
        (L::AppendedAt, 1),
        (L::Extensions, 1),
        (L::UnknownFields, 1),
        (L::CommitIndex, 1),
        (L::VoteCandidate, 1),
        (L::StableKeys, 1),
        (L::SnapshotMarker, 1),
        (L::EntryKind, 1),
        (L::Hole, 2),
        (L::SupersededRecords, 4),
        (L::OtherTables, 1),
    ];
    let found: Vec<(LossName, u64)> =
        losses(&outcome).into_iter().map(|(name, count, _)| (name, count)).collect();
    assert_eq!(found, expected);
    assert_eq!(test.files_except_source(), [""; 0], "nothing was written");
    let accepted: Vec<bool> =
        losses(&outcome).into_iter().map(|(_, _, accepted)| accepted).collect();
    assert_eq!(
        accepted.iter().filter(|accepted| **accepted).count(),
        2,
        "superseded records and a covered hole need no consent"
    );

    test.options.allow_loss = LossName::ALL.to_vec();
    let outcome = test.run(&log_with_everything()).expect("every loss is accepted");
    assert_eq!(outcome.migration.plan.groups[0].first_index, Some(LogIndex(9)));
    assert_eq!(outcome.migration.compared.expect("compared").entries, 2);
    let mut written = test.written();
    let (state, log) = written.group(&GroupId::Unnamed);
    assert_eq!((log.len(), &state.snapshot, state.compacted), (2, &None, None));
    // The target cannot store the candidate. A placeholder is stored instead, so that the node does
    // not vote again in this term.
    let placeholder = Candidate::Bytes(SharedBytes::from(&b"node 7 (hex 7)"[..]));
    assert_eq!(state.hard.vote, Some(Vote { term: Some(Term(2)), candidate: Some(placeholder) }));
    // The stable key `CurrentTerm` is not copied, because its value is in a form that only the
    // program that wrote the source can read.
    assert!(state.stable.is_empty(), "{:?}", state.stable);
    let last = written.unnamed_entry(1);
    assert_eq!((last.kind, &last.extra), (EntryKind::Unknown, &Default::default()));
}

#[test]
fn a_target_that_holds_everything_loses_no_log_data() {
    let mut test = test_migration(&EVERYTHING);
    test.options.allow_loss = vec![LossName::OtherTables];
    let outcome = test.run(&log_with_everything()).expect("migrated");
    let expected = [(LossName::SupersededRecords, 4, true), (LossName::OtherTables, 1, true)];
    assert_eq!(losses(&outcome), expected);
    assert_eq!(test.written().groups.len(), 1);
}

#[test]
fn a_hole_that_no_snapshot_covers_is_refused_even_if_all_losses_are_accepted() {
    let mut test = test_migration(&MINIMAL_PROFILE);
    test.options.allow_loss = LossName::ALL.to_vec();
    let mut store = log_with_everything();
    store.unnamed_state().snapshot.as_mut().expect("there").index = LogIndex(7);
    let (what, _) = refused(test.run(&store));
    assert_eq!(
        what,
        "indexes 7 to 8 are missing from the log and its snapshots, and the target cannot hold \
         holes"
    );
}

#[test]
fn a_log_that_the_target_cannot_hold_is_refused() {
    let mut test = test_migration(&MINIMAL_PROFILE);
    let (what, _) = refused(test.run(&MemoryStore::of(&[(0, 1), (1, 1)])));
    assert!(what.contains(" begins at index 1, but the source has entry 0; "), "{what}");
    let mut large = sound_log();
    large.unnamed_entry(1).payload = Some(vec![0; 1_001].into());
    let (what, _) = refused(test.run(&large));
    assert_eq!(what, "entry 2 has 1001 bytes; the target allows at most 1000");
    let mut two_groups = sound_log();
    two_groups.groups.insert(GroupId::named("b"), (LogState::default(), Vec::new()));
    let (what, _) = refused(test.run(&two_groups));
    assert_eq!(what, "fastlog can hold one group, but the source has 2: choose one");
    test.options.group = Some(GroupId::named("b"));
    let (what, outcome) = refused(test.run(&two_groups));
    assert_eq!(what, "the target cannot hold everything: 1 loss needs your consent");
    assert_eq!(losses(&outcome), [(LossName::Groups, 1, false)]);
    test.options.allow_loss = vec![LossName::Groups];
    test.run(&two_groups).expect("the group loses its name");
    assert_eq!(test.written().groups.keys().collect::<Vec<_>>(), [&GroupId::Unnamed]);
}

#[test]
fn an_oversized_entry_is_no_obstacle_if_it_is_dropped_with_the_entries_before_a_hole() {
    let mut test = test_migration(&MINIMAL_PROFILE);
    test.options.allow_loss = LossName::ALL.to_vec();
    let mut store = log_with_everything();
    store.unnamed_entry(0).payload = Some(vec![0; 1_001].into());
    let outcome = test.run(&store).expect("the large entry is not written");
    assert_eq!(outcome.migration.plan.groups[0].first_index, Some(LogIndex(9)));
}

/// A format that holds everything, but only small entries.
static SMALL: LazyLock<Profile> =
    LazyLock::new(|| Profile { entry_bytes_max: 1_000, ..EVERYTHING });

#[test]
fn an_oversized_entry_is_reported_before_a_target_is_created() {
    let test = test_migration(&SMALL);
    let mut large = sound_log();
    large.unnamed_entry(2).payload = Some(vec![0; 1_001].into());
    let (what, _) = refused(test.run(&large));
    assert_eq!(what, "entry 3 has 1001 bytes; the target allows at most 1000");
    let has_target = |test: &TestMigration| !test.written().groups.is_empty();
    assert!(!has_target(&test) && test.files_except_source().is_empty(), "something was written");
    let mut largest = sound_log();
    largest.unnamed_entry(2).payload = Some(vec![0; 1_000].into());
    test.run(&largest).expect("fits");
    assert!(has_target(&test));
}

#[test]
fn damage_stops_the_migration_and_cannot_be_accepted() {
    let mut test = test_migration(&EVERYTHING);
    test.options.accept = Code::ALL.to_vec();
    test.options.allow_loss = LossName::ALL.to_vec();
    let damaged = |code, at: Option<usize>| {
        let mut store = sound_log();
        let fault = Finding::new(code, FaultKind::Note { found: "x".to_owned() }).at(place(3));
        match at {
            None => store.checked.findings.push(fault),
            Some(at) => store.group(&GroupId::Unnamed).1[at] = Err(Box::new(fault)),
        }
        store
    };
    // The cases: a damaged file, damage before the last good record, and an entry that does not
    // decode.
    for (code, at) in
        [(Code::DAMAGED_DATABASE, None), (Code::DAMAGE, None), (Code::UNDECODABLE, Some(1))]
    {
        match test.run(&damaged(code, at)) {
            Err(Error::Findings { outcome }) => assert_eq!(outcome.findings.with_code(code), 1),
            other => panic!("{code} does not stop: {other:?}"),
        }
        assert_eq!(test.files_except_source(), [""; 0], "after {code}");
    }
    // A torn write at the end of a log is not damage.
    let outcome =
        test.run(&damaged(Code::TORN_WRITE, None)).expect("an incomplete write stops nothing");
    assert_eq!(outcome.findings.with_code(Code::TORN_WRITE), 1);
}

#[test]
fn a_broken_rule_stops_the_migration_until_its_code_is_accepted() {
    let mut test = test_migration(&EVERYTHING);
    let falling_terms = MemoryStore::of(&[(1, 3), (2, 1), (3, 3)]);
    match test.run(&falling_terms) {
        Err(error @ Error::Findings { .. }) => {
            assert_eq!(error.to_string(), "the source is damaged or inconsistent: 1 error");
        }
        other => panic!("not stopped: {other:?}"),
    }
    assert_eq!(test.files_except_source(), [""; 0]);
    // R106 is about the current term; R102 is about decreasing entry terms.
    test.options.accept = vec![Code::LOW_TERM];
    assert!(matches!(test.run(&falling_terms), Err(Error::Findings { .. })), "another rule");
    test.options.accept = vec![Code::FALLING_TERM];
    let outcome = test.run(&falling_terms).expect("accepted");
    assert_eq!(outcome.migration.plan.accepted, ["R102"]);
    assert_eq!(test.files_except_source(), ["target"]);
}

#[test]
fn a_target_that_differs_is_set_aside_and_never_published() {
    type Change = Box<dyn Fn(&mut MemoryStore)>;
    let changes: Vec<(&str, Change)> = vec![
        ("payload of entry 2", Box::new(|s| s.unnamed_entry(1).payload = None)),
        ("term of entry 2", Box::new(|s| s.unnamed_entry(1).term = Term(9))),
        ("kind of entry 2", Box::new(|s| s.unnamed_entry(1).kind_code = Some(9))),
        ("note of entry 1", Box::new(|s| s.unnamed_entry(0).extra.note = vec![1].into())),
        ("entry 3 is missing", Box::new(|s| drop(s.group(&GroupId::Unnamed).1.pop()))),
        (
            "entry 4 is unexpected",
            Box::new(|s| {
                s.group(&GroupId::Unnamed).1.push(Ok(located(entry(4, 2))));
            }),
        ),
        (
            "found entry 2 instead of entry 1",
            Box::new(|s| drop(s.group(&GroupId::Unnamed).1.remove(0))),
        ),
        ("state:term: nothing instead of 2", Box::new(|s| s.unnamed_state().hard.term = None)),
        (
            "state:schema: x instead of nothing",
            Box::new(|s| {
                s.unnamed_state().schema = Some("x".to_owned());
            }),
        ),
        (
            "2 groups instead of 1",
            Box::new(|s| {
                s.groups.insert(GroupId::named("x"), Default::default());
            }),
        ),
    ];
    for (difference, change) in changes {
        let mut test = test_migration(&EVERYTHING);
        test.targets.change_written = change;
        match test.run(&sound_log()) {
            Err(Error::Mismatch { difference: found, set_aside }) => {
                assert_eq!(found, difference);
                assert_eq!(set_aside, test.path("target.failed"));
            }
            other => panic!("{difference}: {other:?}"),
        }
        assert_eq!(test.files_except_source(), ["target.failed"]);
    }
}

#[test]
fn entries_are_written_in_batches_of_limited_size() {
    // A batch ends at 1 MiB or at 4,096 entries.
    let test = test_migration(&EVERYTHING);
    let mut store = MemoryStore::of(&[(1, 1)]);
    let large = |index| {
        let mut entry = entry(index, 1);
        entry.payload = Some(vec![0; 256 << 10].into());
        Ok(located(entry))
    };
    store.group(&GroupId::Unnamed).1 = (1..=10).map(large).collect();
    test.run(&store).expect("migrated");
    assert_eq!(*test.targets.batches.lock().expect("no thread panicked"), [4, 4, 2]);
    let mut small = MemoryStore::of(&[(1, 1)]);
    small.group(&GroupId::Unnamed).1 =
        (1..=20_000).map(|index| Ok(located(entry(index, 1)))).collect();
    fs::remove_file(test.path("target")).expect("the first target");
    test.targets.batches.lock().expect("no thread panicked").clear();
    test.run(&small).expect("migrated");
    assert_eq!(
        *test.targets.batches.lock().expect("no thread panicked"),
        [4_096, 4_096, 4_096, 4_096, 3_616]
    );
}

#[test]
fn a_cancelled_migration_leaves_no_file_in_any_phase() {
    struct CancelIn(Phase);
    impl Observer for CancelIn {
        fn on(&mut self, event: &Event) -> ControlFlow<()> {
            match event {
                Event::Advanced { phase, .. } if *phase == self.0 => ControlFlow::Break(()),
                _ => ControlFlow::Continue(()),
            }
        }
    }
    let test = test_migration(&EVERYTHING);
    for phase in [Phase::Verifying, Phase::Reading, Phase::Copying, Phase::Comparing] {
        let result = test.run_observed(&sound_log(), &mut CancelIn(phase));
        assert!(matches!(result, Err(Error::Cancelled)), "{phase:?}");
        assert_eq!(test.files_except_source(), [""; 0], "{phase:?}");
    }
}

#[test]
fn a_change_to_the_source_during_the_migration_is_detected() {
    struct WriteToSource(RefCell<Option<PathBuf>>);
    impl Observer for WriteToSource {
        fn on(&mut self, event: &Event) -> ControlFlow<()> {
            if matches!(event, Event::Started { phase: Phase::Comparing, .. })
                && let Some(path) = self.0.borrow_mut().take()
            {
                fs::write(path, b"longer than before").expect("written");
            }
            ControlFlow::Continue(())
        }
    }
    let test = test_migration(&EVERYTHING);
    let mut store = sound_log();
    store.files[0].path = test.path("source");
    let mut observer = WriteToSource(RefCell::new(Some(test.path("source"))));
    match test.run_observed(&store, &mut observer) {
        Err(Error::SourceChanged { path }) => assert_eq!(path, test.path("source")),
        other => panic!("not noticed: {other:?}"),
    }
    assert_eq!(test.files_except_source(), [""; 0]);
}

#[test]
fn overlapping_paths_and_unknown_groups_are_refused() {
    let mut test = test_migration(&EVERYTHING);
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    fs::create_dir(test.path("store")).expect("directory");
    let store = sound_log();
    let refuse = |target: &Path, source: &Path| {
        let replace_partial = true;
        let target = Target::check(Arc::clone(&fs), target, replace_partial).expect("free");
        let source = Source { store: &store, path: source, snapshots: None };
        match run(source, target, &test.options, &test.targets, &OsClock, &mut Unobserved) {
            Err(Error::Store(StoreError::Refused { what, .. })) => what,
            other => panic!("not refused: {other:?}"),
        }
    };
    let inside = refuse(&test.path("store/target"), &test.path("store"));
    assert_eq!(inside, "the target is inside its source");
    std::fs::write(test.path("t.partial"), b"a store with an odd name").expect("source");
    let same_name = refuse(&test.path("t"), &test.path("t.partial"));
    assert_eq!(same_name, "the source is at or below the target's temporary path (NAME.partial)");
    test.options.group = Some(GroupId::named("x"));
    assert!(matches!(test.run(&sound_log()), Err(Error::NoSuchGroup { .. })));
}

#[test]
fn every_loss_has_the_same_name_in_json_and_on_the_command_line() {
    for name in LossName::ALL {
        assert_eq!(name.as_str().parse(), Ok(*name));
        let json = serde_json::to_value(name).expect("serialises");
        assert_eq!(json, name.as_str());
    }
    let unknown = "times".parse::<LossName>().expect_err("no loss").to_string();
    assert!(
        unknown.starts_with("\"times\" is not a loss name; valid names are appended-at, "),
        "{unknown}"
    );
}

/// A format that holds everything except holes (missing indexes).
static WITHOUT_HOLES: LazyLock<Profile> =
    LazyLock::new(|| Profile { holds: Holds { holes: false, ..EVERYTHING.holds }, ..EVERYTHING });

#[test]
fn if_the_target_cannot_hold_a_hole_the_hole_is_reported_before_anything_is_written() {
    let test = test_migration(&WITHOUT_HOLES);
    test.run(&sound_log()).expect("a log without holes loses nothing");
    fs::remove_file(test.path("target")).expect("the first target");
    let mut log_with_hole = MemoryStore::of(&[(5, 1), (6, 1), (9, 2)]);
    let (what, outcome) = refused(test.run(&log_with_hole));
    assert_eq!(
        what,
        "indexes 7 to 8 are missing from the log and its snapshots, and the target cannot hold \
         holes"
    );
    assert_eq!(test.files_except_source(), [""; 0]);
    assert_eq!(outcome.findings.with_code(Code::HOLE), 1, "reported once");

    let state = log_with_hole.unnamed_state();
    state.compacted = Some(LogId { index: LogIndex(4), term: Term(1) });
    state.snapshot = Some(SnapshotNote {
        index: LogIndex(8),
        term: Term(1),
        id: None,
        note: SharedBytes::default(),
    });
    let outcome = test.run(&log_with_hole).expect("the snapshot covers the hole");
    assert_eq!(losses(&outcome), [(LossName::Hole, 2, true)]);
    assert_eq!(outcome.migration.plan.groups[0].first_index, Some(LogIndex(9)));
    assert_eq!(outcome.migration.compared.expect("compared").entries, 1);
    let compacted = test.written().unnamed_state().compacted;
    assert_eq!(compacted, Some(LogId { index: LogIndex(8), term: Term(1) }));
}
