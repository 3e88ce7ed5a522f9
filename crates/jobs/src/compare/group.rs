//! Compares one group across two stores by reading both logs side by side in index order.

use std::collections::BTreeSet;
use std::ops::Range;
use std::thread::Scope;

use crate::archive::Sha;
use crate::compare::fields::ComparedFields;
use crate::compare::side_by_side::read_side_by_side;
use crate::compare::{Error, FirstDifference, GroupDifference};
use crate::event::{Meter, Observer};
use crate::model::{
    AppendTime, EntryRef, Field, Findings, GroupId, IndexRange, LogIndex, LogState, StateDifference,
};
use crate::store::ahead::Ahead;
use crate::store::{Store, StoreError};

/// One of the stores, and the damage that was found in it.
pub(super) struct Side<'s> {
    pub(super) store: &'s dyn Store,
    pub(super) findings: Findings,
    /// Whether a part of the store could not be read. If so, the stores are never reported as
    /// identical.
    pub(super) unreadable: bool,
    /// Whether the store's single unnamed log stands in for a group of any name.
    ignores_group_name: bool,
    /// The groups of the store, once they were needed.
    groups: Option<BTreeSet<GroupId>>,
}

/// The state of a group in one store; `None` if the store does not have the group.
pub(super) struct GroupState(pub(super) Option<LogState>);

impl GroupState {
    pub(super) fn last_index(&self) -> Option<LogIndex> {
        Some(self.0.as_ref()?.bounds?.last())
    }

    /// Number of indexes in `range` that are within the log's bounds.
    pub(super) fn indexes_in(&self, range: IndexRange) -> u64 {
        let bounds = self.0.as_ref().and_then(|state| state.bounds);
        bounds.and_then(|bounds| bounds.intersection(range)).map_or(0, IndexRange::count)
    }
}

impl<'s> Side<'s> {
    pub(super) fn new(store: &'s dyn Store) -> Side<'s> {
        let mut findings = Findings::default();
        findings.extend(store.opening_findings());
        Side { store, findings, unreadable: false, ignores_group_name: false, groups: None }
    }

    /// If the store holds a single unnamed log, lets that log match a group of any name. This is
    /// needed because a log gets a name when it is migrated into a multi-group store.
    pub(super) fn ignore_group_name(&mut self) -> Result<(), Error> {
        self.ignores_group_name = self.store.groups()? == [GroupId::Unnamed];
        Ok(())
    }

    /// The name of `group` in this store.
    pub(super) fn own_name<'g>(&self, group: &'g GroupId) -> &'g GroupId {
        if self.ignores_group_name { &GroupId::Unnamed } else { group }
    }

    pub(super) fn state(&mut self, group: &GroupId) -> Result<GroupState, Error> {
        let group = self.own_name(group);
        let groups = match &mut self.groups {
            Some(groups) => groups,
            none => none.insert(self.store.groups()?.into_iter().collect()),
        };
        if !groups.contains(group) {
            return Ok(GroupState(None));
        }
        match self.store.state(group) {
            Ok(state) => Ok(GroupState(Some(state))),
            Err(error) => {
                self.add_damage(error)?;
                Ok(GroupState(Some(LogState::default())))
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
    pub(super) fields: &'c ComparedFields,
    pub(super) first_difference: Option<FirstDifference>,
}

impl Differ<'_> {
    /// Compares `group`. Without a range, only its state is compared.
    pub(super) fn compare_group(
        &mut self,
        sides: &mut [Side<'_>; 2],
        group: &GroupId,
        (state_a, state_b): &(GroupState, GroupState),
        range: Option<IndexRange>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<GroupDifference, Error> {
        let mut counts = GroupDifference {
            group: group.clone(),
            state_equal: self.compare_states(group, state_a, state_b),
            ..GroupDifference::default()
        };
        let Some(range) = range else { return Ok(counts) };
        std::thread::scope(|scope| {
            let mut logs = [Ahead::default(), Ahead::default()];
            for ((side, state), log) in sides.iter_mut().zip([state_a, state_b]).zip(&mut logs) {
                if state.0.is_some() {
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
    fn compare_states(
        &mut self,
        group: &GroupId,
        state_a: &GroupState,
        state_b: &GroupState,
    ) -> bool {
        let difference = match (&state_a.0, &state_b.0) {
            (Some(a), Some(b)) => {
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
            (a, b) if self.fields.ignores_presence() || (a.is_none() && b.is_none()) => None,
            (a, b) => Some(StateDifference {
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
