//! Compares a group in one log with the same group in another.
//!
//! This is the only definition of an equal entry, and of a write that one log has and the other lacks. The
//! callers apply their own policies to the evidence, because they rightly differ about what is unproven.

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::iter::Peekable;

use crate::api::{Store, StoreError};
use crate::formats::embedded::{GroupLayout, entry_at, last_index};
use crate::formats::redb::has_known_terms_in;
use raftlog_model::{Entry, EntryKind, GroupId, IndexRange, LogId, LogIndex, LogState, Term};

/// A group in one of two logs.
#[derive(Clone, Copy)]
pub struct Side<'s> {
    /// The whole log.
    pub log: &'s dyn Store,
    /// The group, which the log may lack.
    pub group: &'s GroupId,
    /// Its state. A missing group has the default.
    pub state: &'s LogState,
    /// The end of the newest snapshot beside the log.
    pub snapshot: Option<LogIndex>,
}

/// How two entries with the same index relate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Match {
    /// They are the same write.
    Equal,
    /// Different leaders have written them.
    OtherTerm,
    /// They have one term, so either one is damaged or they are from different clusters.
    OtherContents,
    /// The logs are read in different encodings, and the bytes differ.
    Unproven,
}

/// What the other log has in the place of a log's last entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// The log has no entry to lose.
    Empty,
    /// The same entry.
    Kept,
    /// An entry of a later leader of the same cluster. Raft replaces only entries that were never committed.
    Replaced,
    /// Nothing, because it has compacted its entries beyond that index.
    Compacted,
    /// An entry that cannot have succeeded this one.
    Contradicted,
    /// Nothing, because it ends before that index.
    Missing,
    /// One of the entries cannot be read or compared.
    Unproven,
}

/// How far one log has got, compared with the other.
#[derive(Clone, Copy, Debug)]
pub struct End {
    /// Its last entry, if that can be read.
    pub last: Option<LogId>,
    /// What has become of that entry in the other log.
    pub fate: Fate,
    /// Whether its current term is later. `None` if only this log shows a term.
    pub has_later_term: Option<bool>,
}

/// The verdict of a [`Relation`] about the first log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Neither log has a write that the other lacks.
    Equal,
    /// Only the other log has such a write.
    Behind,
    /// Only this log has one.
    Ahead,
    /// Both have one.
    Diverged,
    /// The files do not show whether this log has one.
    Unproven,
}

/// Two logs of one group.
pub struct Relation<'s> {
    own: Side<'s>,
    other: Side<'s>,
    /// Whether both logs show the terms of their entries. It is costly to find out, and rarely matters.
    has_terms: OnceCell<bool>,
    layouts: OnceCell<[Option<GroupLayout>; 2]>,
}

/// The entries of two logs at one index.
pub enum Pair {
    /// Only the first log has one.
    Own(Entry),
    /// Only the second log has one.
    Other(Entry),
    /// Both have one.
    Both(Entry, Entry, Match),
}

/// What a walk through two logs reads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Walk {
    /// Every entry of both logs. Damage is an error.
    Whole,
    /// The readable entries, until one of the logs ends.
    Readable,
}

impl<'s> Side<'s> {
    /// The side of a log without snapshots beside it.
    pub fn new(log: &'s dyn Store, group: &'s GroupId, state: &'s LogState) -> Side<'s> {
        Side { log, group, state, snapshot: None }
    }

    pub(crate) fn entry(self, index: LogIndex) -> Option<Entry> {
        entry_at(self.log, self.group, index)
    }

    /// Whether it has got further than `other`, by its last index or its current term.
    pub(crate) fn is_further_than(self, other: Side<'_>) -> bool {
        last_index(self.state) > last_index(other.state)
            || has_later_term(self.state, other.state) == Some(true)
    }

    fn has_terms(self) -> bool {
        has_known_terms_in(self.log, self.group, self.state)
    }

    fn has_compacted(self, index: LogIndex) -> bool {
        let covered = self.snapshot.max(self.state.compacted.map(|id| id.index));
        covered >= Some(index) || self.state.bounds.is_some_and(|bounds| bounds.first() > index)
    }

    fn entries(self, walk: Walk) -> Result<EntriesOfSide<'s>, StoreError> {
        let skips = move |error: &StoreError| {
            walk == Walk::Readable && matches!(error, StoreError::Fault(_))
        };
        let mut entries = None;
        if self.state.bounds.is_some() || walk == Walk::Readable {
            entries = match self.log.entries(self.group, IndexRange::ALL) {
                Err(error) if skips(&error) => None,
                found => Some(found?),
            };
        }
        let entries = entries.into_iter().flatten().map(|found| Ok(found?.entry));
        let kept: Box<dyn Iterator<Item = _>> =
            Box::new(entries.filter(move |found| !found.as_ref().is_err_and(skips)));
        Ok(kept.peekable())
    }
}

