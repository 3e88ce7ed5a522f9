//! The import from a program's own store and the export to it, under power cuts.

use std::collections::HashSet;
use std::path::Path;
use std::sync::Arc;

use raftlog_jobs::store::redb::placeholder;
use raftlog_openraft::{Error, Postcard};
use raftlog_simulate::moments_of_job;
use raftlog_vfs::Vfs;
use raftlog_vfs::sim::{Choice, ImageNo, ImageSampling, Profile, SimClock, SimFs};

use crate::plain::{Contents, Keys, Shared, bytes_of};
use crate::releases::{AnyProgram, At, Call, Log, Mode, Node, v0_9};
use crate::story::{ALL, NAMES, Raft};

type Program = v0_9::Program<crate::id_u64::Old, Postcard>;

pub fn node_on(fs: &SimFs, state: Option<&str>) -> Node {
    let keys = Keys { names: NAMES[0], are_options: false };
    let (fs, clock) = (Arc::new(fs.clone()), Arc::new(SimClock::new()));
    Node {
        fs,
        clock: Some(clock),
        dir: "/".into(),
        keys,
        state: state.map(Into::into),
        mode: Mode { node: Some(0), ..Mode::default() },
    }
}

fn old_store(node: &Node) -> Result<Box<dyn Log>, String> {
    Shared::open(&node.fs, node.old()).map(|file| Program::default().plain(file))
}

fn write(log: &mut dyn Log, raft: &mut Raft) -> Contents {
    (0..25).flat_map(|_| raft.next()).for_each(|call| log.call(&call));
    log.read(ALL).0
}

/// A start or an export may take the grant from the vote, and nothing else.
fn without_grant(mut contents: Contents) -> Contents {
    contents.vote.as_mut().and_then(Vec::pop);
    contents
}

/// Calls `check` with each different disk that a power cut during `job` may leave.
fn at_every_cut(
    (fs, can_exchange): (&SimFs, bool),
    job: &dyn Fn(&SimFs) -> Result<(), Error>,
    mut check: impl FnMut(&SimFs, bool),
) {
    let (mut seen, mut counts) = (HashSet::new(), [0, 0]);
    for moment in moments_of_job(fs, job).unwrap() {
        let mut images =
            moment.disk.images(ImageSampling { samples: 4, ..ImageSampling::default() });
        let mut choice = Choice::default();
        for number in (0..images.len()).map(ImageNo) {
            images.choose(number, &mut choice);
            let fs = SimFs::on(images.build(&choice));
            fs.set_exchange(can_exchange);
            let old = bytes_of(&fs, Path::new("/old")).expect("the name is never free");
            let has_moved = placeholder::moved_to(&old).is_some();
            if seen.insert((
                fs.list(Path::new("/")).unwrap(),
                has_moved,
                images.digest(&choice) % 4,
            )) {
                counts[usize::from(has_moved)] += 1;
                check(&fs, has_moved);
            }
        }
    }
    assert!(counts.iter().all(|count| *count > 1), "{counts:?}");
}

#[test]
fn after_a_power_cut_at_any_moment_the_log_is_whole_and_no_stale_one_can_be_opened() {
    let states = [None, Some("/state")];
    for (state, can_exchange) in states.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let (fs, program, mut raft) =
            (SimFs::new(Profile::StrictPosix), Program::default(), Raft::new(1));
        fs.set_exchange(can_exchange);
        let (node, disk) = (node_on(&fs, state), (&fs, can_exchange));
        let first = write(old_store(&node).unwrap().as_mut(), &mut raft);
        fs.sync_dir(Path::new("/")).unwrap();
        at_every_cut(disk, &|fs| program.import(&node_on(fs, state)).map(drop), |fs, has_moved| {
            let node = node_on(fs, state);
            assert_eq!(
                old_store(&node).ok().map(|mut old| old.read(ALL).0),
                (!has_moved).then(|| first.clone())
            );
            // The old program may go on until the placeholder has its place.
            let expected = old_store(&node).map_or(first.clone(), |mut old| {
                old.call(&Call::Vote(At { term: 9000, node: 1, index: 0 }, false));
                old.read(ALL).0
            });
            assert_eq!(
                without_grant(program.import(&node).unwrap().read(ALL).0),
                without_grant(expected.clone())
            );
            if let Some(state) = node.state.clone() {
                assert_eq!(*Shared::open(&node.fs, state).unwrap().lock(), expected);
            }
        });

        let second = write(program.import(&node).unwrap().as_mut(), &mut raft);
        assert!(second.purged > first.purged || second.rows != first.rows);
        at_every_cut(disk, &|fs| program.export(&node_on(fs, state)), |fs, has_moved| {
            let (node, expected) = (node_on(fs, state), without_grant(second.clone()));
            let old = || old_store(&node).ok().map(|mut old| without_grant(old.read(ALL).0));
            assert_eq!(old(), (!has_moved).then(|| expected.clone()));
            program.export(&node).unwrap();
            assert_eq!(old(), Some(expected));
            assert!(fs.list(&node.log()).is_err());
        });
    }
}

