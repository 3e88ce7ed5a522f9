//! Runs the power-cut simulation against tidwall/raft-fastlog instead of FastLog. raft-fastlog is a
//! Go library, used by Dkron Pro, that keeps a log in a single file.
//!
//! [`Writer`] writes the same bytes as raft-fastlog. An image is one state of the disk that a power
//! cut may leave. Images are opened with raftlog's own reader for the format. That reader models
//! which files raft-fastlog refuses to load, and which deleted entries ("ghosts") come back on
//! loading.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::case::Case;
use crate::check::Check;
use crate::engine::{self, with_consequences};
use crate::explore::Trial;
use crate::latency::DiskTimes;
use crate::options::Options;
use crate::oracle::{
    Change, Changes, FailedCheck, GroupContents, History, Model, OpNumber, Promises, SYNC_INTERVAL,
    State, TERM_KEY, VOTE_KEYS, digest_of, judge, raft_fastlog_row,
};
use crate::recording::{Point, Record, Recorder, RunConfig};
use crate::shape::Shape;
use crate::tally::Tally;
use crate::throughput::Pace;
use crate::workload::{Step, next_entry, payload_len, random_bytes};
use raftlog_model::{
    Code, Durability, Entry, GroupId, IndexRange, LogIndex, LogState, StableValue, Term,
};
use raftlog_store::codec::kind_code;
use raftlog_store::raft_fastlog::{RaftFastlogStore, Reading};
use raftlog_store::{LogSource, Store, StoreError};
use raftlog_vfs::sim::{Dice, Disk, Seed, SimFs};
use raftlog_vfs::{Clock, OpenMode, Vfs, VfsFile, Writers};

/// Name of the file in the log directory.
pub const FILE: &str = "raft.fastlog";

/// A workload modelled on hashicorp/raft: it appends entries, replaces conflicting ones, compacts,
/// and stores terms and votes. Each call to raft-fastlog is a separate operation. The steps depend
/// only on seed and shape.
pub fn plan(seed: Seed, shape: &Shape) -> Vec<Step> {
    let mut planner =
        Planner { dice: Dice::new(seed), model: empty_log(), term: shape.first_term, shape };
    (0..shape.steps).map(|_| planner.step()).collect()
}

/// A new log. It has one group, because the format cannot hold more.
pub fn empty_log() -> Model {
    let mut model = Model::default();
    model.apply(&vec![(GroupId::Unnamed, Change::Create)]);
    model
}

struct Planner<'s> {
    dice: Dice,
    model: Model,
    term: u64,
    shape: &'s Shape,
}

impl Planner<'_> {
    fn step(&mut self) -> Step {
        let log = self.model.group(&GroupId::Unnamed).cloned().unwrap_or_default();
        let first = log.entries.first().map_or(0, |entry| entry.index.0);
        let (next, count) = (log.next().0, log.entries.len() as u64);
        let changes = match self.dice.below(20) {
            0 => return Step::Wait { ms: 3 },
            1 => return Step::Wait { ms: 120 },
            2 => return Step::Wait { ms: 900 },
            3 | 4 => self.election(),
            5 if count > 1 => {
                // A new leader replaces entries that were never committed.
                let from = LogIndex(next - 1 - self.dice.below((count - 1).min(4)));
                let mut log = log;
                log.entries.retain(|entry| entry.index < from);
                vec![Change::Truncate(from), Change::Append(self.entries(&log, from))]
            }
            6 if count > 4 => {
                vec![Change::Forget(LogIndex(first + self.dice.below(count - 2)))]
            }
            _ => vec![Change::Append(self.entries(&log, LogIndex(next)))],
        };
        let operation = |change| -> Changes { vec![(GroupId::Unnamed, change)] };
        let operations: Vec<Changes> = changes.into_iter().map(operation).collect();
        operations.iter().for_each(|operation| self.model.apply(operation));
        Step::Submit(operations)
    }

    /// A new term, and sometimes a vote, which hashicorp/raft stores under two more keys.
    fn election(&mut self) -> Vec<Change> {
        self.term += 1;
        let put = |key: &[u8], value: &[u8]| Change::Put(key.to_vec(), StableValue::bytes(value));
        let term = self.term.to_le_bytes();
        let mut keys = vec![put(TERM_KEY, &term)];
        if self.dice.below(2) == 0 {
            let node = format!("10.0.0.{}:8300", 1 + self.dice.below(3));
            let [vote_term, vote_for] = VOTE_KEYS;
            keys.extend([put(vote_term, &term), put(vote_for, node.as_bytes())]);
        }
        keys
    }

    fn entries(&mut self, log: &GroupContents, first: LogIndex) -> Vec<Entry> {
        let count = if self.dice.below(3) == 0 { 2 + self.dice.below(4) } else { 1 };
        let term = next_entry(log).term.max(Term(self.term));
        (first.0..first.0 + count)
            .map(|index| {
                let len = payload_len(&mut self.dice, self.shape, count);
                Entry::command(LogIndex(index), term, &random_bytes(&mut self.dice, len))
            })
            .collect()
    }
}

