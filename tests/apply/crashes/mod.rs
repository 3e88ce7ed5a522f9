//! The executor on the simulated disk: a power cut, a kill, a full disk or an I/O error at each of its
//! calls, for every kind of change. `trial` has the rules that each resulting state must meet.
//!
//! Each change is followed by `revert` and `discard --move-to`, and the power is also cut during
//! each recovery. A model that is independent of the code under test checks each resulting state:
//!
//! - A server finds all the old files, all the new files, or a barrier that prevents it from
//!   starting. There is one exception. If a directory replaces a file on a file system without an
//!   atomic exchange, such as NFS, the path does not exist between the two renames.
//! - An unfinished change is reported. Finishing the change produces exactly the new files, and
//!   reverting it produces exactly the old files.
//! - If a server has written to the node in the meantime, no command undoes that write, and a
//!   single command resolves the unfinished change.
//!
//! One test removes each sync in turn, and requires that these checks then fail. Another test tries
//! to open logs that are protected by a barrier with redb 2, redb 5, FastLog and both adapters.

mod cases;
mod files;
mod machine;
mod programs;
mod trial;

use std::collections::BTreeSet;

use raftlog::vfs::sim::{CallNo, Disk, Fault, FaultPlan, ImageSampling, Refusal, Seed};

use crate::support::{Level, ci_or_deep, level, quick_or_ci, seeded_sample};
use cases::CASES;
use machine::Syncs;
use trial::{Command, Trial, Trouble, Verdict, flushed, is_unfinished};

/// Between them, these cases make every kind of sync, except that of a new owner. The simulated disk
/// never loses a change of owner.
const WITH_EVERY_SYNC: [&str; 4] = [
    "set a directory aside",
    "two actions beside a file",
    "a new file, kept beside",
    "a new file, kept on another disk",
];

/// Once the journal is written, so few changes are pending that all their images are tried.
fn sampling() -> ImageSampling {
    let (exhaustive_max, samples) = ci_or_deep((32, 8), (512, 64));
    ImageSampling { exhaustive_max, samples, seed: Seed(66), ..ImageSampling::default() }
}

