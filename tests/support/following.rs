//! Runs `inspect --entries --follow`, which shows a store's existing entries and then each new one.
//! Tests either run the binary and read its output line by line, or follow a store in-process.

use std::cell::RefCell;
use std::io::{BufRead, BufReader, Read};
use std::ops::ControlFlow;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::time::Duration;

use crate::support::opening::open;
use raftlog::event::Unobserved;
use raftlog::inspect::{EntryItem, EntryQuery, FollowCallbacks, follow_entries};
use raftlog::model::Place;
use raftlog::store::OpenOptions;
use raftlog::vfs::os::OsFs;
use raftlog::vfs::sim::SimClock;
use raftlog::vfs::{Clock, Fs};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use super::{raftlog_path, result_of};

/// A process that follows a store.
pub struct Following {
    pub child: Child,
    /// The lines that the process prints on stdout.
    pub lines: std::io::Lines<BufReader<ChildStdout>>,
}

impl Following {
    pub fn start(path: &Path, options: &[&str]) -> Following {
        let mut child = Command::new(raftlog_path())
            .args(["inspect", "--entries", "--follow", "--format", "jsonl"])
            .args(options)
            .arg(path)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("the binary runs");
        let lines = BufReader::new(child.stdout.take().expect("stdout")).lines();
        Following { child, lines }
    }

    /// Waits for a line on stderr.
    pub fn error_line(&mut self) -> String {
        let pipe = self.child.stderr.as_mut().expect("stderr");
        let (mut line, mut byte) = (Vec::new(), [0]);
        while byte != *b"\n" && pipe.read(&mut byte).expect("readable") == 1 {
            line.push(byte[0]);
        }
        String::from_utf8(line).expect("text")
    }

    /// Waits for an entry, and returns its index and term; `None` if the process has ended.
    pub fn next_entry(&mut self) -> Option<(u64, u64)> {
        loop {
            let line = self.lines.next()?.expect("a line");
            let line: Value = serde_json::from_str(&line).expect("JSON");
            let number = |key: &str| line[key].as_u64().expect("a number");
            match line["type"].as_str() {
                Some("entry") => return Some((number("index"), number("term"))),
                Some("source" | "hard-state" | "summary") => {}
                _ => panic!("expected an entry: {line}"),
            }
        }
    }

    /// Waits for a finding, and returns its code and index. Skips the entries before it.
    pub fn next_finding(&mut self) -> (String, u64) {
        let lines = self.lines.by_ref().map(|line| line.expect("a line"));
        let mut found = lines.map(|line| serde_json::from_str::<Value>(&line).expect("JSON"));
        let found = found.find(|line| line["type"] == "finding").expect("a finding");
        (found["code"].as_str().expect("code").to_owned(), found["index"].as_u64().expect("index"))
    }

    pub fn signal(&self, signal: Signal) {
        let id = i32::try_from(self.child.id()).expect("a pid");
        kill_process(Pid::from_raw(id).expect("a pid"), signal).expect("sent");
    }

    /// Kills the process, and returns what it wrote to stderr.
    pub fn kill(mut self) -> String {
        self.child.kill().expect("killed");
        let mut err = String::new();
        let mut pipe = self.child.stderr.take().expect("stderr");
        pipe.read_to_string(&mut err).expect("text");
        self.child.wait().expect("ended");
        err
    }

    /// Waits for the entry `last`. Returns the indexes of all entries up to it.
    pub fn indexes_through(&mut self, last: u64) -> Vec<u64> {
        let mut indexes = Vec::new();
        while indexes.last() != Some(&last) {
            indexes.push(self.next_entry().expect("more entries").0);
        }
        indexes
    }

    /// Waits for the process to exit with code 0. Returns the indexes of the entries not yet read.
    pub fn remaining_indexes(mut self) -> Vec<u64> {
        let indexes = std::iter::from_fn(|| self.next_entry()).map(|(index, _)| index).collect();
        let (code, _, err) = result_of(&self.child.wait_with_output().expect("ended"));
        assert_eq!(code, 0, "{err}");
        indexes
    }
}

/// What [`follow_in_process`] showed.
#[derive(Default)]
pub struct Shown {
    /// Index and term of the entries.
    pub entries: Vec<(u64, u64)>,
    /// The number of findings.
    pub findings: u32,
    /// The byte ranges that were reported as unreadable.
    pub unreadable: Vec<Place>,
    /// How often the store was reported as gone.
    pub gone: u32,
}

/// Follows a store in-process, with a simulated clock that advances only during pauses. Before each
/// pause, calls `wait` with the output so far and the elapsed simulated time. Stops when `wait`
/// returns `Break`.
pub fn follow_in_process(
    path: &Path,
    wait: &mut dyn FnMut(&Shown, Duration) -> ControlFlow<()>,
) -> Shown {
    let (fs, clock): (Arc<dyn Fs>, _) = (Arc::new(OsFs), SimClock::new());
    let options = OpenOptions { alone: true, live: true, ..OpenOptions::default() };
    let mut reopen = || open(&fs, &clock, path, &options).map(|opened| opened.store);
    let shown = RefCell::new(Shown::default());
    let callbacks = FollowCallbacks {
        visit: &mut |item| {
            let mut shown = shown.borrow_mut();
            match item {
                EntryItem::Entry(entry) => shown.entries.push((entry.index.0, entry.term.0)),
                EntryItem::Finding(_) => shown.findings += 1,
            }
            ControlFlow::Continue(())
        },
        pause: &mut || wait(&shown.borrow(), clock.monotonic()),
        unread: &mut |place| shown.borrow_mut().unreadable.push(place.clone()),
        gone: &mut || shown.borrow_mut().gone += 1,
    };
    follow_entries(&mut reopen, &clock, &EntryQuery::default(), callbacks, &mut Unobserved)
        .expect("followed");
    shown.into_inner()
}
