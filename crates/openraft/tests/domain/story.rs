//! The life of one node: random calls, with restarts, kills, imports and ways back in between.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use fastrand::Rng;
use raftlog_jobs::event::Unobserved;
use raftlog_jobs::migrate::{LossName, Request};
use raftlog_jobs::model::Severity;
use raftlog_jobs::store::Format;
use raftlog_jobs::verify;
use raftlog_vfs::os::{OsClock, OsFs};

use crate::ids::NODES;
use crate::plain::{Contents, Keys, Shared};
use crate::releases::{AnyProgram, At, Call, Log, Mode, Node};

pub const ALL: std::ops::Range<u64> = 0..u64::MAX;
pub const NAMES: [[&str; 3]; 3] = [
    ["vote", "committed", "last_purged"],
    ["vote", "committed", "purged"],
    ["my-choice", "agreed", "gone"],
];

/// Makes the calls that a node of Raft could make.
pub struct Raft {
    random: Rng,
    pub vote: (At, bool),
    log: BTreeMap<u64, At>,
    committed: Option<At>,
    purged: Option<At>,
}

impl Raft {
    pub fn new(seed: u64) -> Raft {
        Raft {
            random: Rng::with_seed(seed),
            vote: Default::default(),
            log: BTreeMap::new(),
            committed: None,
            purged: None,
        }
    }

    fn last(&self) -> Option<At> {
        self.log.values().next_back().copied().or(self.purged)
    }

    fn elect(&mut self) -> Vec<Call> {
        // Terms and indexes pass the numbers at which encodings take another byte.
        let term = self.vote.0.term + [1, 1, 1, 5, 130][self.random.usize(..5)];
        self.vote = (At { term, node: self.random.usize(..NODES), index: 0 }, true);
        vec![Call::Vote(self.vote.0, false), Call::Vote(self.vote.0, true)]
    }

    fn pick(&mut self, after: Option<At>, through: Option<At>) -> Option<At> {
        let index = |at: Option<At>| at.map(|at| at.index);
        let among = self
            .log
            .values()
            .filter(|at| Some(at.index) > index(after) && Some(at.index) <= index(through));
        let among: Vec<At> = among.copied().collect();
        self.random.choice(among)
    }

    pub fn next(&mut self) -> Vec<Call> {
        let next = self.last().map_or(0, |last| last.index + 1);
        match self.random.u8(..12) {
            _ if !self.vote.1 => self.elect(),
            0 => self.elect(),
            1 => {
                let Some(first) = self.pick(self.committed, self.last()) else { return Vec::new() };
                self.log.split_off(&first.index);
                [self.elect(), vec![Call::Truncate(first, self.last())]].concat()
            }
            2..=4 => {
                let Some(at) = self.pick(self.committed, self.last()) else { return Vec::new() };
                self.committed = Some(at);
                vec![Call::Commit(at)]
            }
            5 => {
                let Some(at) = self.pick(None, self.committed) else { return Vec::new() };
                (self.log, self.purged) = (self.log.split_off(&(at.index + 1)), Some(at));
                vec![Call::Purge(at)]
            }
            6 if self.random.bool() => {
                let snapshot = At { index: next + self.random.u64(..300), ..self.vote.0 };
                (self.log, self.committed, self.purged) =
                    (BTreeMap::new(), Some(snapshot), Some(snapshot));
                vec![Call::Commit(snapshot), Call::Purge(snapshot)]
            }
            _ => {
                let new: Vec<At> = (next..next + self.random.u64(1..12))
                    .map(|index| At { index, ..self.vote.0 })
                    .collect();
                self.log.extend(new.iter().map(|at| (at.index, *at)));
                vec![Call::Append(new)]
            }
        }
    }

    /// Whether an uncommitted entry changes the members. Without a commit index, only the last entry counts.
    fn is_changing_members(&self) -> bool {
        let Some(last) = self.log.keys().next_back() else { return false };
        let first = self.committed.map_or(*last, |committed| committed.index + 1);
        self.log.range(first..).any(|(index, _)| index % 5 == 0)
    }
}

