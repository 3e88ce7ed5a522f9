//! The copy of one file that a server may be writing.
//!
//! [`FileCopy::follow`] reads the few parts that keep changing. If [`FileCopy::has_same_head`] and
//! [`FileCopy::prove`] then hold, the copy is the file as it was during `follow`.

#![allow(clippy::missing_errors_doc)]

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::api::Format;
use crate::containers::btree::Pair;
use crate::formats::driver::{FileStart, Writing};
use crate::formats::driver_of;
use raftlog_model::bytes::first_nonzero;
use raftlog_vfs::{Fs, Metadata, OpenMode, VfsFile};

const BLOCK_BYTES: usize = 256 << 10;
/// How much is read at once at the end of a log.
const TAIL_BYTES: usize = 32 << 10;
/// Up to this size, [`FileCopy::follow`] reads a file of no known format whole.
const SMALL_BYTES: usize = 8 << 10;
/// A write always changes a modification time that is older than this, on any file system.
const REST: Duration = Duration::from_secs(3);

/// Called with the number of bytes that were copied. An error stops the work.
pub type Progress<'p> = dyn FnMut(u64) -> io::Result<()> + 'p;

/// What the formats know about a file.
pub struct Habits {
    writing: Option<Writing>,
    /// How long its program may keep acknowledged writes in memory.
    pub delay: Option<Duration>,
}

impl Habits {
    /// Looks at the beginning of the file.
    pub fn of(fs: &dyn Fs, path: &Path) -> io::Result<Habits> {
        let file = fs.open(path, OpenMode::Read)?;
        let head = &read(file.as_ref(), 0, 4096)?;
        let start = FileStart { fs, path, size_bytes: file.size()?, head };
        let drivers = || Format::ALL.into_iter().map(driver_of);
        Ok(Habits {
            writing: drivers().find_map(|driver| driver.writing(&start)),
            delay: drivers().find_map(|driver| driver.delay(&start)),
        })
    }

    /// Whether the file is a log or a database that can be copied while it is written.
    pub fn are_known(&self) -> bool {
        self.writing.is_some()
    }
}

/// See the [module](self).
pub struct FileCopy {
    /// The bytes.
    pub copy: Arc<dyn VfsFile>,
    /// The source as it was last listed.
    pub listed: Metadata,
    /// Whether the source was seen to change.
    pub has_changed: bool,
    /// `None` while the source is at rest, so that its metadata shows any change.
    source: Option<Box<dyn VfsFile>>,
    writing: Option<Writing>,
    head: Vec<u8>,
    /// Where the server was last seen to append.
    frontier: Option<u64>,
    /// What was last read from there on.
    tail: Range<u64>,
    /// The first byte that was unwritten then, if the server has written it since.
    end: Option<u64>,
    /// Whether the file system has made the copy as a reflink.
    can_share: bool,
    /// Whether `follow` takes a new reflink.
    shares: bool,
}

impl FileCopy {
    /// Copies `source` into the empty `copy`, which has `room` for so many bytes.
    pub fn new(
        source: Box<dyn VfsFile>,
        listed: Metadata,
        habits: Habits,
        copy: Box<dyn VfsFile>,
        room: Option<u64>,
        now: Duration,
        progress: &mut Progress<'_>,
    ) -> io::Result<FileCopy> {
        let can_share = copy.share_blocks_of(source.as_ref());
        if !can_share {
            check_room(source.as_ref(), room)?;
            copy_stored(source.as_ref(), source.size()?, copy.as_ref(), 0, progress)?;
        }
        let source = (!is_at_rest(&listed, now)).then_some(source);
        let writing = habits.writing;
        Ok(FileCopy { source, writing, can_share, ..FileCopy::of_finished(copy, listed) })
    }

    /// A file that is never written again needs no copy: an open file outlives its name.
    pub fn of_finished(file: Box<dyn VfsFile>, listed: Metadata) -> FileCopy {
        FileCopy {
            copy: file.into(),
            listed,
            has_changed: false,
            source: None,
            writing: None,
            head: Vec::new(),
            frontier: None,
            tail: 0..0,
            end: None,
            can_share: false,
            shares: false,
        }
    }

