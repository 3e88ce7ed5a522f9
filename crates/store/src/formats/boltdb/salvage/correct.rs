//! Corrects single wrong bytes in a raft-boltdb file: in its bucket names, and in the leaf pages
//! that hold its entries.
//!
//! BoltDB has no checksums for its pages, but nearly everything in such a leaf is stored twice. A
//! leaf begins with a header and an element for each entry. An element records the location of the
//! entry's key and value. Keys and values are stored without gaps. Every key is an eight-byte
//! index, which the value repeats. If changing one byte makes all of this consistent, the
//! correction is right.

use std::path::Path;
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::codec::decode_in;
use crate::containers::bolt::{
    ELEMENT_BYTES, HEADER_BYTES, LEAF, PAGE_BYTES_USUAL, PageId, Pages, Root, buckets_including,
    read_metas,
};
use crate::formats::boltdb::salvage::OVERFLOW_READS_MAX;
use crate::formats::boltdb::{CONF, LOGS, has_similar_name};
use crate::salvage::CorrectedView;
use raftlog_model::bytes::{u16_at, u32_at};
use raftlog_model::{LogIndex, SharedBytes};
use raftlog_vfs::{OpenMode, VfsFile};

/// Length of a key, which is an index.
const KEY_BYTES: usize = 8;
/// Leaves longer than this are not corrected. Only a huge entry makes a leaf so long.
const LEAF_BYTES_MAX: u64 = 16 << 20;

/// Corrects a single wrong byte in the name of the `logs` or `conf` bucket.
pub fn mend_names(mended: &mut CorrectedView, path: &Path) -> Result<(), StoreError> {
    let file = mended.fs().open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    let name = Arc::from(path);
    let meta = match read_metas(file.as_ref(), &name, size_bytes) {
        Ok(metas) => metas.used,
        Err(StoreError::Fault(_)) => return Ok(()),
        Err(error) => return Err(error),
    };
    let pages = Pages::new(file, name, size_bytes, &meta);
    let (list, _) = buckets_including(&pages, Root::Page(meta.root), &[LOGS, CONF])?;
    let page_at = meta.root.0.saturating_mul(meta.page_bytes);
    let page = pages.read(page_at, meta.page_bytes)?;
    for right in [LOGS, CONF].into_iter().filter(|right| !list.iter().any(|one| one.name == *right))
    {
        let wrong = list.iter().find(|bucket| has_similar_name(bucket, right));
        let at = wrong.and_then(|wrong| page.windows(right.len()).position(|at| at == wrong.name));
        if let Some(at) = at {
            mended.put(path, page_at.saturating_add(at as u64), right)?;
        }
    }
    Ok(())
}

/// Corrects every leaf that has exactly one wrong byte. `path` is the BoltDB file, and `page_bytes`
/// is its page size.
pub fn mend_leaves(
    mended: &mut CorrectedView,
    path: &Path,
    page_bytes: u64,
) -> Result<(), StoreError> {
    let file = mended.fs().open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    let wrong = wrong_bytes(file.as_ref(), path, (size_bytes, page_bytes))?;
    drop(file);
    wrong.into_iter().try_for_each(|(at, right)| mended.put(path, at, &[right]))
}

/// The wrong bytes that [`mend_leaves`] corrects: their offsets and correct values.
pub fn wrong_bytes(
    file: &dyn VfsFile,
    path: &Path,
    (size_bytes, page_bytes): (u64, u64),
) -> Result<Vec<(u64, u8)>, StoreError> {
    let page_bytes = if page_bytes == 0 { PAGE_BYTES_USUAL } else { page_bytes };
    let mut wrong = Vec::new();
    // How many bytes of long leaves may still be read. In a crafted file, every page can claim the
    // whole rest of the file.
    let mut budget = size_bytes.saturating_mul(OVERFLOW_READS_MAX);
    // Pages 0 and 1 are the meta pages.
    for page in 2..size_bytes / page_bytes {
        let at = page.saturating_mul(page_bytes);
        let read = |len: u64| {
            let len = len.min(size_bytes.saturating_sub(at)).min(LEAF_BYTES_MAX);
            let mut bytes = vec![0; usize::try_from(len).unwrap_or_default()];
            let read = file.read_at(at, &mut bytes).map_err(io_error("read", path))?;
            bytes.truncate(read);
            Ok::<_, StoreError>(bytes)
        };
        let mut bytes = read(page_bytes)?;
        let overflow_pages = u64::from(u32_at(&bytes, 12).unwrap_or_default());
        let leaf_bytes = overflow_pages.saturating_add(1).saturating_mul(page_bytes);
        if overflow_pages > 0
            && leaf_bytes <= LEAF_BYTES_MAX
            && let Some(rest) = budget.checked_sub(leaf_bytes)
        {
            budget = rest;
            bytes = read(leaf_bytes)?;
        }
        if let Some((offset, right)) = wrong_byte(page, &bytes) {
            wrong.push((at.saturating_add(offset as u64), right));
        }
    }
    Ok(wrong)
}

