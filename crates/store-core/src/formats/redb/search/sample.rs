//! Decides from a sample of rows whether a table of a redb file is a Raft log.
//!
//! Some encodings contain words that only Raft uses (`log_id`, `Blank`), or wrap each entry in an
//! envelope. A table is a log if its rows decode in such an encoding, even if it has only one. The
//! other encodings are called weak, because other data can look the same. For example, another
//! program's row with a version, an id and a kind can look like an entry with a term, an index and
//! an enum variant.
//!
//! With a weak encoding, most indexes must also be consecutive, and terms must never fall. A damaged log
//! must be recognised too, so in any encoding an eighth of the rows may be damaged, or a single row if
//! there are fewer than 16.

use std::ops::ControlFlow;

use crate::api::StoreError;
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::visit_rows;
use crate::formats::redb::layout::{KeyForm, ValueForm};
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::GroupLog;
use crate::formats::redb::tables::Table;
use raftlog_model::{EntryKind, LogIndex, Term};

/// How many rows are read to decide what a table is.
const SAMPLE_ROWS: usize = 64;
/// With a weak encoding, a sample of this many consecutive rows is large enough to count as
/// evidence of a log.
pub(super) const ENOUGH_ROWS: usize = 4;
/// Terms of real logs stay far below this number.
pub(super) const PLAUSIBLE_TERM_END: u64 = 1 << 40;

/// Statistics of the first rows of a table, decoded with one encoding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sample {
    pub(super) rows: usize,
    /// Rows that decode as an entry whose index matches the row key.
    pub(super) entries: usize,
    /// Rows whose index follows that of the previous row.
    in_sequence: usize,
    /// The minimum number of rows to ignore so that the remaining terms are plausible and never
    /// fall.
    terms_out_of_order: usize,
    /// Entries that a new leader writes first (blank entries and memberships), at the beginning of
    /// the log or of a term.
    pub(super) leader_entries: usize,
    /// The highest term that the log certainly reaches, even if one row is wrong.
    pub(super) term: Term,
}

/// Finds the longest non-decreasing subsequence of the terms of a log.
#[derive(Default)]
struct Terms {
    /// Element n describes the non-decreasing subsequences of length n + 1: it is the lowest term
    /// with which any of them ends.
    lowest_last: Vec<Term>,
    /// Number of terms that were added.
    seen: usize,
}

impl Terms {
    fn push(&mut self, term: Term) {
        self.seen += 1;
        if term.0 >= PLAUSIBLE_TERM_END {
            return;
        }
        let at = self.lowest_last.partition_point(|last| *last <= term);
        match self.lowest_last.get_mut(at) {
            Some(last) => *last = term,
            None => self.lowest_last.push(term),
        }
    }

    /// Adds the result for one group's log to `sample`, and resets `self` for the next group.
    fn finish_group(&mut self, sample: &mut Sample) {
        sample.terms_out_of_order += self.seen - self.lowest_last.len();
        // A vote confirms the log only if the vote's term is at least `sample.term`. Damage may
        // make the last term too high, so for a group with at least 8 entries in the sample, the
        // second-to-last term is used.
        let last_sure = self.lowest_last.len().checked_sub(if self.seen < 8 { 1 } else { 2 });
        let reached = last_sure.and_then(|at| self.lowest_last.get(at)).copied();
        sample.term = sample.term.max(reached.unwrap_or_default());
        *self = Terms::default();
    }
}

/// How many wrong rows damage can explain in a sample of `rows`: one in eight, and always a single one.
fn wrong_rows_max(rows: usize) -> usize {
    (rows / 8).max(1)
}

impl Sample {
    /// Whether damage can explain this number of wrong rows.
    fn may_be_damage(self, wrong_rows: usize) -> bool {
        self.entries > 0 && wrong_rows <= wrong_rows_max(self.rows)
    }

    /// Whether all rows are entries, except for a few that may be damaged.
    pub(super) fn is_mostly_entries(self) -> bool {
        self.may_be_damage(self.rows - self.entries)
    }

    /// Whether the sample proves a log, regardless of the table's name.
    pub(super) fn proves_log(self, codec: ValueCodec) -> bool {
        if codec == ValueCodec::Raw || !self.is_mostly_entries() {
            return false;
        }
        let wrong_rows = self.rows - self.entries + self.terms_out_of_order;
        // `self.in_sequence` counts pairs of consecutive rows. N rows form N - 1 pairs, so add 1.
        // Each wrong row breaks two pairs, so add 2 for it. Holes in the log may break more pairs,
        // so in a large sample only half of the rows must be in sequence.
        let in_sequence = self.in_sequence + 1 + 2 * wrong_rows;
        let wanted = self.rows.min(ENOUGH_ROWS.max(self.rows / 2));
        !codec.may_match_by_chance() || in_sequence >= wanted && self.may_be_damage(wrong_rows)
    }
}

