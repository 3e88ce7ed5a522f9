//! Finds the few damaged rows that hide the index or the term from the search.
//!
//! If no field equals the index in every row, or the term is not convincing, this module looks for a
//! field that fits all but a few rows. Those rows are the outliers.
//!
//! A number in the commands also fits nearly all rows, because blank entries and memberships are rare.
//! If it were taken for the index or the term, a healthy log would be reported as damaged. So such a
//! field has to pass further tests.

use super::{Located, Numbers, PROBED_ROWS, Rows, USUAL_TERM_END, last_name, range_of, width};
use crate::formats::redb::described::field::{Field, Step};
use crate::formats::redb::described::rows::Sampled;
use crate::formats::redb::words::Words;
use raftlog_model::LogIndex;

/// A field may fail in one of this many rows.
const ROWS_PER_OUTLIER: usize = 10;
/// Few numbers equal the index by chance, so one row may fail in a log of only this length.
const WRONG_INDEX_ROWS_MIN: usize = 5;
/// Few elections in a row end without an entry.
const IDLE_TERMS_MAX: u64 = 8;
/// The numbers at which common encodings become longer.
const WIDENING_INDEXES: [u64; 5] = [1 << 7, 251, 1 << 8, 1 << 14, 1 << 16];

/// A field that is read as a term that never falls.
#[derive(Default)]
struct Terms {
    /// The rows that contradict this reading.
    outliers: Vec<LogIndex>,
    rises: bool,
    highest: Option<u64>,
}

impl Terms {
    fn read(rows: &Rows<'_>, field: &Field, max: u64) -> Terms {
        let term = |(_, row): &Sampled| field.number(rows.of, row).filter(|term| *term <= max);
        let mut found = Terms::default();
        for group in &rows.groups {
            let mut kept: Vec<(Option<u64>, &[Sampled])> = Vec::new();
            for run in group.chunk_by(|one, next| term(one) == term(next)) {
                let own = run.first().and_then(term);
                // Where the term falls, the shorter run is the wrong one.
                while let Some((_, wrong)) =
                    kept.pop_if(|(before, rows)| *before > own && rows.len() < run.len())
                {
                    found.outliers.extend(wrong.iter().map(|(index, _)| index));
                }
                if own > Some(0) && kept.last().is_none_or(|(before, _)| *before <= own) {
                    kept.push((own, run));
                } else {
                    found.outliers.extend(run.iter().map(|(index, _)| index));
                }
            }
            let [first, last] = [kept.first(), kept.last()].map(|run| run?.0);
            found.rises |= first < last;
            found.highest = found.highest.max(last);
        }
        found
    }
}

impl Numbers {
    /// The few rows that may have hidden the index or the term from `located`.
    pub fn outliers(
        &self,
        rows: &Rows<'_>,
        located: &Located,
        current: Option<u64>,
    ) -> Vec<LogIndex> {
        let found = [self.wrong_indexes(rows, located), self.wrong_terms(rows, located, current)];
        let found = Vec::from_iter(found.into_iter().flatten().flatten());
        // If all rows from such an index on fail, their encoding is one that raftlog does not know.
        let is_encoding = found.iter().min().is_some_and(|first| {
            WIDENING_INDEXES.contains(&first.0)
                && rows.all().all(|(index, _)| index < first || found.contains(index))
        });
        if is_encoding { Vec::new() } else { found }
    }

    /// Whether every row begins like an entry.
    fn all_rows_have_head(&self, located: &Located) -> bool {
        located.term.is_some() || !self.indexes.is_empty()
    }

    /// The fields that `fits` accepts in most of the probed rows.
    fn mostly_fitting(
        &self,
        rows: &Rows<'_>,
        located: &Located,
        has_name: fn(&Words) -> bool,
        fits: impl Fn(&Field, &Sampled) -> bool,
    ) -> Vec<&Field> {
        let probes = rows.probes();
        let mut fields = Vec::from_iter(&self.all);
        // The end of a row is in its command, or in the head of a blank entry.
        fields.retain(|field| !field.steps.iter().any(|step| matches!(step, Step::End(_))));
        fields.retain(|field| last_name(field).as_ref().is_none_or(has_name));
        fields.retain(|field| {
            probes.iter().filter(|row| !fits(field, row)).nth(PROBED_ROWS / 3).is_none()
        });
        if self.all_rows_have_head(located) {
            // A row that ends early is a blank entry.
            fields.retain(|field| field.is_named() || rows.values(field).is_some());
        } else {
            // If the newest rows all fail, the application has changed its encoding.
            fields.retain(|field| rows.all().rev().take(2).any(|row| fits(field, row)));
        }
        fields
    }

    fn wrong_indexes(&self, rows: &Rows<'_>, located: &Located) -> Option<Vec<LogIndex>> {
        if !self.indexes.is_empty() || rows.len() < WRONG_INDEX_ROWS_MIN {
            return None;
        }
        let fits = |field: &Field, row: &Sampled| rows.is_index(field, row);
        let misses = |field| {
            Vec::from_iter(rows.all().filter(|row| !fits(field, row)).map(|(index, _)| *index))
        };
        let fields = self.mostly_fitting(rows, located, Words::says_index, fits);
        let fewest = fields.into_iter().map(misses).min_by_key(Vec::len);
        fewest.filter(|misses| misses.len() <= (rows.len() / ROWS_PER_OUTLIER).max(1))
    }

    fn wrong_terms(
        &self,
        rows: &Rows<'_>,
        located: &Located,
        current: Option<u64>,
    ) -> Option<Vec<LogIndex>> {
        let (_, last_row) = rows.all().next_back()?;
        let last = located.term.as_ref().and_then(|term| term.number(rows.of, last_row));
        let is_confirmed = located.doubt.is_none() && last == current;
        if located.is_evident || is_confirmed {
            return None;
        }
        let max = current.unwrap_or(USUAL_TERM_END);
        let fits = |field: &Field, (_, row): &Sampled| {
            field.number(rows.of, row).is_some_and(|term| (1..=max).contains(&term))
        };
        // A term stands before the command: at the beginning, before another constant, or by the index.
        let range = |field: &Field| rows.all().find_map(|(_, row)| range_of(field, row));
        let start_max = match &located.term {
            Some(term) => range(term).map_or(0, |place| place.start),
            None => self.indexes.first().and_then(range).map_or(0, |place| place.end),
        };
        let mut readings = Vec::new();
        for field in self.mostly_fitting(rows, located, Words::says_term, fits) {
            let terms = Terms::read(rows, field, max);
            let is_in_head = range(field).is_none_or(|place| place.start <= start_max);
            let is_likely =
                is_in_head || terms.highest == current && self.all_rows_have_head(located);
            // The kind of an entry is a narrow number that is the same in nearly all rows.
            let is_current = terms.highest == current && current > Some(1);
            let may_be_kind = !field.is_named() && width(field) != Some(8) && !is_current;
            let is_better = terms.rises || located.term.is_none() && !may_be_kind;
            let are_few = (1..=rows.len() / ROWS_PER_OUTLIER).contains(&terms.outliers.len());
            // Any byte of a node id is a varint, and changes with the leader.
            let is_far_below = current
                .zip(terms.highest)
                .is_some_and(|(current, highest)| current - highest > IDLE_TERMS_MAX);
            let may_be_any_byte = width(field).is_none() && range(field).is_some() && is_far_below;
            if is_likely && is_better && are_few && !may_be_any_byte {
                readings.push(terms);
            }
        }
        let best = readings.into_iter().min_by_key(|terms| (!terms.rises, terms.outliers.len()))?;
        Some(best.outliers)
    }
}
