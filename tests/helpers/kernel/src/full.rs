//! Fills a disk, and then does what a node must be able to do to get out of that.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::Path;

use raftlog_fastlog::model::{Candidate, Entry, GroupId, HardState, LogId, LogIndex, Term, Vote};
use raftlog_fastlog::{AppliedAndSynced, Batch, Error, FastLog, Options};

use crate::Outcome;

const GROUPS: usize = 100;
/// The small sizes use up what the large ones leave.
const SIZES: [usize; 3] = [64 << 10, 1 << 10, 16];
/// 32 MiB of the largest entries.
const ENTRIES_TO_FREE: usize = 512;

struct Node {
    log: FastLog,
    /// The last acknowledged index of each group.
    last: [u64; GROUPS],
    appends: usize,
}

fn name(group: usize) -> GroupId {
    GroupId::named(&format!("g{group}"))
}

/// Names the step that failed.
fn step<T>(what: &str, outcome: Result<T, Error>) -> Outcome<T> {
    outcome.map_err(|error| format!("cannot {what}: {error}").into())
}

impl Node {
    fn append(&mut self, bytes: usize) -> Result<(), Error> {
        let group = self.appends % GROUPS;
        let entry = Entry::command(LogIndex(self.last[group] + 1), Term(1), &vec![7; bytes]);
        let mut batch = Batch::new();
        batch.append(self.log.group_or_create(&name(group))?, &[entry])?;
        self.log.write(batch)?;
        self.last[group] += 1;
        self.appends += 1;
        Ok(())
    }

    fn append_until_full(&mut self) -> Outcome {
        for bytes in SIZES {
            let error = loop {
                if let Err(error) = self.append(bytes) {
                    break error;
                }
            };
            if !error.is_full() || matches!(error, Error::Poisoned { .. }) {
                return Err(format!("an append fails with more than \"full\": {error}").into());
            }
        }
        Ok(())
    }

    fn check_ends(&self) -> Outcome {
        for (group, last) in self.last.into_iter().enumerate() {
            let state = self.log.group(&name(group)).and_then(|group| self.log.state(group));
            if state.and_then(|state| state.bounds).map(|it| it.last()) != Some(LogIndex(last)) {
                return Err(format!("g{group} does not end at its last acknowledged entry").into());
            }
        }
        Ok(())
    }

    fn vote(&self) -> Result<(), Error> {
        let term = Some(Term(2));
        let vote = Some(Vote { term, candidate: Some(Candidate::Id(1)) });
        let mut batch = Batch::new();
        let group = self.log.group_or_create(&name(0))?;
        batch.hard_state(group, &HardState { term, vote, commit: None })?;
        self.log.write(batch)
    }

    fn compact(&self, group: usize) -> Result<(), Error> {
        let index = LogIndex(self.last[group]);
        let (through, applied) = (LogId { index, term: Term(1) }, AppliedAndSynced::through(index));
        let mut batch = Batch::new();
        batch.compact(self.log.group_or_create(&name(group))?, through, applied);
        self.log.write(batch)
    }
}

/// Takes all free space, as another program would.
fn fill_with_file(path: &Path) -> Outcome {
    let mut file = OpenOptions::new().create(true).append(true).open(path)?;
    for bytes in SIZES {
        let block = vec![7; bytes];
        let error = loop {
            if let Err(error) = file.write_all(&block) {
                break error;
            }
        };
        if error.kind() != io::ErrorKind::StorageFull {
            return Err(error.into());
        }
        // A file system may give back space that it had set aside for the writes.
        let _may_be_full_too = file.sync_all();
    }
    Ok(())
}

pub fn fill_and_free(dir: &Path, by_other_file: bool) -> Outcome {
    let options = Options { segment_bytes: Some(1 << 20), ..Options::default() };
    let open = || FastLog::on_disk(dir.join("log"), &options);
    let crowd = || if by_other_file { fill_with_file(&dir.join("other")) } else { Ok(()) };

    let mut node = Node { log: step("create the log", open())?, last: [0; GROUPS], appends: 0 };
    step("append", (0..ENTRIES_TO_FREE).try_for_each(|_| node.append(SIZES[0])))?;
    crowd()?;
    node.append_until_full()?;
    let Node { log, last, appends } = node;
    drop(log);
    crowd()?;

    let mut node = Node { log: step("open the log again", open())?, last, appends };
    node.check_ends()?;
    step("save a vote", node.vote())?;
    for group in 0..GROUPS {
        step(&format!("compact g{group}"), node.compact(group))?;
    }
    let purged = step("purge", node.log.purge())?.segments;
    step("append after the purge", (0..GROUPS).try_for_each(|_| node.append(SIZES[0])))?;
    step("close the log", node.log.close())?;
    Node { log: step("open the freed log", open())?, ..node }.check_ends()?;
    println!(
        "full after {appends} appends; a vote, {GROUPS} compactions and a purge of {purged} segments worked, and so did appends"
    );
    Ok(())
}