    /// Whether this is still the copy of the file that is `listed` now.
    pub fn is_of(&self, listed: &Metadata) -> bool {
        match self.source {
            Some(_) => listed.identity == self.listed.identity,
            None => *listed == self.listed,
        }
    }

    /// Whether the server appends to the file.
    pub fn is_log(&self) -> bool {
        matches!(self.writing, Some(Writing::InOrder(_)))
    }

    /// See [`Habits::are_known`].
    pub fn is_known(&self) -> bool {
        self.writing.is_some()
    }

    fn head_bytes(&self) -> usize {
        match self.writing {
            Some(Writing::Tree(_, bytes) | Writing::InOrder(bytes)) => bytes,
            None => SMALL_BYTES,
        }
    }

    /// Lets the next [`FileCopy::follow`] read a whole tree.
    pub fn forget(&mut self) {
        if let Some(Writing::Tree(tree, _)) = &mut self.writing {
            tree.forget();
        }
    }

    /// Copies the head and the other parts that keep changing. Returns `false` if the server was in the
    /// middle of writing them.
    pub fn follow(&mut self) -> io::Result<bool> {
        let head_bytes = self.head_bytes();
        let Some(source) = self.source.as_deref() else { return Ok(true) };
        let files = Pair { source, copy: self.copy.as_ref() };
        if self.shares {
            self.shares = files.copy.set_size(0).is_ok() && files.copy.share_blocks_of(source);
            self.head = read(files.copy, 0, head_bytes)?;
            return Ok(self.shares);
        }
        self.head = read(source, 0, head_bytes)?;
        files.copy.write_at(0, &self.head)?;
        let size_bytes = source.size()?;
        if let Some(Writing::Tree(tree, _)) = &mut self.writing {
            files.copy.set_size(size_bytes)?;
            return tree.follow(files, &self.head);
        }
        if size_bytes < files.copy.size()? {
            files.copy.set_size(size_bytes)?;
        }
        if let Some(frontier) = &mut self.frontier {
            self.tail = follow_tail(files, frontier)?;
        }
        Ok(true)
    }

    /// Whether the head is still the one that [`FileCopy::follow`] has copied.
    pub fn has_same_head(&mut self) -> io::Result<bool> {
        let Some(source) = self.source.as_deref() else { return Ok(true) };
        let is_same = read(source, 0, self.head_bytes())? == self.head;
        self.has_changed |= !is_same;
        Ok(is_same)
    }

    /// Whether the rest of the copy is as the source was during the last [`FileCopy::follow`]. If
    /// not, prepares the next one.
    pub fn prove(&mut self, progress: &mut Progress<'_>) -> io::Result<bool> {
        let from = self.head_bytes() as u64;
        let Some(source) = self.source.as_deref() else { return Ok(true) };
        // A reflink is taken at one instant, so it needs no proof.
        if self.shares {
            return Ok(true);
        }
        let files = Pair { source, copy: self.copy.as_ref() };
        if let Some(Writing::Tree(tree, _)) = &mut self.writing {
            let is_proven = tree.prove(files)?;
            self.shares = self.can_share && !is_proven;
            return Ok(is_proven);
        }
        if self.writing.is_none() && self.head.len() < SMALL_BYTES {
            return Ok(true);
        }
        self.end = first_difference(files, from, progress)?;
        let Some(end) = self.end else { return Ok(true) };
        self.has_changed = true;
        if self.writing.is_some() {
            self.frontier = Some(end);
            // This byte was still unwritten when it was read, and so were all later ones.
            return Ok(self.tail.contains(&end));
        }
        files.copy.set_size(0)?;
        copy_stored(source, source.size()?, files.copy, 0, progress).map(|()| false)
    }

    /// After the proof: removes what the server has written after the end of the log.
    pub fn finish(&self) -> io::Result<()> {
        self.end.map_or(Ok(()), |end| self.erase_from(end))
    }

