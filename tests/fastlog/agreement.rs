//! The tool agrees with the engine: whatever calls a Raft node makes, and wherever it crashes,
//! `verify` finds no error in its log, and the other commands take it.
//!
//! The engine also accepts calls that break the rules of Raft, such as a commit index beyond the
//! end of the log. These are not made here, because `verify` is right to report them.

use std::fs;
use std::path::Path;
use std::sync::{Arc, Mutex};

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::policy::Strategy;
use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options, Stepping};
use raftlog::model::{
    Candidate, Durability, Entry, GroupId, HardState, LogId, LogIndex, SnapshotNote, StableValue,
    Term, Vote,
};
use raftlog::vfs::sim::{Dice, Disk, ImageSampling, Profile, Seed, SimClock, SimFs};
use raftlog::vfs::{OpenMode, Vfs, read_exact_at};

use crate::support::{ci_or_deep, copy_tree, findings, json, pairs, raftlog_in, stdout_of, text};

const GROUPS: u64 = 12;
/// The other groups get a call only now and then, so their entries stay in old segments.
const BUSY_GROUPS: u64 = 6;

fn id(index: u64, term: u64) -> LogId {
    LogId { index: LogIndex(index), term: Term(term) }
}

fn note(LogId { index, term }: LogId) -> SnapshotNote {
    SnapshotNote { index, term, id: None, note: Default::default() }
}

fn applied(id: LogId) -> AppliedAndSynced {
    AppliedAndSynced::through(id.index)
}

fn write(log: &FastLog, fill: impl FnOnce(&mut Batch)) {
    let mut batch = Batch::new();
    fill(&mut batch);
    log.write(batch).expect("a valid batch");
}

/// Makes one call, or the calls of one Ready. It is chosen from what the log holds, as after a start.
fn act(log: &FastLog, group: GroupNo, dice: &mut Dice) {
    let state = log.state(group).expect("a group");
    let base = state.compacted.map_or(0, |id| id.index.0);
    let last = state.bounds.map_or(base, |bounds| bounds.last().0);
    let id_at = |index| id(index, log.term(group, LogIndex(index)).map_or(0, |term| term.0));
    let commit = state.hard.commit.map_or(0, |index| index.0).max(base);
    let snapshot = state.snapshot_id().map_or(0, |id| id.index.0);
    // A node takes the term of the leader that writes to it.
    let term = state.hard.term.map_or(1, |term| term.0).max(id_at(last).term.0);
    let hard = |term, commit| HardState {
        term: Some(Term(term)),
        vote: state.hard.vote.clone().filter(|vote| vote.term == Some(Term(term))),
        commit: Some(LogIndex(commit)),
    };
    // The upper end is as likely as all others together, because empty logs are the special ones.
    let mut up_to = |low: u64, high: u64| match dice.below(2) {
        0 => high,
        _ => low + dice.below(high.saturating_sub(low) + 1),
    };
    let (open, done) = (up_to(commit + 1, last), up_to(base + 1, commit));
    let mut batch = Batch::new();
    match dice.below(40) {
        0 => batch.remove_group(group),
        1..=2 => {
            let term = term + 1;
            let candidate = Some(Candidate::Id(1 + dice.below(3)));
            let vote = Some(Vote { term: Some(Term(term)), candidate });
            batch.hard_state(group, &HardState { vote, ..hard(term, commit) }).expect("small");
        }
        3..=4 if commit < last => batch.truncate(group, LogIndex(open)),
        5..=7 => {
            let received = id(commit + 1 + dice.below(9), term + 1);
            if let Some(bounds) = state.bounds {
                batch.truncate(group, bounds.first());
            }
            batch.snapshot_marker(group, &note(received), applied(received)).expect("small");
            // The guide writes the HardState in a second batch, the adapter for raft-rs in the same.
            if dice.below(2) == 0 {
                log.write(std::mem::take(&mut batch)).expect("a valid batch");
            }
            batch.hard_state(group, &hard(term + 1, received.index.0)).expect("small");
        }
        8..=9 if base < commit && snapshot < done => {
            batch.snapshot_note(group, &note(id_at(done))).expect("small");
        }
        10 if base < commit && snapshot <= done => {
            batch.snapshot_marker(group, &note(id_at(done)), applied(id_at(done))).expect("small");
        }
        11..=17 if base < commit => batch.compact(group, id_at(done), applied(id_at(done))),
        18..=25 if commit < last => batch.hard_state(group, &hard(term, open)).expect("small"),
        26..=27 => {
            let key = [b'k', b'0' + dice.below(3) as u8];
            batch.set_stable(group, &key, &StableValue::bytes(&[7; 40])).expect("small");
        }
        28 => batch.remove_stable(group, b"k0").expect("small"),
        choice => {
            let overwrites = choice >= 37 && commit < last;
            let (first, term) = if overwrites { (open, term + 1) } else { (last + 1, term) };
            let entries: Vec<Entry> = (first..=first + dice.below(3))
                .map(|at| Entry::command(LogIndex(at), Term(term), &vec![1; dice.index(3000)]))
                .collect();
            batch.append(group, &entries).expect("consecutive");
            batch.hard_state(group, &hard(term, commit)).expect("small");
        }
    }
    log.write(batch).expect("a valid batch");
}

