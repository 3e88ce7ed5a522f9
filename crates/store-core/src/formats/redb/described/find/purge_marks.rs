//! Chooses among the readings of a purge mark that has no field names, by comparing them with all groups.
//!
//! 1. A reading that any group contradicts is out. Of the others, the reading that most groups confirm
//!    holds for every group.
//! 2. If that reading is confirmed just as well with index and term swapped, their order is a guess.
//! 3. If no group confirms any reading, a number that is more likely a counter loses its role. Any other
//!    mark stays, and is a guess if it says that entries were purged.

use std::cmp::Reverse;

use crate::api::StoreError;
use crate::formats::redb::agreement::Agreement;
use crate::formats::redb::described::fit::{Ends, mark_agreement};
use crate::formats::redb::described::layout::{RECORDS_MAX, Record, Role};
use crate::formats::redb::described::log::{Found, SAMPLED_GROUPS_MAX};
use crate::formats::redb::described::reading::{Doubt, Reading, Subject};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::described::records::Records;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::{Topic, boundary_of};

/// The groups of a file, under a layout that lists every record which may be a purge mark.
struct Groups<'g> {
    description: &'g RecordedLayout,
    found: &'g Found,
    ends: Vec<Ends>,
}

impl Groups<'_> {
    /// How many groups confirm the fields of `record`. It is 0 if any group contradicts them.
    fn confirmations(&self, record: &Record) -> usize {
        let mut count = 0;
        for (group, ends) in self.found.groups.values().zip(&self.ends) {
            let records = Records { description: self.description, stable: &group.stable };
            match mark_agreement(records, record, *ends) {
                Agreement::Contradicted => return 0,
                Agreement::Confirmed => count += 1,
                _ => {}
            }
        }
        count
    }

    fn has_purged(&self, record: &Record) -> bool {
        let Some(field) = record.fields.get(&Role::Purged) else { return false };
        self.found.groups.values().any(|group| {
            let records = Records { description: self.description, stable: &group.stable };
            records.read(record, field).and_then(|value| value.as_u64()) > Some(0)
        })
    }
}

/// Gives each purge mark of `reading` the fields that the groups confirm, and notes those that are only a
/// guess. Each of the `candidates` is one reading of a record, the likeliest first.
pub(super) fn confirm(
    pages: &Pages,
    tables: &[Table],
    reading: &mut Reading,
    candidates: &[Record],
) -> Result<(), StoreError> {
    let mut layout = reading.layout.clone();
    let mut keys = Vec::new();
    for candidate in candidates {
        let key = candidate.stable_key();
        if keys.contains(&key) || !may_be_mark(layout.record(&key), &key) {
            continue;
        }
        if layout.record(&key).is_none() {
            layout.records.push(Record { fields: [].into(), ..candidate.clone() });
        }
        keys.push(key);
    }
    if keys.is_empty() || layout.records.len() > RECORDS_MAX {
        return Ok(());
    }
    let (description, found) = match Found::read(pages, tables, &layout, None) {
        Err(StoreError::Refused { .. }) => return Ok(()),
        read => read?,
    };
    let mut groups = Groups { description: &description, found: &found, ends: Vec::new() };
    for (number, group) in found.groups.values().enumerate() {
        let (ends, _) = Ends::of(pages, &layout, group, number < SAMPLED_GROUPS_MAX)?;
        groups.ends.push(ends);
    }
    for key in keys {
        let own = candidates.iter().filter(|candidate| candidate.stable_key() == key);
        choose(reading, &groups, &key, own.collect());
    }
    Ok(())
}

/// Whether the record under `key` has no other meaning. `listed` is that record in the layout.
fn may_be_mark(listed: Option<&Record>, key: &[u8]) -> bool {
    let Some(record) = listed.filter(|record| !record.fields.is_empty()) else {
        return boundary_of(key) == Some(Topic::Purge);
    };
    record.fields.contains_key(&Role::Purged)
        && record.fields.keys().all(|role| role.family() == Role::Purged)
}

fn choose(reading: &mut Reading, groups: &Groups<'_>, key: &[u8], candidates: Vec<&Record>) {
    let listed = reading.layout.record(key).cloned();
    let mut scored = Vec::new();
    for record in listed.iter().chain(candidates) {
        scored.push((record, groups.confirmations(record)));
    }
    let best = scored.iter().min_by_key(|(_, count)| Reverse(*count));
    let Some(&(best, count)) = best.filter(|(_, count)| *count > 0) else {
        let Some(listed) = &listed else { return };
        if is_counter(reading, listed) {
            for record in &mut reading.layout.records {
                if record.stable_key() == key {
                    record.fields.clear();
                }
            }
        } else if groups.has_purged(listed) {
            let words = format!("no entry confirms the purge mark in the {}", listed.words());
            reading.guessed_fields.push(Doubt::guess(Subject::Record(key.to_vec()), words));
        }
        return;
    };
    let mut chosen = best.clone();
    if scored.iter().any(|(other, other_count)| *other_count == count && is_swapped(best, other))
        && let Some(index) = best.fields.get(&Role::Purged)
        && let Some(term) = chosen.fields.insert(Role::PurgedTerm, index.clone())
    {
        // One field for both numbers reads the right values, and no rollback writes such a record.
        let words = format!(
            "index and term of the purge mark in the {} are equal, so their order is unknown. \
             Before you use this layout, set `purged_term` to `{term}` if the application stores the \
             index at `{index}`, and otherwise set `purged` to `{term}`. After its next compaction, \
             the node usually shows the order",
            best.words()
        );
        reading.guessed_fields.push(Doubt::guess(Subject::Record(key.to_vec()), words));
    }
    let records = &mut reading.layout.records;
    match records.iter_mut().find(|record| record.stable_key() == key) {
        Some(record) => *record = chosen,
        None => records.push(chosen),
    }
}

/// Whether `record`, which no group confirms, is a bare number beside a record with the name of a purge
/// mark. An empty log contradicts no number, and a rollback would overwrite it.
fn is_counter(reading: &Reading, record: &Record) -> bool {
    let is_named_mark = |record: &Record| {
        record.fields.contains_key(&Role::Purged)
            && boundary_of(&record.stable_key()) == Some(Topic::Purge)
    };
    record.fields.len() == 1
        && record.fields.values().all(|field| !field.is_unknown())
        && !is_named_mark(record)
        && reading.layout.records.iter().any(is_named_mark)
}

fn is_swapped(one: &Record, other: &Record) -> bool {
    one.fields.get(&Role::Purged) == other.fields.get(&Role::PurgedTerm)
        && one.fields.get(&Role::PurgedTerm) == other.fields.get(&Role::Purged)
}
