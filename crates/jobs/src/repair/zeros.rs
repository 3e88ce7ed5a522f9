//! Finds the places where a disk may have replaced a sector with zeros, and no checksum proves it.

use raftlog_model::{Code, Finding, IoError, Place};
use raftlog_store::salvage::{SECTOR_BYTES, Salvage};
use raftlog_store::{Format, Located};
use raftlog_vfs::{Fs, OpenMode, read_exact_at};

/// Intact data may have so many zeros of its own on each side of a zeroed sector. A longer run of
/// zeros that an application has stored almost never ends that close to two sector boundaries.
const OWN_ZEROS_MAX: u64 = 8;
/// The last sector of a file may be short, and fewer zeros there may be the last fields of a payload.
const ZEROS_AT_END_MIN: usize = 24;

pub(super) fn has_checksums(format: Format) -> bool {
    !matches!(format, Format::BoltDb | Format::RaftFastlog)
}

/// Whether an entry has a sector of zeros that only damage is likely to explain.
pub(super) fn has_zeroed_sector(
    fs: &dyn Fs,
    format: Format,
    located: &Located,
) -> Result<bool, IoError> {
    let Some(place) = &located.place else { return Ok(false) };
    if has_checksums(format) || !may_have_zeroed_sector(located.entry.payload_bytes()) {
        return Ok(false);
    }
    // Only the stored bytes show where the sectors begin.
    let unread = |error| IoError::new("read", &*place.file, error);
    let file = fs.open(&place.file, OpenMode::Read).map_err(unread)?;
    let mut stored = vec![0; usize::try_from(place.len_bytes).unwrap_or_default()];
    read_exact_at(file.as_ref(), place.offset_bytes, &mut stored).map_err(unread)?;
    let size_bytes = file.size().map_err(unread)?;
    let ends_file = place.offset_bytes.saturating_add(place.len_bytes) == size_bytes;
    if ends_file && stored.ends_with(&[0; ZEROS_AT_END_MIN]) {
        let rest_of_sector = size_bytes.next_multiple_of(SECTOR_BYTES) - size_bytes;
        stored.extend((0..rest_of_sector).map(|_| 0));
    }
    Ok(has_aligned_zeros(&stored, place.offset_bytes))
}

/// A quick test that is true for every `payload` in which [`has_zeroed_sector`] can find one.
fn may_have_zeroed_sector(payload: &[u8]) -> bool {
    has_long_zeros(payload) || payload.ends_with(&[0; ZEROS_AT_END_MIN])
}

/// A quick test that is true for every run of zeros as long as a sector.
pub(super) fn has_long_zeros(bytes: &[u8]) -> bool {
    bytes.as_chunks::<256>().0.contains(&[0; 256])
}

/// Whether `bytes`, which lie at `offset` in their file, have a run of zeros that consists of whole sectors.
fn has_aligned_zeros(bytes: &[u8], offset: u64) -> bool {
    let mut end = offset;
    bytes.chunk_by(|one, next| (*one == 0) == (*next == 0)).any(|run| {
        let start = end;
        end += run.len() as u64;
        // The first and the last sector boundary in the run.
        let first = start.next_multiple_of(SECTOR_BYTES);
        let last = end - end % SECTOR_BYTES;
        let is_tight = first - start <= OWN_ZEROS_MAX && end - last <= OWN_ZEROS_MAX;
        run.first() == Some(&0) && first < last && is_tight
    })
}

/// Whether an incomplete write with zeros in or after it was dropped. In a file that its server
/// preallocates, a power cut leaves the same bytes as a zeroed sector that held acknowledged records.
pub(super) fn has_torn_end(fs: &dyn Fs, salvage: &dyn Salvage) -> bool {
    matches!(salvage.format(), Format::EtcdWal | Format::RaftWal | Format::Dqlite)
        && torn_writes(salvage).iter().any(|torn| {
            // If the bytes cannot be read, they may be zeros.
            torn.place.as_ref().and_then(|place| has_zeros_from(fs, place)).unwrap_or(true)
        })
}

/// Whether a base may have acknowledged entries from a write that seems incomplete. FastLog records how
/// far it is synced, but after a kill that record may lack the last syncs.
pub(super) fn may_hide_entries_at_end(fs: &dyn Fs, salvage: &dyn Salvage) -> bool {
    match salvage.format() {
        Format::FastLog => !torn_writes(salvage).is_empty(),
        _ => has_torn_end(fs, salvage),
    }
}

fn torn_writes(salvage: &dyn Salvage) -> Vec<&Finding> {
    let groups = salvage.groups();
    let dropped = groups.iter().flat_map(|group| &salvage.salvaged(group).dropped);
    dropped.chain(salvage.left_out()).filter(|fault| fault.code == Code::TORN_WRITE).collect()
}

/// Whether the file of `place` ends in zeros, or has a run of them soon after `place`.
fn has_zeros_from(fs: &dyn Fs, place: &Place) -> Option<bool> {
    const SEARCHED_BYTES: u64 = 1 << 20;
    let file = fs.open(&place.file, OpenMode::Read).ok()?;
    let size_bytes = file.size().ok()?;
    let len = size_bytes.checked_sub(place.offset_bytes)?.min(SEARCHED_BYTES);
    let mut head = vec![0; usize::try_from(len).ok()?];
    let mut end = [0; 8];
    read_exact_at(file.as_ref(), place.offset_bytes, &mut head).ok()?;
    read_exact_at(file.as_ref(), size_bytes.checked_sub(end.len() as u64)?, &mut end).ok()?;
    Some(end == [0; 8] || has_long_zeros(&head))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_zeros_that_fit_sectors_are_suspect() {
        let is_suspect = |zeros: std::ops::Range<usize>| {
            let mut bytes = vec![7; 4_000];
            bytes[zeros.start - 100..zeros.end - 100].fill(0);
            has_long_zeros(&bytes) && has_aligned_zeros(&bytes, 100)
        };
        assert!([512..1_024, 509..1_026, 1_024..3_072].into_iter().all(is_suspect));
        assert!(![513..1_025, 300..1_324, 512..1_000, 512..1_300].into_iter().any(is_suspect));
    }
}
