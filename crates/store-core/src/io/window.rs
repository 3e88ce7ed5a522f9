//! A buffered reader for files that are read mostly sequentially, with occasional jumps. Every
//! reader uses the size that the file had when it was opened.

use std::collections::VecDeque;
use std::io;
use std::mem;
use std::ops::{ControlFlow, Deref, Range};
use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::io::next_pieces::ReadAhead;
use raftlog_model::bytes::{first_nonzero, set_len};
use raftlog_model::{IoError, Place, SharedBytes};
use raftlog_vfs::{Fs, OpenMode, VfsFile, check_memory};

/// Size of the first read after a jump.
const JUMP_BYTES: usize = 4 << 10;
/// Maximum size of a read, unless the caller needs more bytes at once. A chunk of this size stays
/// in the CPU cache until the caller has computed its checksum.
const READ_BYTES_MAX: usize = 256 << 10;
/// A read-ahead thread starts after this many sequential bytes. Before that, it would cost more
/// than it saves.
const AHEAD_AFTER_BYTES: u64 = 8 << 20;
/// Maximum number of bytes before the requested offset that [`Window::at_keeping`] keeps in memory.
pub(crate) const KEPT_BYTES_MAX: u64 = 2 << 20;

/// How many bytes [`Source::nonzero_from`] searches at once.
const SEARCH_BYTES: usize = 64 << 10;
/// Maximum length of [`Window::lent`].
const LENT_MAX: usize = 8;

/// The size of a disk sector, the unit that a disk writes atomically.
const SECTOR_BYTES: u64 = 512;

/// Reads bytes of a file at any offset.
pub trait ReadAt: Send + Sync {
    /// Like [`VfsFile::read_at`].
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize>;
    /// The first range at or after `offset` that is not in a hole. A hole is a part of the file
    /// that takes no space on the disk and reads as zeros. `None` if only a hole follows.
    fn data_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        Ok(Some(offset..u64::MAX))
    }
}

impl<F: Deref<Target = dyn VfsFile> + Send + Sync> ReadAt for F {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        self.deref().read_at(offset, buf)
    }

    fn data_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        self.deref().stored_from(offset)
    }
}

/// An opened file, with the size that it had when it was opened.
pub struct Source {
    pub file: Arc<dyn ReadAt>,
    pub path: Arc<Path>,
    pub size_bytes: u64,
}

impl Source {
    /// Opens the file at `path`.
    pub fn open(fs: &dyn Fs, path: &Path) -> Result<Source, StoreError> {
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let size_bytes = file.size().map_err(io_error("access", path))?;
        Ok(Source { file: Arc::new(file), path: Arc::from(path), size_bytes })
    }

    /// The location of a byte range in the file.
    pub fn place(&self, offset_bytes: u64, len_bytes: u64) -> Place {
        Place { file: Arc::clone(&self.path), offset_bytes, len_bytes }
    }

    /// Everything from `offset_bytes` to the end of the file.
    pub fn rest(&self, offset_bytes: u64) -> Place {
        self.place(offset_bytes, self.size_bytes.saturating_sub(offset_bytes))
    }

    /// The first offset from `at` on that is not in a hole; `None` if only a hole follows. `data_end`
    /// begins as 0 and remembers the last answer, because the system may walk all of a range to find
    /// its end.
    pub fn skip_hole(&self, at: u64, data_end: &mut u64) -> Result<Option<u64>, StoreError> {
        if at < *data_end {
            return Ok(Some(at));
        }
        let data = self.file.data_from(at).map_err(io_error("access", &self.path))?;
        *data_end = data.as_ref().map_or(0, |data| data.end);
        Ok(data.map(|data| data.start))
    }

