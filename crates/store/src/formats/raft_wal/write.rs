//! Writes a directory that hashicorp/raft-wal can open, append to and truncate. It contains
//! segments, which are the files with the entries, and `wal-meta.db`, which lists the segments. All
//! segments but the last one are sealed: they end with an index of their entry offsets.

use std::io;
use std::path::{Path, PathBuf};

use crate::api::{Profile, StoreError, io_error};
use crate::codec::{encode_wal, stable_to_store};
use crate::containers::bolt::{BucketValue, PAGE_BYTES_USUAL, Writer, key_length_error};
use crate::formats::raft_wal::format::{
    CODEC, FRAME_HEAD_BYTES, FrameHeader, Header, OFFSET_BYTES, PAYLOAD_BYTES_MAX,
    SEGMENT_BYTES_USUAL, SegmentName, index_frame_bytes,
};
use crate::formats::raft_wal::meta::{
    META_BUCKET, META_KEY, STABLE_BUCKET, SegmentInfo, SegmentList,
};
use crate::formats::raft_wal::survey::too_large;
use crate::formats::raft_wal::{META_FILE, ORDER, PROFILE};
use crate::target::{LogSink, PartialTarget, Sealed, Target};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{Code, Entry, Finding, GroupId, IoError, LogIndex, LogState};
use raftlog_vfs::{OpenMode, VfsFile};

/// Approximate number of bytes that are written at once.
const WRITE_BYTES: usize = 512 << 10;
/// Approximate size of a batch, which has one checksum. A single wrong bit damages the whole batch.
const BATCH_BYTES: usize = 16 << 10;
/// Maximum number of entries in a segment. This bounds the memory used for their offsets.
const ENTRIES_MAX: usize = 4 << 20;
/// The segment sizes that raft-wal accepts.
const SEGMENT_BYTES: std::ops::RangeInclusive<u64> = (64 << 10)..=(1 << 31) - 1;

/// A raft-wal directory that is being written.
pub(crate) struct RaftWalSink {
    partial: PartialTarget,
    segment_bytes: u64,
    has_group: bool,
    /// Stable keys and their values, sorted.
    stable: Vec<(Vec<u8>, Vec<u8>)>,
    last: Option<LogIndex>,
    /// Metadata of the sealed segments, for the list in `wal-meta.db`.
    sealed: Vec<SegmentInfo>,
    open: Option<OpenSegment>,
    /// Total size of the sealed segments.
    sealed_bytes: u64,
}

/// The segment that is being written.
struct OpenSegment {
    file: Box<dyn VfsFile>,
    path: PathBuf,
    /// This segment's metadata, for the list in `wal-meta.db`.
    info: SegmentInfo,
    /// Buffered bytes, to be written at file offset `at`.
    buffer: Vec<u8>,
    at: u64,
    /// Start of the current batch in `buffer`.
    batch_at: usize,
    /// The frame of the newest entry, which follows `buffer` in the file. The last entry of the log
    /// gets a batch of its own, so each frame is held back here until it is known whether another
    /// entry follows.
    newest: Vec<u8>,
    /// The offsets of all entries in `buffer` and before it.
    offsets: Vec<u32>,
}

impl OpenSegment {
    /// Length of the segment without the newest entry.
    fn len_bytes(&self) -> u64 {
        self.at.saturating_add(self.buffer.len() as u64)
    }

    /// Ends the current batch with a commit frame, which holds the checksum of the batch. Does
    /// nothing if the batch is empty.
    fn commit(&mut self) {
        let batch = self.buffer.get(self.batch_at..).unwrap_or_default();
        if !batch.is_empty() {
            let crc = crc32c_resumed(0, batch);
            self.buffer.extend_from_slice(&FrameHeader::Commit(crc).bytes());
            self.batch_at = self.buffer.len();
        }
    }

    /// Adds the newest entry to the current batch, or starts a new batch if that one is full.
    fn add_newest(&mut self) -> Result<(), StoreError> {
        if self.buffer.len().saturating_sub(self.batch_at) >= BATCH_BYTES {
            self.commit();
            if self.buffer.len() >= WRITE_BYTES {
                self.write()?;
            }
        }
        if self.len_bytes() == 0 {
            Header { name: self.info.name(), codec: CODEC }.write(&mut self.buffer);
        }
        // Every entry begins below the size limit of a segment, which is less than 2 GiB.
        self.offsets.push(u32::try_from(self.len_bytes()).unwrap_or(u32::MAX));
        self.buffer.append(&mut self.newest);
        Ok(())
    }

    /// Writes the buffered bytes, which must end with a commit.
    fn write(&mut self) -> Result<(), StoreError> {
        let failed = |source| IoError::new("write", &self.path, source).at(self.at);
        self.file.write_at(self.at, &self.buffer).map_err(failed)?;
        let len_bytes = self.buffer.len() as u64;
        self.file.write_out(self.at, len_bytes);
        self.at = self.at.saturating_add(len_bytes);
        self.buffer.clear();
        self.batch_at = 0;
        Ok(())
    }