/// Runs `test` for each case, and reports all failures. At the level `quick`, only for the `sample`.
fn for_each_case(sample: &[&str], test: impl Fn(&mut Trial<'_>) -> Verdict) {
    assert!(sample.iter().all(|name| CASES.iter().any(|case| case.name == *name)));
    let chosen = CASES.iter().filter(|it| level() > Level::Quick || sample.contains(&&*it.name));
    let failures: Vec<String> = chosen
        .filter_map(|case| {
            let problem = test(&mut Trial::new(case, sampling())).err();
            problem.map(|problem| format!("{}: {problem}", case.name))
        })
        .collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// The three commands, each with the disk on which it starts.
fn commands(trial: &Trial<'_>) -> [(Command, Disk); 3] {
    let applied = flushed(&trial.run_well(&trial.start, Command::Execute).end);
    let start = trial.start.clone();
    [(Command::Execute, start), (Command::Revert, applied.clone()), (Command::Discard, applied)]
}

#[test]
fn a_power_cut_at_any_call_leaves_the_old_files_or_the_new_ones() {
    for_each_case(&["patch", "to raft-wal"], |trial| {
        commands(trial).iter().try_for_each(|(command, disk)| {
            trial.judge_run(&trial.run_well(disk, *command), quick_or_ci(0, 1))
        })
    });
}

/// A kill leaves changes pending, which the next run must not overtake.
#[test]
fn a_kill_at_any_call_can_be_followed_by_a_power_cut() {
    for_each_case(&["write a new file", "two actions beside a file"], |trial| {
        for (command, disk) in commands(trial) {
            for (killed, _) in trial.run_well(&disk, command).moments {
                let verdict = match command {
                    Command::Discard => trial.judge_discarding(&killed),
                    _ => trial.judge_state(&killed, Some(0)),
                };
                let call = killed.next_call().0;
                verdict.map_err(|it| format!("{command:?}, killed before call {call}: {it}"))?;
            }
        }
        Ok(())
    });
}

#[test]
fn a_full_disk_or_an_error_at_any_call_harms_nothing() {
    let part = Fault::WriteFails { refusal: Refusal::Enospc, written_bytes: 100 };
    // The disk stays full, but the error of the device passes.
    let faults = [(Fault::Fails(Refusal::Enospc), 500), (Fault::Fails(Refusal::Eio), 1), (part, 1)];
    for_each_case(&["write over a file"], |trial| {
        for (command, disk) in commands(trial) {
            let calls = trial.run_well(&disk, command).moments.len() as u64;
            let failures = (0..calls).flat_map(|call| faults.map(|fault| (call, fault)));
            // The level `quick` has only one small case.
            for (first, (fault, count)) in seeded_sample(quick_or_ci(usize::MAX, 60), failures) {
                let failing = (first..first + count).map(CallNo);
                let faults = failing.fold(FaultPlan::new(), |plan, call| plan.at(call, fault));
                let run = trial.run(&disk, command, Trouble { faults, ..Trouble::default() });
                // Most calls are no writes.
                if fault != part || run.outcome.is_err() {
                    let context = |it| format!("{command:?}, {fault:?} at call {first}: {it}");
                    trial.judge_failure(&disk, &run).map_err(context)?;
                }
            }
        }
        Ok(())
    });
}

/// Its staged files are removed, so nobody could finish that change.
#[test]
fn a_journal_whose_sync_has_failed_does_not_come_back_after_a_power_cut() {
    for_each_case(&["patch"], |trial| {
        let moments = trial.run_well(&trial.start, Command::Execute).moments;
        let (before_sync, _) =
            moments.iter().find(|(disk, is_sync)| *is_sync && is_unfinished(disk)).unwrap();
        let faults = FaultPlan::new().at(before_sync.next_call(), Fault::Fails(Refusal::Eio));
        let run =
            trial.run(&trial.start, Command::Execute, Trouble { faults, ..Trouble::default() });
        assert!(run.outcome.is_err());
        let mut images = run.end.images(ImageSampling { samples: 128, ..sampling() }).distinct();
        if images.any(|image| is_unfinished(&image.disk)) {
            return Err("the journal is back".to_owned());
        }
        // Until its removal is durable, the journal needs all its staged files.
        for (disk, _) in &run.moments {
            trial.judge_cut(disk, Command::Execute, 0)?;
        }
        Ok(())
    });
}

/// Leaves out each statement of the executor that makes a sync, and requires that a check then fails.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_sync_is_needed() {
    if !cfg!(debug_assertions) {
        return skipped_tests::skip(
            "the backtraces of an optimised build do not show each statement",
        );
    }
    let (mut statements, mut needed) = (BTreeSet::new(), BTreeSet::new());
    for case in CASES.iter().filter(|case| WITH_EVERY_SYNC.contains(&&*case.name)) {
        let mut trial = Trial::new(case, sampling());
        let moments = trial.run_well(&trial.start, Command::Execute).moments;
        // A run that continues a killed one begins with syncs of its own.
        let killed = moments.into_iter().filter(|(disk, is_sync)| *is_sync && is_unfinished(disk));
        let finishing = killed.map(|(disk, _)| (Command::Finish, disk));
        for (command, disk) in commands(&trial).into_iter().chain(finishing) {
            let with = |syncs| Trouble { syncs, ..Trouble::default() };
            let recording = Syncs { statements: Some(BTreeSet::new()), dropped: None };
            let complete = trial.run(&disk, command, with(recording));
            assert_eq!(trial.judge_run(&complete, 0), Ok(()), "{}", case.name);
            for statement in complete.syncs.statements.unwrap() {
                let dropping = Syncs { statements: None, dropped: Some(statement.clone()) };
                let run = || trial.run(&disk, command, with(dropping));
                if !needed.contains(&statement) && trial.clone().judge_run(&run(), 0).is_err() {
                    needed.insert(statement.clone());
                }
                statements.insert(statement);
            }
        }
    }
    assert_eq!(statements.difference(&needed).next(), None, "this is not needed");
    assert!(needed.len() >= 10, "{needed:#?}");
}