    /// The offset of the first non-zero byte at or after `at`. `progress` is called with the
    /// current offset, and can stop the search.
    pub fn nonzero_from(
        &self,
        mut at: u64,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Option<u64>, StoreError> {
        let (mut window, mut data_end) = (Window::new(self), 0);
        while at < self.size_bytes {
            if progress(at).is_break() {
                return Err(StoreError::Stopped);
            }
            let bytes = window.at(at, SEARCH_BYTES)?;
            if let Some(skip) = first_nonzero(bytes) {
                return Ok(Some(at.saturating_add(skip as u64)));
            }
            at = at.saturating_add(bytes.len().max(1) as u64);
            // Skip holes, but always read the last byte of the file. That read fails if the file
            // has been truncated since it was opened.
            at = at.max(self.skip_hole(at, &mut data_end)?.unwrap_or(self.size_bytes - 1));
        }
        Ok(None)
    }

    /// Whether any sector in the byte range `at..end` contains only zeros. A torn write can leave
    /// such sectors. If a sector is only partly inside the range, only that part is checked.
    pub fn has_zero_sector(&self, mut at: u64, end: u64) -> Result<bool, StoreError> {
        let end = end.min(self.size_bytes);
        let mut window = Window::new(self);
        while at < end {
            let sector_end = (at / SECTOR_BYTES + 1).saturating_mul(SECTOR_BYTES).min(end);
            let len = usize::try_from(sector_end - at).unwrap_or_default();
            let sector = window.at(at, len)?.get(..len).unwrap_or_default();
            if first_nonzero(sector).is_none() {
                return Ok(true);
            }
            at = sector_end;
        }
        Ok(false)
    }
}

/// A read buffer that slides over a file. The read size grows up to a limit while the caller reads
/// sequentially, and resets after a jump.
pub struct Window<'s> {
    source: &'s Source,
    /// The file offset of the first buffered byte.
    start: u64,
    bytes: Arc<Vec<u8>>,
    /// The current minimum read size. It grows with each sequential read.
    read_bytes: usize,
    /// Earlier buffers that [`Window::shared`] lent to callers. They are reused once all callers
    /// have dropped them, because allocating fresh memory takes longer than the read itself.
    lent: VecDeque<Arc<Vec<u8>>>,
    /// Whether another thread may read ahead.
    can_read_ahead: bool,
    /// Number of bytes that were read sequentially since the last jump.
    sequential_bytes: u64,
    ahead: Option<ReadAhead>,
}