/// Copies the files of a running log, of which nobody can tell that they are complete.
fn copy_dir(from: &Path, to: &Path) {
    let read = || -> std::io::Result<std::collections::BTreeMap<_, _>> {
        let files = fs::read_dir(from).unwrap().map(Result::unwrap);
        files.map(|file| Ok((file.file_name(), fs::read(file.path())?))).collect()
    };
    // The log's thread may be purging. Two equal readings show the files of one moment, as a kill does.
    let settled =
        (0..10_000).find_map(|_| read().ok().filter(|it| read().is_ok_and(|next| next == *it)));
    fs::create_dir(to).unwrap();
    for (name, bytes) in settled.unwrap() {
        fs::write(to.join(name), bytes).unwrap();
    }
}

struct Story<'p> {
    program: &'p dyn AnyProgram,
    node: Node,
    raft: Raft,
    expected: Arc<Shared>,
    plain: Box<dyn Log>,
    /// The vote in the store that was imported last.
    imported_vote: (At, bool),
}

impl Story<'_> {
    fn in_redb(&self) -> Contents {
        let contents = self.expected.lock().clone();
        if self.node.keys.are_options { self.program.in_options(contents) } else { contents }
    }

    fn kill(&self, log: Box<dyn Log>) {
        let copy = self.node.dir.join("copy");
        copy_dir(&self.node.log(), &copy);
        drop(log);
        fs::remove_dir_all(self.node.log())
            .and_then(|()| fs::rename(copy, self.node.log()))
            .unwrap();
    }

    /// Whether a start must take the grant from the vote.
    fn must_withdraw(&self) -> bool {
        let (vote, is_granted) = self.raft.vote;
        let may_be_leader = self.node.mode.node.is_none_or(|node| node == vote.node);
        let is_changing = self.program.has_memberships() && self.raft.is_changing_members();
        self.program.resumes() && is_granted && may_be_leader && !is_changing
    }

    fn withdraw(&mut self) {
        self.raft.vote.1 = false;
        // The store of the model would refuse a lower vote.
        self.expected.lock().vote = None;
        self.plain.call(&Call::Vote(self.raft.vote.0, false));
    }

    fn start_from_redb(&mut self) -> Box<dyn Log> {
        if self.must_withdraw() {
            self.withdraw();
        }
        self.program.import_redb(&self.node).unwrap()
    }

    fn verify(&self) {
        let mut request = verify::Request::default();
        request.open.alone = true;
        let report = request.run(&self.node.fs, &OsClock, &self.node.log(), &mut Unobserved);
        assert!(report.node.is_some(), "{report:?}");
        let faults: Vec<_> =
            report.findings.iter().filter(|fault| fault.severity == Severity::Error).collect();
        assert!(faults.is_empty(), "{faults:?}");
    }

    fn through_redb(&mut self, has_crashed: bool) {
        let Node { fs, keys, .. } = self.node.clone();
        let mut request = Request::to(Format::Redb);
        request.allow_loss.extend(has_crashed.then_some(LossName::CommitIndex));
        let converted =
            request.convert(&fs, &OsClock, &self.node.log(), &self.node.old(), &mut Unobserved);
        converted.unwrap_or_else(|error| panic!("{error}: {error:?}"));
        fs::remove_dir_all(self.node.log()).unwrap();
        let found = Contents::of_redb(&self.node.old(), keys);
        let keeps_grant = found.vote == self.in_redb().vote;
        // raftlog cannot write the newest commit index in types that it does not read.
        let lacks_commit = has_crashed && found.committed != self.in_redb().committed;
        // A running node that has no commit index yet counts its first membership as a change.
        let may_keep_grant = self.raft.committed.is_none() && keeps_grant;
        if (self.must_withdraw() && !may_keep_grant) || (lacks_commit && !keeps_grant) {
            self.withdraw();
        }
        let expected = self.in_redb();
        if lacks_commit {
            assert!(!self.must_withdraw(), "a leader would resume");
            assert_eq!(Contents { committed: expected.committed.clone(), ..found }, expected);
            return expected.write_redb(&self.node.old(), keys);
        }
        assert_eq!(found, expected);
    }

    /// Stops the node in one of several ways, and starts it again.
    fn restart(&mut self, log: Box<dyn Log>, way: u8) -> Box<dyn Log> {
        let has_crashed = way % 2 == 1;
        if has_crashed {
            self.kill(log)
        } else {
            drop(log)
        }
        self.verify();
        match way / 2 {
            0 => self.start_from_redb(),
            1 => {
                self.through_redb(has_crashed);
                self.start_from_redb()
            }
            _ => self.through_own_store(),
        }
    }

    fn through_own_store(&mut self) -> Box<dyn Log> {
        self.program.export(&self.node).unwrap();
        let own = Shared::open(&self.node.fs, self.node.old()).unwrap();
        let exported = self.program.plain(own).read(ALL);
        if self.must_withdraw() {
            let is_granted_in_store = self.raft.vote == self.imported_vote;
            self.withdraw();
            // An export may not take the grant from a stored vote, so it goes on to the next term.
            if is_granted_in_store && exported.0.vote != self.expected.lock().vote {
                self.raft.vote.0.term += 1;
                self.plain.call(&Call::Vote(self.raft.vote.0, false));
            }
        }
        let mut log = self.program.import(&self.node).unwrap();
        assert_eq!(log.read(ALL), exported);
        log
    }

    fn live(&mut self, seed: u64) {
        let mut random = Rng::with_seed(seed);
        if random.bool() {
            (0..random.u8(..20))
                .flat_map(|_| self.raft.next())
                .for_each(|call| self.plain.call(&call));
            self.in_redb().write_redb(&self.node.old(), self.node.keys);
        }
        self.imported_vote = self.raft.vote;
        let mut log = self.start_from_redb();
        let mut ways = [0, 1, 2, 3, 4, 5];
        random.shuffle(&mut ways);
        for way in ways {
            for call in (0..random.u8(2..14)).flat_map(|_| self.raft.next()).collect::<Vec<_>>() {
                self.plain.call(&call);
                log.call(&call);
                let first =
                    self.raft.last().map_or(0, |last| last.index).saturating_sub(random.u64(..30));
                let range = first..first + random.u64(..30);
                assert_eq!(log.read(range.clone()), self.plain.read(range), "after {call:?}");
            }
            log = self.restart(log, way);
            let is_imported_again = way / 2 > 0;
            if is_imported_again {
                self.imported_vote = self.raft.vote;
            }
            assert_eq!(log.read(ALL), self.plain.read(ALL), "after the restart {way}");
        }
    }
}

