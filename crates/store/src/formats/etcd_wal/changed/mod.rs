//! Compares the values in the key-value store, which have no checksums, with their writes in the log,
//! which have (R135).
//!
//! `prints` reduces the newest rows and puts to fingerprints, `alignment` finds the rows that no put
//! explains, and `matching` those of them that have changed. Only for these are the bytes read again, here.

mod alignment;
mod applied;
mod matching;
mod missing;
mod prints;
mod success;

use std::ops::ControlFlow;

use crate::api::{StoreError, place_of};
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::format::{ENTRY, EntryParts};
use crate::formats::etcd_wal::frames::{EntryFrames, Frames};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::procedures::{Patch, copy_from_log};
use crate::formats::etcd_wal::replay::EntryFacts;
use crate::formats::etcd_wal::request::{Operation, operations, swap};
use crate::formats::etcd_wal::settings::{Harm, shown};
use crate::formats::etcd_wal::values::Change;
use crate::io::sparse_index::{Pieces, Walk};
use alignment::MISMATCHES_MAX;
pub(super) use applied::changed_applied_index;
use matching::{Coverage, Evidence, Suspect, suspects};
use prints::{PROGRESS_ENTRIES, Print, Put, read_puts};
pub(super) use prints::{PutReader, Puts, Rows};
use raftlog_model::{Code, Finding, IndexRange, LogIndex, Place, Remedy};
use success::Success;

/// Of several writes that may have made a row, the nearest is the true one only if all others differ
/// from the row in this many times more bits.
const MARGIN: u64 = 4;
/// So many conditional puts after the newest row are held against the store. Each may cost a search in it.
const SWAPS_MAX: usize = 8;

const UNWRITTEN: &str = "has a name or a value that matches no write in the log.\nIf the store \
    comes from another cluster, a rebuilt store will not contain its keys";
