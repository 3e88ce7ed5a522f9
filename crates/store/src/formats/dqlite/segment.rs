//! Finds the batches of one segment, and says how it ends.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::formats::dqlite::format::{
    Checksum, Header, NoHeader, SegmentName, Transaction, VERSION, members,
};
use raftlog_model::bytes::{first_nonzero, last_nonzero};
use raftlog_model::{EntryKind, IndexRange, Place, Server};
use raftlog_vfs::{Fs, OpenMode, check_memory, read_exact_at};

/// A segment has 8 MiB, unless one transaction is larger. It is read whole.
const SEGMENT_BYTES_MAX: u64 = 1 << 30;
/// Limits the work that a search for batches behind damage may cause.
const SEARCHED_BYTES_MAX: usize = 64 << 20;
/// The sizes of further databases are not followed.
const DATABASES_MAX: usize = 256;

pub struct Segment {
    pub path: Arc<Path>,
    pub name: SegmentName,
    pub size_bytes: u64,
    /// Whether it has data, but begins with another version than 1.
    pub has_wrong_version: bool,
    /// The batches whose headers can be trusted, up to the first that cannot.
    pub batches: Vec<Batch>,
    pub end: End,
    /// The last members in it.
    pub members: Option<Vec<Server>>,
    pub databases: BTreeMap<String, Growth>,
    /// Whether its first entry is a configuration, as entry 1 of every log is.
    pub begins_with_members: bool,
}

pub struct Batch {
    pub bytes: Range<usize>,
    pub entries: u64,
    /// The terms of its first and its last entry.
    pub terms: (u64, u64),
    /// The offset of a flipped bit counts from the beginning of the batch.
    pub checksum: Checksum,
}

/// What follows the last batch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum End {
    Nothing,
    Zeros,
    /// The file ends inside a batch.
    Cut,
    /// A header is damaged. The intact batches behind it have this many entries.
    Garbage(u64),
}

/// What a segment says about the size of a database, in pages.
#[derive(Clone, Copy, Default)]
pub struct Growth {
    /// The highest page that must exist before it.
    pub needed: u64,
    /// The last size that it sets.
    pub size: Option<u64>,
}

pub fn read_file(fs: &dyn Fs, path: &Path) -> Result<Vec<u8>, StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    let len = usize::try_from(size_bytes).ok().filter(|_| size_bytes <= SEGMENT_BYTES_MAX);
    let len = len.ok_or_else(|| StoreError::Unsupported {
        path: path.to_owned(),
        what: format!("this segment has {size_bytes} bytes, and raftlog reads at most 1 GiB"),
        next_step: "dqlite writes segments of 8 MiB: check whether this file belongs here"
            .to_owned(),
    })?;
    check_memory(len).map_err(io_error("read", path))?;
    let mut bytes = vec![0; len];
    read_exact_at(file.as_ref(), 0, &mut bytes).map_err(io_error("read", path))?;
    Ok(bytes)
}

impl Segment {
    pub fn scan(path: &Path, name: SegmentName, mut bytes: Vec<u8>) -> Segment {
        Segment::scan_from(path, name, &mut bytes, VERSION.len())
    }

    /// The batches between the last damaged header and the end of the file, which has these `bytes`.
    pub fn after_damage(&self, mut bytes: Vec<u8>) -> Option<Segment> {
        /// Each search may read the whole file.
        const SEARCHES_MAX: usize = 16;
        let mut damaged_at = self.batches.last().map_or(VERSION.len(), |it| it.bytes.end);
        for _ in 0..SEARCHES_MAX {
            let (distance, _) = batches_behind(bytes.get(damaged_at..)?).next()?;
            let start = damaged_at + distance;
            let part = Segment::scan_from(&self.path, self.name, &mut bytes, start);
            if part.end == End::Nothing || (part.end == End::Zeros && self.range().is_none()) {
                return Some(part);
            }
            damaged_at = part.batches.last().map_or(start, |it| it.bytes.end);
        }
        None
    }

    fn scan_from(path: &Path, name: SegmentName, bytes: &mut [u8], start: usize) -> Segment {
        let has_data = first_nonzero(bytes).is_some();
        let mut segment = Segment {
            path: path.into(),
            name,
            size_bytes: bytes.len() as u64,
            has_wrong_version: has_data && bytes.len() >= 8 && !bytes.starts_with(&VERSION),
            batches: Vec::new(),
            end: End::Cut,
            members: None,
            begins_with_members: false,
            databases: BTreeMap::new(),
        };
        let mut at = if has_data { start } else { 0 };
        while let Some(rest) = bytes.get_mut(at..) {
            match segment.add_batch(at, rest) {
                Ok(len) => at += len,
                Err(end) => {
                    segment.end = end;
                    break;
                }
            }
        }
        segment
    }

    /// Adds the batch at the beginning of `rest`, and returns its length.
    fn add_batch(&mut self, at: usize, rest: &mut [u8]) -> Result<usize, End> {
        if first_nonzero(rest).is_none() {
            return Err(if rest.is_empty() { End::Nothing } else { End::Zeros });
        }
        let of_header = match Header::read(rest) {
            Err(NoHeader::Short) if entries_behind(rest) == 0 => return Err(End::Cut),
            header => header.map_or(Checksum::Wrong, Header::check),
        };
        flip(rest, of_header);
        let header = Header::read(rest).ok().filter(|header| header.check() == Checksum::Right);
        let header = header.ok_or_else(|| End::Garbage(entries_behind(rest)))?;
        let batch = rest.get(..header.batch_bytes()).ok_or(End::Cut)?;
        let checksum = match (of_header, header.check_data(batch)) {
            (one, Checksum::Right) | (Checksum::Right, one) => one,
            _ => return Err(End::Garbage(entries_behind(rest))),
        };
        let (len, mut terms) = (batch.len(), header.heads().map(|head| head.term));
        let first_term = terms.next().unwrap_or_default();
        let terms = (first_term, terms.last().unwrap_or(first_term));
        let entries = header.heads().count() as u64;
        if self.batches.is_empty() {
            self.begins_with_members =
                header.heads().next().is_some_and(|it| it.kind() == EntryKind::Configuration);
        }
        self.batches.push(Batch { bytes: at..at + len, entries, terms, checksum });
        match checksum {
            Checksum::Wrong => self.databases.values_mut().for_each(|it| it.size = Some(u64::MAX)),
            _ if of_header == Checksum::Right => flip(rest, checksum),
            _ => {}
        }
        if checksum != Checksum::Wrong {
            self.note_contents(rest);
        }
        Ok(len)
    }