/// Runs `steps` at the durability level of `config`.
pub fn run(options: &Options, config: RunConfig, steps: &[Step], fs: &SimFs) -> Record {
    let level = config.mode.durability;
    let writer = Writer::create(fs, level, options.shape.segment_bytes);
    // `raft_fastlog_row` returns what raft-fastlog promises at this level.
    let history = History::starting_with(raft_fastlog_row(level), empty_log());
    let recorder = Recorder::start(fs, history, options.disk.times());
    let steps = steps.iter().take_while(|_| !options.stop.is_requested());
    let ended = writer.and_then(|writer| run_steps(writer, &recorder, steps));
    let failed_check = ended.err().map(|error| {
        FailedCheck::new(Check::S14, format!("the log fails even without a crash: {error}"))
    });
    recorder.finish(failed_check.into_iter().collect())
}

/// The speed of one caller that appends one entry at a time. Each call is one write, and at level 1
/// also one sync. Other syncs and the rewrite happen in the background.
pub fn pace(level: Durability, times: DiskTimes) -> Pace {
    let wait = if level == Durability::High { times.write + times.sync } else { times.write };
    Pace { entries: 1, busy: wait, waits: vec![wait] }
}

fn run_steps<'s>(
    mut writer: Writer,
    recorder: &Recorder,
    steps: impl Iterator<Item = &'s Step>,
) -> io::Result<()> {
    let now = || recorder.clock.monotonic();
    let wait_until = |until: Duration| recorder.wait(until.saturating_sub(now()));
    let mut next_sync = SYNC_INTERVAL;
    // The current content of the log, according to the model.
    let current_log = || recorder.notes().history.model().group(&GroupId::Unnamed).cloned();
    for step in steps {
        for operation in step.operations() {
            let bounds = current_log().and_then(|log| log.state.bounds);
            let op = recorder.begin_operation(operation);
            for (_, change) in operation {
                writer.apply(change, bounds)?;
            }
            recorder.acknowledge(op, None);
            if writer.end_bytes >= writer.rewrite_bytes {
                // raft-fastlog does this in the background, so it is not part of the caller's wait.
                writer.rewrite(&current_log().unwrap_or_default())?;
            }
        }
        let until = match step {
            Step::Wait { ms } => now() + Duration::from_millis(*ms),
            _ => now(),
        };
        while writer.level == Durability::Mid && next_sync <= until {
            wait_until(next_sync);
            writer.sync_if_dirty()?;
            next_sync = now().max(next_sync) + SYNC_INTERVAL;
        }
        wait_until(until);
    }
    Ok(())
}

