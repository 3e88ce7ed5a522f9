//! Tells a changed applied index, which has no checksum, from a log that has lost its end.

use std::collections::BTreeMap;

use crate::api::{StoreError, place_of};
use crate::formats::etcd_wal::changed::prints::Print;
use crate::formats::etcd_wal::changed::success::{Restrictions, Success};
use crate::formats::etcd_wal::covered::has_newest_revisions;
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::request::{Operation, operations};
use crate::formats::etcd_wal::values::{Change, revision_of};
use raftlog_model::{Code, EntryKind, Finding, LogIndex, Severity};

/// So many puts are looked for in the store. One that it lacks is enough.
const PUTS_MAX: usize = 1 << 10;

/// The error (R119) for a store that claims to be ahead of the log, although the log has its newest
/// writes, and a later one that it lacks.
pub fn changed_applied_index(
    database: &Database,
    log: &Log,
) -> Result<Option<Finding>, StoreError> {
    let (applied, last) = (database.applied.unwrap_or_default(), log.last_index());
    if applied <= last || log.replay.faults.iter().any(is_damage) {
        return Ok(None);
    }
    let mut puts = certain_puts_after_newest_row(database, log)?;
    if puts.is_empty() || !has_newest_revisions(log, database)? {
        return Ok(None);
    }
    // The newest row may come from a lost entry that repeats an earlier put. The puts between then have rows.
    let is_readable = database.all_rows_after(0, |_, value| {
        if let Some(row) = Change::read(value) {
            puts.remove(&Print::of(row.key, row.value));
        }
        Ok(true)
    })?;
    Ok(puts.into_values().min().filter(|_| is_readable).map(|lacking| {
        let found = format!(
            "the applied index of the key-value store is damaged: it is {applied}, but the log \
             ends at {last}, and the store is missing the write of entry {lacking}"
        );
        let finding = Finding::note(Code::DAMAGED_DATABASE, found).as_severity(Severity::Error);
        finding.at(place_of(&database.path()))
    }))
}

/// The committed puts that etcd cannot have refused, after the last one that can have written the newest row.
fn certain_puts_after_newest_row(
    database: &Database,
    log: &Log,
) -> Result<BTreeMap<Print, LogIndex>, StoreError> {
    let Some((key, row)) = database.newest_remaining_put()? else { return Ok(BTreeMap::new()) };
    // A compaction beyond that row may have removed the rows of later puts.
    if revision_of(&key) < Some(database.compacted_revision()?) {
        return Ok(BTreeMap::new());
    }
    let Some(newest) = Change::read(&row) else { return Ok(BTreeMap::new()) };
    let (mut restrictions, last) = (Restrictions::of(database)?, log.last_index());
    let age = |index: LogIndex| u32::try_from(last.saturating_sub(index.0)).unwrap_or(u32::MAX);
    let (mut puts, mut is_after) = (BTreeMap::new(), false);
    for entry in log.all_entries().read() {
        let entry = entry?;
        let request = if entry.kind == EntryKind::Command { entry.payload_bytes() } else { &[] };
        let operations = operations(request);
        if !operations.iter().any(|it| matches!(it, Operation::Put { .. })) {
            restrictions.see(request, age(entry.index));
            continue;
        }
        let is_certain = entry.index.0 <= log.commit_index()
            && restrictions.success_of(request, &operations) == Success::Certain;
        for operation in operations {
            let Operation::Put { key: key @ [_, ..], value, .. } = operation else { continue };
            if key == newest.key && value.is_none_or(|value| value == newest.value) {
                puts.clear();
                is_after = true;
            } else if is_after && is_certain && puts.len() < PUTS_MAX {
                puts.extend(value.map(|value| (Print::of(key, value), entry.index)));
            }
        }
    }
    puts.retain(|_, at| restrictions.in_hindsight(Success::Certain, age(*at)) == Success::Certain);
    Ok(puts)
}
