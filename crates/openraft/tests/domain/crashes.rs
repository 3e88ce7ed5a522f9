//! Which vote a node has after a restart. Every fifth entry changes the members.

use fastrand::Rng;
use raftlog_openraft::{Durability, Postcard};
use raftlog_vfs::sim::{Choice, ImageNo, ImageSampling, Profile, SimFs};

use crate::id_u64::{Many, Old};
use crate::own_store::node_on;
use crate::plain::{Contents, Shared};
use crate::releases::{AnyProgram, At, Call, Log, Mode, Node, v0_9, v0_10};
use crate::story::ALL;

const LEADER: Mode = Mode { level: None, syncs_commits: false, node: Some(1) };
const FOLLOWER: Mode = Mode { node: Some(2), ..LEADER };
const WITHOUT_ID: Mode = Mode { node: None, ..LEADER };

pub fn programs() -> [Box<dyn AnyProgram>; 2] {
    [
        Box::<v0_9::Program<Old, Postcard>>::default(),
        Box::<v0_10::Program<Many, Postcard>>::default(),
    ]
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

/// The last byte of a vote in postcard is its grant.
fn is_granted(contents: &Contents) -> bool {
    contents.vote.as_ref().unwrap().last() == Some(&1)
}

fn starts_with_grant(program: &dyn AnyProgram, fs: &SimFs, mode: Mode) -> bool {
    is_granted(&open(program, fs, mode).read(ALL).0)
}

fn exported(program: &dyn AnyProgram, fs: &SimFs) -> Contents {
    let node = node_on(fs, None);
    program.export(&node).unwrap();
    program.plain(Shared::open(&node.fs, node.old()).unwrap()).read(ALL).0
}

/// Runs a leader, and checks after each step what a kill, a power cut and an export make of it.
fn lead(program: &dyn AnyProgram, mode: Mode, random: &mut Rng) {
    let (mut fs, mut log) = leader(program, mode);
    let mut last = 3;
    let mut commit = 0;
    for step in 0..30 {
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
        let is_changing = commit / 5 < last / 5;
        if !is_granted(&log.read(ALL).0) {
            assert!(!is_changing, "{mode:?}, step {step}");
            log.call(&Call::Vote(at(0), true));
        }
        let expected = log.read(ALL).0;
        for crash in [after_kill, after_power_cut] {
            let started = open(program, &crash(&fs), mode).read(ALL).0;
            for found in [started, exported(program, &crash(&fs))] {
                assert_eq!(is_granted(&found), is_changing, "{mode:?}, step {step}");
                if is_changing {
                    assert_eq!(found, expected, "{mode:?}, step {step}");
                }
            }
        }
    }
}

#[test]
fn a_leader_resumes_only_during_a_change_of_members_and_then_with_all_that_it_had() {
    let program = v0_9::Program::<Old, Postcard>::default();
    let mut random = Rng::with_seed(1);
    for level in [Durability::High, Durability::Low].map(Some) {
        for syncs_commits in [false, true] {
            lead(&program, Mode { level, syncs_commits, ..LEADER }, &mut random);
        }
    }
}

#[test]
fn only_a_follower_that_gives_its_id_keeps_the_grant_whatever_id_was_recorded() {
    let program = v0_9::Program::<Old, Postcard>::default();
    for earlier in [LEADER, FOLLOWER, WITHOUT_ID] {
        let (fs, log) = leader(&program, earlier);
        let killed = after_kill(&fs);
        drop(log);
        for stopped in [&killed, &fs] {
            for (mode, keeps_grant) in [(LEADER, false), (FOLLOWER, true), (WITHOUT_ID, false)] {
                let found = starts_with_grant(&program, &after_kill(stopped), mode);
                assert_eq!(found, keeps_grant, "{earlier:?}, then {mode:?}");
            }
        }
    }
}

#[test]
fn an_export_withdraws_the_grant_unless_the_last_start_was_that_of_a_follower() {
    let program = v0_9::Program::<Old, Postcard>::default();
    for (mode, keeps_grant) in [(LEADER, false), (FOLLOWER, true), (WITHOUT_ID, false)] {
        let (fs, log) = leader(&program, FOLLOWER);
        drop(log);
        drop(open(&program, &fs, mode));
        assert_eq!(is_granted(&exported(&program, &fs)), keeps_grant, "{mode:?}");
    }
}

#[test]
fn a_grant_that_was_withdrawn_does_not_return_at_the_next_start() {
    let program = v0_9::Program::<Old, Postcard>::default();
    let (fs, mut log) = leader(&program, LEADER);
    log.call(&Call::Append(vec![at(4), at(5)]));
    // The snapshot ends the change, but the log cannot store its commit index before the purge.
    log.call(&Call::Commit(at(9)));
    drop(log);
    for _ in 0..2 {
        assert!(!starts_with_grant(&program, &fs, LEADER));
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
fn a_release_that_never_resumes_keeps_its_granted_vote() {
    let program = v0_10::Program::<Many, Postcard>::default();
    for mode in [LEADER, WITHOUT_ID] {
        let (fs, mut log) = leader(&program, mode);
        log.call(&Call::Commit(at(3)));
        assert!(starts_with_grant(&program, &after_power_cut(&fs), mode));
        assert!(is_granted(&exported(&program, &after_power_cut(&fs))));
    }
}
