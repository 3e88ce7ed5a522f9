//! Compares one group across two stores by reading both logs side by side in index order.

use std::collections::BTreeSet;
use std::ops::Range;
use std::thread::Scope;

use raftlog_model::event::{Meter, Observer};
use raftlog_model::{
    AppendTime, EntryRef, Field, Findings, GroupId, IndexRange, LogIndex, LogState, Selection,
    StateDifference,
};
use raftlog_store::ahead::Ahead;
use raftlog_store::redb::described::own_records::{as_keys_of, has_own_records};
use raftlog_store::{Store, StoreError};

use crate::archive::Sha;
use crate::compare::fields::ComparedFields;
use crate::compare::side_by_side::read_side_by_side;
use crate::compare::{Error, FirstDifference, GroupDifference};

/// One of the stores, and the damage that was found in it.
pub(super) struct Side<'s> {
    pub(super) store: &'s dyn Store,
    /// The FastLog itself, if `store` shows what its rollback would write.
    rolled_back: Option<&'s dyn Store>,
    pub(super) findings: Findings,
    /// Whether a part of the store could not be read. If so, the stores are never reported as
    /// identical.
    pub(super) unreadable: bool,
    /// Whether the store's single unnamed log stands in for a group of any name.
    ignores_group_name: bool,
    /// The groups of the store, once they were needed.
    groups: Option<BTreeSet<GroupId>>,
}

/// The state of a group in each of the two stores; `None` if a store does not have the group.
pub(super) type GroupStates = [Option<LogState>; 2];

/// One group of both stores.
pub(super) struct GroupPair {
    group: GroupId,
    states: GroupStates,
    /// The indexes to compare. If there are none, only the states are compared.
    range: Option<IndexRange>,
}

impl GroupPair {
    pub(super) fn new(group: GroupId, states: GroupStates, selection: Selection) -> GroupPair {
        let highest = bounds_of(&states).map(|bounds| bounds.last().0).max();
        let selected = selection.resolve(highest);
        let range =
            selected.and_then(|(first, last)| IndexRange::new(LogIndex(first), LogIndex(last)));
        GroupPair { group, states, range }
    }

    /// The number of compared entries in the store that has more of them.
    pub(super) fn entry_count(&self) -> u64 {
        let compared =
            bounds_of(&self.states).filter_map(|bounds| bounds.intersection(self.range?));
        compared.map(IndexRange::count).max().unwrap_or(0)
    }
}

fn bounds_of(states: &GroupStates) -> impl Iterator<Item = IndexRange> {
    states.iter().flatten().filter_map(|state| state.bounds)
}

impl<'s> Side<'s> {
    pub(super) fn new(store: &'s dyn Store) -> Side<'s> {
        let mut findings = Findings::default();
        findings.extend(store.opening_findings());
        Side {
            store,
            rolled_back: None,
            findings,
            unreadable: false,
            ignores_group_name: false,
            groups: None,
        }
    }

    /// Reads `store` through the view of its `rollback`, if there is one.
    pub(super) fn as_rolled_back(
        store: &'s dyn Store,
        rollback: Option<&'s impl Store>,
    ) -> Side<'s> {
        let Some(view) = rollback else { return Side::new(store) };
        Side { rolled_back: Some(store), ..Side::new(view) }
    }