/// Runs the story with seeds that follow from `name`.
pub fn run(program: &dyn AnyProgram, name: &str) {
    let first =
        name.bytes().fold(0u64, |seed, byte| seed.wrapping_mul(31).wrapping_add(byte.into()));
    let count =
        if std::env::var("RAFTLOG_TESTS").is_ok_and(|level| level == "deep") { 40 } else { 1 };
    for seed in (0..count).map(|number| first.wrapping_add(number)) {
        let (dir, mut random) = (tempfile::tempdir().unwrap(), Rng::with_seed(!seed));
        let keys = Keys { names: random.choice(NAMES).unwrap(), are_options: random.bool() };
        let node = Node {
            fs: Arc::new(OsFs),
            clock: None,
            dir: dir.path().to_owned(),
            keys,
            state: None,
            mode: Mode {
                node: random.choice([None, Some(0), Some(1)]).unwrap(),
                ..Mode::default()
            },
        };
        let expected = Arc::<Shared>::default();
        let plain = program.plain(Arc::clone(&expected));
        let raft = Raft::new(seed);
        let mut story = Story { program, node, imported_vote: raft.vote, raft, expected, plain };
        let lived = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| story.live(seed)));
        assert!(lived.is_ok(), "{name}, seed {seed}, {keys:?}");
    }
}
