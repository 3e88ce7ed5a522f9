//! The same writes on `RecordStore`, on the engine, on redb and on a plain file.

use std::fs::File;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Instant;

use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::model::{Candidate, Entry, LogId, LogIndex, Term, Vote};
use raftlog_fastlog::policy::{Durability, SYNC_INTERVAL};
use raftlog_fastlog::{
    AppliedAndSynced, Batch, FastLog, Options, OtherTables, RecordStore, Row, Transaction,
};
use redb::{Database, TableDefinition, WriteTransaction};

use super::Result;

const ROW: [u8; 128] = [0x5a; 128];
const TERM: u64 = 1;
const CANDIDATE: u64 = 2;

pub trait Writer {
    /// Appends rows, and stores a commit index with them.
    fn append(&mut self, indexes: RangeInclusive<u64>, commit: Option<u64>) -> Result<()>;
    fn vote(&mut self, term: u64) -> Result<()>;
    /// Deletes the rows up to `last`, and frees their space.
    fn compact(&mut self, last: u64) -> Result<()>;
}

pub type Open = fn(&Path, Durability) -> Result<Box<dyn Writer>>;

pub const WRITERS: [(&str, Open); 4] =
    [("store", open_store), ("engine", open_engine), ("redb", open_redb), ("limit", open_file)];

fn vote_record(term: u64) -> [u8; 16] {
    (u128::from(term) | u128::from(CANDIDATE) << 64).to_le_bytes()
}

fn options(level: Durability) -> Options {
    Options { level: Some(level), ..Options::default() }
}

fn open_store(dir: &Path, level: Durability) -> Result<Box<dyn Writer>> {
    let old = dir.join("raft.redb");
    let new = dir.join("log");
    Ok(Box::new(RecordStore::on_disk_replacing(new, old, "", OtherTables::Kept, &options(level))?))
}

impl Writer for RecordStore {
    fn append(&mut self, indexes: RangeInclusive<u64>, commit: Option<u64>) -> Result<()> {
        let mut transaction = Transaction::new();
        transaction.store_rows(indexes.map(|index| Row::new(index, TERM, &ROW[..])));
        if let Some(commit) = commit {
            transaction.set_unsynced("meta", "commit", commit.to_le_bytes());
        }
        Ok(self.write(transaction)?)
    }

    fn vote(&mut self, term: u64) -> Result<()> {
        Ok(self.set("meta", "vote", vote_record(term))?)
    }

    fn compact(&mut self, last: u64) -> Result<()> {
        Ok(self.delete_rows(..=last)?)
    }
}

struct Engine {
    log: FastLog,
    group: GroupNo,
}

fn open_engine(dir: &Path, level: Durability) -> Result<Box<dyn Writer>> {
    let old = dir.join("raft.redb");
    let (log, group) = FastLog::on_disk_replacing(dir.join("log"), old, Some(""), &options(level))?;
    Ok(Box::new(Engine { log, group }))
}

impl Writer for Engine {
    fn append(&mut self, indexes: RangeInclusive<u64>, commit: Option<u64>) -> Result<()> {
        let entries = indexes.map(|index| Entry::command(LogIndex(index), Term(TERM), &ROW));
        let mut batch = Batch::new();
        batch.append(self.group, &Vec::from_iter(entries))?;
        if let Some(commit) = commit {
            batch.commit_index(self.group, LogIndex(commit));
        }
        Ok(self.log.write(batch)?)
    }

    fn vote(&mut self, term: u64) -> Result<()> {
        let vote = Vote { term: Some(Term(term)), candidate: Some(Candidate::Id(CANDIDATE)) };
        let mut batch = Batch::new();
        batch.term_and_vote(self.group, Term(term), Some(vote))?;
        Ok(self.log.write(batch)?)
    }

    fn compact(&mut self, last: u64) -> Result<()> {
        let index = LogIndex(last);
        let through = LogId { index, term: Term(TERM) };
        let mut batch = Batch::new();
        batch.compact(self.group, through, AppliedAndSynced::through(index));
        self.log.write(batch)?;
        Ok(self.log.purge_in_background()?)
    }
}

/// Decides which writes redb and the plain file sync, so that they promise as much as a level.
struct Syncs {
    level: Durability,
    last_sync: Instant,
}

