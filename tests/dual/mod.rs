//! Moves a running node from redb to FastLog with `DualLog`, which writes to both logs and serves
//! reads from the first one, the old log. `catch_up` copies what the second log lacks, and
//! `switch_over` swaps the roles of the two logs.

mod redb_log;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use raftlog::dual::{Action, Change, DualLog, Error, Failure, Finding, Logs, NodeLog, Side};
use raftlog::fastlog::{AppliedAndSynced, FastLog, Options};
use raftlog::model::{
    Candidate, Entry, Field, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, Term, Vote,
};

use crate::support::{SetOnDrop, wait_until};
use redb_log::RedbLog;

fn fastlog(dir: &Path) -> FastLog {
    let options = Options { segment_bytes: Some(64 << 10), ..Options::default() };
    options.beside(dir.with_file_name("raft.redb")).on_disk(dir).expect("opens")
}

fn entry(index: u64, term: u64) -> Entry {
    Entry::command(LogIndex(index), Term(term), &[index as u8; 100])
}

fn append(indexes: std::ops::RangeInclusive<u64>, term: u64) -> Action {
    Action::Append(indexes.map(|index| entry(index, term)).collect())
}

fn hard_state(term: u64, commit: u64) -> Action {
    let term = Some(Term(term));
    let vote = Some(Vote { term, candidate: Some(Candidate::Id(2)) });
    Action::Hard(HardState { term, vote, commit: Some(LogIndex(commit)) })
}

fn compact(index: u64, term: u64) -> Action {
    let through = LogId { index: LogIndex(index), term: Term(term) };
    Action::Compact(through, AppliedAndSynced::through(LogIndex(index)))
}

fn change(group: &GroupId, action: Action) -> Change {
    Change { group: group.clone(), action }
}

fn group(number: u64) -> GroupId {
    GroupId::named(&format!("group {number}"))
}

/// A redb log with three groups. In each of them, entries were replaced and compacted.
fn old_log(path: &Path) -> RedbLog {
    let log = RedbLog::create(path);
    for number in 0..3 {
        let group = group(number);
        let write = |action| log.write(&[change(&group, action)]).expect("written");
        write(Action::Create);
        write(append(1..=3000, 1));
        write(append(2900..=2950, 2));
        write(compact(100 * (number + 1), 1));
        write(hard_state(2, 2000));
    }
    log
}