    /// The store as it is on the disk.
    pub(super) fn stored(&self) -> &'s dyn Store {
        self.rolled_back.unwrap_or(self.store)
    }

    /// A rollback writes no purge mark if the application derives it from a key of its state machine.
    /// If the `other` store has a mark, this puts the FastLog's own mark back into `state`.
    pub(super) fn restore_purge_mark(
        &self,
        group: &GroupId,
        state: &mut LogState,
        other: &LogState,
    ) -> Result<(), StoreError> {
        if let Some(fastlog) = self.rolled_back
            && state.compacted.is_none()
            && other.compacted.is_some()
        {
            match fastlog.state(self.own_name(group)) {
                Ok(own) => state.compacted = own.compacted,
                // The first read has reported the damage.
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// If the `other` log has own records, gives the `state` of a redb file all its rows as keys.
    pub(super) fn show_rows_as_keys(
        &mut self,
        state: &mut LogState,
        other: &LogState,
    ) -> Result<(), Error> {
        if has_own_records(other) {
            match as_keys_of(other, self.store, state) {
                Ok(Some(with_keys)) => *state = with_keys,
                Ok(None) => {}
                Err(error) => self.add_damage(error)?,
            }
        }
        Ok(())
    }

    /// If the store holds a single unnamed log, lets that log match a group of any name. This is
    /// needed because a log gets a name when it is migrated into a multi-group store.
    pub(super) fn ignore_group_name(&mut self) -> Result<(), Error> {
        self.ignores_group_name = self.store.groups()? == [GroupId::Unnamed];
        Ok(())
    }

    /// The name of `group` in this store.
    fn own_name<'g>(&self, group: &'g GroupId) -> &'g GroupId {
        if self.ignores_group_name { &GroupId::Unnamed } else { group }
    }

    pub(super) fn state(&mut self, group: &GroupId) -> Result<Option<LogState>, Error> {
        let group = self.own_name(group);
        let groups = match &mut self.groups {
            Some(groups) => groups,
            none => none.insert(self.store.groups()?.into_iter().collect()),
        };
        if !groups.contains(group) {
            return Ok(None);
        }
        match self.store.state(group) {
            Ok(state) => Ok(Some(state)),
            Err(error) => {
                self.add_damage(error)?;
                Ok(Some(LogState::default()))
            }
        }
    }

    /// Records `error` as a finding if it reports damage. Any other error is returned and ends the
    /// job.
    fn add_damage(&mut self, error: StoreError) -> Result<(), Error> {
        let StoreError::Fault(fault) = error else { return Err(error.into()) };
        self.unreadable = true;
        if !self.store.opening_findings().iter().any(|known| fault.repeats(known)) {
            self.findings.push(*fault);
        }
        Ok(())
    }

    /// Starts reading the entries of `group` on another thread. The store must have that group.
    pub(super) fn log<'scope>(
        &mut self,
        scope: &'scope Scope<'scope, '_>,
        group: &GroupId,
        range: IndexRange,
    ) -> Result<Ahead<'scope>, Error>
    where
        's: 'scope,
    {
        match self.store.batches(self.own_name(group), range) {
            Ok(batches) => Ok(Ahead::start(scope, batches)),
            Err(error) => self.add_damage(error).map(|()| Ahead::default()),
        }
    }

    /// As [`Ahead::ready`], but any damage before the next entry is added to the findings.
    pub(super) fn skip_damage(&mut self, log: &mut Ahead<'_>) -> Result<Range<usize>, Error> {
        loop {
            match log.ready() {
                Ok(positions) => return Ok(positions),
                Err(error) => self.add_damage(error)?,
            }
        }
    }
}

/// Compares the groups of two stores, and keeps the first difference between them.
pub(super) struct Differ<'c> {
    fields: &'c ComparedFields,
    pub(super) first_difference: Option<FirstDifference>,
    /// Whether either store has shown a value of this optional field.
    has_extensions: bool,
    has_append_time: bool,
}