impl<'s> Window<'s> {
    /// A window that holds nothing yet.
    pub fn new(source: &'s Source) -> Window<'s> {
        Window {
            source,
            start: 0,
            bytes: Arc::default(),
            read_bytes: JUMP_BYTES,
            lent: VecDeque::new(),
            can_read_ahead: false,
            sequential_bytes: 0,
            ahead: None,
        }
    }

    /// A window for a caller that reads most of the file sequentially. In a large file, a
    /// background thread reads ahead.
    pub fn reading_ahead(source: &'s Source) -> Window<'s> {
        Window { can_read_ahead: true, ..Window::new(source) }
    }

    pub fn source(&self) -> &'s Source {
        self.source
    }

    /// The buffered bytes from `offset` on. Returns at least `need` bytes unless the file ends
    /// first. Issues at most one read.
    ///
    /// # Errors
    /// When the file cannot be read or has been truncated.
    #[inline]
    pub fn at(&mut self, offset: u64, need: usize) -> Result<&[u8], StoreError> {
        self.at_keeping(offset, offset, need)
    }

    /// Like [`Window::at`], but also keeps the already buffered bytes in `keep_from..offset`, so
    /// that the caller can return to them without another read. They are dropped if they exceed
    /// `KEPT_BYTES_MAX`.
    #[inline]
    pub fn at_keeping(
        &mut self,
        keep_from: u64,
        offset: u64,
        need: usize,
    ) -> Result<&[u8], StoreError> {
        let skip = self.load(keep_from, offset, need)?;
        Ok(self.bytes.get(skip..).unwrap_or_default())
    }

    /// The bytes from `offset` on that are already in memory.
    #[inline]
    pub fn loaded_from(&self, offset: u64) -> &[u8] {
        let skip = offset.checked_sub(self.start).and_then(|skip| usize::try_from(skip).ok());
        skip.and_then(|skip| self.bytes.get(skip..)).unwrap_or_default()
    }

    /// Exactly `len` bytes at `offset`. The range must be inside the file. The result shares the
    /// window's buffer, or is a copy if sharing would keep a mostly unused buffer alive.
    pub fn shared(&mut self, offset: u64, len: usize) -> Result<SharedBytes, StoreError> {
        if len == 0 {
            return Ok(SharedBytes::from(&[][..]));
        }
        let skip = self.load(offset, offset, len)?;
        let range = skip..skip.saturating_add(len);
        // A caller that reads large parts of the file in order also uses the rest of the buffer.
        let is_buffer_used =
            self.read_bytes >= READ_BYTES_MAX || len.saturating_mul(2) >= self.bytes.len();
        if is_buffer_used {
            let whole = SharedBytes::from(Arc::clone(&self.bytes));
            return Ok(whole.slice(range).unwrap_or_default());
        }
        Ok(SharedBytes::from(self.bytes.get(range).unwrap_or_default()))
    }

    /// Loads the bytes from `offset` on, unless they are in memory. Returns their position in the
    /// buffer.
    #[inline]
    fn load(&mut self, keep_from: u64, offset: u64, need: usize) -> Result<usize, StoreError> {
        let end = self.start.saturating_add(self.bytes.len() as u64);
        let remaining = self.source.size_bytes.saturating_sub(offset);
        let wanted_end = offset.saturating_add(remaining.min(need as u64));
        match offset.checked_sub(self.start).filter(|_| wanted_end <= end) {
            Some(skip) => Ok(usize::try_from(skip).unwrap_or(usize::MAX)),
            None => self.move_to(keep_from, offset, need),
        }
    }

    /// Moves the window so that it covers `offset`. Returns the position of `offset` in the buffer.
    fn move_to(&mut self, keep_from: u64, offset: u64, need: usize) -> Result<usize, StoreError> {
        let end = self.start.saturating_add(self.bytes.len() as u64);
        let is_sequential = !self.bytes.is_empty()
            && (self.start..=end.saturating_add(JUMP_BYTES as u64)).contains(&offset);
        if is_sequential {
            self.read_bytes = self.read_bytes.saturating_mul(4).min(READ_BYTES_MAX);
        } else {
            (self.read_bytes, self.sequential_bytes, self.ahead) = (JUMP_BYTES, 0, None);
        }
        let can_keep = (self.start..=end).contains(&keep_from)
            && (keep_from..=end).contains(&offset)
            && offset - keep_from <= KEPT_BYTES_MAX;
        let start = if can_keep { keep_from } else { offset };
        if let Some(ahead) = &mut self.ahead {
            let wanted_end = self.source.size_bytes.min(offset.saturating_add(need as u64));
            if let Some((start_ahead, bytes)) = ahead.piece_with(start, wanted_end) {
                let before = mem::replace(&mut self.bytes, Arc::new(bytes));
                Arc::into_inner(before).into_iter().for_each(|bytes| ahead.reuse(bytes));
                self.start = start_ahead;
                return Ok(usize::try_from(offset - start_ahead).unwrap_or(usize::MAX));
            }
        }
        // Bytes that are already in memory move to the front of the buffer and are not read again.
        let kept = match start.checked_sub(self.start) {
            Some(skip) if start < end => {
                usize::try_from(skip).unwrap_or(usize::MAX)..self.bytes.len()
            }
            _ => self.bytes.len()..self.bytes.len(),
        };
        let kept_bytes = kept.len();
        let skip = usize::try_from(offset - start).unwrap_or(usize::MAX);
        let remaining = usize::try_from(self.source.size_bytes.saturating_sub(start));
        let len = skip.saturating_add(need).max(kept_bytes.saturating_add(self.read_bytes));
        let len = len.min(remaining.unwrap_or(usize::MAX));
        if len > self.bytes.capacity() || Arc::strong_count(&self.bytes) > 1 {
            check_memory(len)
                .map_err(|error| IoError::new("read", &*self.source.path, error).at(start))?;
        }
        match Arc::get_mut(&mut self.bytes) {
            Some(bytes) => {
                bytes.copy_within(kept, 0);
                set_len(bytes, len);
            }
            // A caller still uses this buffer, so the window needs another one.
            None => {
                let is_free = |buffer: &mut Arc<Vec<u8>>| Arc::get_mut(buffer).is_some();
                let free = self.lent.iter_mut().position(is_free);
                let mut next = free.and_then(|at| self.lent.remove(at)).unwrap_or_default();
                if let Some(bytes) = Arc::get_mut(&mut next) {
                    set_len(bytes, len);
                    let kept = self.bytes.get(kept).unwrap_or_default();
                    if let Some(front) = bytes.get_mut(..kept.len()) {
                        front.copy_from_slice(kept);
                    }
                }
                self.lent.truncate(LENT_MAX - 1);
                self.lent.push_front(mem::replace(&mut self.bytes, next));
            }
        }
        self.start = start;
        self.read_after(kept_bytes)?;
        self.sequential_bytes = self.sequential_bytes.saturating_add((len - kept_bytes) as u64);
        if self.can_read_ahead && self.ahead.is_none() && self.sequential_bytes >= AHEAD_AFTER_BYTES
        {
            let Source { file, size_bytes, .. } = self.source;
            let end = start.saturating_add(len as u64);
            self.ahead = ReadAhead::start(Arc::clone(file), end, *size_bytes);
        }
        Ok(skip)
    }

    /// Fills the buffer from the file, leaving the first `kept` bytes as they are.
    fn read_after(&mut self, kept: usize) -> Result<(), StoreError> {
        let from = self.start.saturating_add(kept as u64);
        let failed = |error| IoError::new("read", &*self.source.path, error).at(from);
        // The window is the only owner of a buffer that it has just prepared.
        let Some(bytes) = Arc::get_mut(&mut self.bytes) else {
            return Ok(());
        };
        let rest = bytes.get_mut(kept..).unwrap_or_default();
        let rest_bytes = rest.len();
        let read = self.source.file.read_at(from, rest);
        // The part that was not filled holds stale bytes, which must not pass for file data.
        bytes.truncate(kept.saturating_add(*read.as_ref().unwrap_or(&0)));
        if read.map_err(failed)? < rest_bytes {
            return Err(failed(io::ErrorKind::UnexpectedEof.into()).into());
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Bytes(Vec<u8>);

    impl ReadAt for Bytes {
        fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
            let from = self.0.get(offset as usize..).unwrap_or_default();
            let len = from.len().min(buf.len());
            buf[..len].copy_from_slice(&from[..len]);
            Ok(len)
        }
    }

    /// A file of `len` bytes, and its contents.
    fn source(len: usize) -> (Vec<u8>, Source) {
        let numbers = (0..len.div_ceil(8) as u64).flat_map(u64::to_le_bytes);
        let bytes: Vec<u8> = numbers.take(len).collect();
        let (file, path) = (Arc::new(Bytes(bytes.clone())), Arc::from(Path::new("file")));
        (bytes, Source { file, path, size_bytes: len as u64 })
    }

    /// Reads ranges of all sizes, which may be fully buffered, partly buffered or not buffered.
    #[test]
    fn every_read_matches_the_file_contents() {
        let (bytes, source) = source(8 << 20);
        let mut window = Window::new(&source);
        let (mut at, mut random) = (0, 7u64);
        while at < bytes.len() {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let roll = (random >> 33) as usize;
            let need = match roll % 400 {
                0 => 700_000,
                1..20 => 100_000,
                _ => roll % 5_000,
            };
            let need = need.min(bytes.len() - at);
            let expected = &bytes[at..at + need];
            assert!(window.at(at as u64, need).unwrap()[..need] == *expected, "{need} at {at}");
            assert!(*window.shared(at as u64, need).unwrap() == *expected, "{need} at {at}");
            let back = at.saturating_sub(roll % 3_000);
            if roll.is_multiple_of(7) {
                let kept = window.at_keeping(back as u64, at as u64, need).unwrap();
                assert!(kept[..need] == *expected, "{need} at {at}");
                let len = at - back;
                assert!(window.at(back as u64, len).unwrap()[..len] == bytes[back..at]);
            }
            at += need + if roll.is_multiple_of(11) { roll % 4_000 } else { 1 };
        }
    }

    #[test]
    fn another_thread_reads_ahead_until_the_caller_jumps() {
        let (bytes, source) = source(24 << 20);
        let mut window = Window::reading_ahead(&source);
        let mut at = 0;
        while at < bytes.len() {
            // The longest reads are larger than a read-ahead chunk.
            let need = if at % 97 == 0 { 1_500_000 } else { 3_000 + at % 60_000 };
            let need = need.min(bytes.len() - at);
            assert!(window.at(at as u64, need).unwrap()[..need] == bytes[at..at + need], "{at}");
            at += need;
        }
        let mut window = Window::reading_ahead(&source);
        let end = 2 * AHEAD_AFTER_BYTES;
        (0..end).step_by(4096).for_each(|at| assert!(window.at(at, 4096).is_ok()));
        assert!(window.ahead.is_some(), "nothing is read ahead");
        assert!(window.at(0, 4096).unwrap()[..4096] == bytes[..4096]);
        assert!(window.ahead.is_none(), "the thread still runs");
    }

    /// A file of ones whose second mebibyte is unreadable.
    struct BadSectors;

    impl ReadAt for BadSectors {
        fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
            if offset >= 1 << 20 {
                return Err(io::Error::other("bad sector"));
            }
            buf.fill(1);
            Ok(buf.len())
        }
    }

    #[test]
    fn a_failed_read_leaves_no_stale_bytes_in_the_buffer() {
        let (file, path) = (Arc::new(BadSectors), Arc::from(Path::new("file")));
        let source = Source { file, path, size_bytes: 2 << 20 };
        let mut window = Window::new(&source);
        assert!(window.at(0, 8).is_ok());
        assert!(window.at(1 << 20, 8).is_err());
        assert!(window.at(1 << 20, 8).is_err(), "stale bytes were returned as file data");
    }

    /// A file that is nothing but a hole.
    struct Hole;

    impl ReadAt for Hole {
        fn read_at(&self, _offset: u64, buf: &mut [u8]) -> io::Result<usize> {
            buf.fill(0);
            Ok(buf.len())
        }

        fn data_from(&self, _offset: u64) -> io::Result<Option<Range<u64>>> {
            Ok(None)
        }
    }

    #[test]
    fn a_search_for_data_skips_holes() {
        let (file, path) = (Arc::new(Hole), Arc::from(Path::new("file")));
        let source = Source { file, path, size_bytes: 1 << 60 };
        let mut steps = 0;
        // One step at the beginning, one at the last byte.
        let found = source.nonzero_from(0, &mut |_| {
            steps += 1;
            if steps > 2 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        assert_eq!(found.unwrap(), None);
    }

    /// Zeros that take space, and how often their range was asked for.
    struct Zeros(std::sync::atomic::AtomicU32);

    impl ReadAt for Zeros {
        fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
            Hole.read_at(offset, buf)
        }

        fn data_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
            self.0.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
            Ok(Some(offset..u64::MAX))
        }
    }

    #[test]
    fn a_search_asks_once_for_each_range_of_data() {
        let zeros = Arc::new(Zeros(0.into()));
        let (file, path) = (Arc::clone(&zeros), Arc::from(Path::new("file")));
        let source = Source { file, path, size_bytes: 1 << 20 };
        assert_eq!(source.nonzero_from(0, &mut |_| ControlFlow::Continue(())).unwrap(), None);
        assert_eq!(zeros.0.load(std::sync::atomic::Ordering::Relaxed), 1);
    }

    #[test]
    fn a_file_truncated_after_opening_is_an_error() {
        let (_, mut source) = source(1 << 20);
        source.size_bytes += 1;
        let mut window = Window::new(&source);
        let mut steps = (0..source.size_bytes).step_by(1 << 16);
        let error = steps.find_map(|at| window.at(at, 1 << 16).err()).expect("an error");
        assert!(format!("{error:?}").contains("UnexpectedEof"), "{error:?}");
    }
}
