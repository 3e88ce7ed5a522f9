//! Writes the history of a member in each format that `repair` can write.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use raftlog::fastlog::policy::Durability;
use raftlog::fastlog::{Batch, FastLog, Options, Stepping};
use raftlog::model::{Candidate, Entry, GroupId, HardState, LogIndex, LogState, Term, Vote};
use raftlog::store::Format;
use raftlog::store::open::{SinkOptions, create_sink};
use raftlog::store::target::Target;
use raftlog::vfs::os::OsFs;

use super::history::{Member, Write};
use crate::support::etcd_builder::{WalBuilder, bytes, numbers};

pub fn write(format: Format, member: &Member, path: &Path) {
    match format {
        Format::FastLog => fastlog(&[(GroupId::Unnamed, member)], path),
        Format::EtcdWal => etcd(member, path),
        Format::RaftFastlog => raft_fastlog(member, path),
        Format::RaftEngine => raft_engine(member, path),
        Format::Dqlite => dqlite(member, path),
        _ => by_sink(format, &[(GroupId::Unnamed, member)], path),
    }
}

fn hard_state(term: u64, candidate: Candidate, commit: Option<u64>) -> HardState {
    // As in raft-rs, 0 stands for no vote.
    let (term, candidate) =
        (Some(Term(term)), Some(candidate).filter(|it| *it != Candidate::Id(0)));
    HardState { term, vote: Some(Vote { term, candidate }), commit: commit.map(LogIndex) }
}

/// Writes only what is left at the end of the history.
pub fn by_sink(format: Format, groups: &[(GroupId, &Member)], path: &Path) {
    let target = Target::check(Arc::new(OsFs), path, false).unwrap();
    let options = SinkOptions::default();
    let mut sink = create_sink(format, target, &options).unwrap();
    for (group, member) in groups {
        let candidate = Candidate::Bytes(member.id.to_string().into_bytes().into());
        let hard = hard_state(member.term, candidate, None);
        sink.begin_group(group, &LogState { hard, ..LogState::default() }).unwrap();
        for (index, (term, payload)) in &member.log {
            sink.append(&[Entry::command(LogIndex(*index), Term(*term), payload)]).unwrap();
        }
    }
    sink.seal().unwrap().publish().unwrap();
}

/// The groups write in turn.
pub fn fastlog(groups: &[(GroupId, &Member)], path: &Path) {
    running_fastlog(groups, path, Durability::Low).close().unwrap();
}

/// What a kill leaves, after every write was synced.
pub fn killed_fastlog(member: &Member, path: &Path) {
    let running = tempfile::tempdir().unwrap();
    let _log = running_fastlog(&[(GroupId::Unnamed, member)], running.path(), Durability::High);
    crate::support::copy_tree(running.path(), path);
}

fn running_fastlog(groups: &[(GroupId, &Member)], path: &Path, level: Durability) -> FastLog {
    let (level, stepping) = (Some(level), Stepping::Caller);
    let options = Options { level, stepping, segment_bytes: Some(48 << 10), ..Options::default() };
    let log = FastLog::on_disk(path, &options).unwrap();
    for turn in 0..groups.iter().map(|(_, it)| it.writes.len()).max().unwrap() {
        for (id, member) in groups {
            let (group, mut batch) = (log.group_or_create(id).unwrap(), Batch::new());
            match member.writes.get(turn) {
                Some(Write::State { term, vote, commit }) => {
                    batch
                        .hard_state(group, &hard_state(*term, Candidate::Id(*vote), Some(*commit)))
                        .unwrap();
                }
                Some(Write::Entry { index, term, payload }) => {
                    batch
                        .append(group, &[Entry::command(LogIndex(*index), Term(*term), payload)])
                        .unwrap();
                }
                None => continue,
            }
            log.write(batch).unwrap();
        }
    }
    log
}

fn etcd(member: &Member, path: &Path) {
    let mut wal = WalBuilder::of_member(member.id);
    for write in &member.writes {
        match write {
            Write::State { term, vote, commit } => wal.state(*term, *vote, *commit),
            Write::Entry { index, term, payload } => wal.entry(*index, *term, payload),
        }
    }
    fs::create_dir(path).unwrap();
    for (name, records) in wal.segments {
        fs::write(path.join(name), [records, vec![0; 8192]].concat()).unwrap();
    }
}

