//! Reads the entries of a raft-boltdb file in index order. Each entry is an element (a key-value
//! pair) in a leaf page of the `logs` bucket.

use std::ops::Range;

use crate::api::{EntryBatch, FileBytes, Located, StoreError};
use crate::codec::{INDEX_USUAL_MIN, ValueCodec, decode_in, entry_faults};
use crate::containers::bolt::{Element, Leaf, PageId, Pages, Root, Visit, Walk, buckets_including};
use crate::containers::btree::{CheckedEntries, HEAD_RUNS_MAX};
use crate::formats::boltdb::LOGS;
use raftlog_model::{
    Code, EntryKind, EntryRanges, FaultKind, Finding, GroupId, IndexRange, LogIndex, Severity,
};

/// The only Raft group in a raft-boltdb file.
const GROUP: GroupId = GroupId::Unnamed;
/// Lowest index written by programs that use raft-boltdb.
const USUAL_MIN: LogIndex = LogIndex(INDEX_USUAL_MIN);

/// The index in an entry's key; `None` if the key is not eight bytes long.
pub fn index_of(key: &[u8]) -> Option<LogIndex> {
    key.try_into().ok().map(u64::from_be_bytes).map(LogIndex)
}

/// Reads the entries in a range of indexes.
pub struct EntryWalk<'p> {
    pages: &'p Pages,
    walk: Walk<'p>,
    range: IndexRange,
    /// The current leaf, and the position of its next element.
    leaf: Option<(Leaf, usize)>,
    is_done: bool,
}

impl<'p> EntryWalk<'p> {
    /// Starts with the first entry inside `range` in the bucket at `logs`.
    pub fn new(pages: &'p Pages, logs: &Root, range: IndexRange) -> EntryWalk<'p> {
        let walk = Walk::new(pages, logs.clone()).starting_at(&range.first().0.to_be_bytes());
        EntryWalk { pages, walk, range, leaf: None, is_done: false }
    }

    /// Implements [`Batches`](crate::api::Batches).
    pub fn fill(&mut self, batch: &mut EntryBatch) -> bool {
        let pages = self.pages;
        while !batch.is_full() {
            let read = self.next_element(|leaf, element, index| {
                match usual_ranges(leaf, &element, index) {
                    Some(entry) => batch.push_ranges(page_of(pages, leaf), element.value, entry),
                    None => batch.push(entry_at(pages, leaf, &element, index)),
                }
            });
            match read {
                Some(Ok(())) => {}
                Some(Err(error)) => batch.push(Err(error)),
                None => return true,
            }
        }
        false
    }

    /// Calls `read` with the next element of the log, and the index in its key.
    #[inline]
    fn next_element<T>(
        &mut self,
        read: impl FnOnce(&Leaf, Element, Option<LogIndex>) -> T,
    ) -> Option<Result<T, StoreError>> {
        while !self.is_done {
            let next = self.leaf.as_mut().and_then(|(leaf, next)| {
                *next += 1;
                Some((&*leaf, leaf.element(*next - 1)?))
            });
            if let Some((leaf, element)) = next {
                match index_of(leaf.slice(&element.key)) {
                    Some(index) if index > self.range.last() => self.is_done = true,
                    Some(index) if index < self.range.first() => {}
                    index => return Some(Ok(read(leaf, element, index))),
                }
                continue;
            }
            self.leaf = None;
            match self.walk.step()? {
                Ok(Visit::Branch(_)) => {}
                Ok(Visit::Leaf(leaf)) => self.leaf = Some((leaf, 0)),
                Ok(Visit::Damaged(damaged)) => {
                    let first = damaged.bounds.lower.as_deref().and_then(index_of);
                    if first.is_some_and(|first| first > self.range.last()) {
                        self.is_done = true;
                        return None;
                    }
                    let fault = damaged.fault.in_group(&GROUP);
                    return Some(Err(Finding { index: first.or(fault.index), ..fault }.into()));
                }
                Err(error) => {
                    self.is_done = true;
                    return Some(Err(error));
                }
            }
        }
        None
    }
}

impl Iterator for EntryWalk<'_> {
    type Item = Result<Located, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let pages = self.pages;
        self.next_element(|leaf, element, index| entry_at(pages, leaf, &element, index))
            .map(|read| read?)
    }
}

fn page_of<'p>(pages: &'p Pages, leaf: &'p Leaf) -> FileBytes<'p> {
    FileBytes { bytes: leaf.buffer(), file: pages.path(), offset_bytes: leaf.offset_bytes }
}

/// The entry in an element, as ranges in its leaf. `None` if the element needs [`entry_at`].
#[inline]
fn usual_ranges(leaf: &Leaf, element: &Element, index: Option<LogIndex>) -> Option<EntryRanges> {
    if element.is_bucket {
        return None;
    }
    ValueCodec::RaftLog.usual_ranges(leaf.buffer(), element.value.clone(), index?, USUAL_MIN)
}