const NOT_KEPT: &str = "has a new value, although its write in the log keeps the old value";
const OUT_OF_ORDER: &str =
    "does not match the order of the writes in the log, so it or a later row has changed";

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
    /// Without `puts`, the log is read again for them.
    pub fn run(
        &self,
        mut rows: Rows,
        puts: Option<&Puts>,
        for_damaged_store: &Remedy,
        progress: &mut dyn FnMut() -> ControlFlow<()>,
    ) -> Result<Vec<Finding>, StoreError> {
        let read = if puts.is_some() { None } else { read_puts(self, progress)? };
        let Some(puts) = puts.or(read.as_ref()) else { return Ok(Vec::new()) };
        let coverage = Coverage {
            has_every_put: self.applied.first() == LogIndex(1) && !puts.is_cut,
            has_replaced_entries: self.log.replay.counts.entries > self.entries.entry_count(),
        };
        rows.settle();
        rows.rule_out_repeats(&puts.list);
        let mut suspects = suspects(rows.list.make_contiguous(), &puts.list, coverage);
        // The comparison has ended early, so other values may have changed too, also current ones.
        let is_widespread = suspects.len() == MISMATCHES_MAX;
        let may_lack_puts = coverage.has_replaced_entries && !suspects.is_empty();
        if may_lack_puts && self.excuse_replaced(&mut suspects, progress)?.is_break() {
            return Ok(Vec::new());
        }
        let mut changed = Vec::new();
        for mut suspect in suspects {
            suspect.is_current |= is_widespread;
            suspect.row.is_first &= !is_widespread;
            changed.extend(self.confirm(&suspect, &mut rows)?);
        }
        if let Some((revision, key)) = rows.orphan
            && let Some((row, place)) = self.find_row(revision, |it| it.key == key)?
            && !changed.iter().any(|(finding, _)| finding.is_error())
        {
            let what = "replaces or deletes a key that never existed in the store, so the name of \
                a key has changed";
            changed.push((about_row(&row, revision, what).at(place), None));
        }
        if !changed.iter().any(|(finding, _)| finding.is_error()) {
            changed.extend(self.missing_row(&rows, &puts.list, coverage)?.map(|it| (it, None)));
        }
        let (findings, patches): (Vec<Finding>, Vec<Option<Patch>>) = changed.into_iter().unzip();
        // A store that etcd builds again from the log is also rid of damage that nothing shows.
        let can_rebuild = matches!(for_damaged_store, Remedy::MoveAway(..));
        let remedy = match patches.into_iter().collect::<Option<Vec<_>>>() {
            Some(patches) if !can_rebuild && !is_widespread => {
                copy_from_log(&self.database.path(), patches).into()
            }
            _ => for_damaged_store.clone(),
        };
        Ok(findings.into_iter().map(|finding| finding.with_remedy(remedy.clone())).collect())
    }

    fn missing_row(
        &self,
        rows: &Rows,
        puts: &[Put],
        coverage: Coverage,
    ) -> Result<Option<Finding>, StoreError> {
        let what = if missing::lacks_oldest_rows(rows, puts, coverage) {
            "the first write in the log".to_owned()
        } else {
            let later = missing::puts_after_newest_row(rows, puts, coverage).unwrap_or_default();
            let Some(put) = self.successful_put(later)? else { return Ok(None) };
            format!("a write of entry {}", self.index_of(put))
        };
        let found = format!("the key-value store is missing {what}, and etcd does not detect this");
        Ok(Some(Finding::note(Code::CHANGED_VALUE, found).at(place_of(&self.database.path()))))
    }

    /// One that etcd has carried out, of `puts` that follow every put in the store.
    fn successful_put(&self, puts: &[Put]) -> Result<Option<Put>, StoreError> {
        if let Some(put) = puts.iter().find(|it| it.success == Success::Certain) {
            return Ok(Some(*put));
        }
        for put in puts.iter().filter(|it| it.is_permitted_swap).take(SWAPS_MAX) {
            let located = self.walk(IndexRange::single(self.index_of(*put))).entries().next();
            // The key had that revision before the swap and still has it, so the condition held.
            if let Some(located) = located.transpose()?
                && let Some((key, revision)) = swap(located.entry.payload_bytes())
                && missing::is_newest_row_of_key(self.database, key, revision)?
            {
                return Ok(Some(*put));
            }
        }
        Ok(None)
    }

    fn index_of(&self, put: Put) -> LogIndex {
        LogIndex(self.applied.last().0.saturating_sub(put.age.into()))
    }

    /// Drops the suspects that a replaced entry has written.
    fn excuse_replaced(
        &self,
        suspects: &mut Vec<Suspect>,
        progress: &mut dyn FnMut() -> ControlFlow<()>,
    ) -> Result<ControlFlow<()>, StoreError> {
        for segment in &self.log.segments {
            let mut frames = Frames::new(&segment.source, 0);
            while let Ok(frame) = frames.step()? {
                let record = frames.bytes(&frame.data)?;
                let (ENTRY, Ok(entry)) = (frame.kind, EntryParts::read(record)) else { continue };
                if entry.index.is_multiple_of(PROGRESS_ENTRIES) && progress().is_break() {
                    return Ok(ControlFlow::Break(()));
                }
                let request = entry.payload.and_then(|it| record.get(it)).unwrap_or_default();
                for operation in operations(request) {
                    let Operation::Put { key, value, .. } = operation else { continue };
                    let print = Print::of(key, value.unwrap_or_default());
                    let fits =
                        |row: Print| row == print || (value.is_none() && row.key == print.key);
                    suspects.retain(|it| !fits(it.row.print));
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn find_row(
        &self,
        revision: u64,
        is_wanted: impl Fn(Print) -> bool,
    ) -> Result<Option<(Vec<u8>, Place)>, StoreError> {
        self.database.find_row(revision, |it| is_wanted(Print::of(it.key, it.value)))
    }

    /// The finding for a suspect, with a patch if its true bytes are beyond doubt. `None` if
    /// fingerprints were equal only by chance. An orphan in `rows` that it explains is dropped.
    fn confirm(
        &self,
        suspect: &Suspect,
        rows: &mut Rows,
    ) -> Result<Option<(Finding, Option<Patch>)>, StoreError> {
        let revision = rows.revision_of(suspect.row);
        let Some((row, place)) = self.find_row(revision, |it| it == suspect.row.print)? else {
            return Ok(None);
        };
        let mut originals = Vec::new();
        for put in &suspect.candidates {
            originals.extend(self.original(*put, &row, &place)?);
        }
        originals.sort_by_key(|original| original.wrong_bits);
        let mut originals = originals.into_iter();
        let without_patch = |what| Some((about_row(&row, revision, what).at(place.clone()), None));
        let may_be_repeat = suspect
            .candidates
            .iter()
            .any(|it| it.keeps_value && it.print.key == suspect.row.print.key);
        let nearest = match (suspect.evidence, originals.next()) {
            (Evidence::Unwritten, None) if may_be_repeat => {
                let harm = if suspect.is_current { Harm::Loss } else { Harm::Nothing };
                let found = of_row(&row, revision, NOT_KEPT);
                return Ok(Some((harm.finding(found).at(place), None)));
            }
            (Evidence::OutOfOrder, _) => return Ok(without_patch(OUT_OF_ORDER)),
            (Evidence::Unwritten, None) => return Ok(without_patch(UNWRITTEN)),
            (Evidence::Contradicted, None) => return Ok(None),
            (_, Some(nearest)) => nearest,
        };
        let is_clear = suspect.has_all_candidates
            && !may_be_repeat
            && originals.all(|it| {
                it.print == nearest.print || it.wrong_bits / MARGIN >= nearest.wrong_bits
            });
        let (part, harm) = match nearest.print.key == suspect.row.print.key {
            true if !suspect.is_current => ("an earlier value", Harm::Nothing),
            true => ("the value", Harm::Loss),
            // No current value is lost, but etcd serves a key that nobody has written.
            false if rows.is_stray(suspect.row, nearest.print.key) => ("the name", Harm::Unknown),
            false => ("the name", Harm::Loss),
        };
        let key = shown(&nearest.key);
        let found = format!(
            "{part} of the key \"{key}\" at revision {revision} differs from its write in the \
             log, and etcd does not detect this"
        );
        let mut finding = harm.finding(found).at(place);
        if harm == Harm::Unknown {
            rows.orphan.take_if(|(_, key)| *key == nearest.print.key);
        } else {
            // An index on a warning about the file says that the log makes up for it.
            finding = finding.at_index(nearest.index);
        }
        Ok(Some((finding, nearest.patch.filter(|_| is_clear))))
    }

    /// Reads `put`, and compares it with the `row` at `place`.
    fn original(
        &self,
        put: Put,
        row: &[u8],
        place: &Place,
    ) -> Result<Option<Original>, StoreError> {
        let index = self.index_of(put);
        let only = IndexRange::single(index);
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
            let patch = (right.len() == wrong.len()).then(|| Patch {
                bytes: right.to_vec(),
                offset: place.offset_bytes + offset_in(row, wrong),
            });
            let bits = right.iter().zip(wrong).map(|(a, b)| u64::from((a ^ b).count_ones()));
            let wrong_bits = if patch.is_some() { bits.sum() } else { u64::MAX };
            Some(Original { index, key: key.to_vec(), print: put.print, wrong_bits, patch })
        };
        Ok(compare())
    }
}

fn of_row(row: &[u8], revision: u64, what: &str) -> String {
    let key = shown(Change::read(row).map(|it| it.key).unwrap_or_default());
    format!("the row of the key \"{key}\" at revision {revision} {what}")
}

/// The error for a `row` whose true bytes are not known.
fn about_row(row: &[u8], revision: u64, what: &str) -> Finding {
    Finding::note(Code::CHANGED_VALUE, of_row(row, revision, what))
}

/// Where `field`, which is a slice of `message`, begins in it.
fn offset_in(message: &[u8], field: &[u8]) -> u64 {
    field.as_ptr().addr().saturating_sub(message.as_ptr().addr()) as u64
}