    /// Turns everything from `offset` on into zeros.
    pub fn erase_from(&self, offset: u64) -> io::Result<()> {
        let size_bytes = self.copy.size()?;
        self.copy.set_size(offset.min(size_bytes))?;
        self.copy.set_size(size_bytes)
    }
}

/// Refuses a copy that would nearly fill its disk, which may be the server's.
pub fn check_room(source: &dyn VfsFile, room: Option<u64>) -> io::Result<()> {
    let mut at = 0;
    let mut bytes = 0;
    while let Some(stored) = source.stored_from(at)? {
        at = stored.end;
        bytes += stored.end - stored.start;
    }
    if room.is_some_and(|room| bytes > room - room / 10) {
        return Err(io::ErrorKind::StorageFull.into());
    }
    Ok(())
}

/// Whether nothing was written to a file for a while.
pub fn is_at_rest(listed: &Metadata, now: Duration) -> bool {
    i128::try_from(now.saturating_sub(REST).as_nanos()).is_ok_and(|at| listed.modified_unix_ns < at)
}

fn read(file: &dyn VfsFile, offset: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; len];
    let read = file.read_at(offset, &mut bytes)?;
    bytes.truncate(read);
    Ok(bytes)
}

/// Copies the first `size_bytes` of `source` to offset `start` of `copy`, where nothing is written yet.
/// Holes and zeros take no space.
pub fn copy_stored(
    source: &dyn VfsFile,
    size_bytes: u64,
    copy: &dyn VfsFile,
    start: u64,
    progress: &mut Progress<'_>,
) -> io::Result<()> {
    let mut at = 0;
    while let Some(stored) = source.stored_from(at)?.filter(|stored| stored.start < size_bytes) {
        at = stored.start;
        while let Some(left @ 1..) = stored.end.min(size_bytes).checked_sub(at) {
            let len = usize::try_from(left).unwrap_or(usize::MAX).min(BLOCK_BYTES);
            let block = read(source, at, len)?;
            if first_nonzero(&block).is_some() {
                copy.write_at(start + at, &block)?;
            }
            at += len as u64;
            progress(len as u64)?;
        }
    }
    copy.set_size(start + size_bytes)
}

fn mismatch(one: &[u8], other: &[u8]) -> Option<usize> {
    let shorter = || one.len().min(other.len());
    (one != other).then(|| one.iter().zip(other).position(|(a, b)| a != b).unwrap_or_else(shorter))
}

/// The first offset from `at` on at which the files differ. No server punches holes.
fn first_difference(
    Pair { source, copy }: Pair<'_>,
    mut at: u64,
    progress: &mut Progress<'_>,
) -> io::Result<Option<u64>> {
    while let Some(stored) = source.stored_from(at)? {
        at = stored.start;
        let len = usize::try_from(stored.end - at).unwrap_or(usize::MAX).min(BLOCK_BYTES);
        if let Some(found) = mismatch(&read(source, at, len)?, &read(copy, at, len)?) {
            return Ok(Some(at + found as u64));
        }
        at += len as u64;
        progress(0)?;
    }
    let source_bytes = source.size()?;
    let copy_bytes = copy.size()?;
    Ok((source_bytes != copy_bytes).then_some(source_bytes.min(copy_bytes)))
}

/// Copies from `frontier` on until it has passed the server, and moves `frontier` to the last change.
/// Returns what it has read.
fn follow_tail(Pair { source, copy }: Pair<'_>, frontier: &mut u64) -> io::Result<Range<u64>> {
    let start = *frontier;
    let mut at = start;
    loop {
        let block = read(source, at, TAIL_BYTES)?;
        let known = read(copy, at, TAIL_BYTES)?;
        if block != known {
            copy.write_at(at, &block)?;
        }
        // A server may fill its file with zeros in advance.
        let is_new = |more| first_nonzero(more).is_some();
        let is_changed = block.strip_prefix(known.as_slice()).is_none_or(is_new);
        if is_changed {
            *frontier = at;
        }
        at += TAIL_BYTES as u64;
        if !is_changed || block.len() < TAIL_BYTES {
            return Ok(start..at);
        }
    }
}
