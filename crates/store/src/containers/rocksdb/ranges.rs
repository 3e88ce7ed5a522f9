//! Range deletions (RocksDB's range tombstones), merged so that a binary search finds the newest
//! one that covers a key.

use std::collections::BTreeMap;

use crate::containers::rocksdb::manifest::TableFile;

/// All range deletions in a column family.
#[derive(Clone, Debug, Default)]
pub struct DeletedRanges {
    /// `(key, sequence)` pairs in ascending key order. Each pair covers the range from its key up
    /// to the next pair's key. `sequence` identifies the newest deletion of that range, or is 0 if
    /// there is none.
    changes: Vec<(Vec<u8>, u64)>,
}

/// A deletion of all keys in `begin..end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deletion {
    pub begin: Vec<u8>,
    pub end: Vec<u8>,
    pub sequence: u64,
}

impl Deletion {
    /// The parts of a deletion in the table `file` that apply; some may be empty.
    ///
    /// A compaction writes the whole deletion into each of its tables, and RocksDB's readers clip it
    /// to the table's keys. Beyond them it would hit newer rows, because rows get the sequence
    /// number 0 when their table reaches the last level.
    pub fn clipped_to(self, file: &TableFile) -> [Deletion; 2] {
        let after = |key: &[u8]| [key, &[0]].concat();
        let limit = if file.has_largest { after(&file.largest) } else { file.largest.clone() };
        let (begin, end) = (self.begin.max(file.smallest.clone()), self.end.min(limit));
        // The table begins with one version of its smallest key. Newer ones are in other tables.
        let second = after(&file.smallest);
        let of_smallest = Deletion {
            begin: begin.clone(),
            end: end.clone().min(second.clone()),
            sequence: self.sequence.min(file.smallest_sequence.saturating_add(1)),
        };
        [of_smallest, Deletion { begin: begin.max(second), end, sequence: self.sequence }]
    }
}

impl DeletedRanges {
    /// Merges the possibly overlapping deletions of a column family.
    pub fn new(mut deletions: Vec<Deletion>) -> DeletedRanges {
        deletions.retain(|deletion| deletion.begin < deletion.end);
        let mut boundaries: Vec<(&[u8], bool, u64)> = Vec::with_capacity(deletions.len() * 2);
        for Deletion { begin, end, sequence } in &deletions {
            let begins = true;
            boundaries.push((begin, begins, *sequence));
            boundaries.push((end, !begins, *sequence));
        }
        boundaries.sort_unstable();
        // For each sequence number, how many deletions apply at the current boundary.
        let mut active = BTreeMap::<u64, usize>::new();
        let mut changes = Vec::<(Vec<u8>, u64)>::new();
        for (at, begins, sequence) in boundaries {
            let count = active.entry(sequence).or_default();
            match begins {
                true => *count += 1,
                false if *count > 1 => *count -= 1,
                // A deletion ends here. Its start sorts before its end and was already counted, so
                // the count is 1: no other deletion with this sequence number still applies.
                false => {
                    active.remove(&sequence);
                }
            }
            let highest = active.last_key_value().map_or(0, |(sequence, _)| *sequence);
            match changes.last_mut() {
                Some((key, known)) if key == at => *known = highest,
                Some((_, known)) if *known == highest => {}
                _ => changes.push((at.to_vec(), highest)),
            }
        }
        DeletedRanges { changes }
    }

    /// Whether `key`, written with this sequence number, was deleted later.
    pub fn covers(&self, key: &[u8], sequence: u64) -> bool {
        let before = self.changes.partition_point(|(from, _)| from.as_slice() <= key);
        let highest = before.checked_sub(1).and_then(|at| self.changes.get(at));
        highest.is_some_and(|(_, highest)| *highest > sequence)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_of_overlapping_deletions_applies() {
        let deletion = |begin: u8, end: u8, sequence| Deletion {
            begin: vec![begin],
            end: vec![end],
            sequence,
        };
        // Begin, end and sequence number. The ranges with sequence number 99 are empty.
        let all = [(10, 20, 5), (15, 30, 9), (12, 18, 5), (40, 40, 99), (50, 45, 99), (30, 35, 2)];
        let deleted = DeletedRanges::new(all.map(|(b, e, s)| deletion(b, e, s)).to_vec());
        for key in 0..60u8 {
            let covering = all.iter().filter(|(begin, end, _)| (*begin..*end).contains(&key));
            let highest = covering.map(|(_, _, sequence)| *sequence);
            let highest = highest.max().unwrap_or(0);
            for sequence in 0..12 {
                let covers = deleted.covers(&[key], sequence);
                assert_eq!(covers, highest > sequence, "{key} as {sequence}");
            }
        }
        assert!(!DeletedRanges::new(Vec::new()).covers(b"key", 0));
    }
}
