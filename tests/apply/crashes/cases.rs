//! One case for each kind of change, node and file system.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};

use raftlog::bench::LogShape;
use raftlog::change::{Change, Installation, Log, Node};
use raftlog::model::change::Action;
use raftlog::store::redb::placeholder;
use raftlog::store::{Format, OpenOptions};
use raftlog::vfs::Fs;
use raftlog::vfs::sim::{Profile, SimFs};

use super::files::{self, Files};
use super::machine::Abilities;

pub const NODE: &str = "/node";
/// Results are written here, on another file system.
pub const RESULT: &str = "/spool/result";
/// The mode of a file before [`Action::SetOwner`].
pub const READ_ONLY: u32 = 0o400;

const BOLT: &str = "/node/raft/raft.db";
const WAL: &str = "/node/raft/wal";
const ETCD: &str = "/node/member/wal";
pub const REDB: &str = "/node/raft.redb";
pub const FASTLOG: &str = "/node/raft.redb.fastlog";
const SNAPSHOT: &str = "/node/raft/snapshots/2-3-4";
const ID: &str = "/node/node-id";

#[derive(Clone)]
pub struct Case {
    pub name: String,
    /// The path that the operator names.
    pub path: &'static str,
    /// The node, and the result if there is one.
    pub files: Files,
    /// The logs that a server may open, depending on its configuration.
    pub logs: Vec<&'static str>,
    pub change: Change,
    pub abilities: Abilities,
    /// Whether the result is written to the scratch path, without a sync.
    pub uses_scratch: bool,
    /// Whether a directory replaces a file in two renames. Between them the node has no log.
    pub has_gap: bool,
}

/// A small log. Logs with other numbers of `entries` have other contents.
fn log(format: Format, path: &str, entries: u64) -> Files {
    let (fs, at): (Arc<dyn Fs>, _) = (Arc::new(SimFs::new(Profile::Kill)), Path::new("/log"));
    let shape = LogShape { entries, payload_bytes: 16 };
    match format {
        Format::EtcdWal => shape.write_etcd(&fs, at).unwrap(),
        _ => shape.write(&fs, format, at).unwrap(),
    }
    let mut files = files::moved(&files::read(fs.as_ref(), "/"), at, path.as_ref());
    // Preallocated space would only slow the tests down.
    for (_, bytes) in files.iter_mut().filter(|(path, _)| path.extension() == Some("wal".as_ref()))
    {
        bytes.truncate(4096);
    }
    files
}

fn small(files: &[(&str, &str)]) -> Files {
    files.iter().map(|(path, text)| (path.into(), text.as_bytes().to_vec())).collect()
}

/// A node of Consul, with its log at `path`.
fn consul(format: Format, path: &str) -> Files {
    let (meta, state) = (format!("{SNAPSHOT}/meta.json"), format!("{SNAPSHOT}/state.bin"));
    let others = small(&[(ID, "id"), (&meta, "{}"), (&state, "state")]);
    log(format, path, 3).into_iter().chain(others).collect()
}

fn install(new: &str, at: &str) -> Action {
    Action::Install { new: new.into(), at: at.into() }
}

fn moving(from: &str, to: &str) -> Action {
    Action::Move { from: from.into(), to: to.into() }
}

impl Case {
    fn new(name: &str, log: &'static str, files: impl IntoIterator<Item = Files>) -> Case {
        Case {
            name: name.to_owned(),
            path: NODE,
            files: files.into_iter().flatten().collect(),
            logs: vec![log],
            change: Change::default(),
            abilities: Abilities { can_link: true, can_exchange: true, mounts: &["/spool"] },
            uses_scratch: false,
            has_gap: false,
        }
    }

    fn doing(mut self, actions: impl IntoIterator<Item = Action>) -> Case {
        self.change.actions.extend(actions);
        self
    }

    /// With the change that `raftlog apply` makes for the result.
    fn applying(mut self) -> Case {
        let fs: Arc<dyn Fs> = Arc::new(SimFs::new(Profile::Kill));
        self.files.iter().for_each(|(path, bytes)| files::write(fs.as_ref(), path, bytes));
        let node = Node::at(&fs, self.path.as_ref(), &OpenOptions::default()).unwrap();
        self.change = Installation::of(RESULT).change(&node, &OpenOptions::default()).unwrap();
        self
    }

