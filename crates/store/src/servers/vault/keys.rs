//! Lists the paths in the storage of Vault or OpenBao, with the sizes of their encrypted values, and applies
//! requests as `physical/raft/fsm.go` does.

use std::collections::VecDeque;
use std::io::{self, BufReader, Read};

use serde_json::Value as Json;

use crate::api::{StoreError, io_error};
use crate::containers::bolt::{Root, Skim, buckets};
use crate::containers::btree::{Visit, Walk};
use crate::io::window::Source;
use crate::servers::content::{Content as FileContent, content};
use crate::servers::decoders::written_keys::key_below_mount;
use crate::servers::keys::{
    Cause, Command, Content, Doubt, KeyReader, Keys, Machine, Progress, Record, Span, Start,
    StateFile, Truth, Value,
};
use crate::servers::snapshots::state_file::rows;
use crate::servers::snapshots::vault::{DATA, open};
use crate::servers::vault::request::{Operation, operations};
use raftlog_model::LogIndex;

/// The parts of a large request that is not complete yet.
const CHUNKS: &[u8] = b"raftchunking/";
/// So many of the last writes are remembered, to see whether they conflict with a transaction.
const RECENT_MAX: usize = 4_096;

pub(in crate::servers) static READER: KeyReader = KeyReader {
    content: Content::Sizes("its values are encrypted, and raftlog never asks for a key"),
    change_unit: None,
    is_own_state: |file| is_database(file) || is_saved_state(file),
    state_paths: &["vault.db"],
    load,
    replays: true,
    earlier_point: None,
    restore: None,
    records: None,
    alias: Some(|path| Some(key_below_mount(str::from_utf8(path).ok()?)?.as_bytes())),
};

fn is_database(file: &StateFile) -> bool {
    matches!(content(file.fs.as_ref(), &file.path), Ok(FileContent::State(..)))
}

/// Whether the file begins with a row whose key is a path.
fn is_saved_state(file: &StateFile) -> bool {
    let mut is_path = false;
    let _stops_at_once = saved_rows(file, &mut |key, _| {
        is_path = key.contains(&b'/') && key.iter().all(|byte| !byte.is_ascii_control());
        Err(StoreError::Stopped)
    });
    is_path
}

/// Is called with each path, and the size of its value.
type VisitRow<'v> = dyn FnMut(&[u8], u64) -> Result<(), StoreError> + 'v;

fn load(
    start: &Start<'_>,
    keys: &mut Keys,
    progress: &mut Progress<'_>,
) -> Result<Box<dyn Machine>, StoreError> {
    let machine = Box::new(Storage { recent: VecDeque::new(), known_after: start.index });
    let Some(file) = start.file else { return Ok(machine) };
    let mut read_bytes = 0_u64;
    let visit = &mut |key: &[u8], size_bytes: u64| {
        read_bytes = read_bytes.saturating_add(size_bytes + key.len() as u64);
        if progress(read_bytes).is_break() {
            return Err(StoreError::Stopped);
        }
        // No command reads an encrypted value, so its place is not kept.
        let record = Record::new(Value::InState(0), size_bytes);
        keys.load(key, (!key.starts_with(CHUNKS)).then_some(&record))
    };
    let damage =
        if is_saved_state(file) { saved_rows(file, visit)? } else { stored_rows(file, visit)? };
    if let Some(damage) = damage {
        keys.doubt_all(format!("{} is damaged: {damage}", file.path.display()));
    }
    Ok(machine)
}

/// Reads `vault.db`, and returns its first damage.
fn stored_rows(file: &StateFile, visit: &mut VisitRow<'_>) -> Result<Option<String>, StoreError> {
    let (pages, metas) = open(file.fs.as_ref(), &file.path)?;
    let (all, faults) = buckets(&pages, Root::Page(metas.used.root))?;
    let mut damage = faults.iter().chain(&metas.faults).next().map(ToString::to_string);
    let Some(data) = all.into_iter().find(|bucket| bucket.name == DATA) else {
        return Ok(damage.or(Some("the bucket \"data\" is missing".to_owned())));
    };
    let mut walk = Walk::new(Skim(&pages), data.root);
    while let Some(visited) = walk.step() {
        match visited? {
            Visit::Branch(_) => {}
            Visit::Damaged(damaged) => {
                damage.get_or_insert_with(|| damaged.fault.to_string());
            }
            Visit::Leaf(leaf) => {
                (0..)
                    .map_while(|n| leaf.row(n))
                    .try_for_each(|row| visit(row.key, row.len_bytes))?;
            }
        }
    }
    Ok(damage)
}