/// Writes a log as raft-fastlog's `store.go` does: each change is appended as one record, and a
/// file that has grown too large is rewritten. A record begins with its type: `(` stores a key, `[`
/// appends entries, and `]` deletes a range of entries.
pub struct Writer {
    fs: SimFs,
    path: PathBuf,
    file: Box<dyn VfsFile>,
    end_bytes: u64,
    level: Durability,
    /// Whether anything was written since the last sync.
    pub is_dirty: bool,
    /// Size at which the file is rewritten next.
    rewrite_bytes: u64,
    /// The smallest value of `rewrite_bytes`. In raft-fastlog it is 64 MiB.
    rewrite_bytes_min: u64,
}

impl Writer {
    /// Creates a log. Unlike raft-fastlog, this syncs the directory, because on a real server the
    /// log's directory entry would have reached the disk long ago.
    pub fn create(fs: &SimFs, level: Durability, rewrite_bytes: u64) -> io::Result<Writer> {
        fs.create_dir(engine::dir())?;
        let path = engine::dir().join(FILE);
        let file = fs.open(&path, OpenMode::CreateNew)?;
        fs.sync_dir(engine::dir())?;
        fs.sync_dir(Path::new("/"))?;
        Ok(Writer {
            fs: fs.clone(),
            path,
            file,
            end_bytes: 0,
            level,
            is_dirty: false,
            rewrite_bytes,
            rewrite_bytes_min: rewrite_bytes,
        })
    }

    /// Writes what one call to raft-fastlog writes. `bounds` are the first and the last index of
    /// the log.
    pub fn apply(&mut self, change: &Change, bounds: Option<IndexRange>) -> io::Result<()> {
        match (change, bounds) {
            (Change::Put(key, value), _) => self.append(&set_record(key, &value.bytes)),
            (Change::Append(entries), _) => self.append(&entries_record(entries)),
            (Change::Truncate(first), Some(bounds)) => self.delete_range(*first, bounds.last()),
            (Change::Forget(through), Some(bounds)) => self.delete_range(bounds.first(), *through),
            // The plan has no other changes.
            _ => Ok(()),
        }
    }

    fn delete_range(&mut self, first: LogIndex, last: LogIndex) -> io::Result<()> {
        self.append(&[&b"]"[..], &first.0.to_le_bytes(), &last.0.to_le_bytes()].concat())
    }

    /// Syncs the file if it has changed. At level 0, raft-fastlog does this once a second.
    pub fn sync_if_dirty(&mut self) -> io::Result<()> {
        if std::mem::take(&mut self.is_dirty) { self.file.sync() } else { Ok(()) }
    }

    pub fn append(&mut self, record: &[u8]) -> io::Result<()> {
        self.file.write_at(self.end_bytes, record)?;
        self.end_bytes += record.len() as u64;
        self.is_dirty = true;
        if self.level == Durability::High { self.sync_if_dirty() } else { Ok(()) }
    }

    /// Replaces the file with a smaller one that contains only the live data. Like raft-fastlog,
    /// this syncs neither the new file nor its directory entry.
    fn rewrite(&mut self, log: &GroupContents) -> io::Result<()> {
        let shrunk = self.path.with_extension("fastlog.shrink");
        let keys = log.state.stable.iter().map(|(key, value)| set_record(key, &value.bytes));
        // raft-fastlog writes the entries in random order. Reverse order is one possibility.
        let entries = log.entries.iter().rev();
        let entries = entries.map(|entry| entries_record(std::slice::from_ref(entry)));
        let content: Vec<u8> = keys.chain(entries).flatten().collect();
        let file = self.fs.open(&shrunk, OpenMode::CreateNew)?;
        file.write_at(0, &content)?;
        self.fs.rename(&shrunk, &self.path)?;
        self.file = file;
        self.end_bytes = content.len() as u64;
        self.rewrite_bytes = self.rewrite_bytes_min.max(self.end_bytes.saturating_mul(2));
        Ok(())
    }
}

