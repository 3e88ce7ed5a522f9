//! The copy that is written while the plan is made.

use std::fs;
use std::ops::ControlFlow;

use raftlog::event::{Event, Observer, Phase};
use raftlog::model::{Code, EntryKind};

use super::*;
use crate::support::stores::{write_large_log, write_snapshot};
use crate::support::{json, names_in, strace, text};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_main_job_reads_its_source_once() {
    for format in [Format::Redb, Format::BoltDb] {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("source");
        write_large_log(format, &source, 12_000, 900);
        let target = dir.path().join("target");
        let arguments = ["migrate", text(&source), text(&target), "--to", "fastlog"];
        let Some(read_bytes) = strace::bytes_read_from(&source, &arguments) else { return };
        let live_bytes = opened(&source).space().unwrap().live_bytes;
        // Recognising the log reads samples, and pages are read ahead.
        let times = read_bytes as f64 / live_bytes as f64;
        assert!((0.9..1.6).contains(&times), "{format} was read {times} times");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_sound_source_is_written_once_and_has_the_plan_of_a_dry_run() {
    for (from, to) in FORMATS.into_iter().flat_map(|from| FORMATS.map(|to| (from, to))) {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("source");
        let target = dir.path().join("target");
        write_log(from, &source, 1..=4_200);
        let targets = Targets::default();
        let dry = targets
            .migrate(&source, &target, &Options { dry_run: true, ..Options::to(to) })
            .unwrap();
        assert_eq!(targets.created.get(), 0);
        let mut done = targets.migrate(&source, &target, &Options::to(to)).unwrap().migration;
        assert_eq!(targets.created.get(), 1, "{from} to {to}");
        done.plan.space_free_bytes = dry.migration.plan.space_free_bytes;
        assert_eq!(done.plan, dry.migration.plan);
        let written = entries_of(opened(&target).as_ref(), &GroupId::Unnamed);
        assert!(written.into_iter().eq((1..=4_200).map(entry)), "{from} to {to}");
    }
}

#[test]
fn nothing_is_created_if_consent_is_certain_to_be_needed() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("source");
    let mut committed = state();
    committed.hard.commit = Some(LogIndex(1));
    // The first loss is in the state, and the second in the entries.
    for (state, to) in [(committed, Format::BoltDb), (state(), Format::RaftFastlog)] {
        write(Format::FastLog, &source, &[(GroupId::Unnamed, state, (1..=9).map(entry).collect())]);
        let targets = Targets::default();
        let result = targets.migrate(&source, &dir.path().join("target"), &Options::to(to));
        assert!(matches!(result, Err(migrate::Error::Refused { .. })), "{result:?}");
        assert_eq!(targets.created.get(), 0, "{to}");
        fs::remove_dir_all(&source).unwrap();
    }
}

#[test]
fn a_finding_in_the_last_entry_removes_the_copy_unless_it_is_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("source");
    let mut entries = Vec::from_iter((1..=4_200).map(entry));
    plant((4_200, |entry| entry.term = Term(1)), &mut entries);
    write(Format::Redb, &source, &[(GroupId::Unnamed, state(), entries)]);
    let target = dir.path().join("target");
    let targets = Targets::default();
    let mut options = Options::to(Format::FastLog);
    let result = targets.migrate(&source, &target, &options);
    assert!(matches!(result, Err(migrate::Error::Findings { .. })), "{result:?}");
    assert_eq!(targets.created.get(), 1);
    assert_eq!(names_in(dir.path()), ["source"]);

    let leftover = dir.path().join("target.partial");
    fs::write(&leftover, "from an interrupted run").unwrap();
    let arguments = ["migrate", text(&source), text(&target), "--to", "fastlog", "--yes", "--json"];
    json(1, &arguments);
    assert_eq!(fs::read_to_string(&leftover).unwrap(), "from an interrupted run");
    fs::remove_file(leftover).unwrap();

    options.accept.push(Code::FALLING_TERM);
    assert_eq!(
        targets.migrate(&source, &target, &options).unwrap().migration.plan.accepted,
        ["R102"]
    );
}

