//! Writes a directory that raft-engine can open. It has a single file, which holds each group's
//! entries followed by its keys. raft-engine creates all other files.
//!
//! The file consists of batches. A batch contains encoded entries and a list of items. An item is
//! an operation on a group, such as adding entries or setting a key. The `format` module describes
//! the layout.

use std::path::PathBuf;

use crate::api::{Profile, StoreError, io_error};
use crate::formats::raft_engine::PROFILE;
use crate::formats::raft_engine::format::{
    BLOCK_BYTES_MAX, BatchHeader, CRC_BYTES, FileName, HEAD_BYTES, MAGIC, Queue,
};
use crate::formats::raft_engine::states::{
    ExtraState, LOCAL_STATE, LocalState, RAFTLOG_STATE, state_of,
};
use crate::target::{LogSink, PartialTarget, Sealed, Target};
use raftlog_model::bytes::{crc32, put_bytes, put_number, put_varint};
use raftlog_model::{Entry, EntryKind, GroupId, IoError, LogIndex, LogState, SharedBytes};
use raftlog_vfs::{OpenMode, VfsFile};

/// A batch is written when its entries reach this size.
const BATCH_BYTES: usize = 64 << 10;
/// Version of the file format.
const VERSION: u64 = 2;
/// Number of the only file.
const FILE_NUMBER: u64 = 1;
/// The bytes that follow the region number in an item that adds entries.
const ADD_ENTRIES: [u8; 1] = [1];
/// The bytes that follow the region number in an item that sets a key.
const PUT_KEY: [u8; 2] = [3, 1];

/// A raft-engine directory that is being written.
pub(crate) struct RaftEngineSink {
    partial: PartialTarget,
    /// The path of the only file.
    path: PathBuf,
    file: Box<dyn VfsFile>,
    /// Length of the file so far.
    at: u64,
    /// The group that is being written.
    group: Option<Group>,
    /// Whether the unnamed group, which becomes region 1, has been begun.
    has_unnamed: bool,
}

/// The group that is being written.
struct Group {
    id: GroupId,
    number: u64,
    state: LogState,
    /// Index of the last entry.
    last: Option<LogIndex>,
    /// Index of the first entry in `block`.
    first: u64,
    /// Encoded entries waiting to be written.
    block: Vec<u8>,
    /// The end offset of each entry in `block`, as varints.
    ends: Vec<u8>,
    /// Number of entries in `block`.
    count: u64,
}

/// The region number that identifies a group in raft-engine; `None` if the group's name is not a
/// plain decimal number. The unnamed group becomes region 1, and the key [`RAFTLOG_STATE`] marks it
/// as unnamed.
fn region_number(group: &GroupId) -> Option<u64> {
    let Some(name) = group.name() else { return Some(1) };
    name.parse().ok().filter(|number: &u64| number.to_string() == name)
}

/// Why raft-engine cannot hold a group with this name; `None` if it can.
pub(crate) fn refused_group(group: &GroupId) -> Option<String> {
    let name = group.name().filter(|_| region_number(group).is_none())?;
    Some(format!("raft-engine group names must be numbers, but this group is called {name:?}"))
}

impl RaftEngineSink {
    /// Creates an empty directory under the target's temporary name.
    pub(crate) fn create(target: Target) -> Result<RaftEngineSink, StoreError> {
        let partial = PartialTarget::directory(target)?;
        let path =
            partial.path().join(FileName { queue: Queue::Append, number: FILE_NUMBER }.text());
        let file = partial.target().fs().open(&path, OpenMode::CreateNew);
        let file = file.map_err(io_error("create", &path))?;
        let mut sink =
            RaftEngineSink { partial, path, file, at: 0, group: None, has_unnamed: false };
        let alignment = [0; 8];
        sink.write(&[MAGIC, &VERSION.to_be_bytes(), &alignment].concat())?;
        Ok(sink)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), StoreError> {
        let written = self.file.write_at(self.at, bytes);
        written.map_err(|error| IoError::new("write", &self.path, error).at(self.at))?;
        self.file.write_out(self.at, bytes.len() as u64);
        self.at = self.at.saturating_add(bytes.len() as u64);
        Ok(())
    }

    /// Writes a batch with the encoded entries `block` and `count` encoded items.
    fn write_batch(&mut self, block: &[u8], count: u64, items: &[u8]) -> Result<(), StoreError> {
        let mut footer = Vec::with_capacity(items.len() + 14);
        put_varint(&mut footer, count);
        footer.extend_from_slice(items);
        // In version 2, the footer checksum also depends on the file number.
        let [a, b, c, d, ..] = FILE_NUMBER.to_le_bytes();
        let crc = crc32(&footer) ^ u32::from_le_bytes([a, b, c, d]);
        footer.extend_from_slice(&crc.to_le_bytes());
        let block_bytes = if block.is_empty() { 0 } else { block.len() as u64 + CRC_BYTES };
        let footer_at = HEAD_BYTES + block_bytes;
        let len_bytes = footer_at + footer.len() as u64;
        let head = BatchHeader { len_bytes, footer_at, is_compressed: false };
        let crc = crc32(block).to_le_bytes();
        let crc = if block.is_empty() { &[][..] } else { &crc };
        self.write(&[&head.bytes(), block, crc, &footer].concat())
    }

