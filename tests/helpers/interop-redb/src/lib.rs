//! Helpers for testing against projects that store an openraft log in redb. They unpack bundled
//! logs, run the `raftlog` binary, and read and write logs through each project's own
//! `RaftLogStorage` implementation.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use openraft::{
    BasicNode, CommittedLeaderId, Entry, EntryPayload, LogId, Membership, RaftTypeConfig, Vote,
};
use serde_json::Value;

/// A temporary directory for the files of one test.
pub struct TestDir {
    dir: tempfile::TempDir,
}

impl Default for TestDir {
    fn default() -> TestDir {
        TestDir { dir: tempfile::tempdir().expect("a directory") }
    }
}

impl TestDir {
    /// A path in the directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Unpacks a bundled file that a project wrote. A test may change it.
    pub fn fixture(&self, name: &str) -> PathBuf {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        let packed = std::fs::File::open(root.join("fixtures/redb/redb-real.tar.gz"));
        let mut tar = tar::Archive::new(flate2::read::GzDecoder::new(packed.expect("fixture")));
        let to = self.path(name);
        for member in tar.entries().expect("members") {
            let mut member = member.expect("member");
            let is_wanted = member.path().expect("name").file_name() == Some(name.as_ref());
            if is_wanted {
                member.unpack(&to).expect("unpack");
                return to;
            }
        }
        panic!("{name} is not in the archive");
    }

    /// Migrates a redb file to FastLog and back. Returns the path of the new redb file.
    pub fn migrate_there_and_back(&self, file: &Path) -> PathBuf {
        self.migrate_there_and_back_with(0, file)
    }

    /// Like [`TestDir::migrate_there_and_back`], but each migration must exit with `exit_code`.
    pub fn migrate_there_and_back_with(&self, exit_code: i32, file: &Path) -> PathBuf {
        let (there, back) = (self.path("there.fastlog"), self.path("back.redb"));
        migrate(exit_code, file, &there, "fastlog");
        migrate(exit_code, &there, &back, "redb");
        back
    }

    /// Migrates a redb file directly to another redb file. raftlog must exit with `exit_code`.
    pub fn migrate_to_redb(&self, exit_code: i32, file: &Path) -> PathBuf {
        let direct = self.path("direct.redb");
        migrate(exit_code, file, &direct, "redb");
        direct
    }
}

fn migrate(exit_code: i32, from: &Path, to: &Path, format: &str) {
    let arguments = ["migrate", text(from), text(to), "--to", format, "--quiet"];
    raftlog_with_exit_code(exit_code, &arguments);
}

fn text(path: &Path) -> &str {
    path.to_str().expect("a path in UTF-8")
}

/// Runs raftlog, which must find nothing wrong, and returns its standard output. Uses the binary
/// named by the `RAFTLOG` environment variable, or else the repository's debug build.
pub fn raftlog(arguments: &[&str]) -> String {
    raftlog_with_exit_code(0, arguments)
}

/// Runs raftlog, which must exit with `code`. Returns its standard output.
fn raftlog_with_exit_code(code: i32, arguments: &[&str]) -> String {
    let built = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../target/debug/raftlog");
    let program = std::env::var_os("RAFTLOG").map_or(built, PathBuf::from);
    let out = Command::new(&program).args(arguments).output();
    let out = out.unwrap_or_else(|error| {
        panic!("{}: {error}; `cargo build` in the root makes it", program.display())
    });
    let printed = String::from_utf8(out.stdout).expect("UTF-8");
    let errors = String::from_utf8_lossy(&out.stderr);
    assert_eq!(out.status.code(), Some(code), "{arguments:?}\n{printed}{errors}");
    printed
}

/// A log as a project's own storage reads it.
#[derive(Debug, PartialEq)]
pub struct Contents {
    pub purged: Option<LogId<u64>>,
    pub last: Option<LogId<u64>>,
    pub vote: Option<Vote<u64>>,
    pub committed: Option<LogId<u64>>,
    /// Id and payload of each entry. The payload is JSON.
    pub entries: Vec<(LogId<u64>, Value)>,
}

/// Reads everything through the project's storage.
pub async fn contents<C, S>(store: &mut S) -> Contents
where
    C: RaftTypeConfig<NodeId = u64, Node = BasicNode, Entry = Entry<C>>,
    S: RaftLogStorage<C>,
{
    let state = store.get_log_state().await.expect("log state");
    let entries = store.try_get_log_entries(0..).await;
    let id_and_payload =
        |entry: &Entry<C>| (entry.log_id, serde_json::to_value(&entry.payload).expect("a payload"));
    Contents {
        purged: state.last_purged_log_id,
        last: state.last_log_id,
        vote: store.read_vote().await.expect("vote"),
        committed: store.read_committed().await.expect("committed"),
        entries: entries.expect("entries").iter().map(id_and_payload).collect(),
    }
}