fn raft_fastlog(member: &Member, path: &Path) {
    let sized = |bytes: &[u8]| [&(bytes.len() as u64).to_le_bytes(), bytes].concat();
    let set = |key: &[u8], value: &[u8]| [b"(".to_vec(), sized(key), sized(value)].concat();
    let (mut file, mut last, mut saved) = (Vec::new(), 0, 0);
    for write in &member.writes {
        match write {
            Write::State { term, vote, .. } if *term > saved => {
                file.extend(set(b"CurrentTerm", &term.to_le_bytes()));
                file.extend(set(b"LastVoteTerm", &term.to_le_bytes()));
                file.extend(set(b"LastVoteCand", vote.to_string().as_bytes()));
                saved = *term;
            }
            Write::State { .. } => {}
            Write::Entry { index, term, payload } => {
                if *index <= last {
                    file.push(b']');
                    file.extend([*index, last].map(u64::to_le_bytes).concat());
                }
                file.push(b'[');
                file.extend([1, *index, *term].map(u64::to_le_bytes).concat());
                file.extend([vec![0], sized(payload)].concat());
                last = *index;
            }
        }
    }
    fs::write(path, file).unwrap();
}

/// A file of version 1 with the region 1. As in TiKV, each batch has the region's state.
fn raft_engine(member: &Member, path: &Path) {
    use crate::support::etcd::varint_of;
    let checked = |bytes: Vec<u8>| [&bytes[..], &crc32fast::hash(&bytes).to_le_bytes()].concat();
    let mut file =
        [&b"RAFT-LOG-FILE-HEADER-9986AB3E47F320B394C8E84916EB0ED5"[..], &1u64.to_be_bytes()]
            .concat();
    let (mut hard, mut last) = (Vec::new(), 0);
    for write in &member.writes {
        let (block, mut footer) = match write {
            Write::State { term, vote, commit } => {
                hard = numbers(&[(1, *term), (2, *vote), (3, *commit)]);
                (Vec::new(), vec![1])
            }
            Write::Entry { index, term, payload } => {
                let entry = [numbers(&[(2, *term), (3, *index)]), bytes(4, payload)].concat();
                last = *index;
                let item =
                    [vec![2, 1, 1, 1], varint_of(last), varint_of(entry.len() as u64)].concat();
                (checked(entry), item)
            }
        };
        let state = [bytes(1, &hard), numbers(&[(2, last)])].concat();
        footer.extend([vec![1, 3, 1, 1, b'R', state.len() as u8], state].concat());
        let (footer, footer_at) = (checked(footer), 16 + block.len() as u64);
        file.extend(
            [(footer_at + footer.len() as u64) << 8, footer_at].map(u64::to_be_bytes).concat(),
        );
        file.extend([block, footer].concat());
    }
    fs::create_dir(path).unwrap();
    fs::write(path.join("0000000000000001.raftlog"), file).unwrap();
}

fn dqlite(member: &Member, path: &Path) {
    let step = |sum: u32, _| (sum << 1) ^ ((sum >> 31) * 0x04c1_1db7);
    let checksum = |bytes: &[u8]| {
        bytes.iter().fold(0, |sum, byte| (0..8).fold(sum ^ (u32::from(*byte) << 24), step))
    };
    let mut segment = 1u64.to_le_bytes().to_vec();
    for (term, payload) in member.log.values() {
        let header = [1, *term, (payload.len() as u64) << 32 | 1].map(u64::to_le_bytes).concat();
        segment.extend([checksum(&header), checksum(payload)].map(u32::to_le_bytes).concat());
        segment.extend([&header[..], payload].concat());
    }
    fs::create_dir(path).unwrap();
    fs::write(path.join(format!("{:016}-{:016}", 1, member.log.len())), segment).unwrap();
    fs::write(
        path.join("metadata1"),
        [1, 1, member.term, member.id].map(u64::to_le_bytes).concat(),
    )
    .unwrap();
}