    /// Writes the remaining bytes and syncs the file. Like raft-wal, this extends the file to the
    /// full segment size, because a shorter file looks like an incomplete copy.
    fn finish(&mut self, segment_bytes: u64) -> Result<(), StoreError> {
        self.write()?;
        if self.at < segment_bytes {
            self.file.set_size(segment_bytes).map_err(io_error("extend", &self.path))?;
        }
        self.file.sync().map_err(io_error("sync", &self.path))
    }
}

/// Adds zeros up to a multiple of eight, where the next frame must begin.
fn pad(bytes: &mut Vec<u8>) {
    bytes.resize(bytes.len().next_multiple_of(8), 0);
}

impl RaftWalSink {
    /// Creates an empty directory under the target's temporary name. Segments get the size
    /// `segment_bytes` if raft-wal accepts it, and otherwise 64 MiB.
    ///
    /// # Errors
    /// When the directory cannot be created.
    pub(crate) fn create(
        target: Target,
        segment_bytes: Option<u64>,
    ) -> Result<RaftWalSink, StoreError> {
        let partial = PartialTarget::directory(target)?;
        let segment_bytes = segment_bytes.filter(|bytes| SEGMENT_BYTES.contains(bytes));
        Ok(RaftWalSink {
            partial,
            segment_bytes: segment_bytes.unwrap_or(SEGMENT_BYTES_USUAL),
            has_group: false,
            stable: Vec::new(),
            last: None,
            sealed: Vec::new(),
            open: None,
            sealed_bytes: 0,
        })
    }

    /// A file's modification time. For a file that was just written, this is the current time.
    fn modified_time(&self, path: &Path) -> Result<String, StoreError> {
        let found = self.partial.target().fs().metadata(path).map_err(io_error("access", path))?;
        let time = jiff::Timestamp::from_nanosecond(found.modified_unix_ns).unwrap_or_default();
        Ok(time.to_string())
    }

    /// Creates the next segment, whose first entry has the index `base`.
    fn begin_segment(&self, base: u64) -> Result<OpenSegment, StoreError> {
        let name = SegmentName { base, id: self.sealed.len() as u64 };
        let path = self.partial.path().join(name.file_name());
        let opened = self.partial.target().fs().open(&path, OpenMode::CreateNew);
        let file = opened.map_err(io_error("create", &path))?;
        let size_limit = u32::try_from(self.segment_bytes).unwrap_or(u32::MAX);
        let create_time = self.modified_time(&path)?;
        Ok(OpenSegment {
            file,
            path,
            info: SegmentInfo { create_time, size_limit, ..SegmentInfo::unsealed(name) },
            buffer: Vec::with_capacity(WRITE_BYTES + (WRITE_BYTES >> 1)),
            at: 0,
            batch_at: 0,
            newest: Vec::new(),
            offsets: Vec::new(),
        })
    }

    /// Seals the segment: adds the index of its entry offsets to its last batch, and writes and
    /// syncs the file.
    fn seal_segment(&mut self, mut open: OpenSegment) -> Result<(), StoreError> {
        let entries = open.offsets.len() as u64;
        let index_bytes = u32::try_from(entries.saturating_mul(OFFSET_BYTES)).unwrap_or(u32::MAX);
        open.buffer.extend_from_slice(&FrameHeader::Index(index_bytes).bytes());
        open.info.index_start = open.len_bytes();
        for offset in &open.offsets {
            open.buffer.extend_from_slice(&offset.to_le_bytes());
        }
        pad(&mut open.buffer);
        open.commit();
        open.finish(self.segment_bytes)?;
        self.sealed_bytes = self.sealed_bytes.saturating_add(open.len_bytes());
        open.info.max_index = open.info.base_index.saturating_add(entries).saturating_sub(1);
        open.info.seal_time = self.modified_time(&open.path)?;
        self.sealed.push(open.info);
        Ok(())
    }

