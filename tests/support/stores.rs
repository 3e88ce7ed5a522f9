//! Writes stores for tests with raftlog's own writers, which the code calls sinks.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use raftlog::bench::LogShape;
use raftlog::model::{
    Candidate, Entry, EntryExtra, EntryKind, GroupId, HardState, LogIndex, LogState, SharedBytes,
    Term, Vote,
};
use raftlog::store::Format;
use raftlog::store::open::{SinkOptions, create_sink};
use raftlog::store::target::Target;
use raftlog::vfs::Fs;
use raftlog::vfs::os::OsFs;

const REPLACE_PARTIAL: bool = false;

/// Writes a log with many entries, for tests that need a slow job.
pub fn write_large_log(format: Format, path: &Path, entries: u64, payload_bytes: usize) {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    LogShape { entries, payload_bytes }.write(&fs, format, path).expect("a large log");
}

/// Writes a raft-boltdb file from (index, term) pairs. The current term is the last entry's term.
pub fn write_bolt_log(path: &Path, entries: &[(u64, u64)]) {
    let entry = |(index, term): &(u64, u64)| {
        Entry::command(LogIndex(*index), Term(*term), index.to_string().as_bytes())
    };
    write_bolt_entries(path, &entries.iter().map(entry).collect::<Vec<_>>(), None);
}

/// Writes a raft-boltdb file with no entries and a vote for `member` in `term`.
pub fn write_emptied_log(path: &Path, (term, member): (u64, &str)) {
    let candidate = Candidate::Bytes(format!("{member}:8300").into_bytes().into());
    write_bolt_entries(
        path,
        &[],
        Some(Vote { term: Some(Term(term)), candidate: Some(candidate) }),
    );
}

/// Writes a raft-boltdb file with these entries and the server's last vote.
pub fn write_bolt_entries(path: &Path, entries: &[Entry], vote: Option<Vote>) {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let target = Target::check(fs, path, REPLACE_PARTIAL).expect("a target");
    let mut sink = create_sink(Format::BoltDb, target, &SinkOptions::default()).expect("a sink");
    let voted = vote.as_ref().and_then(|vote| vote.term);
    let term = entries.last().map(|entry| entry.term).max(voted);
    let hard = HardState { term, vote, ..HardState::default() };
    sink.begin_group(&GroupId::Unnamed, &LogState { hard, ..LogState::default() }).expect("begun");
    sink.append(entries).expect("entries");
    sink.seal().expect("sealed").publish().expect("published");
}

/// Writes the data directory of a hashicorp/raft server. Entry 1 lists the `members`, each with its
/// suffrage: 0 for a voter, 1 for a non-voter. The `commands`, given as (index, term) pairs,
/// follow.
pub fn write_server(dir: &Path, members: &[(&str, u8)], commands: &[(u64, u64)]) {
    write_server_that_voted(dir, members, commands, None);
}

/// Like [`write_server`], with the server's last vote as a (term, candidate) pair.
pub fn write_server_that_voted(
    dir: &Path,
    members: &[(&str, u8)],
    commands: &[(u64, u64)],
    vote: Option<(u64, &str)>,
) {
    fs::create_dir_all(dir.join("raft/snapshots")).expect("directories");
    // The member list is encoded in MessagePack. A map begins with 0x80 plus its length, an array
    // with 0x90 plus its length, and a string with 0xa0 plus its length.
    let text = |text: &str| [&[0xa0 | text.len() as u8], text.as_bytes()].concat();
    let member = |(id, suffrage): &(&str, u8)| {
        let address = text(&format!("{id}:1"));
        let fields = [text("Address"), address, text("ID"), text(id), text("Suffrage")];
        [vec![0x83], fields.concat(), vec![*suffrage]].concat()
    };
    let all: Vec<u8> = members.iter().flat_map(member).collect();
    let payload = [vec![0x81], text("Servers"), vec![0x90 | members.len() as u8], all].concat();
    let mut entries = vec![Entry::command(LogIndex(1), Term(1), &payload)];
    entries[0].kind = EntryKind::Configuration;
    entries.extend(commands.iter().map(|(index, term)| {
        Entry::command(LogIndex(*index), Term(*term), format!("{index} of {term}").as_bytes())
    }));
    let vote = vote.map(|(term, member)| Vote {
        term: Some(Term(term)),
        candidate: Some(Candidate::Bytes(format!("{member}:1").into_bytes().into())),
    });
    write_bolt_entries(&dir.join("raft/raft.db"), &entries, vote);
}

/// Writes a hashicorp/raft snapshot under the log directory `raft`. The snapshot ends at entry
/// `index` of `term`. All `members` are voters.
pub fn write_snapshot(raft: &Path, (term, index): (u64, u64), members: &[&str]) {
    let id = format!("{term}-{index}-1795250426362");
    let dir = raft.join("snapshots").join(&id);
    fs::create_dir_all(&dir).expect("directories");
    // `Size` and `CRC` below are the length and the CRC-64 of these bytes.
    fs::write(dir.join("state.bin"), "123456789").expect("state");
    let server = |id: &&str| format!(r#"{{"Suffrage":0,"ID":"{id}","Address":"{id}:8300"}}"#);
    let servers = members.iter().map(server).collect::<Vec<_>>().join(",");
    let meta = format!(
        r#"{{"Version":1,"ID":"{id}","Index":{index},"Term":{term},"Peers":"",
        "Configuration":{{"Servers":[{servers}]}},"ConfigurationIndex":1,
        "Size":9,"CRC":"mV3Ju98ZOfo="}}"#
    );
    fs::write(dir.join("meta.json"), meta).expect("description");
}

/// Writes a store with the groups `names`. Each group has two entries with `payload`.
pub fn write_store_with_groups(path: &Path, format: Format, names: &[&str], payload: &[u8]) {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let target = Target::check(fs, path, REPLACE_PARTIAL).expect("a target");
    let mut sink = create_sink(format, target, &SinkOptions::default()).expect("a sink");
    let mut groups: Vec<GroupId> = names.iter().map(|name| GroupId::named(name)).collect();
    groups.sort();
    for group in &groups {
        let state = LogState {
            hard: HardState { term: Some(Term(1)), ..HardState::default() },
            ..LogState::default()
        };
        sink.begin_group(group, &state).expect("a group");
        let entry = |index| Entry {
            index: LogIndex(index),
            term: Term(1),
            kind: EntryKind::Command,
            kind_code: Some(0),
            payload: Some(SharedBytes::from(payload)),
            extra: EntryExtra::default(),
        };
        sink.append(&[entry(1), entry(2)]).expect("entries");
    }
    sink.seal().expect("sealed").publish().expect("published");
}