/// Whether all that is wrong with the leaf at `page` is one byte that makes a value longer than its
/// entry. bbolt hands out such a value unchecked, and the server's decoder stops where the entry ends.
pub(crate) fn has_only_long_value(pages: &Pages, page: PageId) -> Option<bool> {
    /// Where an element has the length of its value.
    const LENGTH_AT: usize = 12;
    /// bbolt cuts a value from an array of 2 GiB, and panics beyond it.
    const VALUE_BYTES_MAX: u32 = (1 << 31) - (16 << 20) - 1;
    let (offset, len) = pages.locate(page, pages.header(page).ok()?.overflow).ok()?;
    let bytes = pages.read(offset, len.min(LEAF_BYTES_MAX)).ok()?;
    let (at, right) = wrong_byte(page.0, &bytes)?;
    let element = at.checked_sub(HEADER_BYTES)? / ELEMENT_BYTES;
    let length_at = HEADER_BYTES + element * ELEMENT_BYTES + LENGTH_AT;
    let is_length = element < usize::from(u16_at(&bytes, 10)?) && at >= length_at;
    Some(is_length && *bytes.get(at)? > right && u32_at(&bytes, length_at)? <= VALUE_BYTES_MAX)
}

/// Finds the only byte of a leaf that contradicts the others. Returns that byte's offset and
/// correct value. Returns `None` if no byte is wrong, if several are, or if the page is not a leaf
/// of a log.
fn wrong_byte(page: u64, bytes: &[u8]) -> Option<(usize, u8)> {
    // The element count can be read from two fields: the count in the header, and the distance from
    // the first element to its key, which spans the whole element array.
    let stored = usize::from(u16_at(bytes, 10)?);
    let first_distance = usize::try_from(u32_at(bytes, HEADER_BYTES + 4)?).ok()?;
    let by_distance = first_distance / ELEMENT_BYTES;
    let counts = [stored, by_distance].into_iter().take(if stored == by_distance { 1 } else { 2 });
    let mut found = counts.filter_map(|count| differences(page, bytes, count));
    found.find_map(|wrong| <[_; 1]>::try_from(wrong).ok()).map(|[wrong]| wrong)
}

/// Compares a page with a sound leaf of `count` entries. Returns the offset and correct value of
/// the wrong byte, or an empty list if no byte is wrong. `None` if the page is not a leaf of a log
/// or more than one byte is wrong.
fn differences(page: u64, bytes: &[u8], count: usize) -> Option<Vec<(usize, u8)>> {
    let mut wrong = Vec::new();
    // Compares the bytes at an offset with their expected values.
    let mut expect = |at: usize, right: &[u8]| {
        let found = bytes.get(at..at + right.len())?.iter().zip(right).enumerate();
        let differ = found.filter(|(_, (found, right))| found != right);
        wrong.extend(differ.map(|(n, (_, right))| (at + n, *right)));
        (wrong.len() <= 1).then_some(())
    };
    let count_bytes = u16::try_from(count).ok().filter(|count| *count > 0)?.to_le_bytes();
    expect(0, &page.to_le_bytes())?;
    expect(8, &LEAF.to_le_bytes())?;
    expect(10, &count_bytes)?;
    let buffer = SharedBytes::from(bytes);
    let mut start = HEADER_BYTES + ELEMENT_BYTES * count;
    let mut previous: Option<LogIndex> = None;
    // Whether the index in the first key differs from the index in its value. The next entry then
    // shows which of them is wrong.
    let mut is_undecided = false;
    for n in 0..count {
        let element = HEADER_BYTES + ELEMENT_BYTES * n;
        let (index, end) =
            index_and_end_of_entry(&buffer, (element, start), n + 1 == count, previous)?;
        let follows = previous.and_then(LogIndex::next) == Some(index);
        let has_other_key = bytes.get(start..start + KEY_BYTES) != Some(&index.0.to_be_bytes());
        if !follows && (is_undecided || has_other_key && n > 0) {
            return None;
        }
        is_undecided = has_other_key && n == 0;
        let number = |number: usize| u32::try_from(number).ok().map(u32::to_le_bytes);
        expect(element, &[0; 4])?;
        expect(element + 4, &number(start - element)?)?;
        expect(element + 8, &number(KEY_BYTES)?)?;
        expect(element + 12, &number(end - start - KEY_BYTES)?)?;
        expect(start, &index.0.to_be_bytes())?;
        (start, previous) = (end, Some(index));
    }
    (!is_undecided).then_some(wrong)
}