    /// Adds an entry. If it does not fit into the current segment, begins another one.
    fn put(&mut self, entry: &Entry) -> Result<(), StoreError> {
        if let Some(mut open) = self.open.take() {
            open.add_newest()?;
            let contents = entry.payload_bytes().len() + entry.extensions_bytes().len();
            // Two frame headers, for the entry and the commit, and at most 64 bytes for the other
            // fields of the entry.
            let frame_bytes_max = (contents as u64).saturating_add(2 * FRAME_HEAD_BYTES + 64);
            let index_bytes = index_frame_bytes(open.offsets.len() as u64 + 1);
            let bytes = open.len_bytes().saturating_add(frame_bytes_max + index_bytes);
            match bytes > self.segment_bytes || open.offsets.len() >= ENTRIES_MAX {
                true => self.seal_segment(open)?,
                false => self.open = Some(open),
            }
        }
        let mut open = match self.open.take() {
            Some(open) => open,
            None => self.begin_segment(entry.index.0)?,
        };
        let invalid = |kind| {
            let fault =
                Finding::new(Code::UNDECODABLE, kind).at_index(entry.index).at_term(entry.term);
            StoreError::from(fault)
        };
        let frame = &mut open.newest;
        frame.extend_from_slice(&FrameHeader::Zeros.bytes());
        encode_wal(entry, frame).map_err(invalid)?;
        let len_bytes = (frame.len() as u64).saturating_sub(FRAME_HEAD_BYTES);
        if len_bytes > PAYLOAD_BYTES_MAX {
            return Err(invalid(too_large(len_bytes)));
        }
        let head = FrameHeader::Entry(u32::try_from(len_bytes).unwrap_or(u32::MAX)).bytes();
        if let Some(slot) = frame.first_chunk_mut() {
            *slot = head;
        }
        pad(frame);
        self.open = Some(open);
        Ok(())
    }

    /// Writes `wal-meta.db` and returns its size.
    fn write_meta(&self, state: &SegmentList) -> Result<u64, StoreError> {
        let path = self.partial.path().join(META_FILE);
        let opened = self.partial.target().fs().open(&path, OpenMode::CreateNew);
        let file = opened.map_err(io_error("create", &path))?;
        let list =
            serde_json::to_vec(state).map_err(|error| self.partial.refused(error.to_string()))?;
        let mut writer = Writer::new(file, PAGE_BYTES_USUAL);
        let stable = self.stable.iter().map(|(key, value)| (&key[..], &value[..]));
        let written = put_bucket(&mut writer, stable).and_then(|stable| {
            let list = put_bucket(&mut writer, [(META_KEY, &list[..])])?;
            writer.finish(vec![(STABLE_BUCKET, stable), (META_BUCKET, list)])
        });
        written.map_err(io_error("write", &path))
    }
}

fn put_bucket<'r>(
    writer: &mut Writer,
    rows: impl IntoIterator<Item = (&'r [u8], &'r [u8])>,
) -> io::Result<BucketValue> {
    for (key, value) in rows {
        writer.put(key, |out| {
            out.extend_from_slice(value);
            Ok::<(), io::Error>(())
        })?;
    }
    writer.end_bucket()
}

impl LogSink for RaftWalSink {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        if self.has_group || *group != GroupId::Unnamed {
            return Err(self
                .partial
                .refused("the target can hold only one group, without a name".to_owned()));
        }
        self.has_group = true;
        let rows = stable_to_store(&state.stable, &state.hard, ORDER);
        for (key, value) in rows {
            if let Some(what) = key_length_error(&key) {
                return Err(self.partial.refused(what));
            }
            self.stable.push((key, value.to_vec()));
        }
        Ok(())
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        if !self.has_group {
            return Err(self.partial.refused("entries before any group".to_owned()));
        }
        for entry in batch {
            let follows = self.last.is_none_or(|last| last.next() == Some(entry.index));
            if !follows || entry.index.0 < PROFILE.index_min {
                let index = entry.index;
                let what = match self.last {
                    Some(last) => {
                        format!(
                            "index {index} does not follow {last}, and raft-wal cannot store \
                             holes"
                        )
                    }
                    None => format!("raft-wal cannot store an entry with index {index}"),
                };
                return Err(self.partial.refused(what));
            }
            self.put(entry)?;
            self.last = Some(entry.index);
        }
        Ok(())
    }

    fn seal(mut self: Box<Self>) -> Result<Sealed, StoreError> {
        let mut open = match self.open.take() {
            Some(mut open) => {
                // If the checksum of the last batch is wrong, raft-wal assumes an interrupted
                // write and silently drops the whole batch. So this batch gets only one entry.
                open.commit();
                open.add_newest()?;
                open.commit();
                open
            }
            // An empty log gets a segment with only a header, which shows that no entries were
            // lost. raft-wal itself writes a header only together with the first batch. When it
            // appends that batch, it will overwrite this header. If the batch begins with a
            // different index, it will replace the whole segment.
            None => {
                let mut open = self.begin_segment(PROFILE.index_min)?;
                Header { name: open.info.name(), codec: CODEC }.write(&mut open.buffer);
                open
            }
        };
        open.finish(self.segment_bytes)?;
        let bytes = self.sealed_bytes.saturating_add(open.len_bytes());
        let mut segments = std::mem::take(&mut self.sealed);
        segments.push(open.info);
        let files = segments.len() as u64;
        let state = SegmentList { next_segment_id: files, segments: Some(segments) };
        let meta_bytes = self.write_meta(&state)?;
        self.partial.seal(files + 1, bytes.saturating_add(meta_bytes))
    }
}
