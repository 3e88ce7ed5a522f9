//! Compares the values in the key-value store, which have no checksums, with their writes in the log,
//! which have (R135).
//!
//! `prints` reduces the newest rows and puts to fingerprints, and `matching` finds the rows that no
//! put explains. Only for those are the bytes read again, here.

mod matching;
mod prints;

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::frames::EntryFrames;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::procedures::{Patch, copy_from_log};
use crate::formats::etcd_wal::replay::EntryFacts;
use crate::formats::etcd_wal::request::{Operation, operations};
use crate::formats::etcd_wal::values::Change;
use crate::io::sparse_index::{Pieces, Walk};
use matching::{Coverage, Suspect, suspects};
pub(super) use prints::Rows;
use prints::{PRINTS_MAX, Print, Put, read_puts};
use raftlog_model::{Finding, IndexRange, LogIndex, Place, Remedy, Rule, Severity};

/// Of several writes that may have made a row, the nearest is the true one only if all others differ
/// from the row in this many times more bits.
const MARGIN: u64 = 4;
/// A message shows so much of a key.
const KEY_BYTES_SHOWN: usize = 200;

/// A store, and the entries in the segments that it has applied.
pub(super) struct ValueCheck<'c> {
    database: &'c Database,
    log: &'c Log,
    /// Unlike those of `log`, these include the entries before the newest snapshot.
    entries: Pieces<EntryFacts>,
    applied: IndexRange,
}

/// A put that may have written a changed row.
struct Original {
    index: LogIndex,
    key: Vec<u8>,
    print: Print,
    /// `u64::MAX` if the lengths differ.
    wrong_bits: u64,
    patch: Option<Patch>,
}

impl<'c> ValueCheck<'c> {
    pub fn new(database: &'c Database, log: &'c Log, applied: IndexRange) -> ValueCheck<'c> {
        let (start, first_segment) = (0, 0);
        let entries = log.replay.entries_after(start, first_segment);
        ValueCheck { database, log, entries, applied }
    }

    fn walk(&self, range: IndexRange) -> Walk<'_, EntryFacts, EntryFrames<'_>> {
        Walk::new(EntryFrames::new(&self.log.segments), &self.entries, &[], range)
    }

    /// A finding for each changed row. `for_damaged_store` is the remedy that replaces the whole store.
    pub fn run(
        &self,
        mut rows: Rows,
        for_damaged_store: &Remedy,
        progress: &mut dyn FnMut() -> ControlFlow<()>,
    ) -> Result<Vec<Finding>, StoreError> {
        let Some(puts) = read_puts(self, progress)? else { return Ok(Vec::new()) };
        let coverage = Coverage {
            has_every_put: self.applied.first() == LogIndex(1) && puts.len() < PRINTS_MAX,
            has_replaced_entries: self.log.replay.counts.entries > self.entries.entry_count(),
        };
        let mut changed = Vec::new();
        for suspect in suspects(rows.list.make_contiguous(), &puts, coverage) {
            changed.extend(self.confirm(&suspect, rows.revision_of(suspect.row))?);
        }
        let (findings, patches): (Vec<Finding>, Vec<Option<Patch>>) = changed.into_iter().unzip();
        // A store that etcd builds again from the log is also rid of damage that nothing shows.
        let can_rebuild = matches!(for_damaged_store, Remedy::MoveAway(..));
        let remedy = match patches.into_iter().collect::<Option<Vec<_>>>() {
            Some(patches) if !can_rebuild => copy_from_log(self.database, &patches).into(),
            _ => for_damaged_store.clone(),
        };
        Ok(findings.into_iter().map(|finding| finding.with_remedy(remedy.clone())).collect())
    }

    /// The finding for a suspect, with a patch if its true bytes are beyond doubt. `None` if
    /// fingerprints were equal only by chance.
    fn confirm(
        &self,
        suspect: &Suspect,
        revision: u64,
    ) -> Result<Option<(Finding, Option<Patch>)>, StoreError> {
        let is_wanted = |it: &Change<'_>| Print::of(it.key, it.value) == suspect.row.print;
        let Some((row, place)) = self.database.find_row(revision, is_wanted)? else {
            return Ok(None);
        };
        let mut originals = Vec::new();
        for put in &suspect.candidates {
            originals.extend(self.original(*put, &row, &place)?);
        }
        originals.sort_by_key(|original| original.wrong_bits);
        let mut originals = originals.into_iter();
        let Some(nearest) = originals.next() else { return Ok(None) };
        let is_clear = originals
            .all(|it| it.print == nearest.print || it.wrong_bits / MARGIN >= nearest.wrong_bits);
        let (part, severity) = match suspect.is_current {
            _ if nearest.print.key != suspect.row.print.key => ("the name", Severity::Error),
            true => ("the value", Severity::Error),
            false => ("an earlier value", Severity::Warning),
        };
        let key = nearest.key.get(..KEY_BYTES_SHOWN).unwrap_or(&nearest.key).escape_ascii();
        let found = format!(
            "{part} of the key \"{key}\" at revision {revision} differs from its write in the log, and \
             etcd does not notice that"
        );
        let finding = Finding::note(Rule::CHANGED_VALUE, found).as_severity(severity);
        Ok(Some((finding.at(place).at_index(nearest.index), nearest.patch.filter(|_| is_clear))))
    }

    /// Reads `put`, and compares it with the `row` at `place`.
    fn original(
        &self,
        put: Put,
        row: &[u8],
        place: &Place,
    ) -> Result<Option<Original>, StoreError> {
        let index = LogIndex(self.applied.last().0.saturating_sub(put.age.into()));
        let only = IndexRange::single(index);
        let stored = self.walk(only).next_stored().transpose()?;
        let located = self.walk(only).entries().next().transpose()?;
        let compare = || {
            let (change, entry) = (Change::read(row)?, located?.entry);
            let request = entry.payload_bytes();
            let (key, value) = operations(request).into_iter().find_map(|it| match it {
                Operation::Put { key, value: Some(value), .. } => {
                    (Print::of(key, value) == put.print).then_some((key, value))
                }
                _ => None,
            })?;
            let (right, wrong) = match (key == change.key, value == change.value) {
                (true, false) => (value, change.value),
                (false, true) if key.len() == change.key.len() => (key, change.key),
                _ => return None,
            };
            let (_, piece) = self.entries.get(index.0)?;
            let segment = &self.log.segments.get(piece.position().file)?.source;
            let request_at = stored?.payload?.start;
            let patch = (right.len() == wrong.len()).then(|| Patch {
                from: segment.place(request_at + offset_in(request, right), right.len() as u64),
                to_offset: place.offset_bytes + offset_in(row, wrong),
            });
            let bits = right.iter().zip(wrong).map(|(a, b)| u64::from((a ^ b).count_ones()));
            let wrong_bits = if patch.is_some() { bits.sum() } else { u64::MAX };
            Some(Original { index, key: key.to_vec(), print: put.print, wrong_bits, patch })
        };
        Ok(compare())
    }
}

/// Where `field`, which is a slice of `message`, begins in it.
fn offset_in(message: &[u8], field: &[u8]) -> u64 {
    field.as_ptr().addr().saturating_sub(message.as_ptr().addr()) as u64
}
