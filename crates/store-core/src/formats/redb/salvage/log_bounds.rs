//! Decides where a damaged log begins and ends, and which entries are missing. Each entry is one
//! row of a table. redb records the row count, which often shows how many entries are lost.

use crate::containers::btree::Recovered;
use crate::salvage::Salvaged;
use raftlog_model::{IndexRange, LogIndex};

/// Where a log begins, if the record of the last purge is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Begin {
    /// Entries before this index are left out.
    pub at: LogIndex,
    /// Whether `at` is certain, assuming that the log had no holes before the damage.
    pub is_certain: bool,
}

impl Recovered {
    /// Number of known entries.
    pub(crate) fn entry_count(&self) -> u64 {
        self.known.runs.iter().map(|(range, _)| range.count()).fold(0, u64::saturating_add)
    }

    /// Decides where the log begins if the record of the last purge is lost, and removes the
    /// entries before that index.
    ///
    /// Entries from `first_live` on belong to the log, because the newest commit uses them. Earlier
    /// entries may have been purged. `rows` is the recorded row count, if known. The log cannot
    /// have more entries than that.
    ///
    /// `is_bounded` says whether the caller already knows a lower bound for the first index. If it
    /// does not, and the row count does not give the first index for certain, then an entry before
    /// `first_live` is kept only if there is no hole between it and `first_live`.
    pub(crate) fn find_begin(
        &mut self,
        first_live: Option<LogIndex>,
        rows: Option<u64>,
        is_bounded: bool,
    ) -> Begin {
        let known = &mut self.known;
        let Some(last) = known.last() else { return Begin { at: LogIndex(0), is_certain: false } };
        let by_rows = rows.map(|rows| LogIndex(last.0.saturating_add(1).saturating_sub(rows)));
        // Whether no entry was lost after the last known one.
        let is_end_known = known.damaged.iter().all(|(_, end)| end.is_some_and(|end| end <= last));
        let is_sure = by_rows.is_some() && is_end_known;
        let mut at = by_rows.unwrap_or_default();
        known.forget_damage_before(first_live.map_or(at, |first_live| at.min(first_live)));
        if !is_sure && !is_bounded {
            // The start of the contiguous run that ends at `first_live` (or at `last`, if
            // `first_live` is `None`).
            let mut reached = first_live.unwrap_or(last);
            for (range, _) in known.runs.iter().rev() {
                if range.first() < reached && range.last().next() >= Some(reached) {
                    reached = range.first();
                }
            }
            at = at.max(reached);
        }
        let at = first_live.map_or(at, |first_live| at.min(first_live));
        known.runs.retain_mut(|(range, _)| {
            let rest = IndexRange::new(range.first().max(at), range.last());
            *range = rest.unwrap_or(*range);
            rest.is_some()
        });
        Begin { at, is_certain: is_sure }
    }

    /// The bounds of a damaged log with so many `rows` and no holes, if one of its ends is intact.
    pub(crate) fn bounds_by_rows(&self, rows: u64) -> Option<IndexRange> {
        let known = &self.known;
        let (first, last, more) = (known.first()?, known.last()?, rows.checked_sub(1)?);
        let has_end = known.damaged.iter().all(|(_, end)| end.is_some_and(|end| end <= last));
        let has_begin = known.damaged.iter().all(|(from, _)| first < *from);
        let bounds = match (has_begin, has_end) {
            (false, true) => IndexRange::new(LogIndex(last.0.checked_sub(more)?), last),
            // With a hole that is no damage, the log would end later.
            (true, false) if !self.may_be_older && self.are_all_holes_damage() => {
                IndexRange::new(first, LogIndex(first.0.checked_add(more)?))
            }
            _ => None,
        };
        bounds.filter(|it| it.contains(first) && it.contains(last))
    }

    fn are_all_holes_damage(&self) -> bool {
        let known = &self.known;
        let mut after_runs = known.runs.iter().filter_map(|(range, _)| range.last().next());
        after_runs.all(|index| known.contains(index) || known.may_be_missing(index))
    }

    /// Reports the missing entries. `rows` is the recorded row count, if known.
    pub(crate) fn report_missing(&self, rows: Option<u64>, salvaged: &mut Salvaged) {
        let known = &self.known;
        let (first, last) = (known.first(), known.last());
        let hole = |from: LogIndex, end: LogIndex| IndexRange::new(from, end.previous()?);
        let hole_at_begin = self.begin.zip(first).and_then(|(begin, first)| hole(begin, first));
        salvaged.missing.extend(hole_at_begin);
        for pair in known.runs.windows(2) {
            let [(a, _), (b, _)] = pair else { continue };
            salvaged.missing.extend(a.last().next().and_then(|from| hole(from, b.first())));
        }
        for (from, end) in &known.damaged {
            // Damage after the last known entry may hide more entries.
            if end.is_none_or(|end| last < end.previous()) {
                salvaged.open_end = Some(last);
            }
            let is_at_begin = first.is_none_or(|first| *from < first);
            salvaged.open_begin |= is_at_begin && hole_at_begin.is_none();
        }
        // If some data is unreadable, but the code above found no range of missing entries, then
        // only the row count can show whether entries are missing.
        let needs_rows = !known.is_undamaged() && !self.may_be_older && salvaged.missing.is_empty();
        if let Some(rows) = rows.filter(|_| needs_rows) {
            self.report_missing_by_rows(rows, salvaged);
        }
    }

    /// Reports the entries that are missing after the last known one. Call it only if there is no
    /// hole between the known entries. If the start of the log is known, the row count `rows` shows
    /// how many are missing.
    fn report_missing_by_rows(&self, rows: u64, salvaged: &mut Salvaged) {
        let Some(lost) = rows.checked_sub(self.entry_count()) else { return };
        let is_begin_known = self.known.first().is_some_and(|first| {
            Some(first) == self.begin || self.known.damaged.iter().all(|(from, _)| first <= *from)
        });
        let from = match self.known.last() {
            Some(last) => last.next().filter(|_| is_begin_known),
            None => self.begin,
        };
        let range = from
            .zip(lost.checked_sub(1))
            .and_then(|(from, more)| IndexRange::new(from, LogIndex(from.0.checked_add(more)?)));
        if lost == 0 || range.is_some() {
            salvaged.missing.extend(range);
            (salvaged.open_begin, salvaged.open_end) = (false, None);
        }
    }
}