/// Asserts that `inspect` agrees with `read`, the contents that the project's storage returned.
pub fn assert_inspect_agrees(file: &Path, read: &Contents) {
    let lines = raftlog(&["inspect", text(file), "--entries", "--format", "jsonl", "--quiet"]);
    let lines = lines.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let shown: Vec<(u64, u64, String)> = lines
        .filter(|line| line["type"] == "entry")
        .map(|line| {
            let number = |name: &str| line[name].as_u64().expect("a number");
            (number("index"), number("term"), line["kind"].as_str().expect("kind").to_owned())
        })
        .collect();
    let kind = |payload: &Value| match payload {
        Value::String(_) => "noop",
        Value::Object(map) if map.contains_key("Membership") => "configuration",
        _ => "command",
    };
    let entries = read.entries.iter();
    let expected: Vec<(u64, u64, String)> = entries
        .map(|(id, payload)| (id.index, id.leader_id.term, kind(payload).to_owned()))
        .collect();
    assert_eq!(shown, expected);

    let report = raftlog(&["inspect", text(file), "--format", "json", "--quiet"]);
    let report: Value = serde_json::from_str(&report).expect("JSON");
    let group = &report["result"]["groups"][0];
    let hard = &group["hard_state"];
    let vote = read.vote.map(|vote| (vote.leader_id.term, vote.leader_id.voted_for()));
    assert_eq!(hard["vote"]["term"].as_u64(), vote.map(|(term, _)| term));
    let candidate = vote.and_then(|(_, node)| node).map(|node| node.to_string());
    assert_eq!(hard["vote"]["candidate"].as_str(), candidate.as_deref());
    assert_eq!(hard["commit"].as_u64(), read.committed.map(|id| id.index));
    assert_eq!(group["compacted"]["index"].as_u64(), read.purged.map(|id| id.index));
}

/// Migrates the bundled log `fixture`, which has `entries` entries, to FastLog and back. `store`
/// opens a file with the `RaftLogStorage` of the project that wrote the log. That storage must read
/// the same contents as before, and be able to append to the log. `command` builds one of the
/// project's commands from a random number.
pub async fn assert_converted_and_continued<C, S>(
    fixture: &str,
    entries: usize,
    store: impl Fn(&Path) -> S,
    command: impl Fn(u64) -> C::D,
) where
    C: RaftTypeConfig<NodeId = u64, Node = BasicNode, Entry = Entry<C>>,
    S: RaftLogStorage<C>,
{
    let temp = TestDir::default();
    let source = temp.fixture(fixture);
    let back = temp.migrate_there_and_back(&source);
    let original = contents(&mut store(&source)).await;
    assert_eq!(original.entries.len(), entries);
    assert_eq!(contents(&mut store(&back)).await, original);
    let (seed, steps) = (1, 40);
    Node::continuing(seed, &original).run(&mut store(&back), steps, command).await;
    let longer = contents(&mut store(&back)).await;
    assert!(longer.last > original.last);
    assert_verified(&back);
    assert_inspect_agrees(&back, &longer);
}

/// Lets a project's storage write random logs. raftlog must read the same contents, and each log
/// must survive a migration to FastLog and back unchanged.
pub async fn assert_random_logs_converted<C, S>(
    store: impl Fn(&Path) -> S,
    command: impl Fn(u64) -> C::D + Copy,
) where
    C: RaftTypeConfig<NodeId = u64, Node = BasicNode, Entry = Entry<C>>,
    S: RaftLogStorage<C>,
{
    for seed in 0..12 {
        let temp = TestDir::default();
        let file = temp.path("log.redb");
        let steps = 30;
        Node::new(seed).run(&mut store(&file), steps, command).await;
        let original = contents(&mut store(&file)).await;
        assert_inspect_agrees(&file, &original);
        assert_verified(&file);
        let back = temp.migrate_there_and_back(&file);
        assert_eq!(contents(&mut store(&back)).await, original, "seed {seed}");
    }
}

/// Asserts that `verify` finds nothing.
pub fn assert_verified(file: &Path) {
    raftlog(&["verify", text(file), "--quiet"]);
}

/// Pseudo-random numbers that depend only on the seed.
pub struct Random(pub u64);

impl Random {
    /// A number below `end`. `end` must not be zero.
    pub fn below(&mut self, end: u64) -> u64 {
        self.0 =
            self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % end
    }
}

/// A node that writes its log at random: it votes, appends, truncates, commits and purges.
pub struct Node {
    random: Random,
    term: u64,
    ids: Vec<LogId<u64>>,
    committed: Option<LogId<u64>>,
    purged: Option<LogId<u64>>,
}

impl Node {
    /// A node with an empty log.
    pub fn new(seed: u64) -> Node {
        Node { random: Random(seed), term: 0, ids: vec![], committed: None, purged: None }
    }