    fn variant(&self, name: &str, vary: impl FnOnce(&mut Case)) -> Case {
        let mut case = Case { name: format!("{}, {name}", self.name), ..self.clone() };
        vary(&mut case);
        case
    }

    fn without_links(&self) -> Case {
        self.variant("no hard links", |case| case.abilities.can_link = false)
    }

    fn in_scratch(&self) -> Case {
        self.variant("from the scratch path", |case| case.uses_scratch = true)
    }

    /// The file that gets another owner.
    pub fn handed_over(&self) -> Option<&PathBuf> {
        self.change.actions.iter().find_map(|action| match action {
            Action::SetOwner { path, .. } => Some(path),
            _ => None,
        })
    }
}

pub static CASES: LazyLock<Vec<Case>> =
    LazyLock::new(|| [single_actions(), new_logs(), new_formats()].concat());

fn single_actions() -> Vec<Case> {
    let bolt = |name| Case::new(name, BOLT, [consul(Format::BoltDb, BOLT)]);
    let patch = Action::Patch { file: BOLT.into(), offset: 5000, bytes: vec![7, 7] };
    let truncate = Action::Truncate { file: BOLT.into(), len: 12_288 };
    let write = |file: &str| Action::Write { file: file.into(), bytes: b"written".to_vec() };
    let set_owner = Action::SetOwner { path: ID.into(), uid: 0, gid: 0 };
    let mut packer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packer.write_all(&log(Format::BoltDb, BOLT, 3)[Path::new(BOLT)]).unwrap();
    let packed = Files::from([("/node/raft/raft.db.gz".into(), packer.finish().unwrap())]);
    let unpack = Action::Decompress { file: "/node/raft/raft.db.gz".into(), to: BOLT.into() };
    let peers = || small(&[("/node/raft/peers.info", "info")]);
    let moved_log = consul(Format::BoltDb, "/node/raft/raft.db.bak");
    let several = [
        patch.clone(),
        truncate.clone(),
        write("/node/raft/peers.json"),
        Action::SetAside(format!("{SNAPSHOT}/meta.json").into()),
        moving(&format!("{SNAPSHOT}/state.bin"), "/node/raft/snapshots/5-6-7/state.bin"),
        set_owner.clone(),
    ];
    // The log only waits outside while the other files are switched.
    let beside = [write(ID), Action::SetAside(SNAPSHOT.into())];
    let beside_file = bolt("two actions beside a file").doing(beside.clone());
    vec![
        bolt("patch").doing([patch]),
        bolt("truncate").doing([truncate]),
        bolt("write over a file").doing([write(ID)]),
        bolt("write a new file").doing([write("/node/serf/local.keyring")]),
        bolt("set a directory aside").doing([Action::SetAside(SNAPSHOT.into())]),
        bolt("set the log aside").doing([Action::SetAside(BOLT.into())]),
        bolt("set the owner").doing([set_owner]),
        Case::new("move the log back", BOLT, [moved_log, peers()])
            .doing([moving("/node/raft/raft.db.bak", BOLT)]),
        Case::new("decompress", BOLT, [packed, peers(), small(&[(ID, "id")])]).doing([unpack]),
        bolt("six actions").doing(several),
        beside_file.without_links(),
        beside_file,
        Case::new("two actions beside a directory", WAL, [consul(Format::RaftWal, WAL)])
            .doing(beside),
    ]
}

