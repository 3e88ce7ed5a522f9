//! Tests of read-ahead: while a migration writes, another thread reads the next entries. The logs
//! here are long enough to trigger it, and most tests make the migration fail partway.

use super::*;

const ENTRIES: u64 = 30_000;

fn long_log() -> MemoryStore {
    let mut store = MemoryStore::of(&[(1, 1)]);
    let entries = (1..=ENTRIES).map(|index| Ok(located(entry(index, 1))));
    store.group(&GroupId::Unnamed).1 = entries.collect();
    // An early copy ends when it is larger than the files of its source.
    store.files[0].size_bytes = 1 << 20;
    store
}

#[test]
fn all_entries_of_a_long_log_are_copied_in_order() {
    let test = test_migration(&EVERYTHING);
    let outcome = test.run(&long_log()).expect("migrated");
    let Migration { copied, compared, .. } = outcome.migration;
    assert_eq!(copied.expect("written").entries, ENTRIES);
    assert_eq!(compared.expect("compared").entries, ENTRIES);
    let mut written = test.written();
    let pieces = &written.group(&GroupId::Unnamed).1;
    let indexes = pieces.iter().flatten().map(|piece| piece.entry.index.0);
    assert!(indexes.eq(1..=ENTRIES));
}

#[test]
fn a_source_that_fails_in_the_middle_leaves_nothing_behind() {
    let test = test_migration(&EVERYTHING);
    let mut store = long_log();
    store.fails_at = Some(LogIndex(ENTRIES / 2));
    match test.run(&store) {
        Err(Error::Store(StoreError::Io(error))) => assert_eq!(error.action, "read"),
        other => panic!("not stopped: {other:?}"),
    }
    assert_eq!(test.files_except_source(), [""; 0]);
}

#[test]
fn all_damage_in_a_long_log_is_reported() {
    let test = test_migration(&EVERYTHING);
    let mut store = long_log();
    let fault =
        Finding::new(Code::UNDECODABLE, FaultKind::Note { found: "x".to_owned() }).at(place(3));
    for at in [10_000, 20_000] {
        store.group(&GroupId::Unnamed).1[at] = Err(Box::new(fault.clone()));
    }
    match test.run(&store) {
        Err(Error::Findings { outcome }) => {
            assert_eq!(outcome.findings.with_code(Code::UNDECODABLE), 2);
            assert_eq!(
                outcome.migration.plan.groups[0].entries,
                ENTRIES - 2,
                "the whole log was read"
            );
        }
        other => panic!("not stopped: {other:?}"),
    }
    assert_eq!(test.files_except_source(), [""; 0]);
}

#[test]
fn a_target_failure_during_read_ahead_ends_the_migration() {
    let mut test = test_migration(&EVERYTHING);
    for batches in [0, 1, 3] {
        test.targets.batches_max = Some(batches);
        match test.run(&long_log()) {
            Err(Error::Store(StoreError::Io(error))) => {
                assert_eq!(error.source.kind(), std::io::ErrorKind::StorageFull);
            }
            other => panic!("not stopped: {other:?}"),
        }
        assert_eq!(test.files_except_source(), [""; 0], "after {batches} batches");
        test.targets.batches.lock().expect("no thread panicked").clear();
    }
}

#[test]
fn cancelling_takes_effect_at_once() {
    /// Cancels the migration in the given phase, after the given number of entries.
    struct CancelAfter(Phase, u64);
    impl Observer for CancelAfter {
        fn on(&mut self, event: &Event) -> ControlFlow<()> {
            match event {
                Event::Advanced { phase, entries, .. } if *phase == self.0 => {
                    assert!(*entries <= self.1, "another event after cancelling");
                    if *entries == self.1 {
                        ControlFlow::Break(())
                    } else {
                        ControlFlow::Continue(())
                    }
                }
                _ => ControlFlow::Continue(()),
            }
        }
    }
    let test = test_migration(&EVERYTHING);
    for phase in [Phase::Copying, Phase::Comparing] {
        // Progress is reported after every 4,096 entries.
        let result = test.run_observed(&long_log(), &mut CancelAfter(phase, 2 * 4_096));
        assert!(matches!(result, Err(Error::Cancelled)), "{phase:?}: {result:?}");
        assert_eq!(test.files_except_source(), [""; 0], "{phase:?}");
    }
}

#[test]
fn the_first_difference_in_a_long_log_is_found_in_either_half() {
    type Change = fn(&mut MemoryStore);
    // The first half is four batches of 4,096 entries.
    let changes: [(&str, Change); 6] = [
        ("term of entry 16384", |store| store.unnamed_entry(16_383).term = Term(9)),
        ("term of entry 16385", |store| store.unnamed_entry(16_384).term = Term(9)),
        ("term of entry 14000", |store| {
            store.unnamed_entry(13_999).term = Term(9);
            store.unnamed_entry(16_384).term = Term(9);
        }),
        ("entry 16384 is missing", |store| drop(store.group(&GroupId::Unnamed).1.remove(16_383))),
        ("entry 30001 is unexpected", |store| {
            store.group(&GroupId::Unnamed).1.push(Ok(located(entry(ENTRIES + 1, 1))));
        }),
        ("found entry 0 instead of entry 1", |store| {
            store.group(&GroupId::Unnamed).1.insert(0, Ok(located(entry(0, 1))));
        }),
    ];
    for (expected, change) in changes {
        let mut test = test_migration(&EVERYTHING);
        test.targets.change_written = Box::new(change);
        match test.run(&long_log()) {
            Err(Error::Mismatch { difference, .. }) => assert_eq!(difference, expected),
            other => panic!("not noticed: {other:?}"),
        }
        assert_eq!(test.files_except_source(), ["target.failed"]);
    }
}

#[test]
fn an_unreadable_entry_is_never_left_out_even_if_its_fault_is_only_a_warning() {
    let test = test_migration(&MINIMAL_PROFILE);
    let mut store = sound_log();
    let fault = Finding::new(Code::UNDECODABLE, FaultKind::Note { found: "x".to_owned() });
    let warning = fault.as_severity(raftlog_model::Severity::Warning);
    store.group(&GroupId::Unnamed).1[2] = Err(Box::new(warning));
    let result = test.run(&store);
    assert!(matches!(result, Err(Error::Store(StoreError::Fault(_)))), "{result:?}");
    assert_eq!(test.files_except_source(), [""; 0]);
}