impl<'c> Differ<'c> {
    pub(super) fn new(fields: &'c ComparedFields) -> Differ<'c> {
        Differ { fields, first_difference: None, has_extensions: false, has_append_time: false }
    }

    /// See [`Outcome::unused_fields`](crate::compare::Outcome::unused_fields).
    pub(super) fn unused_fields(&self, sides: &[Side<'_>; 2]) -> Vec<&'static str> {
        // A commit index may exist without being known, so only the format can rule it out.
        let may_have_commit = sides.iter().any(|side| side.store.profile().holds.commit);
        let fields = [
            ("extensions", self.has_extensions),
            ("appended-at", self.has_append_time),
            ("state:commit", may_have_commit),
        ];
        fields.into_iter().filter(|(_, is_used)| !is_used).map(|(name, _)| name).collect()
    }

    pub(super) fn compare_group(
        &mut self,
        sides: &mut [Side<'_>; 2],
        pair: &GroupPair,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<GroupDifference, Error> {
        let GroupPair { group, states, range } = pair;
        let mut counts = GroupDifference {
            group: group.clone(),
            state_equal: self.compare_states(group, states),
            ..GroupDifference::default()
        };
        let Some(range) = *range else { return Ok(counts) };
        std::thread::scope(|scope| {
            let mut logs = [Ahead::default(), Ahead::default()];
            for ((side, state), log) in sides.iter_mut().zip(states).zip(&mut logs) {
                if state.is_some() {
                    *log = side.log(scope, group, range)?;
                }
            }
            let read = read_side_by_side(sides, &mut logs, meter, observer, |_, row| {
                self.compare_entries(&mut counts, row[0].as_ref(), row[1].as_ref());
            });
            read.map_err(|failure| failure.error)
        })?;
        Ok(counts)
    }

    /// Compares the entries at one index. At least one store has an entry there.
    fn compare_entries(
        &mut self,
        counts: &mut GroupDifference,
        a: Option<&EntryRef<'_>>,
        b: Option<&EntryRef<'_>>,
    ) {
        for entry in a.iter().chain(&b) {
            self.has_extensions |= entry.extensions.is_some_and(|bytes| !bytes.is_empty());
            self.has_append_time |= entry.appended_at.instant().is_some();
        }
        let (field, index) = match (a, b) {
            (Some(a), Some(b)) => {
                counts.common += 1;
                let Some(field) = a.difference(b, &self.fields.entry) else { return };
                counts.differing += 1;
                (field, a.index)
            }
            (Some(entry), None) => {
                counts.only_a += 1;
                (Field::Presence, entry.index)
            }
            (None, Some(entry)) => {
                counts.only_b += 1;
                (Field::Presence, entry.index)
            }
            (None, None) => return,
        };
        if self.first_difference.is_some()
            || (field == Field::Presence && self.fields.ignores_presence())
        {
            return;
        }
        self.first_difference = Some(FirstDifference {
            group: counts.group.clone(),
            index: Some(index),
            a: a.and_then(|entry| field_text(entry, &field, self.fields.has_terms)),
            b: b.and_then(|entry| field_text(entry, &field, self.fields.has_terms)),
            field: field.to_string(),
        });
    }

    /// Whether the compared parts of both states are equal. Keeps the first difference.
    fn compare_states(&mut self, group: &GroupId, states: &GroupStates) -> bool {
        let difference = match states {
            [Some(a), Some(b)] => {
                let all = a.differences(b, &self.fields.state);
                let mut first =
                    all.into_iter().find(|difference| self.fields.is_compared(difference));
                if !self.fields.shows_values
                    && let Some(difference) = &mut first
                    && let Some(key) = &difference.key
                    && !a.repeats_hard_state(key)
                {
                    difference.a = a.stable.get(key).map(|value| digest(&value.bytes));
                    difference.b = b.stable.get(key).map(|value| digest(&value.bytes));
                }
                first
            }
            [None, None] => None,
            _ if self.fields.ignores_presence() => None,
            [a, b] => Some(StateDifference {
                field: Field::Presence,
                key: None,
                a: a.is_some().then(|| "the group".to_owned()),
                b: b.is_some().then(|| "the group".to_owned()),
            }),
        };
        let Some(difference) = difference else { return true };
        self.first_difference.get_or_insert_with(|| FirstDifference {
            group: group.clone(),
            index: None,
            field: difference.field.to_string(),
            a: difference.a,
            b: difference.b,
        });
        false
    }
}

/// Stands for `bytes`, which may be secret.
fn digest(bytes: &[u8]) -> String {
    format!("{} bytes, sha256 {}", bytes.len(), Sha::of(&[bytes]))
}

/// The value of a field, as it is printed. Binary data is printed as its size and digest.
fn field_text(entry: &EntryRef<'_>, field: &Field, has_term: bool) -> Option<String> {
    match field {
        Field::Term => Some(entry.term.to_string()),
        Field::Kind => Some(match entry.kind_code {
            Some(code) => format!("{} ({code})", entry.kind.as_str()),
            None => entry.kind.as_str().to_owned(),
        }),
        Field::Payload => entry.payload.map(digest),
        Field::Extensions => entry.extensions.map(digest),
        Field::AppendedAt => match &entry.appended_at {
            AppendTime::At(at) => {
                Some(format!("{}.{:09} s since 1970", at.unix_seconds, at.nanoseconds))
            }
            AppendTime::Absent | AppendTime::Nil => None,
        },
        Field::Note => Some(digest(entry.note)),
        Field::Presence if !has_term => Some(digest(entry.payload_bytes())),
        Field::Presence => Some(format!("term {}, {}", entry.term, digest(entry.payload_bytes()))),
        Field::State(_) | Field::Snapshot => None,
    }
}