/// Decodes the entry in an element of a leaf. `index` is the index in its key.
pub(super) fn entry_at(
    pages: &Pages,
    leaf: &Leaf,
    element: &Element,
    index: Option<LogIndex>,
) -> Result<Located, StoreError> {
    let place = pages.value_place(leaf, element);
    // R120: entry stored under a wrong index.
    let no_entry = |what, expected: &str, found: String| {
        let kind = FaultKind::Field { what, expected: expected.to_owned(), found };
        Err(Finding::new(Code::WRONG_INDEX, kind).at(place.clone()).in_group(&GROUP).into())
    };
    let Some(index) = index else {
        let found = format!("{} bytes", element.key.len());
        return no_entry("key of an entry", "8 bytes, the index", found);
    };
    if element.is_bucket {
        let found = format!("a bucket at {index}");
        return no_entry("element of the logs bucket", "an entry", found);
    }
    match decode_in(leaf.buffer(), element.value.clone(), index) {
        Ok(decoded) => {
            let faults = entry_faults(&decoded.head(), USUAL_MIN, &place, &GROUP);
            Ok(Located { entry: decoded.entry, place: Some(place), faults })
        }
        // R122: entry that cannot be decoded.
        Err(kind) => Err(Finding::new(Code::UNDECODABLE, kind)
            .at(place)
            .in_group(&GROUP)
            .at_index(index)
            .into()),
    }
}

/// Passes the entries of a leaf to `checked`. Returns false if an entry has a fault, or if there are
/// too many runs.
pub fn check_leaf(pages: &Pages, leaf: &Leaf, mut checked: CheckedEntries<'_>) -> bool {
    for element in leaf.elements() {
        let index = index_of(leaf.slice(&element.key));
        if let Some(entry) = usual_ranges(leaf, &element, index) {
            checked.push_ranges(page_of(pages, leaf), element.value, entry);
        } else if !checked.push_if_sound(entry_at(pages, leaf, &element, index)) {
            return false;
        }
    }
    checked.runs.len() <= HEAD_RUNS_MAX
}

/// Finds entries that may have lost disk sectors: some of their sectors contain only zeros, and the
/// bytes right before and after these sectors are not zero. In an undamaged entry, a run of zeros
/// hardly ever begins and ends exactly on sector boundaries. BoltDB has no checksums, so nothing
/// proves the damage.
pub fn zeroed_sectors(pages: &Pages, leaf: &Leaf) -> Vec<Finding> {
    let entry = |element: Element| {
        let offset = leaf.offset_bytes.saturating_add(element.value.start as u64);
        let zeros = zeroed_sectors_in(leaf.slice(&element.value), offset)?;
        let found = format!(
            "{} bytes are zero: one or more whole disk sectors.\nBoltDB has no checksums, so \
             only a comparison with another server's log can show whether this is damage",
            zeros.len()
        );
        let place = pages.place(offset.saturating_add(zeros.start as u64), zeros.len() as u64);
        let fault = Finding::note(Code::DAMAGED_DATABASE, found)
            .as_severity(Severity::Info)
            .at(place)
            .in_group(&GROUP);
        Some(Finding { index: index_of(leaf.slice(&element.key)), ..fault })
    };
    leaf.elements().filter_map(entry).collect()
}

/// The first run of [zeroed sectors](zeroed_sectors) in a value that begins at `offset` in its
/// file.
fn zeroed_sectors_in(value: &[u8], offset: u64) -> Option<Range<usize>> {
    const SECTOR: usize = 512;
    let is_zero = |sector: &[u8; SECTOR]| sector.iter().all(|byte| *byte == 0);
    let has_data = |at: usize| value.get(at).is_some_and(|byte| *byte != 0);
    let first_boundary = offset.next_multiple_of(SECTOR as u64) - offset;
    let mut end = usize::try_from(first_boundary).ok()?;
    let (sectors, _) = value.get(end..)?.as_chunks::<SECTOR>();
    // A chunk is a run of sectors in which either all or none are zeroed.
    for chunk in sectors.chunk_by(|one, next| is_zero(one) == is_zero(next)) {
        let start = end;
        end += chunk.as_flattened().len();
        let is_zeroed = chunk.first().is_some_and(is_zero);
        if is_zeroed && start.checked_sub(1).is_some_and(has_data) && has_data(end) {
            return Some(start..end);
        }
    }
    None
}

/// The first and last index of a log. Entries in damaged pages are ignored. Returns `None` if no
/// entry is found.
pub fn bounds(pages: &Pages, logs: &Root) -> Result<Option<IndexRange>, StoreError> {
    let walk = || Walk::new(pages, logs.clone());
    let first = walk().find_leaf(|leaf| indexes(leaf).next())?;
    let last = walk().backwards().find_leaf(|leaf| indexes(leaf).next_back())?;
    Ok(first.zip(last).and_then(|(first, last)| IndexRange::new(first, last)))
}

/// Whether the commit with this `root` has a command at `first` or later.
pub(crate) fn has_command_from(pages: &Pages, root: PageId, first: LogIndex) -> Option<bool> {
    let (buckets, _) = buckets_including(pages, Root::Page(root), &[LOGS]).ok()?;
    let logs = buckets.iter().find(|bucket| bucket.name == LOGS)?;
    let entries = EntryWalk::new(pages, &logs.root, IndexRange::new(first, LogIndex(u64::MAX))?);
    Some(entries.map_while(Result::ok).any(|it| it.entry.kind == EntryKind::Command))
}

fn indexes(leaf: &Leaf) -> impl DoubleEndedIterator<Item = LogIndex> {
    (0..leaf.element_count()).filter_map(|n| index_of(leaf.key(n)))
}