    /// A node that continues a log.
    pub fn continuing(seed: u64, contents: &Contents) -> Node {
        Node {
            random: Random(seed),
            term: contents.vote.map_or(0, |vote| vote.leader_id.term),
            ids: contents.entries.iter().map(|(id, _)| *id).collect(),
            committed: contents.committed,
            purged: contents.purged,
        }
    }

    /// Changes the log at random, `steps` times.
    pub async fn run<C, S>(&mut self, store: &mut S, steps: u64, command: impl Fn(u64) -> C::D)
    where
        C: RaftTypeConfig<NodeId = u64, Node = BasicNode, Entry = Entry<C>>,
        S: RaftLogStorage<C>,
    {
        for _ in 0..steps {
            match self.random.below(8) {
                0 => self.elect(store).await,
                1 => self.truncate(store).await,
                2 => self.commit(store).await,
                3 => self.purge(store).await,
                _ => self.append(store, &command).await,
            }
        }
    }

    fn next_index(&self) -> u64 {
        self.ids.last().or(self.purged.as_ref()).map_or(0, |id| id.index + 1)
    }

    async fn append<C, S>(&mut self, store: &mut S, command: &impl Fn(u64) -> C::D)
    where
        C: RaftTypeConfig<NodeId = u64, Node = BasicNode, Entry = Entry<C>>,
        S: RaftLogStorage<C>,
    {
        let count = 1 + self.random.below(40);
        let mut entries: Vec<Entry<C>> = vec![];
        for index in self.next_index()..self.next_index() + count {
            // The first membership has term 0, as written by openraft's `initialize`.
            let (term, leader) = if index == 0 { (0, 0) } else { (self.term, 1) };
            let payload = match (index, self.random.below(12)) {
                (0, _) | (_, 0) => EntryPayload::Membership(membership(index)),
                (_, 1) => EntryPayload::Blank,
                _ => EntryPayload::Normal(command(self.random.below(300))),
            };
            let log_id = LogId::new(CommittedLeaderId::new(term, leader), index);
            entries.push(Entry { log_id, payload });
        }
        self.ids.extend(entries.iter().map(|entry| entry.log_id));
        store.blocking_append(entries).await.expect("append");
    }

    async fn elect<C, S>(&mut self, store: &mut S)
    where
        C: RaftTypeConfig<NodeId = u64>,
        S: RaftLogStorage<C>,
    {
        self.term += 1 + self.random.below(2);
        let mut vote = Vote::new(self.term, 1 + self.random.below(3));
        vote.committed = self.random.below(2) == 0;
        store.save_vote(&vote).await.expect("vote");
    }

    async fn truncate<C, S>(&mut self, store: &mut S)
    where
        C: RaftTypeConfig<NodeId = u64>,
        S: RaftLogStorage<C>,
    {
        let first_uncommitted = self.committed.map_or(1, |id| id.index + 1);
        let Some(at) = self.ids.iter().position(|id| id.index >= first_uncommitted) else { return };
        let at = at + self.random.below((self.ids.len() - at) as u64) as usize;
        store.truncate(self.ids[at]).await.expect("truncate");
        self.ids.truncate(at);
    }

    async fn commit<C, S>(&mut self, store: &mut S)
    where
        C: RaftTypeConfig<NodeId = u64>,
        S: RaftLogStorage<C>,
    {
        let old = self.committed.map_or(0, |id| id.index);
        let Some(at) = self.ids.iter().position(|id| id.index >= old) else { return };
        let at = at + self.random.below((self.ids.len() - at) as u64) as usize;
        self.committed = Some(self.ids[at]);
        store.save_committed(self.committed).await.expect("committed");
    }

    async fn purge<C, S>(&mut self, store: &mut S)
    where
        C: RaftTypeConfig<NodeId = u64>,
        S: RaftLogStorage<C>,
    {
        let Some(committed) = self.committed else { return };
        let Some(last) = self.ids.iter().position(|id| *id == committed) else { return };
        let at = self.random.below(last as u64 + 1) as usize;
        self.purged = Some(self.ids[at]);
        store.purge(self.ids[at]).await.expect("purge");
        self.ids.drain(..=at);
    }
}

fn membership(index: u64) -> Membership<u64, BasicNode> {
    let nodes: BTreeMap<u64, BasicNode> =
        (1..=3).map(|id| (id, BasicNode::new(format!("10.0.0.{id}:2100")))).collect();
    let voters = |ids: &[u64]| BTreeSet::from_iter(ids.iter().copied());
    let configs = match index % 3 {
        0 => vec![voters(&[1])],
        1 => vec![voters(&[1]), voters(&[1, 2])],
        _ => vec![voters(&[1, 2, 3])],
    };
    Membership::new(configs, nodes)
}