impl Syncs {
    fn new(level: Durability) -> Syncs {
        Syncs { level, last_sync: Instant::now() }
    }

    fn is_due(&mut self, is_vote: bool) -> bool {
        let is_due = match self.level {
            Durability::High => true,
            Durability::Mid => is_vote || self.last_sync.elapsed() >= SYNC_INTERVAL,
            Durability::Low => false,
        };
        if is_due {
            self.last_sync = Instant::now();
        }
        is_due
    }
}

const LOGS: TableDefinition<u64, &[u8]> = TableDefinition::new("logs");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");

struct Redb {
    database: Database,
    syncs: Syncs,
}

fn open_redb(dir: &Path, level: Durability) -> Result<Box<dyn Writer>> {
    let database = Database::create(dir.join("raft.redb"))?;
    Ok(Box::new(Redb { database, syncs: Syncs::new(level) }))
}

impl Redb {
    fn begin(&mut self, is_vote: bool) -> Result<WriteTransaction> {
        let mut transaction = self.database.begin_write()?;
        if !self.syncs.is_due(is_vote) {
            transaction.set_durability(redb::Durability::None)?;
        }
        Ok(transaction)
    }
}

impl Writer for Redb {
    fn append(&mut self, indexes: RangeInclusive<u64>, commit: Option<u64>) -> Result<()> {
        let is_vote = false;
        let transaction = self.begin(is_vote)?;
        let mut logs = transaction.open_table(LOGS)?;
        for index in indexes {
            logs.insert(index, &ROW[..])?;
        }
        drop(logs);
        if let Some(commit) = commit {
            transaction.open_table(META)?.insert("commit", &commit.to_le_bytes()[..])?;
        }
        Ok(transaction.commit()?)
    }

    fn vote(&mut self, term: u64) -> Result<()> {
        let is_vote = true;
        let transaction = self.begin(is_vote)?;
        transaction.open_table(META)?.insert("vote", &vote_record(term)[..])?;
        Ok(transaction.commit()?)
    }

    fn compact(&mut self, last: u64) -> Result<()> {
        let is_vote = false;
        let transaction = self.begin(is_vote)?;
        transaction.open_table(LOGS)?.retain_in(..=last, |_, _| false)?;
        Ok(transaction.commit()?)
    }
}

/// The writes cycle through a file that was filled before, so that no sync changes its size.
const FILE_BYTES: usize = 8 << 20;
const PAGE_BYTES: usize = 4096;

/// The disk's limit: one write of the same bytes, and one sync where the level needs it.
struct PlainFile {
    file: File,
    bytes: Vec<u8>,
    offset: usize,
    syncs: Syncs,
}

fn open_file(dir: &Path, level: Durability) -> Result<Box<dyn Writer>> {
    let file = File::create(dir.join("plain"))?;
    // A large write would give the file large pages in the cache, which slow down small synced writes.
    for offset in (0..FILE_BYTES).step_by(PAGE_BYTES) {
        file.write_all_at(&[0; PAGE_BYTES], offset as u64)?;
    }
    file.sync_all()?;
    Ok(Box::new(PlainFile {
        file,
        bytes: vec![0x5a; 1 << 16],
        offset: 0,
        syncs: Syncs::new(level),
    }))
}

impl PlainFile {
    fn write(&mut self, len: usize, is_vote: bool) -> Result<()> {
        if self.offset + len > FILE_BYTES {
            self.offset = 0;
        }
        self.file.write_all_at(&self.bytes[..len], self.offset as u64)?;
        self.offset += len;
        if self.syncs.is_due(is_vote) {
            self.file.sync_data()?;
        }
        Ok(())
    }
}

impl Writer for PlainFile {
    fn append(&mut self, indexes: RangeInclusive<u64>, commit: Option<u64>) -> Result<()> {
        let commit_bytes = if commit.is_some() { size_of::<u64>() } else { 0 };
        let is_vote = false;
        self.write(indexes.count() * ROW.len() + commit_bytes, is_vote)
    }

    fn vote(&mut self, term: u64) -> Result<()> {
        let is_vote = true;
        self.write(vote_record(term).len(), is_vote)
    }

    fn compact(&mut self, _last: u64) -> Result<()> {
        let is_vote = false;
        self.write(size_of::<u64>(), is_vote)
    }
}
