//! When a leader keeps its vote over a crash. Every fifth entry changes the members.

use std::path::Path;
use std::sync::Arc;

use fastrand::Rng;
use raftlog_fastlog::FastLog;
use raftlog_openraft::{Durability, Options, Postcard};
use raftlog_store_core::formats::embedded::RestartVote;
use raftlog_vfs::sim::{Choice, ImageNo, ImageSampling, Profile, SimClock, SimFs};
use raftlog_vfs::{Fs, Memo, Vfs};

use crate::id_u64::{Many, Old};
use crate::own_store::node_on;
use crate::plain::Shared;
use crate::releases::{AnyProgram, At, Call, Log, Mode, Node, v0_9, v0_10};
use crate::story::ALL;

pub fn programs() -> [Box<dyn AnyProgram>; 2] {
    [
        Box::<v0_9::Program<Old, Postcard>>::default(),
        Box::<v0_10::Program<Many, Postcard>>::default(),
    ]
}

/// From openraft 0.10.2 on, a restarted leader always holds an election.
fn resuming_programs() -> Vec<Box<dyn AnyProgram>> {
    programs().into_iter().filter(|program| program.resumes()).collect()
}

fn at(index: u64) -> At {
    At { term: 1, node: 1, index }
}

fn after_kill(fs: &SimFs) -> SimFs {
    SimFs::on(fs.disk())
}

fn after_power_cut(fs: &SimFs) -> SimFs {
    let (mut images, mut choice) = (fs.disk().images(ImageSampling::default()), Choice::default());
    images.choose(ImageNo(0), &mut choice);
    SimFs::on(images.build(&choice))
}

/// The witness of the log on `fs`.
fn memo(fs: &SimFs) -> Box<dyn Memo> {
    let (copy, clock, dir) =
        (Arc::new(after_kill(fs)), Arc::new(SimClock::new()), Path::new("/log"));
    let uid = FastLog::open(copy, clock, dir, &Options::default()).unwrap().uid();
    fs.memo_of_log(dir, uid).unwrap()
}

/// The `disk` in a machine whose memory is that of `machine`.
fn without_reboot(disk: SimFs, machine: &SimFs) -> SimFs {
    let [from, to] = [machine, &disk].map(memo);
    (0..4).for_each(|slot| to.write(slot, from.read(slot)).unwrap());
    disk
}

fn open(program: &dyn AnyProgram, fs: &SimFs, mode: Mode) -> Box<dyn Log> {
    program.import_redb(&Node { mode, ..node_on(fs, None) }).unwrap()
}

/// A leader that has the entries 0 to 3, and has committed 0.
fn leader(program: &dyn AnyProgram, mode: Mode) -> (SimFs, Box<dyn Log>) {
    let fs = SimFs::new(Profile::Drop);
    let mut log = open(program, &fs, mode);
    log.call(&Call::Vote(at(0), true));
    log.call(&Call::Append((0..4).map(at).collect()));
    log.call(&Call::Commit(at(0)));
    (fs, log)
}

/// Returns how often a power cut took the grant.
fn lead(program: &dyn AnyProgram, mode: Mode, random: &mut Rng) -> usize {
    let ((mut fs, mut log), mut last, mut commit, mut taken) = (leader(program, mode), 3, 0, 0);
    for step in 0..if mode.syncs_commits { 8 } else { 30 } {
        match random.u8(..10) {
            0 => {
                fs = after_kill(&fs);
                log = open(program, &fs, mode);
            }
            1 => {
                drop(log);
                log = open(program, &fs, mode);
            }
            2..6 if commit < last => {
                commit = random.u64(commit + 1..=last);
                log.call(&Call::Commit(at(commit)));
            }
            _ => {
                last += 1;
                log.call(&Call::Append(vec![at(last)]));
            }
        }
        let (expected, read) = (log.read(ALL).0, |fs| open(program, &fs, mode).read(ALL).0);
        assert_eq!(expected.vote.as_ref().unwrap().last(), Some(&1), "{mode:?}, step {step}");
        assert_eq!(read(after_kill(&fs)), expected, "{mode:?}, step {step}");
        let must_resume = mode.syncs_commits || commit / 5 < last / 5;
        for found in [after_power_cut(&fs), without_reboot(after_power_cut(&fs), &fs)].map(read) {
            if must_resume || found.vote == expected.vote {
                assert_eq!(found, expected, "{mode:?}, step {step}");
            }
            taken += usize::from(found.vote != expected.vote);
        }
    }
    taken
}

#[test]
fn a_leader_resumes_wherever_it_must_and_only_with_all_that_it_had() {
    let mut random = Rng::with_seed(1);
    for program in resuming_programs() {
        for level in [Durability::High, Durability::Low].map(Some) {
            for syncs_commits in [false, true] {
                let taken = lead(&*program, Mode { level, syncs_commits }, &mut random);
                assert_eq!(taken == 0, syncs_commits, "{level:?}");
            }
        }
    }
}

#[test]
fn a_leader_that_is_killed_right_after_its_start_resumes() {
    for program in programs() {
        let (fs, mut log) = leader(&*program, Mode::default());
        log.call(&Call::Commit(at(3)));
        log.call(&Call::Append(vec![at(4)]));
        drop(log);
        let mut log = open(&*program, &fs, Mode::default());
        let killed = after_kill(&fs);
        let (copy, clock) = (Arc::new(after_kill(&killed)), Arc::new(SimClock::new()));
        let engine = FastLog::open(copy, clock, Path::new("/log"), &Options::default()).unwrap();
        let state = engine.state(engine.groups()[0].1).unwrap();
        assert!(RestartVote::run_in(&state.note).is_some(), "the start was not written");
        assert_eq!(open(&*program, &killed, Mode::default()).read(ALL), log.read(ALL));
    }
}

