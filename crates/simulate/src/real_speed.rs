//! Measures how many entries a second a mode takes on a real disk.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::engine;
use crate::mode::Mode;
use crate::options::Engine;
use crate::raft_fastlog::entries_record;
use crate::throughput::{CALLERS, Pace};
use crate::workload::random_bytes;
use raftlog_fastlog::{Batch, Error, Options};
use raftlog_model::{Durability, Entry, GroupId, IoError, LogIndex, Term};
use raftlog_vfs::sim::{Dice, Seed};
use raftlog_vfs::{Clock, OpenMode, Vfs};

/// How long a mode writes: enough for thirty syncs of a hard disk.
const WRITE_FOR: Duration = Duration::from_millis(250);
/// A mode stops early after this much payload, because a server may need the disk.
const WRITTEN_MAX_BYTES: u64 = 32 << 20;
/// The size of entries comes from a file. One round of all callers must fit the limit above.
const PAYLOAD_MAX_BYTES: u64 = WRITTEN_MAX_BYTES / CALLERS;

/// Appends to temporary logs on a real disk.
pub struct SpeedTest {
    fs: Arc<dyn Vfs>,
    clock: Arc<dyn Clock>,
    entry: Entry,
}

impl SpeedTest {
    /// A test with entries of this size.
    pub fn new(fs: Arc<dyn Vfs>, clock: Arc<dyn Clock>, payload_bytes: u64) -> SpeedTest {
        let len = payload_bytes.min(PAYLOAD_MAX_BYTES) as usize;
        let payload = random_bytes(&mut Dice::new(Seed(0)), len);
        SpeedTest { fs, clock, entry: Entry::command(LogIndex(1), Term(1), &payload) }
    }

    /// Writes a log below `dir`, and removes it. The time includes one sync at the end: without it,
    /// the lower levels would measure only the page cache.
    ///
    /// # Errors
    /// When the log cannot be made, written, synced or removed.
    pub fn entries_per_s(&self, engine: Engine, mode: &Mode, dir: &Path) -> Result<u64, Error> {
        let dir = &dir.join(format!("raftlog-simulate.{}.tmp", std::process::id()));
        self.fs.create_dir(dir).map_err(failed("create", dir))?;
        let pace = match engine {
            Engine::Fastlog => self.write_fastlog(mode, dir),
            Engine::RaftFastlog => {
                self.write_raft_fastlog(mode.durability, dir).map_err(failed("write in", dir))
            }
        };
        let removed = self.remove(dir).map_err(failed("remove", dir));
        pace.and_then(|pace| removed.map(|()| pace.entries_per_s()))
    }

    fn write_fastlog(&self, mode: &Mode, dir: &Path) -> Result<Pace, Error> {
        let Options { level, strategy, flush, .. } = engine::options(mode, WRITTEN_MAX_BYTES);
        let options = Options { level, strategy, flush, ..Options::default() };
        let log = options.beside_other_logs().create(
            Arc::clone(&self.fs),
            Arc::clone(&self.clock),
            dir,
        )?;
        let group = log.create_group(&GroupId::Unnamed)?;
        let (began, mut entries) = (self.clock.monotonic(), 0);
        while self.goes_on(began, entries) {
            let mut tickets = Vec::new();
            for _ in 0..CALLERS {
                entries += 1;
                let mut batch = Batch::new();
                batch.append(group, &[self.entry_at(entries)])?;
                tickets.push(log.submit(batch)?);
            }
            for ticket in tickets {
                ticket.wait()?;
            }
        }
        log.sync()?;
        Ok(self.pace_since(began, entries))
    }

    /// Makes the calls of raft-fastlog, whose callers share no sync.
    fn write_raft_fastlog(&self, level: Durability, dir: &Path) -> std::io::Result<Pace> {
        let file = self.fs.open(&dir.join("log"), OpenMode::CreateNew)?;
        let (began, mut entries, mut end_bytes) = (self.clock.monotonic(), 0, 0);
        while self.goes_on(began, entries) {
            entries += 1;
            let record = entries_record(&[self.entry_at(entries)]);
            file.write_at(end_bytes, &record)?;
            end_bytes += record.len() as u64;
            if level == Durability::High {
                file.sync()?;
            }
        }
        file.sync()?;
        Ok(self.pace_since(began, entries))
    }

    fn entry_at(&self, index: u64) -> Entry {
        Entry { index: LogIndex(index), ..self.entry.clone() }
    }

    fn goes_on(&self, began: Duration, entries: u64) -> bool {
        let has_time = self.clock.monotonic().saturating_sub(began) < WRITE_FOR;
        let has_room = entries * (self.entry.payload_bytes().len() as u64) < WRITTEN_MAX_BYTES;
        entries == 0 || (has_time && has_room)
    }

    fn pace_since(&self, began: Duration, entries: u64) -> Pace {
        Pace { entries, busy: self.clock.monotonic().saturating_sub(began), waits: Vec::new() }
    }

    fn remove(&self, dir: &Path) -> std::io::Result<()> {
        self.fs.list(dir)?.iter().try_for_each(|file| self.fs.remove(file))?;
        self.fs.remove_dir(dir)
    }
}

fn failed(change: &'static str, dir: &Path) -> impl FnOnce(std::io::Error) -> Error {
    move |error| Error::Io(Arc::new(IoError::new(change, dir.to_owned(), error)))
}
