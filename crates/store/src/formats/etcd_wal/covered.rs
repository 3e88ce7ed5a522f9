//! Decides whether a log has the writes of a restored store. A restore erases the applied index, so
//! the snapshot may be newer than the log, or from another cluster.

use crate::api::StoreError;
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::gaps::EMPTY_REVISION;
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::request::{Operation, changes_auth, operations};
use crate::formats::etcd_wal::values::{Change, revision_of};

/// So many revisions are looked for in a log whose beginning is gone. A few would not do, because
/// programs repeat their writes.
const NEWEST_REVISIONS: u64 = 64;

/// Whether `log` has a write for every row, and enough changes of users and roles.
pub fn has_whole_store(log: &Log, database: &Database) -> Result<bool, StoreError> {
    let mut auth_revision = EMPTY_REVISION;
    for located in log.entries.bounds().into_iter().flat_map(|all| log.walk(all, &[]).entries()) {
        auth_revision += u64::from(changes_auth(located?.entry.payload_bytes()));
    }
    Ok(database.number("auth", "authRevision")? <= Some(auth_revision)
        && has_revisions_after(EMPTY_REVISION, log, database)?)
}

pub fn has_newest_revisions(log: &Log, database: &Database) -> Result<bool, StoreError> {
    let newest = match database.newest_remaining_put()?.and_then(|(key, _)| revision_of(&key)) {
        Some(revision) => revision,
        None => database.newest_revision()?,
    };
    has_revisions_after(newest.saturating_sub(NEWEST_REVISIONS).max(EMPTY_REVISION), log, database)
}

/// Whether each revision after `start` has an entry of its own, in order, which explains its rows.
fn has_revisions_after(start: u64, log: &Log, database: &Database) -> Result<bool, StoreError> {
    if log.replay.counts.entries == 0 {
        return Ok(false);
    }
    let all = log.all_entries();
    let mut writes = all.read().filter(|entry| match entry {
        Ok(it) => operations(it.payload_bytes()).into_iter().any(Operation::may_write),
        Err(_) => true,
    });
    let (mut reached, mut request) = (start, Vec::new());
    let mut advance_to = |revision: u64, row: Option<&Change<'_>>| -> Result<bool, StoreError> {
        while reached < revision || row.is_some_and(|row| !explains(&request, row)) {
            let Some(entry) = writes.next().transpose()? else { return Ok(false) };
            request = entry.payload_bytes().to_vec();
            reached = revision.min(reached.saturating_add(1));
        }
        Ok(true)
    };
    let mut is_bumped = false;
    let has_rows = database.all_rows_after(start, |revision, value| {
        // `--bump-revision` writes a row without a value, and marks it as compacted.
        is_bumped = value.is_empty();
        Change::read(value).map_or(Ok(is_bumped), |row| advance_to(revision, Some(&row)))
    })?;
    // A compaction may have removed the newest rows, if they were deletions.
    Ok(has_rows && (is_bumped || advance_to(database.compacted_revision()?, None)?))
}

fn explains(request: &[u8], row: &Change<'_>) -> bool {
    let is_deletion = row.revision == 0;
    operations(request).into_iter().any(|operation| match operation {
        Operation::Put { key, value, .. } => {
            !is_deletion && key == row.key && value.is_none_or(|value| value == row.value)
        }
        Operation::Delete(keys) => is_deletion && keys.contains(row.key),
        Operation::RevokeLease => is_deletion,
        _ => false,
    })
}