fn read_all(log: &dyn NodeLog, group: &GroupId) -> (LogState, Vec<Entry>) {
    let state = log.state(group).expect("read").expect("the group exists");
    (state, log.entries(group, IndexRange::ALL).expect("read"))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_running_node_moves_from_redb_to_fastlog_and_loses_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let (old_path, new_path) = (dir.path().join("raft.redb"), dir.path().join("log"));
    let dual = DualLog::new(Box::new(old_log(&old_path)), Box::new(fastlog(&new_path)));
    assert!(matches!(dual.switch_over(), Err(Error::Behind { .. })), "nothing was copied yet");
    let stop = AtomicBool::new(false);
    let last_indexes = Mutex::new([2950u64; 3]);
    std::thread::scope(|scope| {
        let _stops = SetOnDrop(&stop);
        for number in 0..3u64 {
            let (dual, stop, last_indexes) = (&dual, &stop, &last_indexes);
            scope.spawn(move || {
                let group = group(number);
                let mut index = 2950;
                while !stop.load(Ordering::Relaxed) {
                    let appended = change(&group, append(index + 1..=index + 3, 3));
                    let state = change(&group, hard_state(3, index));
                    dual.write(&[appended, state]).expect("written");
                    index += 3;
                    let range = IndexRange::new(LogIndex(index - 5), LogIndex(index));
                    let read = dual.entries(&group, range.expect("a range")).expect("read");
                    assert_eq!(read.len(), 6);
                    let state = dual.state(&group).expect("read").expect("the group exists");
                    assert_eq!(state.hard.commit, Some(LogIndex(index - 3)));
                }
                last_indexes.lock().expect("not poisoned")[number as usize] = index;
            });
        }
        assert_eq!(dual.catch_up().expect("copied"), 3);
        assert_eq!(dual.catch_up().expect("nothing to do"), 0);
        dual.switch_over().expect("equal");
        let bounds = || dual.state(&group(0)).expect("read").and_then(|state| state.bounds);
        let before = bounds();
        wait_until("a write after the switch", || bounds() != before);
    });
    assert_eq!(dual.findings(), (vec![], 0));
    assert_eq!(dual.compare().expect("read"), 0, "the old log follows the new one");
    let Logs { first, second } = dual.into_logs();
    for number in 0..3u64 {
        let group = group(number);
        let (state, found) = read_all(first.as_ref(), &group);
        assert_eq!(found, read_all(second.as_ref(), &group).1);
        let last = last_indexes.lock().expect("not poisoned")[number as usize];
        assert_eq!(state.bounds.map(IndexRange::last), Some(LogIndex(last)));
        let expected_term = |entry: &Entry| match entry.index.0 {
            ..2900 => Term(1),
            2900..=2950 => Term(2),
            _ => Term(3),
        };
        assert!(found.iter().all(|entry| entry.term == expected_term(entry)));
    }
    drop((first, second));
    let reopened = fastlog(&new_path);
    assert_eq!(read_all(&reopened, &group(0)).0.hard.term, Some(Term(3)), "the new log is on disk");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn differences_are_reported_and_prevent_the_switch() {
    let dir = tempfile::tempdir().expect("a directory");
    // Keep a handle to the second log, so that the test can bypass the `DualLog` and write to it.
    let second = Arc::new(fastlog(&dir.path().join("log")));
    let first = Box::new(old_log(&dir.path().join("raft.redb")));
    let dual = DualLog::new(first, Box::new(Arc::clone(&second)));
    dual.catch_up().expect("copied");
    let changes = [change(&group(1), append(2950..=2950, 9)), change(&group(2), hard_state(5, 1))];
    NodeLog::write(second.as_ref(), &changes).expect("written");
    let range = IndexRange::new(LogIndex(2940), LogIndex(2950)).expect("a range");
    let read = dual.entries(&group(1), range).expect("read");
    assert_eq!(read.last().map(|entry| entry.term), Some(Term(2)), "the first log answers");
    let index = Some(LogIndex(2950));
    let other_entry = Finding::Differs { group: group(1), index, field: Field::Term };
    assert_eq!(dual.findings(), (vec![other_entry], 1));
    dual.state(&group(2)).expect("read");
    let other_state = dual.findings().0.pop();
    let field = Field::State("term".to_owned());
    assert_eq!(other_state, Some(Finding::Differs { group: group(2), index: None, field }));
    assert!(matches!(dual.switch_over(), Err(Error::Unequal { differences: 2 })));
    let read = dual.entries(&group(1), range).expect("read");
    assert_eq!(read.last().map(|entry| entry.term), Some(Term(2)), "nothing was switched");
    NodeLog::write(second.as_ref(), &[change(&group(6), Action::Create)]).expect("written");
    assert_eq!(
        dual.compare().expect("read"),
        3,
        "two groups differ, and the second log has one more"
    );
}

/// A `DualLog` removes a group from the first log and then from the second. After a crash between
/// these two writes, the second log may still have the group.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_only_the_second_log_has_does_not_stop_the_switch() {
    let dir = tempfile::tempdir().expect("a directory");
    let new = fastlog(&dir.path().join("log"));
    NodeLog::write(&new, &[change(&group(8), Action::Create)]).expect("written");
    let dual = DualLog::new(Box::new(old_log(&dir.path().join("raft.redb"))), Box::new(new));
    assert_eq!(dual.catch_up().expect("copied"), 4, "three copied, one removed");
    dual.switch_over().expect("equal");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_that_differs_in_the_second_log_is_copied_again() {
    let dir = tempfile::tempdir().expect("a directory");
    let new = fastlog(&dir.path().join("log"));
    let other = [change(&group(0), Action::Create), change(&group(0), append(1..=9, 7))];
    NodeLog::write(&new, &other).expect("written");
    let dual = DualLog::new(Box::new(old_log(&dir.path().join("raft.redb"))), Box::new(new));
    assert_eq!(dual.catch_up().expect("copied"), 3);
    assert_eq!(dual.compare().expect("read"), 0);
    let Logs { first, second } = dual.into_logs();
    let again = DualLog::new(first, second);
    assert_eq!(
        again.catch_up().expect("compared"),
        0,
        "after a restart, equal groups are not copied again"
    );
    again.switch_over().expect("equal");
}

/// A log whose calls fail while `is_broken` is set.
struct Failing {
    log: FastLog,
    is_broken: Arc<AtomicBool>,
}

impl Failing {
    fn check(&self) -> Result<(), Failure> {
        if self.is_broken.load(Ordering::Relaxed) { Err("out of order".into()) } else { Ok(()) }
    }
}

impl NodeLog for Failing {
    fn groups(&self) -> Result<Vec<GroupId>, Failure> {
        self.check()?;
        NodeLog::groups(&self.log)
    }

    fn state(&self, group: &GroupId) -> Result<Option<LogState>, Failure> {
        self.check()?;
        NodeLog::state(&self.log, group)
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Vec<Entry>, Failure> {
        self.check()?;
        NodeLog::entries(&self.log, group, range)
    }

    fn write(&self, changes: &[Change]) -> Result<(), Failure> {
        self.check()?;
        NodeLog::write(&self.log, changes)
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_a_failure_of_the_first_log_stops_the_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let is_broken = Arc::new(AtomicBool::new(false));
    let log = fastlog(&dir.path().join("log"));
    let failing = Failing { log, is_broken: Arc::clone(&is_broken) };
    let old_path = dir.path().join("raft.redb");
    let dual = DualLog::new(Box::new(old_log(&old_path)), Box::new(failing));
    dual.catch_up().expect("copied");
    is_broken.store(true, Ordering::Relaxed);
    let more = [change(&group(0), append(2951..=2960, 3))];
    dual.write(&more).expect("the first log works");
    let (found, count) = dual.findings();
    assert!(matches!(&found[..], [Finding::SecondFailed { action: "write", .. }]), "{found:?}");
    is_broken.store(false, Ordering::Relaxed);
    dual.state(&group(0)).expect("read");
    assert_eq!(dual.findings().1, count, "the second log is no longer used");
    assert!(matches!(dual.switch_over(), Err(Error::SecondLost)));
    let Logs { first, second } = dual.into_logs();
    // In a new `DualLog`, the second log can catch up and become the first one.
    let dual = DualLog::new(first, second);
    assert_eq!(dual.catch_up().expect("copied"), 1, "only the group that differs");
    dual.switch_over().expect("equal");
    is_broken.store(true, Ordering::Relaxed);
    let refused = dual.write(&more);
    assert!(matches!(refused, Err(Error::Log { side: Side::First, .. })), "{refused:?}");
}

/// If the first log fails in the middle of a call, it may have changes that the second one lacks.
#[test]
fn a_partly_refused_write_is_repaired_by_catching_up() {
    let dir = tempfile::tempdir().expect("a directory");
    let [first, second] = ["first", "second"].map(|name| Box::new(fastlog(&dir.path().join(name))));
    let dual = DualLog::new(first, second);
    dual.write(&[1, 2].map(|number| change(&group(number), Action::Create))).expect("created");
    // The first log applies the append, then refuses to create group 2, which already exists.
    let half_valid = [change(&group(1), append(1..=5, 1)), change(&group(2), Action::Create)];
    assert!(matches!(dual.write(&half_valid), Err(Error::Log { side: Side::First, .. })));
    dual.write(&[change(&group(1), append(6..=6, 1))]).expect("the node continues");
    assert_eq!(dual.findings(), (vec![], 0), "no failure of the second log");
    assert!(matches!(dual.switch_over(), Err(Error::Behind { .. })));
    assert_eq!(dual.catch_up().expect("copied"), 1);
    dual.switch_over().expect("equal");
    let bounds = dual.state(&group(1)).expect("read").and_then(|state| state.bounds);
    assert_eq!(bounds.map(IndexRange::count), Some(6));
}

#[test]
fn a_purge_frees_space_in_the_second_log() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = dir.path().join("new");
    let new = Arc::new(fastlog(&path));
    let old = fastlog(&dir.path().join("old"));
    let dual = DualLog::new(Box::new(old), Box::new(Arc::clone(&new)));
    dual.write(&[change(&group(1), Action::Create)]).expect("created");
    for first in (1..=3000).step_by(100) {
        dual.write(&[change(&group(1), append(first..=first + 99, 1))]).expect("written");
    }
    dual.write(&[change(&group(1), compact(2990, 1))]).expect("compacted");
    let count_files = || std::fs::read_dir(&path).expect("a directory").count();
    let before = count_files();
    dual.purge().expect("purged");
    assert!(count_files() < before, "{} of {before}", count_files());
    drop(dual.into_logs());
    Arc::into_inner(new).expect("nobody else holds it").close().expect("closed");
}