fn new_logs() -> Vec<Case> {
    let replacing = |name, format, path| {
        Case::new(name, path, [consul(format, path), log(format, RESULT, 2)]).applying()
    };
    let file = replacing("a new file", Format::BoltDb, BOLT);
    let with_suffix = file.variant("kept beside", |case| case.change.old_suffix = Some(".old"));
    let dir = replacing("a new directory", Format::RaftWal, WAL);
    let etcd = |top: &str, entries, store| {
        let store = small(&[(&format!("{top}/member/snap/db"), store)]);
        log(Format::EtcdWal, &format!("{top}/member/wal"), entries).into_iter().chain(store)
    };
    let member = etcd(NODE, 3, "old").chain(etcd(RESULT, 2, "new")).collect();
    let member = Case::new("a new member", ETCD, [member]).applying();
    let mut missing = Case::new("a missing log", WAL, [small(&[(ID, "id")])]);
    missing.files.extend(log(Format::RaftWal, RESULT, 2));
    missing.files.extend(small(&[("/spool/meta.json", "{}"), ("/node/serf/local.snapshot", "-")]));
    missing.change.new_log = Some(Log::new(WAL, Format::RaftWal));
    let fastlog = |(entries, path)| log(Format::FastLog, path, entries);
    let groups = [(1, "/node/a.redb"), (2, "/node/b.redb"), (3, "/spool/a"), (4, "/spool/b")];
    let groups = groups.map(|(entries, path)| log(Format::Redb, path, entries));
    vec![
        file.in_scratch(),
        file.without_links(),
        file.variant("kept on another disk", |case| case.change.keep_in = Some("/spool".into())),
        with_suffix.without_links(),
        with_suffix,
        file,
        Case::new("a new FastLog", FASTLOG, [3, 2].into_iter().zip([FASTLOG, RESULT]).map(fastlog))
            .applying(),
        dir.in_scratch(),
        dir.without_links(),
        dir,
        member.variant("its log on another disk", |case| case.abilities.mounts = &["/spool", ETCD]),
        member,
        missing.doing([install(RESULT, WAL), install("/spool/meta.json", "/node/raft/meta.json")]),
        Case::new("a file for each group", NODE, groups)
            .doing([install("/spool/a", "/node/a.redb"), install("/spool/b", "/node/b.redb")]),
    ]
}

fn new_formats() -> Vec<Case> {
    let changing = |name, old: Files, logs: [&'static str; 2], format| {
        let case = Case::new(name, logs[0], [old, log(format, RESULT, 3)]).applying();
        Case { logs: logs.into(), ..case }
    };
    let to_wal =
        changing("to raft-wal", consul(Format::BoltDb, BOLT), [BOLT, WAL], Format::RaftWal);
    let to_bolt = changing("to BoltDB", consul(Format::RaftWal, WAL), [WAL, BOLT], Format::BoltDb);
    let mut redb = log(Format::Redb, REDB, 3);
    redb.extend(small(&[("/spool/state", "new state"), ("/node/state", "old state")]));
    let to_fastlog = changing("to FastLog", redb.clone(), [REDB, FASTLOG], Format::FastLog);
    let mut two_logs = Case::new("a redb file beside its FastLog", FASTLOG, [redb.clone()]);
    two_logs.files.extend(log(Format::FastLog, FASTLOG, 4));
    two_logs.files.extend(log(Format::FastLog, RESULT, 5));
    two_logs.logs.push(REDB);
    two_logs.change.new_log = Some(Log::new(FASTLOG, Format::FastLog));
    let two_logs = two_logs.doing([
        install(RESULT, FASTLOG),
        install("/spool/state", "/node/state"),
        Action::Write {
            file: REDB.into(),
            bytes: placeholder::bytes("raft.redb.fastlog".as_ref()),
        },
    ]);
    let mut same_path = Case::new("a directory for a file", REDB, [redb]);
    same_path.files.extend(log(Format::FastLog, RESULT, 3));
    same_path.change.new_log = Some(Log::new(REDB, Format::FastLog));
    let same_path = same_path.doing([install(RESULT, REDB)]);
    let with_state = same_path.variant("and a state file", |case| {
        case.change.actions.push(install("/spool/state", "/node/state"));
    });
    let without_exchange = |case: &Case| {
        case.variant("no exchange", |case| {
            (case.abilities.can_exchange, case.has_gap) = (false, true)
        })
    };
    vec![
        to_wal.in_scratch(),
        to_wal.without_links(),
        to_wal,
        to_bolt,
        to_fastlog.doing([install("/spool/state", "/node/state")]),
        two_logs,
        without_exchange(&same_path),
        without_exchange(&with_state),
        same_path,
        with_state,
    ]
}