    fn note_contents(&mut self, batch: &[u8]) {
        for head in Header::read(batch).into_iter().flat_map(Header::heads) {
            let data = batch.get(head.data.clone()).unwrap_or_default();
            if head.kind() == EntryKind::Configuration {
                self.members = members(data).or(self.members.take());
            }
            let is_followed =
                head.kind() == EntryKind::Command && self.databases.len() < DATABASES_MAX;
            let Some(change) = Transaction::read(data).filter(|_| is_followed) else { continue };
            let growth = self.databases.entry(change.database.clone()).or_default();
            if growth.size.is_none() && change.commits {
                growth.needed = growth.needed.max(highest_expected(&change));
            }
            // Page 1 may come in a later part of the transaction.
            growth.size =
                change.database_pages().or((!change.commits).then_some(u64::MAX)).or(growth.size);
        }
    }

    pub fn range(&self) -> Option<IndexRange> {
        match self.name {
            SegmentName::Closed(range) => Some(range),
            SegmentName::Open(_) => None,
        }
    }

    pub fn entries(&self) -> u64 {
        self.batches.iter().map(|batch| batch.entries).sum()
    }

    /// The number of entries before the first wrong checksum.
    pub fn sound_entries(&self) -> u64 {
        let sound = self.batches.iter().take_while(|batch| batch.checksum == Checksum::Right);
        sound.map(|batch| batch.entries).sum()
    }

    /// Whether the server has written anything but the version.
    pub fn is_used(&self) -> bool {
        !self.batches.is_empty() || matches!(self.end, End::Cut | End::Garbage(_))
    }

    /// Whether every byte is as the server writes it, and a closed segment has what its name says.
    pub fn is_sound(&self) -> bool {
        let ends_well = match self.range() {
            Some(range) => self.end == End::Nothing && self.entries() == range.count(),
            None => matches!(self.end, End::Nothing | End::Zeros),
        };
        ends_well && !self.has_wrong_version && self.sound_entries() == self.entries()
    }

    /// Whether the end of the file is the first trouble that the server meets.
    pub fn is_only_cut(&self) -> bool {
        self.end == End::Cut && !self.has_wrong_version && self.sound_entries() == self.entries()
    }

    pub fn place(&self, bytes: &Range<usize>) -> Place {
        let (offset_bytes, len_bytes) = (bytes.start as u64, bytes.len() as u64);
        Place { file: Arc::clone(&self.path), offset_bytes, len_bytes }
    }

    /// What follows the last batch.
    pub fn rest(&self) -> Place {
        let start = self.batches.last().map_or(VERSION.len(), |batch| batch.bytes.end) as u64;
        let offset_bytes = start.min(self.size_bytes);
        Place {
            file: Arc::clone(&self.path),
            offset_bytes,
            len_bytes: self.size_bytes - offset_bytes,
        }
    }
}

/// Corrects the bit that a checksum has found in a batch.
pub fn flip(batch: &mut [u8], checksum: Checksum) {
    if let Checksum::Flipped(at, mask) = checksum
        && let Some(byte) = batch.get_mut(at)
    {
        *byte ^= mask;
    }
}

/// The number of entries in the intact batches after the beginning of `bytes`.
fn entries_behind(bytes: &[u8]) -> u64 {
    batches_behind(bytes).map(|(_, header)| header.heads().count() as u64).sum()
}

/// The intact headers after the beginning of `bytes`, with their offsets.
fn batches_behind(bytes: &[u8]) -> impl Iterator<Item = (usize, Header<'_>)> {
    let (mut at, mut searched) = (8, 0);
    // An open segment ends in megabytes of zeros, in which no header begins.
    let used_bytes = last_nonzero(bytes).map_or(0, |last| last + 1);
    std::iter::from_fn(move || {
        while searched < SEARCHED_BYTES_MAX && at < used_bytes {
            let (start, header) = (at, Header::read(bytes.get(at..)?).ok());
            // The search for a flipped bit takes a step for each.
            searched += 8 * header.map_or(0, Header::len);
            let header = header.filter(|header| header.check() == Checksum::Right);
            at = usize::saturating_add(at, header.map_or(8, Header::batch_bytes));
            if let Some(header) = header {
                return Some((start, header));
            }
        }
        None
    })
}

/// The highest page that the database must have had before this transaction. A transaction that adds
/// pages writes all of them, except the one at 1 GiB, which SQLite never uses.
fn highest_expected(change: &Transaction<'_>) -> u64 {
    let written: BTreeSet<u64> = change.numbers().collect();
    let Some(size) = change.database_pages() else { return written.last().copied().unwrap_or(0) };
    let unused = (1u64 << 30).checked_div(change.page_bytes as u64).map(|before| before + 1);
    (1..=size).rev().find(|page| !written.contains(page) && Some(*page) != unused).unwrap_or(0)
}