/// The record of a stable key and its value.
fn set_record(key: &[u8], value: &[u8]) -> Vec<u8> {
    let [key_len, value_len] = [key, value].map(|part| (part.len() as u64).to_le_bytes());
    [&b"("[..], &key_len, key, &value_len, value].concat()
}

/// One record with all entries. A kind that hashicorp/raft lacks is stored as a command.
pub fn entries_record(entries: &[Entry]) -> Vec<u8> {
    let mut record = vec![b'['];
    record.extend_from_slice(&(entries.len() as u64).to_le_bytes());
    for entry in entries {
        let payload = entry.payload_bytes();
        record.extend_from_slice(&entry.index.0.to_le_bytes());
        record.extend_from_slice(&entry.term.0.to_le_bytes());
        record.push(kind_code(entry).unwrap_or_default());
        record.extend_from_slice(&(payload.len() as u64).to_le_bytes());
        record.extend_from_slice(payload);
    }
    record
}

/// The content of a raft-fastlog file.
pub struct Content {
    /// The keys, and the entries that were not deleted.
    pub state: State,
    /// Deleted entries that come back when raft-fastlog loads the file.
    ghosts: Vec<Entry>,
}

/// Reads the file on `disk`. If raft-fastlog would refuse to load the file, this fails check S01
/// ("the log opens after every crash").
pub fn read(disk: Disk) -> Result<Content, FailedCheck> {
    let fs = SimFs::on(disk);
    let path = engine::dir().join(FILE);
    let size = fs.open(&path, OpenMode::Read).and_then(|file| file.size());
    if size.unwrap_or_default() == 0 {
        // Without a file, or with an empty one, raft-fastlog begins a new log.
        let state = State::from([(GroupId::Unnamed, GroupContents::default())]);
        return Ok(Content { state, ghosts: Vec::new() });
    }
    let open = |reading| RaftFastlogStore::open(&fs, &path, reading, &Writers::Unknown);
    let failed =
        |error: StoreError| FailedCheck::new(Check::S01, format!("does not open: {error}"));
    let store = open(Reading::Meant).map_err(failed)?;
    // R114: incomplete write. R115: damage. R116: missing files.
    let refuses =
        |code: Code| matches!(code, Code::TORN_WRITE | Code::DAMAGE | Code::MISSING_FILES);
    if let Some(fault) = store.opening_findings().iter().find(|fault| refuses(fault.code)) {
        let place = fault.place.as_ref().map(|place| format!(", {place}")).unwrap_or_default();
        let message = format!("does not load: {fault}{place}");
        return Err(FailedCheck::new(Check::S01, message));
    }
    // R104 reports ghosts. `Reading::Loader` includes them, and `Reading::Meant` does not.
    let has_ghosts = store.opening_findings().iter().any(|fault| fault.code == Code::GHOST);
    let log = contents_of(&store).map_err(failed)?;
    let mut ghosts = Vec::new();
    if has_ghosts {
        let loaded = contents_of(&open(Reading::Loader).map_err(failed)?).map_err(failed)?;
        let is_live = |entry: &Entry| {
            log.entries.binary_search_by_key(&entry.index, |entry| entry.index).is_ok()
        };
        ghosts = loaded.entries.into_iter().filter(|entry| !is_live(entry)).collect();
    }
    Ok(Content { state: State::from([(GroupId::Unnamed, log)]), ghosts })
}

/// The content of a store in the form that the oracle compares. Fields that the workload never sets
/// are empty.
fn contents_of(store: &RaftFastlogStore) -> Result<GroupContents, StoreError> {
    let state = store.state(&GroupId::Unnamed)?;
    let mut entries = Vec::new();
    for located in store.entries(&GroupId::Unnamed, IndexRange::ALL)? {
        entries.push(Entry { kind_code: None, ..located?.entry });
    }
    let plain = |value: StableValue| StableValue { integer: None, ..value };
    let stable = state.stable.into_iter().map(|(key, value)| (key, plain(value))).collect();
    Ok(GroupContents {
        state: LogState { stable, bounds: state.bounds, ..LogState::default() },
        entries,
    })
}

