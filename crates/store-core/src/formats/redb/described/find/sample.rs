//! Picks the few groups of a candidate from which its layout is derived, and reads their rows.

use std::collections::BTreeMap;

use super::gather::{Place, RecordRow, SMALL_TABLE_ROWS};
use super::logs::Candidate;
use super::vote::{Claim, Votes};
use crate::api::StoreError;
use crate::formats::redb::described::fit::Ends;
use crate::formats::redb::described::key::KeyPattern;
use crate::formats::redb::described::log::{Found, Group};
use crate::formats::redb::described::recorded::table_names;
use crate::formats::redb::described::rows::{Sampled, sample};
use crate::formats::redb::page_reader::Pages;
use raftlog_model::{GroupId, SharedSort};

/// The groups of a store share a layout, so a few of them are enough to derive it.
const GROUPS_MAX: usize = 8;

#[derive(Default)]
pub struct SampledGroup<'r> {
    pub ends: Ends,
    /// A sample of its entries.
    pub sample: Vec<Sampled>,
    /// Its rows that may be records.
    pub rows: Vec<(&'r RecordRow<'r>, Place)>,
}

impl SampledGroup<'_> {
    /// The row with the current term, and how the `votes` of this group read it.
    pub fn term_record<'v>(&self, votes: &'v Votes) -> Option<(&RecordRow<'_>, &'v Claim)> {
        let (at, claim) = votes.claims.first()?;
        Some((self.rows.get(*at)?.0, claim))
    }
}

/// Samples a few of the groups that were `found` for `candidate`. Those with entries come first.
pub fn sample_groups<'r>(
    pages: &Pages,
    candidate: &Candidate,
    key: &KeyPattern,
    found: &Found,
    all_rows: &'r [RecordRow<'r>],
) -> Result<Vec<SampledGroup<'r>>, StoreError> {
    let mut ids = pick_groups(found);
    if candidate.has_groups() && ids == [GroupId::Unnamed] {
        // A log without entries has its groups only in the keys of its records.
        let votes = all_rows.iter().filter(|row| row.is_named_for_vote());
        ids = votes.filter_map(RecordRow::group_in_key).collect();
        ids.dedup();
        ids.truncate(GROUPS_MAX);
    }
    let names = table_names(&candidate.table);
    let mut groups = Vec::new();
    for id in ids {
        let mut group = SampledGroup::default();
        if let Some(Group { rows: Some(entries), .. }) = found.groups.get(&id) {
            group.ends.bounds = Some(entries.span.range);
            group.ends.rows = entries.span.rows;
            group.sample = sample(pages, entries)?;
        }
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        for row in all_rows {
            let is_entry = names.group(&row.table.name).is_some()
                && key.read(&row.key).is_some()
                && !candidate.excludes(row);
            if !is_entry && let Some(place) = row.place_in(&id) {
                // A group has few records in one table. Further rows need a key that names a record.
                let count = counts.entry(&row.table.name).or_default();
                *count += 1;
                if *count <= SMALL_TABLE_ROWS + 1
                    || row.topic.is_some() && row.name != row.table.name
                {
                    group.rows.push((row, place));
                }
            }
        }
        groups.push(group);
    }
    groups.order_by_key(|group| group.sample.is_empty());
    Ok(groups)
}

/// The first groups, plus up to two that show what the first groups cannot.
fn pick_groups(found: &Found) -> Vec<GroupId> {
    let mut ids: Vec<GroupId> = found.groups.keys().take(GROUPS_MAX).cloned().collect();
    // Only a group that has been purged shows the purge mark.
    let is_purged =
        |group: &Group| group.rows.as_ref().is_some_and(|rows| rows.span.range.first().0 > 1);
    if let Some((id, _)) = found.groups.iter().find(|(_, group)| is_purged(group))
        && !ids.contains(id)
    {
        ids.push(id.clone());
    }
    // The only entry of a new group often has an index that equals its term, and so shows neither field.
    let size =
        |group: &Group| group.rows.as_ref().map(|rows| (rows.span.rows, rows.span.range.last()));
    let has_sequence = |id: &GroupId| matches!(found.groups.get(id).and_then(size), Some((2.., _)));
    if !ids.iter().any(has_sequence)
        && let Some((id, largest)) = found.groups.iter().max_by_key(|(_, group)| size(group))
        && largest.rows.is_some()
        && !ids.contains(id)
    {
        ids.push(id.clone());
    }
    ids
}