#[test]
fn the_copy_starts_again_after_a_hole() {
    let dir = tempfile::tempdir().unwrap();
    let raft = dir.path().join("node/raft");
    fs::create_dir_all(&raft).unwrap();
    write_log(Format::BoltDb, &raft.join("raft.db"), (1..=4_200).chain(5_001..=5_009));
    write_snapshot(&raft, (2, 5_000), &["a"]);
    for to in ["fastlog", "raft-wal"] {
        let target = dir.path().join(to);
        let arguments =
            ["migrate", text(&raft), text(&target), "--to", to, "--allow-loss", "hole", "--json"];
        assert_eq!(json(0, &arguments)["result"]["compared"]["entries"], 9);
        let written = entries_of(opened(&target).as_ref(), &GroupId::Unnamed);
        assert!(written.iter().map(|entry| entry.index.0).eq(5_001..=5_009));
    }
}

#[test]
fn every_group_keeps_its_entries_between_empty_groups() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("source");
    let lengths = [("1", 0), ("10", 7), ("2", 0), ("3", 4_100), ("4", 1), ("5", 0)];
    let groups = lengths
        .map(|(name, last)| (GroupId::named(name), state(), Vec::from_iter((1..=last).map(entry))));
    write(Format::Redb, &source, &groups);
    for chosen in [None, Some(GroupId::named("3"))] {
        let target = dir.path().join("target");
        let targets = Targets::default();
        let options = Options { group: chosen.clone(), ..Options::to(Format::FastLog) };
        targets.migrate(&source, &target, &options).unwrap();
        assert_eq!(targets.created.get(), 1);
        let written = opened(&target);
        for (group, _, entries) in &groups {
            if chosen.as_ref().is_none_or(|chosen| chosen == group) {
                assert!(entries_of(written.as_ref(), group) == *entries, "{group:?}");
            }
        }
        fs::remove_dir_all(target).unwrap();
    }
}

/// The check stops passing entries on when a log has more than 65,536 runs.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_that_the_check_leaves_incomplete_is_not_used() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("source");
    let mut entries = Vec::from_iter((1..=66_000).map(entry));
    entries.iter_mut().step_by(2).for_each(|entry| entry.kind = EntryKind::Barrier);
    write(Format::Redb, &source, &[(GroupId::Unnamed, state(), entries)]);
    let target = dir.path().join("target");
    let targets = Targets::default();
    targets.migrate(&source, &target, &Options::to(Format::FastLog)).unwrap();
    assert_eq!(targets.created.get(), 2);
    assert_eq!(entries_of(opened(&target).as_ref(), &GroupId::Unnamed).len(), 66_000);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_copy_is_shown_as_copying_and_can_be_cancelled_while_the_source_is_checked() {
    struct CancelCopy(Vec<Phase>);
    impl Observer for CancelCopy {
        fn on(&mut self, event: &Event) -> ControlFlow<()> {
            match event {
                Event::Started { phase, .. } => self.0.push(*phase),
                Event::Advanced { phase: Phase::Copying, entries, .. } => {
                    assert!(*entries > 0);
                    return ControlFlow::Break(());
                }
                _ => {}
            }
            ControlFlow::Continue(())
        }
    }
    for format in [Format::Redb, Format::BoltDb] {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("source");
        write_large_log(format, &path, 800, 10_000);
        let store = opened(&path);
        let source = Source { store: store.as_ref(), path: &path, snapshots: None };
        let target = Target::check(os_fs(), &dir.path().join("target"), REPLACE_PARTIAL).unwrap();
        let targets = Targets::default();
        let mut observer = CancelCopy(Vec::new());
        let options = Options::to(Format::FastLog);
        let result = migrate::run(source, target, &options, &targets, &OsClock, &mut observer);
        assert!(matches!(result, Err(migrate::Error::Cancelled)), "{result:?}");
        assert_eq!(observer.0, [Phase::Verifying, Phase::Copying]);
        assert_eq!(targets.created.get(), 1);
        assert_eq!(names_in(dir.path()), ["source"]);
    }
}