impl Content {
    /// How many operations of `history` the file holds, and the checks that fail. The count is
    /// `None` if the content matches no allowed prefix of `history`.
    pub fn judge(
        &self,
        history: &History,
        promises: &Promises,
    ) -> (Option<OpNumber>, Vec<FailedCheck>) {
        let mut failed_checks: Vec<FailedCheck> = self.check_ghosts().into_iter().collect();
        let kept = judge(history, promises, (&self.state, digest_of(&self.state)));
        (kept.map_err(|more| failed_checks.extend(more)).ok(), failed_checks)
    }

    /// The check that fails if there are ghosts: S07 after a compaction, S06 after a truncation.
    fn check_ghosts(&self) -> Option<FailedCheck> {
        let ghost = self.ghosts.first()?;
        let log = self.state.get(&GroupId::Unnamed)?;
        let first = log.entries.first().map(|entry| entry.index);
        let (check, by) = match first.is_some_and(|first| ghost.index < first) {
            true => (Check::S07, "a compaction"),
            false => (Check::S06, "a truncation"),
        };
        let message = format!("raft-fastlog resurrects entry {}, which {by} removed", ghost.index);
        Some(FailedCheck::new(check, message).at(ghost.index, Some(ghost.term)))
    }

    pub fn verdict(&self) -> String {
        match self.ghosts.len() {
            0 => "loads".to_owned(),
            count => format!("loads, with {count} entries that had been deleted"),
        }
    }
}

/// Checks each disk image by reading it the way raft-fastlog would load it.
pub struct LoaderTrial<'a> {
    pub history: &'a History,
}

impl Trial for LoaderTrial<'_> {
    fn try_image(
        &mut self,
        tally: &mut Tally,
        (case, point): (&Case, &Point),
        _image_digest: u128,
        build: &dyn Fn() -> Disk,
    ) -> Option<OpNumber> {
        let promises = &point.power_cut_promises;
        let read = match read(build()) {
            Ok(read) => read,
            Err(failed_check) => {
                tally.counts.refused += 1;
                tally.add_failures(with_consequences(failed_check, promises), case, point);
                return None;
            }
        };
        let (kept, failed_checks) = read.judge(self.history, promises);
        tally.counts.resurrected += u64::from(!read.ghosts.is_empty());
        tally.counts.recovered_ok += u64::from(kept.is_some() && read.ghosts.is_empty());
        tally.add_failures(failed_checks, case, point);
        // `kept` is `None` if the content matches no allowed prefix of the history. raft-fastlog
        // loads such a file anyway, and the node continues without the missing entries.
        Some(kept.unwrap_or_else(|| self.history.intact_prefix(promises, &read.state)))
    }

    fn try_killed(&mut self, tally: &mut Tally, case: &Case, point: &Point) {
        let failed_checks = match read(point.disk.clone()) {
            Ok(read) => read.judge(self.history, &point.kill_promises).1,
            Err(failed_check) => with_consequences(failed_check, &point.kill_promises),
        };
        tally.add_failures(failed_checks, case, point);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::without_invalid_operations;

    #[test]
    fn plans_are_deterministic_and_contain_only_valid_steps() {
        for seed in 0..50 {
            let shape = Shape { groups: vec![GroupId::Unnamed], ..Shape::usual(80) };
            let steps = plan(Seed(seed), &shape);
            assert_eq!(steps.len(), 80);
            let text = format!("{steps:?}");
            assert!(text == format!("{:?}", plan(Seed(seed), &shape)), "seed {seed}");
            assert!(
                text == format!("{:?}", without_invalid_operations(empty_log(), steps)),
                "seed {seed}"
            );
        }
    }
}