/// Treats a table as a log in `codec`; `None` if its key or value type rules that out.
pub fn as_log(table: &Table, codec: ValueCodec) -> Option<GroupLog> {
    Some(GroupLog {
        key: index_key(table)?,
        value: ValueForm::of(table)?,
        table: table.clone(),
        group_number: None,
        codec,
        index_usual_min: LogIndex(0),
    })
}

/// The type of a table's keys, if they can be indexes.
fn index_key(table: &Table) -> Option<KeyForm> {
    use KeyForm::{Array, Bytes, Pair, U64};
    KeyForm::of(table)
        .filter(|key| matches!(key, U64 | Bytes | Array | Pair) && !table.definition.is_multimap)
}

/// Whether the rows of a table are entries in `codec`.
pub fn is_log(pages: &Pages, table: &Table, codec: ValueCodec) -> Result<bool, StoreError> {
    let Some(log) = as_log(table, codec) else { return Ok(false) };
    Ok(sample_rows(pages, &log, &PageBuffer::default())?.proves_log(codec))
}

/// Calls `visit` with the first rows of a log, or with its last rows from the end. Damaged pages are left
/// out. `buffer` and its clones share a limit on how much is read.
pub(super) fn visit_end(
    pages: &Pages,
    log: &GroupLog,
    is_from_end: bool,
    buffer: &PageBuffer,
    mut visit: impl FnMut(&Leaf, usize),
) -> Result<(), StoreError> {
    let walk = log.walk(pages).with_buffer(buffer.clone());
    let mut rows = 0;
    visit_rows(if is_from_end { walk.backwards() } else { walk }, |leaf, row| {
        visit(leaf, if is_from_end { leaf.row_count() - 1 - row } else { row });
        rows += 1;
        if rows < SAMPLE_ROWS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })
    .map(drop)
}

/// Decodes the first rows of a log.
pub(super) fn sample_rows(
    pages: &Pages,
    log: &GroupLog,
    buffer: &PageBuffer,
) -> Result<Sample, StoreError> {
    let mut sampler = Sampler::new(log.codec);
    visit_end(pages, log, false, buffer, |leaf, row| sampler.add(log, leaf, row))?;
    Ok(sampler.finish())
}

/// The encodings of [`ValueCodec::IN_REDB`] in which the first rows of `table` look like a log, each with its
/// sample. The rows are read once, because they may be large.
pub(super) fn proving_samples(
    pages: &Pages,
    table: &Table,
    buffer: &PageBuffer,
) -> Result<Vec<(ValueCodec, Sample)>, StoreError> {
    let Some(log) = as_log(table, ValueCodec::Raw) else { return Ok(Vec::new()) };
    let mut samplers = Vec::from_iter(ValueCodec::IN_REDB.iter().copied().map(Sampler::new));
    visit_end(pages, &log, false, buffer, |leaf, row| {
        for sampler in &mut samplers {
            sampler.add(&log, leaf, row);
        }
        samplers.retain(Sampler::may_still_prove_log);
    })?;
    let samples = samplers.into_iter().map(|sampler| (sampler.codec, sampler.finish()));
    Ok(samples.filter(|(codec, sample)| sample.proves_log(*codec)).collect())
}

/// Builds the [`Sample`] of one encoding, row by row.
struct Sampler {
    codec: ValueCodec,
    sample: Sample,
    terms: Terms,
    /// Group, index and term of the previous entry.
    previous: Option<(Option<u64>, LogIndex, Term)>,
}

impl Sampler {
    fn new(codec: ValueCodec) -> Sampler {
        Sampler { codec, sample: Sample::default(), terms: Terms::default(), previous: None }
    }

    /// Adds a row of the table of `log`.
    fn add(&mut self, log: &GroupLog, leaf: &Leaf, row: usize) {
        self.sample.rows += 1;
        let Some(index) = log.key.index(leaf.key(row)) else { return };
        let decode = |value| self.codec.term_and_kind_if_index_matches(value, index);
        let Some((term, kind)) = log.value(leaf, row).and_then(decode) else { return };
        self.sample.entries += 1;
        let group = log.key.group(leaf.key(row));
        let in_group = self.previous.filter(|(previous_group, ..)| *previous_group == group);
        if in_group.is_none() {
            self.terms.finish_group(&mut self.sample);
        }
        self.terms.push(term);
        let follows = in_group.is_some_and(|(_, previous, _)| previous.next() == Some(index));
        self.sample.in_sequence += usize::from(follows);
        let begins_term = in_group.map_or(index.0 <= 1, |(_, _, previous)| previous < term);
        let is_by_leader = !matches!(kind, EntryKind::Command | EntryKind::Unknown);
        self.sample.leader_entries += usize::from(begins_term && is_by_leader);
        self.previous = Some((group, index, term));
    }

    /// Whether damage could explain the rows that are no entries, if the sample gets its full size.
    fn may_still_prove_log(&self) -> bool {
        self.sample.rows - self.sample.entries <= wrong_rows_max(SAMPLE_ROWS)
    }

    fn finish(mut self) -> Sample {
        self.terms.finish_group(&mut self.sample);
        self.sample
    }
}