    /// Writes the buffered entries of `group`.
    fn write_entries(&mut self, group: &mut Group) -> Result<(), StoreError> {
        if group.count == 0 {
            return Ok(());
        }
        let mut item = Vec::with_capacity(group.ends.len() + 32);
        put_varint(&mut item, group.number);
        item.extend_from_slice(&ADD_ENTRIES);
        put_varint(&mut item, group.count);
        put_varint(&mut item, group.first);
        item.extend_from_slice(&group.ends);
        self.write_batch(&group.block, 1, &item)?;
        (group.count, group.first) = (0, 0);
        group.block.clear();
        group.ends.clear();
        Ok(())
    }

    /// Writes the rest of the current group: its remaining entries, and its keys.
    fn end_group(&mut self) -> Result<(), StoreError> {
        let Some(mut group) = self.group.take() else { return Ok(()) };
        self.write_entries(&mut group)?;
        let keys = group.keys();
        let mut items = Vec::new();
        for (key, value) in &keys {
            put_varint(&mut items, group.number);
            items.extend_from_slice(&PUT_KEY);
            for bytes in [key, value] {
                put_varint(&mut items, bytes.len() as u64);
                items.extend_from_slice(bytes);
            }
        }
        match keys.is_empty() {
            true => Ok(()),
            false => self.write_batch(&[], keys.len() as u64, &items),
        }
    }
}

impl Group {
    /// The state of the group as keys and values.
    fn keys(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut keys: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
        let stable =
            self.state.stable.iter().map(|(key, value)| (key.clone(), value.bytes.to_vec()));
        keys.extend(stable);
        let last = self.last.unwrap_or_default().0;
        let local = LocalState { hard: self.state.hard.clone(), last }.write();
        if !self.state.stable.contains_key(LOCAL_STATE) && !local.is_empty() {
            keys.push((LOCAL_STATE.to_vec(), local));
        }
        // State that TiKV's own keys cannot hold is stored under the key `RAFTLOG_STATE`. To find
        // out whether there is any, decode the keys as a reader would, and compare the result with
        // the real state. An empty group also gets this key, because raft-engine has no way to
        // store a group that has neither entries nor keys.
        let as_read = keys.iter().map(|(key, value)| (key.clone(), SharedBytes::from(&value[..])));
        let as_read = state_of(&as_read.collect(), last);
        let extra = ExtraState::of(&self.state, self.id == GroupId::Unnamed);
        let is_empty = keys.is_empty() && self.last.is_none();
        if extra != ExtraState::of(&as_read, false) || is_empty {
            keys.push((RAFTLOG_STATE.to_vec(), extra.write()));
        }
        keys
    }

    /// Appends an entry as raft-rs encodes it.
    fn put(&mut self, entry: &Entry) {
        let code = match entry.kind {
            EntryKind::ConfChange => 1,
            EntryKind::ConfChangeV2 => 2,
            EntryKind::Unknown => entry.kind_code.unwrap_or(u32::MAX).into(),
            _ => 0,
        };
        for (field, number) in [(1, code), (2, entry.term.0), (3, entry.index.0)] {
            if number != 0 {
                put_number(&mut self.block, field, number);
            }
        }
        // The payload field is left out only for the no-op entry with which a new leader begins its
        // term. For an empty command, the field is written with length 0.
        if !entry.payload_bytes().is_empty() || entry.kind != EntryKind::Noop {
            put_bytes(&mut self.block, 4, entry.payload_bytes());
        }
        self.block.extend_from_slice(&entry.extra.note);
        if self.count == 0 {
            self.first = entry.index.0;
        }
        self.count += 1;
        put_varint(&mut self.ends, self.block.len() as u64);
        self.last = Some(entry.index);
    }
}

impl LogSink for RaftEngineSink {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        let before = self.group.as_ref().map(|before| before.id.clone());
        if before.as_ref().is_some_and(|before| before >= group) {
            return Err(self.partial.refused("groups are not in ascending order".to_owned()));
        }
        let Some(number) = region_number(group) else {
            return Err(self.partial.refused(refused_group(group).unwrap_or_default()));
        };
        self.has_unnamed |= *group == GroupId::Unnamed;
        if self.has_unnamed && group.name().is_some() && number == 1 {
            let what = "the unnamed group would become region 1, which already exists";
            return Err(self.partial.refused(what.to_owned()));
        }
        self.end_group()?;
        let (block, ends) = (Vec::new(), Vec::new());
        let (id, state) = (group.clone(), state.clone());
        self.group = Some(Group { id, number, state, last: None, first: 0, block, ends, count: 0 });
        Ok(())
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        let Some(mut group) = self.group.take() else {
            return Err(self.partial.refused("entries before any group".to_owned()));
        };
        for entry in batch {
            if group.last.is_some_and(|last| last.next() != Some(entry.index)) {
                let what = format!(
                    "index {} does not follow the previous index, and raft-engine cannot store \
                     holes",
                    entry.index
                );
                return Err(self.partial.refused(what));
            }
            let entry_bytes = entry.payload_bytes().len().saturating_add(entry.extra.note.len());
            // The block also holds the entry's other fields, which need far less than 1 MiB.
            if entry_bytes as u64 > BLOCK_BYTES_MAX - (1 << 20) {
                return Err(self.partial.refused(format!("entry {} is too large", entry.index)));
            }
            if !group.block.is_empty()
                && group.block.len().saturating_add(entry_bytes) > BATCH_BYTES
            {
                self.write_entries(&mut group)?;
            }
            group.put(entry);
        }
        self.group = Some(group);
        Ok(())
    }

    fn seal(mut self: Box<Self>) -> Result<Sealed, StoreError> {
        self.end_group()?;
        self.file.sync().map_err(io_error("sync", &self.path))?;
        self.partial.seal(1, self.at)
    }
}