#[test]
fn two_logs_that_differ_are_refused_and_an_exported_log_is_not_created_again() {
    let (fs, program, mut raft) =
        (SimFs::new(Profile::StrictPosix), Program::default(), Raft::new(2));
    let node = node_on(&fs, None);
    write(program.import(&node).unwrap().as_mut(), &mut raft);
    assert!(old_store(&node).is_err(), "a new node gets a placeholder too");
    program.export(&node).unwrap();
    fs.rename(&node.old(), Path::new("/elsewhere")).unwrap();
    assert!(matches!(program.import(&node).err(), Some(Error::Import { .. })));

    fs.rename(Path::new("/elsewhere"), &node.old()).unwrap();
    old_store(&node).unwrap().call(&Call::Vote(At { term: 9000, node: 1, index: 0 }, false));
    raftlog_vfs::Fs::rename_new(&fs, Path::new("/log.exported"), &node.log()).unwrap();
    let Some(Error::Import { what, .. }) = program.import(&node).err() else {
        panic!("not refused")
    };
    assert!(what.contains("Verify their directory"), "{what}");
    assert!(matches!(program.export(&node), Err(Error::Import { .. })));
}

#[test]
fn a_log_does_not_go_back_without_the_store_of_its_state_machine() {
    let (fs, program, mut raft) =
        (SimFs::new(Profile::StrictPosix), Program::default(), Raft::new(3));
    let node = node_on(&fs, Some("/state"));
    write(old_store(&node).unwrap().as_mut(), &mut raft);
    drop(program.import(&node).unwrap());
    assert!(matches!(program.export(&node_on(&fs, None)), Err(Error::Import { .. })));
    program.export(&node).unwrap();
}

#[test]
fn a_state_machine_that_an_earlier_import_has_left_behind_does_not_start_empty() {
    let (fs, program, mut raft) =
        (SimFs::new(Profile::StrictPosix), Program::default(), Raft::new(4));
    let (early, late) = (node_on(&fs, None), node_on(&fs, Some("/state")));
    write(old_store(&early).unwrap().as_mut(), &mut raft);
    drop(program.import(&early).unwrap());
    let refusal = program.import(&late).err().unwrap().to_string();
    assert!(refusal.contains("/old.imported"), "{refusal}");
    fs.rename(Path::new("/old.imported"), Path::new("/state")).unwrap();
    drop(program.import(&late).unwrap());
}

#[test]
fn an_export_replaces_the_old_log_in_the_store_of_the_state_machine() {
    let mut purges_past_the_old_log = 0;
    for seed in 0..40 {
        for program in crate::crashes::programs() {
            let (fs, mut raft) = (SimFs::new(Profile::Drop), Raft::new(seed));
            let node = node_on(&fs, Some("/state"));
            let own = || program.plain(Shared::open(&node.fs, node.old()).unwrap());
            let old = write(own().as_mut(), &mut raft);
            let mut log = program.import(&node).unwrap();
            (0..seed).flat_map(|_| raft.next()).for_each(|call| log.call(&call));
            // A follower keeps its vote, whatever the old store has.
            log.call(&Call::Vote(At { term: 9000, node: 1, index: 0 }, true));
            let expected = log.read(ALL);
            drop(log);
            program.export(&node).unwrap();
            assert_eq!(own().read(ALL), expected, "seed {seed}");
            let is_gone = |row| !expected.0.rows.contains_key(row);
            purges_past_the_old_log +=
                usize::from(!old.rows.is_empty() && old.rows.keys().all(is_gone));
        }
    }
    assert!(purges_past_the_old_log > 10, "{purges_past_the_old_log}");
}
