//! Digests that stand for the entries of the source, so that the comparison need not read it again.
//!
//! The hash is XXH3 with 128 bits. It guards against bugs and faulty disks, not against forgery.
//!
//! A digest covers the index, term, kind, payload, extensions and append time, and the fields that
//! only the source's format has, as far as the target stores them.

use raftlog_model::{AppendInstant, AppendTime, EntryFields, EntryRef, IndexRange, Zone};
use raftlog_store::EntryBatch;
use xxhash_rust::xxh3::xxh3_128;

/// What is kept of a batch that was written.
#[derive(Clone, Copy)]
pub(super) struct BatchDigest {
    /// The first and the last index.
    pub(super) range: IndexRange,
    pub(super) entries: u64,
    pub(super) payload_bytes: u64,
    pub(super) hash: u128,
}

/// Hashes the index and the compared fields of a series of entries.
#[derive(Default)]
pub(super) struct Hasher {
    /// The numbers of each entry, and the hashes of its byte strings. A tag precedes each optional
    /// value, so different entries never give the same bytes.
    summary: Vec<u8>,
}

impl Hasher {
    /// `None` if the batch has no entries.
    pub(super) fn digest(
        &mut self,
        batch: &EntryBatch,
        fields: &EntryFields,
    ) -> Option<BatchDigest> {
        let first = batch.entries().next()?.index;
        let last = batch.entries().next_back()?.index;
        let mut payload_bytes = 0;
        for entry in batch.entries() {
            payload_bytes += entry.payload_bytes().len() as u64;
            self.add(&entry, fields);
        }
        let range = IndexRange::new(first, last.max(first))?;
        Some(BatchDigest { range, entries: batch.len() as u64, payload_bytes, hash: self.finish() })
    }

    #[inline(always)]
    pub(super) fn add(&mut self, entry: &EntryRef<'_>, fields: &EntryFields) {
        // Without `..`, a new field cannot be forgotten here.
        let EntryRef { index, term, kind, kind_code, appended_at, payload, extensions, note } =
            entry.normalised(fields);
        self.put(index.0.to_le_bytes());
        self.put(term.0.to_le_bytes());
        self.put([kind as u8, u8::from(kind_code.is_some())]);
        self.put(kind_code.unwrap_or_default().to_le_bytes());
        self.add_time(appended_at);
        self.add_bytes(payload);
        self.add_bytes(extensions);
        self.add_bytes(Some(note));
    }

    /// The hash of the entries that were added since the previous call.
    pub(super) fn finish(&mut self) -> u128 {
        let hash = xxh3_128(&self.summary);
        self.summary.clear();
        hash
    }

    #[inline(always)]
    fn add_time(&mut self, time: AppendTime) {
        let AppendInstant { unix_seconds, nanoseconds, form, zone } = match time {
            AppendTime::Absent => return self.put([Tag::Absent as u8]),
            AppendTime::Nil => return self.put([Tag::Empty as u8]),
            AppendTime::At(instant) => instant,
        };
        self.put([Tag::Present as u8, form as u8, u8::from(zone == Zone::Utc)]);
        self.put(unix_seconds.to_le_bytes());
        self.put(nanoseconds.to_le_bytes());
        if let Zone::East { seconds } = zone {
            self.put(seconds.to_le_bytes());
        }
    }

    #[inline(always)]
    fn add_bytes(&mut self, bytes: Option<&[u8]>) {
        match bytes {
            None => self.put([Tag::Absent as u8]),
            Some([]) => self.put([Tag::Empty as u8]),
            Some(bytes) => {
                self.put([Tag::Present as u8]);
                self.put(xxh3_128(bytes).to_le_bytes());
            }
        }
    }

    #[inline(always)]
    fn put<const LEN: usize>(&mut self, bytes: [u8; LEN]) {
        self.summary.extend_from_slice(&bytes);
    }
}

enum Tag {
    Absent,
    Empty,
    Present,
}
