//! Reads the entries of batches whose indexes are known.

use std::sync::Arc;

use crate::api::{Entries, Located, StoreError};
use crate::formats::dqlite::check::batch_fault;
use crate::formats::dqlite::format::{Checksum, Header};
use crate::formats::dqlite::layout::Spot;
use crate::formats::dqlite::segment::{Segment, flip, read_file};
use raftlog_model::{Code, Entry, EntryExtra, Finding, IndexRange, LogIndex, SharedBytes, Term};
use raftlog_vfs::Fs;

/// What becomes of a batch with a flipped bit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Flipped {
    Reported,
    Mended,
}

/// The bytes of a segment, with its flipped bits corrected.
pub fn mended_bytes(fs: &dyn Fs, segment: &Segment) -> Result<Vec<u8>, StoreError> {
    let mut bytes = read_file(fs, &segment.path)?;
    for batch in &segment.batches {
        flip(bytes.get_mut(batch.bytes.clone()).unwrap_or_default(), batch.checksum);
    }
    Ok(bytes)
}

pub fn by_segment(spots: &[Spot]) -> impl Iterator<Item = (&Spot, &[Spot])> {
    let chunks = spots.chunk_by(|a, b| Arc::ptr_eq(&a.segment, &b.segment));
    chunks.filter_map(|spots| Some((spots.first()?, spots)))
}

pub fn entries<'s>(
    fs: &'s dyn Fs,
    spots: &'s [Spot],
    range: IndexRange,
    flipped: Flipped,
) -> Entries<'s> {
    let start = spots.partition_point(|spot| spot.last < range.first().0);
    let end = spots.partition_point(|spot| spot.first <= range.last().0);
    let of_segment = move |(first, spots): (&Spot, &'s [Spot])| -> Entries<'s> {
        let bytes = match mended_bytes(fs, &first.segment) {
            Ok(bytes) => SharedBytes::from(bytes),
            Err(error) => return Box::new(std::iter::once(Err(error))),
        };
        let of_batch = move |spot: &Spot| match spot.batch().checksum {
            Checksum::Right => of_batch(&bytes, spot),
            Checksum::Flipped(..) if flipped == Flipped::Mended => of_batch(&bytes, spot),
            _ => vec![Err(batch_fault(spot).into())],
        };
        Box::new(spots.iter().flat_map(of_batch))
    };
    let all = by_segment(spots.get(start..end).unwrap_or_default()).flat_map(of_segment);
    Box::new(
        all.filter(move |found| found.as_ref().map_or(true, |it| range.contains(it.entry.index))),
    )
}

fn of_batch(segment: &SharedBytes, spot: &Spot) -> Vec<Result<Located, StoreError>> {
    let at = spot.batch().bytes.clone();
    let batch = segment.slice(at.clone()).unwrap_or_default();
    let is_right =
        |it: &Header<'_>| it.check() == Checksum::Right && it.check_data(&batch) == Checksum::Right;
    let Some(header) = Header::read(&batch).ok().filter(is_right) else {
        let fault = Finding::note(Code::DAMAGE, "the batch has changed since the file was opened");
        return vec![Err(fault.at(spot.segment.place(&at)).into())];
    };
    let heads = header.heads().zip(spot.first..=spot.last);
    heads
        .map(|(head, index)| {
            let entry = Entry {
                index: LogIndex(index),
                term: Term(head.term),
                kind: head.kind(),
                kind_code: Some(head.code.into()),
                payload: batch.slice(head.data.clone()),
                extra: EntryExtra::default(),
            };
            let place = spot.segment.place(&(at.start + head.data.start..at.start + head.data.end));
            Ok(Located { entry, place: Some(place), faults: Vec::new() })
        })
        .collect()
}