type EntriesOfSide<'s> = Peekable<Box<dyn Iterator<Item = Result<Entry, StoreError>> + 's>>;

/// Whether a group with this `state` is in a later term than `other`. `None` if `other` shows no term, as a
/// redb log may not without its layout.
pub(crate) fn has_later_term(state: &LogState, other: &LogState) -> Option<bool> {
    match (state.hard.term, other.hard.term) {
        (Some(_), None) => None,
        (term, other_term) => Some(term > other_term),
    }
}

/// Whether two entries have the same payload, and the same append time if both have one. A new leader may
/// write the same bytes again.
pub fn has_same_contents(one: &Entry, other: &Entry) -> bool {
    let time = |entry: &Entry| {
        entry.extra.appended_at.instant().map(|time| (time.unix_seconds, time.nanoseconds))
    };
    one.payload_bytes() == other.payload_bytes()
        && time(one).zip(time(other)).is_none_or(|(own, others)| own == others)
}

impl End {
    /// Whether the log has an entry or a term that the other lacks. `None` if the files do not show it.
    fn has_own_writes(self) -> Option<bool> {
        match (self.fate, self.has_later_term) {
            (Fate::Contradicted | Fate::Missing, _) | (_, Some(true)) => Some(true),
            (Fate::Unproven, _) | (_, None) => None,
            _ => Some(false),
        }
    }
}

