//! A group that returns to a node is created together with its vote.

use openraft::Vote;
use openraft::storage::RaftLogStorage;
use raft::Storage;
use raftlog_openraft::Postcard;
use raftlog_simulate::moments_of_job;
use raftlog_vfs::sim::{Profile, SimFs};

use super::example::add_replica;
use super::{after_power_cut, builder};
use crate::embedding::{Types, block_on};

type OpenraftStore = raftlog_openraft::LogStore<Types, Postcard>;
type RaftRsStore = raftlog_raft_rs::LogStore;

/// What a kill or a power cut leaves at each moment of `create`, on a disk that has an empty log.
fn crashes(
    fs: &SimFs,
    create: &dyn Fn(&SimFs) -> Result<(), raftlog_raft_rs::Error>,
) -> Vec<SimFs> {
    let mut disks = Vec::new();
    for moment in moments_of_job(fs, create).unwrap() {
        let killed = SimFs::on(moment.disk);
        disks.push(after_power_cut(&killed));
        disks.push(killed);
    }
    disks
}

#[test]
fn no_crash_leaves_a_replica_of_raft_rs_without_its_vote() {
    let open = |fs: &SimFs| builder::<RaftRsStore>(fs).open_groups();
    let fs = SimFs::new(Profile::Drop);
    open(&fs).unwrap().close().unwrap();
    let mut created = 0;
    for disk in crashes(&fs, &|fs| add_replica(&open(fs)?, "shard", 7, 2).map(drop)) {
        let Ok(replica) = open(&disk).unwrap().open("shard") else { continue };
        let hard = replica.initial_state().unwrap().hard_state;
        assert_eq!((hard.term, hard.vote), (7, 2));
        created += 1;
    }
    assert!(created > 0);
}

#[test]
fn no_crash_leaves_a_replica_of_openraft_without_its_vote() {
    let open = |fs: &SimFs| block_on(builder::<OpenraftStore>(fs).open_groups());
    let vote = Vote::new(7, 2);
    let create = |fs: &SimFs| {
        block_on(OpenraftStore::create_with_vote(&open(fs)?, "shard", &vote)).map(drop)
    };
    let fs = SimFs::new(Profile::Drop);
    block_on(open(&fs).unwrap().close()).unwrap();
    let mut created = 0;
    for disk in crashes(&fs, &create) {
        let Ok(mut replica) = block_on(open(&disk).unwrap().open("shard")) else { continue };
        assert_eq!(block_on(replica.read_vote()).unwrap(), Some(vote));
        created += 1;
    }
    assert!(created > 0);
}