#[test]
fn a_copy_that_is_put_back_without_a_reboot_does_not_resume() {
    for (program, has_restarted) in
        resuming_programs().iter().flat_map(|it| [(&**it, false), (&**it, true)])
    {
        let (fs, mut log) = leader(program, Mode::default());
        let copy = after_kill(&fs);
        if has_restarted {
            drop(log);
            log = open(program, &fs, Mode::default());
        }
        log.call(&Call::Commit(at(3)));
        let mut restored = open(program, &without_reboot(copy, &fs), Mode::default());
        assert_ne!(restored.read(ALL).0.vote, log.read(ALL).0.vote);
    }
}

#[test]
fn a_copy_from_a_time_when_all_was_synced_does_not_resume_either() {
    for program in resuming_programs() {
        let (fs, log) = leader(&*program, Mode::default());
        drop(log);
        drop(open(&*program, &fs, Mode::default()));
        let copy = after_kill(&fs);
        let mut log = open(&*program, &fs, Mode::default());
        for call in [Call::Commit(at(3)), Call::Append(vec![at(4)]), Call::Commit(at(4))] {
            log.call(&call);
        }
        let mut restored = open(&*program, &without_reboot(copy, &fs), Mode::default());
        assert_ne!(restored.read(ALL).0.vote, log.read(ALL).0.vote);
    }
}

#[test]
fn the_backup_of_a_stopped_leader_does_not_resume() {
    for program in resuming_programs() {
        let (fs, mut log) = leader(&*program, Mode::default());
        log.call(&Call::Commit(at(3)));
        drop(log);
        let backup = after_kill(&fs);
        let mut log = open(&*program, &fs, Mode::default());
        for call in [Call::Append(vec![at(4)]), Call::Commit(at(4))] {
            log.call(&call);
        }
        let restored = without_reboot(backup, &fs);
        // The first close removes the witness.
        for _ in 0..2 {
            let vote = open(&*program, &restored, Mode::default()).read(ALL).0.vote;
            assert_ne!(vote, log.read(ALL).0.vote);
        }
    }
}

#[test]
fn the_copy_of_an_idle_leader_does_not_resume_without_a_witness() {
    for program in resuming_programs() {
        let (fs, mut log) = leader(&*program, Mode::default());
        log.call(&Call::Commit(at(3)));
        let copy = after_kill(&fs);
        memo(&copy).remove().unwrap();
        assert_ne!(open(&*program, &copy, Mode::default()).read(ALL).0.vote, log.read(ALL).0.vote);
    }
}

#[test]
fn the_witness_of_another_log_at_the_same_path_is_ignored() {
    for program in programs() {
        let mode = Mode { syncs_commits: true, ..Mode::default() };
        let (fs, mut log) = leader(&*program, mode);
        let rename = |fs: &SimFs, from, to| fs.rename(Path::new(from), Path::new(to)).unwrap();
        let fs = after_kill(&fs);
        rename(&fs, "/log", "/first");
        fs.remove(&node_on(&fs, None).old()).unwrap();
        let mut other = open(&*program, &fs, mode);
        other.call(&Call::Vote(At { term: 9, ..at(0) }, true));
        let fs = after_kill(&fs);
        rename(&fs, "/log", "/second");
        rename(&fs, "/first", "/log");
        assert_eq!(open(&*program, &fs, mode).read(ALL), log.read(ALL));
    }
}

#[test]
fn a_log_that_lost_power_in_another_machine_does_not_resume() {
    for program in resuming_programs() {
        let (first, _killed) = leader(&*program, Mode::default());
        let second = after_kill(&first);
        let mut log = open(&*program, &second, Mode::default());
        for call in [Call::Commit(at(3)), Call::Append(vec![at(4)]), Call::Commit(at(4))] {
            log.call(&call);
        }
        let back = without_reboot(after_power_cut(&second), &first);
        assert_ne!(open(&*program, &back, Mode::default()).read(ALL).0.vote, log.read(ALL).0.vote);
    }
}

#[test]
fn a_new_node_creates_its_missing_directories_durably() {
    for program in programs() {
        for import in [AnyProgram::import_redb, AnyProgram::import] {
            let node = |fs: &SimFs| Node { dir: "/var/data".into(), ..node_on(fs, None) };
            let fs = SimFs::new(Profile::Drop);
            let mut log = import(&*program, &node(&fs)).unwrap();
            log.call(&Call::Vote(at(0), false));
            let mut found = import(&*program, &node(&after_power_cut(&fs))).unwrap();
            assert_eq!(found.read(ALL), log.read(ALL));
        }
    }
}

#[test]
fn an_export_after_a_kill_gives_the_vote_unchanged_and_leaves_no_memo() {
    for program in programs() {
        let (fs, mut log) = leader(&*program, Mode::default());
        let killed = after_kill(&fs);
        let (node, memo) = (node_on(&killed, None), memo(&killed));
        program.export(&node).unwrap();
        let own = Shared::open(&node.fs, node.old()).unwrap();
        assert_eq!(program.plain(own).read(ALL), log.read(ALL));
        assert!((0..4).all(|slot| memo.read(slot) == [0; 4]));
    }
}

#[test]
fn a_release_that_never_resumes_keeps_its_granted_vote_over_a_power_cut() {
    let program = v0_10::Program::<Many, Postcard>::default();
    let (fs, mut log) = leader(&program, Mode::default());
    log.call(&Call::Commit(at(3)));
    let mut restarted = open(&program, &after_power_cut(&fs), Mode::default());
    assert_eq!(restarted.read(ALL).0.vote, log.read(ALL).0.vote);
}