impl<'s> Relation<'s> {
    /// Reads nothing yet.
    pub fn of(own: Side<'s>, other: Side<'s>) -> Relation<'s> {
        Relation { own, other, has_terms: OnceCell::new(), layouts: OnceCell::new() }
    }

    /// The verdict, from the ends of both logs.
    pub fn order(&self) -> Order {
        let [own, other] = self.ends();
        // If the other log merely may have writes of its own, it counts as having them.
        match (own.has_own_writes(), other.has_own_writes()) {
            (None, _) => Order::Unproven,
            (Some(false), Some(false)) => Order::Equal,
            (Some(false), _) => Order::Behind,
            (Some(true), Some(false)) => Order::Ahead,
            (Some(true), _) => Order::Diverged,
        }
    }

    /// The evidence of [`Relation::order`] about the first log, and about the second.
    pub fn ends(&self) -> [End; 2] {
        [self.own_end(), Relation::of(self.other, self.own).own_end()]
    }

    fn own_end(&self) -> End {
        let last = self.own.state.bounds.map(|bounds| self.own.entry(bounds.last()));
        let fate = match &last {
            None => Fate::Empty,
            Some(None) => Fate::Unproven,
            Some(Some(last)) => self.fate_of(last),
        };
        End {
            last: last.flatten().map(|entry| entry.id()),
            fate,
            has_later_term: has_later_term(self.own.state, self.other.state),
        }
    }

    fn fate_of(&self, last: &Entry) -> Fate {
        let Some(found) = self.other.entry(last.index) else {
            if self.other.has_compacted(last.index) {
                // No leader has given a snapshot to a node without a term.
                let has_term = self.other.state.hard.term > Some(Term(0));
                return if has_term { Fate::Compacted } else { Fate::Unproven };
            }
            let is_listed = self.other.state.bounds.is_some_and(|it| it.contains(last.index));
            return if is_listed { Fate::Unproven } else { Fate::Missing };
        };
        match self.compare(last, &found) {
            Match::Equal => Fate::Kept,
            Match::OtherTerm if found.term > last.term => {
                if self.shares_commands_before(last.index) {
                    Fate::Replaced
                } else {
                    Fate::Unproven
                }
            }
            Match::OtherTerm | Match::OtherContents => Fate::Contradicted,
            Match::Unproven => Fate::Unproven,
        }
    }

    /// Whether both logs have one history up to a tail that ends at `last`. A cluster that was started empty
    /// also reaches later terms, and can write the same first membership, but no same command.
    fn shares_commands_before(&self, last: LogIndex) -> bool {
        /// A leader stops long before it has so many uncommitted entries.
        const TAIL_MAX: usize = 10_000;
        let mut has_command = false;
        for index in (0..=last.0).rev().take(TAIL_MAX).map(LogIndex) {
            // A log without commands has nothing to lose.
            let Some(entry) = self.own.entry(index) else { return !has_command };
            if entry.kind != EntryKind::Command || entry.payload_bytes().is_empty() {
                continue;
            }
            has_command = true;
            match self.other.entry(index) {
                Some(found) if self.compare(&entry, &found) == Match::Equal => return true,
                Some(_) => {}
                None => return false,
            }
        }
        !has_command
    }

    /// Compares the entries at `index`. `None` unless both logs have a readable one.
    pub(crate) fn at(&self, index: LogIndex) -> Option<Match> {
        Some(self.compare(&self.own.entry(index)?, &self.other.entry(index)?))
    }

    /// The entries of both logs, by ascending index.
    ///
    /// # Errors
    /// If a log cannot be read.
    pub fn pairs(
        &self,
        walk: Walk,
    ) -> Result<impl Iterator<Item = Result<Pair, StoreError>>, StoreError> {
        let mut own = self.own.entries(walk)?;
        let mut others = self.other.entries(walk)?;
        Ok(std::iter::from_fn(move || {
            let order = match (own.peek(), others.peek()) {
                (Some(Ok(one)), Some(Ok(other))) => one.index.cmp(&other.index),
                (Some(Err(_)), _) => Ordering::Less,
                (_, Some(Err(_))) => Ordering::Greater,
                _ if walk == Walk::Readable => return None,
                (Some(_), None) => Ordering::Less,
                (None, _) => Ordering::Greater,
            };
            Some(match order {
                Ordering::Less => own.next()?.map(Pair::Own),
                Ordering::Greater => others.next()?.map(Pair::Other),
                Ordering::Equal => {
                    let one = own.next()?.ok()?;
                    let other = others.next()?.ok()?;
                    let found = self.compare(&one, &other);
                    Ok(Pair::Both(one, other, found))
                }
            })
        }))
    }

    fn compare(&self, own: &Entry, other: &Entry) -> Match {
        let has_same_payload = has_same_contents(own, other) || self.is_same_row(own, other);
        if has_same_payload && own.term == other.term {
            return Match::Equal;
        }
        let has_terms =
            *self.has_terms.get_or_init(|| self.own.has_terms() && self.other.has_terms());
        if has_terms && own.term != other.term {
            Match::OtherTerm
        } else if has_same_payload {
            Match::Equal
        } else if self.own.state.schema != self.other.state.schema {
            Match::Unproven
        } else if has_terms {
            Match::OtherContents
        } else {
            // An unknown term is somewhere in the payload, so another payload may have another term.
            Match::OtherTerm
        }
    }

    /// A log that is read by a layout has whole rows as payloads, whereas an adapter stores only the command.
    fn is_same_row(&self, own: &Entry, other: &Entry) -> bool {
        let [own_layout, other_layout] = self
            .layouts
            .get_or_init(|| [GroupLayout::of(self.own.state), GroupLayout::of(self.other.state)]);
        is_row_of(own, other, other_layout.as_ref()) || is_row_of(other, own, own_layout.as_ref())
    }
}

/// Whether the payload of `whole` is the row of `decoded`, an entry of a group with this `layout`.
fn is_row_of(whole: &Entry, decoded: &Entry, layout: Option<&GroupLayout>) -> bool {
    let row = layout.and_then(|layout| layout.row(decoded, None));
    row.is_some_and(|row| *row == *whole.payload_bytes())
}