/// Returns the index and end offset of the entry whose element is at `element` and whose key is at
/// `start`. The end can be computed from the value size in this element, or from the key offset in
/// the next element. Either field may be wrong, so an end is accepted only if the value decodes up
/// to exactly that offset and has a higher index than `previous`, the index of the previous entry.
/// The last entry has no next element, but shows its own end. Returns `None` if no end is accepted.
fn index_and_end_of_entry(
    buffer: &SharedBytes,
    (element, start): (usize, usize),
    is_last: bool,
    previous: Option<LogIndex>,
) -> Option<(LogIndex, usize)> {
    let key = u64::from_be_bytes(*buffer.get(start..)?.first_chunk()?);
    let value_at = start + KEY_BYTES;
    let number = |at| usize::try_from(u32_at(buffer, at)?).ok();
    let end_by_size = value_at.checked_add(number(element + 12)?);
    let next = element + ELEMENT_BYTES;
    let end_by_next = if is_last {
        end_of_usual_entry(buffer, value_at, LogIndex(key))
    } else {
        number(next + 4).and_then(|distance| next.checked_add(distance))
    };
    for end in [end_by_size, end_by_next].into_iter().flatten() {
        if end <= value_at || end > buffer.len() {
            continue;
        }
        let Ok(decoded) = decode_in(buffer, value_at..end, LogIndex(key)) else { continue };
        let index = decoded.index_inside;
        if previous.is_none_or(|previous| previous < index) && decoded.trailing_bytes == 0 {
            return Some((index, end));
        }
    }
    None
}

/// Where the entry at `value_at` ends, if that is after the one byte of its type, as raft-boltdb writes
/// it. An entry that ends otherwise may itself hold the wrong byte.
fn end_of_usual_entry(buffer: &SharedBytes, value_at: usize, key: LogIndex) -> Option<usize> {
    let decoded = decode_in(buffer, value_at..buffer.len(), key).ok()?;
    let end = buffer.len().checked_sub(usize::try_from(decoded.trailing_bytes).ok()?)?;
    let (_, before_type) = buffer.get(value_at..end)?.split_last()?;
    (before_type.ends_with(b"\xa4Type") && decoded.index_inside == key).then_some(end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::encode;
    use raftlog_model::{Entry, Term};

    /// Page 7 of a file: a leaf with `count` entries, starting at index `first`.
    fn leaf(first: u64, count: u64) -> Vec<u8> {
        let mut elements = Vec::new();
        let mut data = Vec::new();
        for n in 0..count {
            let mut value = Vec::new();
            let entry = Entry::command(LogIndex(first + n), Term(2), b"a payload");
            encode(&entry, &mut value).expect("an entry");
            let distance = 16 * (count - n) + data.len() as u64;
            for number in [0, distance, 8, value.len() as u64] {
                elements.extend_from_slice(&u32::try_from(number).expect("small").to_le_bytes());
            }
            data.extend_from_slice(&(first + n).to_be_bytes());
            data.extend_from_slice(&value);
        }
        let mut page = 7u64.to_le_bytes().to_vec();
        page.extend_from_slice(&[2, 0, u8::try_from(count).expect("few"), 0, 0, 0, 0, 0]);
        page.extend(elements);
        page.extend(data);
        page.resize(4096, 0);
        page
    }

    #[test]
    fn a_wrong_byte_is_found_wherever_another_field_contradicts_it() {
        let sound = leaf(41, 6);
        assert_eq!(wrong_byte(7, &sound), None);
        let key_at = 16 + 16 * 6;
        // No other field contradicts the number of overflow pages (bytes 12 to 15).
        for at in (0..12).chain(16..key_at) {
            let mut wrong = sound.clone();
            wrong[at] ^= 0x11;
            assert_eq!(wrong_byte(7, &wrong), Some((at, sound[at])), "byte {at}");
            // Two wrong bytes are not corrected.
            wrong[at ^ 1] ^= 0x40;
            assert_eq!(wrong_byte(7, &wrong), None, "bytes {at} and {}", at ^ 1);
        }
    }
}
