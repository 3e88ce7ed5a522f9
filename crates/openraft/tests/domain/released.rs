//! Logs that the adapter of commit 6641360 wrote, and then misread.

use std::fs::File;
use std::path::Path;
use std::sync::Arc;

use raftlog_jobs::event::Unobserved;
use raftlog_jobs::migrate::Request;
use raftlog_jobs::store::Format;
use raftlog_openraft::{Codec, Postcard};
use raftlog_vfs::Fs;
use raftlog_vfs::os::{OsClock, OsFs};
use serde::{Deserialize, Serialize};

use crate::plain::{Contents, Keys};
use crate::releases::block_on;
use crate::story::NAMES;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Peer(String, String, u16);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Command {
    Nop,
    Put(String, Vec<u8>),
}

impl std::fmt::Display for Command {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self:?}")
    }
}

openraft9::declare_raft_types!(Wide: D = Command, R = (), NodeId = u128, Node = Peer, SnapshotData = std::io::Cursor<Vec<u8>>);
openraft::declare_raft_types!(
    Named: D = Command, R = (), NodeId = String, Node = Peer,
    LeaderId = openraft::impls::leader_id_std::LeaderId<u64, String>
);

/// Unpacks the log `name`, and returns what its rollback holds before any program has opened it.
fn unpacked(dir: &Path, name: &str) -> Contents {
    let packed =
        concat!(env!("CARGO_MANIFEST_DIR"), "/../../fixtures/released/6641360-adapters.tar.gz");
    tar::Archive::new(flate2::read::GzDecoder::new(File::open(packed).unwrap()))
        .unpack(dir)
        .unwrap();
    let (fs, back): (Arc<dyn Fs>, _) = (Arc::new(OsFs), dir.join("back.redb"));
    let mut request = Request::to(Format::Redb);
    request.redb_format = Some(raftlog_jobs::store::RedbFormat::V3);
    request
        .convert(&fs, &OsClock, &dir.join(name).join("log.fastlog"), &back, &mut Unobserved)
        .unwrap();
    Contents::of_redb(&back, Keys { names: NAMES[0], are_options: false })
}

#[test]
fn a_vote_for_a_named_node_is_given_back() {
    use openraft::RaftLogReader;
    let dir = tempfile::tempdir().unwrap();
    let back = unpacked(dir.path(), "std-string");
    let path = dir.path().join("std-string/log.fastlog");
    let mut log =
        block_on(raftlog_openraft::v0_10::LogStore::<Named, Postcard>::open(path)).unwrap();
    let vote = block_on(log.read_vote()).unwrap().unwrap();
    // The program was killed, but this release of openraft holds an election in any case.
    assert_eq!(vote, openraft::Vote::new_committed(3, "node-1".to_owned()));
    assert_eq!((back.vote, back.rows.len()), (Postcard::encode(&vote).ok(), 21));
}

#[test]
#[cfg_attr(
    feature = "every-type",
    ignore = "that run may have the other leader id of openraft 0.9"
)]
fn entries_of_a_leader_with_a_wide_id_are_given_back() {
    use openraft9::RaftLogReader;
    let dir = tempfile::tempdir().unwrap();
    let back = unpacked(dir.path(), "u128");
    let path = dir.path().join("u128/log.fastlog");
    let mut log = block_on(raftlog_openraft::LogStore::<Wide, Postcard>::open(path)).unwrap();
    let entries = block_on(log.try_get_log_entries(..)).unwrap();
    let leader = openraft9::CommittedLeaderId::new(3, 0x0123_4567_89ab_cdef_0123_4567_89ab_cdef);
    assert_eq!(entries.last().unwrap().log_id, openraft9::LogId::new(leader, 20));
    let rows: Vec<_> = entries.iter().map(|entry| Postcard::encode(entry).unwrap()).collect();
    assert_eq!(back.rows.into_values().collect::<Vec<_>>(), rows);
}