/// Reads the `state.bin` of a saved snapshot, and returns its damage.
fn saved_rows(file: &StateFile, visit: &mut VisitRow<'_>) -> Result<Option<String>, StoreError> {
    struct Reader(Source, u64);

    impl Read for Reader {
        fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
            self.0.file.read_at(self.1, into).inspect(|read| self.1 += *read as u64)
        }
    }

    let source = Source::open(file.fs.as_ref(), &file.path)?;
    let (mut state, mut visited) = (BufReader::with_capacity(256 << 10, Reader(source, 0)), Ok(()));
    let read = rows(&mut state, &mut |key, value| {
        visited = visit(key, value.len() as u64);
        visited.as_ref().map(drop).map_err(|_| io::ErrorKind::Interrupted.into())
    });
    visited?;
    match read {
        Ok(()) => Ok(None),
        Err(error)
            if matches!(
                error.kind(),
                io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof
            ) =>
        {
            Ok(Some(error.to_string()))
        }
        Err(error) => Err(io_error("read", &file.path)(error)),
    }
}

struct Storage {
    /// The paths that were written last, or may have been, oldest first.
    recent: VecDeque<(LogIndex, Box<[u8]>)>,
    /// `recent` has every write after this entry.
    known_after: LogIndex,
}

impl Storage {
    /// A transaction of OpenBao succeeds if nothing that it has read was written after it began. Otherwise the
    /// server compares hashes of encrypted values and of lists, in ways that differ between its releases.
    fn is_without_conflict(&self, operations: &[Operation<'_>]) -> Option<bool> {
        let json = |text: &[u8]| serde_json::from_slice::<Json>(text).ok();
        let Some(Operation::Begin(about)) = operations.first() else { return None };
        let began = LogIndex(json(about)?.get("i")?.as_u64()?);
        let later = || self.recent.iter().rev().take_while(|(index, _)| *index > began);
        let mut is_free = began >= self.known_after;
        for operation in operations {
            is_free &= match operation {
                Operation::VerifyRead(key) => later().all(|(_, written)| **written != **key),
                Operation::VerifyList(about) => {
                    let about = json(about)?;
                    let prefix = about.get("p")?.as_str()?.trim_end_matches('/').as_bytes();
                    later().all(|(_, written)| !written.starts_with(prefix))
                }
                _ => true,
            };
        }
        Some(is_free)
    }
}

impl Machine for Storage {
    fn resume(&mut self, start: &Start<'_>) -> Result<(), StoreError> {
        *self = Storage { recent: VecDeque::new(), known_after: start.index };
        Ok(())
    }

    fn apply(&mut self, command: &Command<'_>, keys: &mut Keys) -> Result<(), StoreError> {
        let Some(operations) = operations(command.payload) else {
            keys.doubt_all(Doubt { entry: command.index, cause: Cause::UnknownRequest });
            return Ok(());
        };
        let is_transaction = operations.iter().any(|it| matches!(it, Operation::Begin(_)));
        let succeeds = match is_transaction && self.is_without_conflict(&operations) != Some(true) {
            true => command.maybe(Cause::UnknownRequest),
            false => Truth::Yes,
        };
        let happens = command.is_applied.and(succeeds);
        for operation in operations {
            let key = match operation {
                Operation::Put { key, value } => {
                    keys.write(key, command.record_of(value), happens).map(|()| key)?
                }
                Operation::Delete(key) => keys.delete(Span::One(key), happens).map(|_| key)?,
                _ => continue,
            };
            if self.recent.len() == RECENT_MAX {
                self.known_after =
                    self.recent.pop_front().map_or(command.index, |(index, _)| index);
            }
            self.recent.push_back((command.index, key.into()));
        }
        Ok(())
    }
}