/// Runs a node on `disk` until it closes its log, is killed, or loses power. Returns the disk then.
fn live(disk: Disk, dice: &mut Dice) -> Disk {
    let fs = SimFs::on(disk);
    let options = Options {
        level: Some(Durability::ALL[dice.index(3)]),
        strategy: Some(Strategy::ALL[dice.index(2)]),
        segment_bytes: Some(16 << 10),
        stepping: Stepping::Caller,
        ..Options::default()
    };
    let clock = Arc::new(SimClock::new());
    let log = FastLog::open_or_create(Arc::new(fs.clone()), clock, Path::new("/log"), &options);
    let log = log.expect("the engine opens its own log");
    let name = |group: u64| GroupId::named(&format!("g{group}"));
    // `compare` refuses a node without any group.
    log.group_or_create(&GroupId::named("empty")).expect("created");
    log.sync().expect("synced");
    let moments = Arc::new(Mutex::new(vec![fs.disk()]));
    let seen = Arc::clone(&moments);
    fs.watch(move |moment| seen.lock().expect("not poisoned").push(moment.disk.clone()));
    for _ in 0..300 {
        let groups = if dice.below(10) == 0 { GROUPS } else { BUSY_GROUPS };
        act(&log, log.group_or_create(&name(dice.below(groups))).expect("created"), dice);
        match dice.below(25) {
            0 => drop(log.purge().expect("purged")),
            1..=5 => drop(log.step().expect("stepped")),
            _ => {}
        }
    }
    log.close().expect("closed");
    let moments = moments.lock().expect("not poisoned");
    let crashed = moments[dice.index(moments.len())].clone();
    match dice.below(5) {
        0 => fs.disk(),
        1 => crashed,
        _ => {
            let seed = Seed(dice.next_u64());
            let tries = ImageSampling { seed, exhaustive_max: 0, samples: 8, ..Default::default() };
            let mut images: Vec<_> = crashed.images(tries).distinct().collect();
            images.swap_remove(dice.index(images.len())).disk
        }
    }
}

fn save(disk: &Disk, to: &Path) {
    let simulated = SimFs::on(disk.clone());
    fs::create_dir(to).expect("created");
    for path in simulated.list(Path::new("/log")).expect("listed") {
        let file = simulated.open(&path, OpenMode::Read).expect("opened");
        let mut bytes = vec![0; file.size().expect("known") as usize];
        read_exact_at(&*file, 0, &mut bytes).expect("read");
        fs::write(to.join(path.file_name().expect("a name")), bytes).expect("written");
    }
}

/// Every command must take the log in `dir/log`, with warnings at most.
fn assert_taken(dir: &Path, case: &str) {
    copy_tree(&dir.join("log"), &dir.join("twin"));
    for command in [
        "verify log",
        "verify --before-start log",
        "migrate log copy --to fastlog",
        "verify copy",
        "diff log copy",
        "backup log log.tar",
        "restore log.tar restored",
        "compare log twin copy",
        "repair log --out repaired --dry-run",
    ] {
        let (code, stdout, stderr) = raftlog_in(dir, &command.split(' ').collect::<Vec<_>>());
        let is_taken = matches!(code, 0 | 3) && !(stdout.clone() + &stderr).contains("DAMAGED");
        assert!(is_taken, "{case}: `{command}` exits with {code}\n{stdout}{stderr}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_command_takes_what_valid_calls_and_crashes_leave() {
    for seed in 0..ci_or_deep(4, 100) {
        let mut dice = Dice::new(Seed(seed));
        let mut disk = SimFs::new(Profile::StrictPosix).disk();
        for life in 0..4 {
            disk = live(disk, &mut dice);
            let dir = tempfile::tempdir().expect("a directory");
            save(&disk, &dir.path().join("log"));
            assert_taken(dir.path(), &format!("seed {seed}, life {life}"));
        }
    }
}

/// A log in term 1 that has just received a snapshot.
fn log_with_snapshot(path: &Path, received: LogId) -> (FastLog, GroupNo) {
    let options = Options { segment_bytes: Some(16 << 10), ..Options::default() };
    let log = FastLog::on_disk(path, &options).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    let hard = HardState { term: Some(Term(1)), vote: None, commit: None };
    write(&log, |batch| batch.hard_state(group, &hard).expect("small"));
    write(&log, |batch| {
        batch.snapshot_marker(group, &note(received), applied(received)).expect("small");
    });
    (log, group)
}

#[test]
fn a_log_that_is_compacted_completely_after_a_snapshot_ends_at_the_compaction() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    let (log, group) = log_with_snapshot(&path, id(2, 1));
    let entries = [3, 4, 5].map(|index| Entry::command(LogIndex(index), Term(1), b"x"));
    let hard = HardState { term: Some(Term(1)), vote: None, commit: Some(LogIndex(5)) };
    write(&log, |batch| batch.append(group, &entries).expect("consecutive"));
    write(&log, |batch| batch.hard_state(group, &hard).expect("small"));
    write(&log, |batch| batch.compact(group, id(5, 1), applied(id(5, 1))));
    log.close().expect("closed");
    assert_taken(dir.path(), "drained");
    let metrics = stdout_of(0, &["verify", text(&path), "--output", "prometheus"]);
    let is_end = |line: &str| line.starts_with("raftlog_last_index") && line.ends_with(" 5");
    assert!(metrics.lines().any(is_end), "{metrics}");
    let (_, compared, _) = raftlog_in(dir.path(), &["compare", "-v", "log", "twin"]);
    let compared = compared.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(compared.contains("is compacted up to entry 5"), "{compared}");
}

#[test]
fn a_crash_between_a_received_snapshot_and_its_term_is_only_a_warning() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("log");
    drop(log_with_snapshot(&path, id(9, 2)));
    let found = findings(&json(3, &["verify", text(&path), "--json"]));
    assert!(found.contains(&pairs(&[("R106", "warning")])[0]), "{found:?}");
    assert_taken(dir.path(), "received");
}
