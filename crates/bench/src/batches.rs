//! Generates the entries that the benchmark appends. "Value" means an entry's payload.

use raftlog_model::{Entry, LogIndex, Term};

use crate::cell::ValueBytes;
use crate::logs::noise;

/// Generates batches of entries. Each batch has the same payloads, with new indexes.
pub(super) struct BatchSource {
    entries: Vec<Entry>,
    next_index: u64,
}

impl BatchSource {
    /// Batches of `batch_entries` entries. The first batch begins at index 1.
    pub(super) fn new(value: ValueBytes, batch_entries: u32) -> BatchSource {
        let (noise, value_bytes) = (noise(), value.0);
        let starts = noise.len().saturating_sub(value_bytes).max(1);
        // Payloads are slices of a buffer of random bytes. A prime stride starts each one at a
        // different offset.
        let payload = |number: usize| {
            let start = number.wrapping_mul(7_919) % starts;
            noise.slice(start..start.saturating_add(value_bytes)).unwrap_or_default()
        };
        let entry = |number: u32| {
            let payload = Some(payload(usize::try_from(number).unwrap_or_default()));
            let entry = Entry::command(LogIndex(0), Term(1), &[]);
            Entry { kind_code: Some(0), payload, ..entry }
        };
        BatchSource { entries: (0..batch_entries).map(entry).collect(), next_index: 1 }
    }

    pub(super) fn next_batch(&mut self) -> &[Entry] {
        for entry in &mut self.entries {
            entry.index = LogIndex(self.next_index);
            self.next_index += 1;
        }
        &self.entries
    }

    pub(super) fn next_index(&self) -> LogIndex {
        LogIndex(self.next_index)
    }

    pub(super) fn set_next_index(&mut self, next: LogIndex) {
        self.next_index = next.0;
    }

    pub(super) fn batch_entries(&self) -> u64 {
        self.entries.len() as u64
    }

    /// Total payload size of a batch.
    pub(super) fn batch_bytes(&self) -> u64 {
        self.entries.iter().map(|entry| entry.payload_bytes().len() as u64).sum()
    }
}
