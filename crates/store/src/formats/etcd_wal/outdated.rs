//! Finds a sound log that is older than the files beside it. etcd starts on such a log without a word.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::Path;

use xxhash_rust::xxh3::xxh3_64;

use crate::api::release::Release;
use crate::api::{StoreError, indexes, place_of};
use crate::containers::etcd_snap as etcd;
use crate::formats::etcd_wal::covered::{has_newest_revisions, has_whole_store};
use crate::formats::etcd_wal::db::{self, Database};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::past::is_put;
use crate::formats::etcd_wal::procedures::{
    rebuild_from_log, restore_or_continue, start_or_restore_again, unless_restore_was_meant,
    use_restored_log, with_snapshot_as_base,
};
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::request::{Operation, operations};
use crate::formats::etcd_wal::values::Change;
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Code, EntryKind, Finding, LogIndex, Severity, Term};
use raftlog_vfs::{Fs, parent_of};

/// The term of the entries that found a cluster, and of the snapshot that a restore writes.
const FOUNDING_TERM: u64 = 1;
/// etcd commits its store after so many writes at the latest: the default of `--backend-batch-limit`.
const BATCH_MAX: usize = 10_000;

/// The error (R130) for a store that was just restored, beside the log from before the restore.
/// [`remedy_for_old_log`] has its remedy.
pub fn log_from_before_restore(
    fs: &dyn Fs,
    database: &Database,
    log: &Log,
) -> Result<Option<Finding>, StoreError> {
    let (store, applied) = (database.path(), database.applied.unwrap_or_default());
    let replayed = indexes(applied.saturating_add(1), log.commit_index());
    let Some((replayed, segment)) = replayed.zip(log.segments.first()) else { return Ok(None) };
    if log.replay.faults.iter().any(is_damage) {
        return Ok(None);
    }
    let is_as_restored = has_snapshot_of_restore(fs, database)?;
    let is_old = if log.replay.past.restored_at == Some(applied) {
        // The log begins with a restore, which may be an earlier one.
        // Before 3.5, a store does not record that it has applied a put which it refused.
        let is_recent = log.replay.past.version() >= Some(Release(3, 5, 0));
        let newest = log.committed_snapshot_markers().next_back().map_or(0, |it| it.index);
        let is_behind_snapshot =
            newest > applied && !db::was_received(fs, parent_of(&store), newest)?;
        let has_made_snapshot = (is_behind_snapshot || (is_as_restored && is_recent))
            && has_write(log, &database.newest_put()?.unwrap_or_default().1, log.commit_index())?;
        has_made_snapshot
            || (is_as_restored
                && is_wal_dir_older(fs, database, log)?
                && first_unapplied_write(database, log)?.is_some())
    } else {
        // The founding entries write no keys.
        let is_at_founding = log.term_of(applied)? == Some(Term(FOUNDING_TERM));
        is_as_restored || (is_at_founding && database.newest_row()?.is_some())
    };
    if !is_old {
        return Ok(None);
    }
    let wal = parent_of(&segment.source.path);
    let found = format!(
        "the key-value store was restored from a snapshot at revision {}, but the log in {} is \
         from before the restore, so etcd would either apply its {} to the restored keys, \
         including deletions, or fail to start",
        database.newest_revision()?,
        wal.display(),
        replayed.words()
    );
    let finding = Finding::note(Code::HARMFUL_START, found).as_severity(Severity::Error);
    Ok(Some(finding.at(place_of(&store))))
}

/// The warning (R130) for a store that is as a restore has left it, beside a log that begins with a restore
/// and changes its keys. A crash before etcd's first commit leaves the same files as a second restore.
pub fn log_of_unknown_restore(
    fs: &dyn Fs,
    database: &Database,
    log: &Log,
) -> Result<Option<Finding>, StoreError> {
    if log.replay.past.restored_at != database.applied || !has_snapshot_of_restore(fs, database)? {
        return Ok(None);
    }
    let first = first_unapplied_write(database, log)?;
    if first.is_some() && only_adds_keys(database, log)? {
        return Ok(None);
    }
    Ok(first.map(|index| {
        let found = format!(
            "the key-value store has applied nothing since it was restored, so the log, which changes keys \
             from entry {index} on, may be from before that restore"
        );
        let finding = Finding::note(Code::HARMFUL_START, found).at(place_of(&database.path()));
        finding.at_index(index).with_remedy(Remedy::from(start_or_restore_again()))
    }))
}

/// The first committed write after which the store would record a higher applied index.
fn first_unapplied_write(database: &Database, log: &Log) -> Result<Option<LogIndex>, StoreError> {
    // Before 3.5, a store records only the entries that have changed a key.
    let records_all = log.replay.past.version().or(database.release) >= Some(Release(3, 5, 0));
    let first = database.applied.unwrap_or_default().saturating_add(1);
    let Some(range) = indexes(first, log.commit_index()) else { return Ok(None) };
    for located in log.walk(range, &[]).entries() {
        let entry = located?.entry;
        let request = if entry.kind == EntryKind::Command { entry.payload_bytes() } else { &[] };
        let counts = |operation: Operation<'_>| match operation {
            _ if records_all => operation.may_write(),
            Operation::Put { lease: 0, needs_key: false, .. } => is_put(request),
            _ => matches!(operation, Operation::Delete(_)),
        };
        if operations(request).into_iter().any(counts) {
            return Ok(Some(entry.index));
        }
    }
    Ok(None)
}

/// Whether the log's writes fit into one commit, and leave every value of the store as it is.
fn only_adds_keys(database: &Database, log: &Log) -> Result<bool, StoreError> {
    let mut written = BTreeMap::new();
    for located in log.entries.bounds().into_iter().flat_map(|all| log.walk(all, &[]).entries()) {
        let entry = located?.entry;
        let request = if entry.kind == EntryKind::Command { entry.payload_bytes() } else { &[] };
        for operation in operations(request).into_iter().filter(|it| it.may_write()) {
            let Operation::Put { key, value, .. } = operation else { return Ok(false) };
            written.insert(xxh3_64(key), value.map(xxh3_64));
        }
        if written.len() > BATCH_MAX {
            return Ok(false);
        }
    }
    let stays = |row: Change<'_>| {
        written.get(&xxh3_64(row.key)).is_none_or(|value| *value == Some(xxh3_64(row.value)))
    };
    database.all_rows_after(0, |_, row| Ok(Change::read(row).is_none_or(stays)))
}

/// Whether the log lies apart from the data directory, and was last written before the `.snap` file.
fn is_wal_dir_older(fs: &dyn Fs, database: &Database, log: &Log) -> Result<bool, StoreError> {
    let (store, Some(newest)) = (database.path(), log.segments.last()) else { return Ok(false) };
    let snap = parent_of(&store);
    let modified = |path: &Path| fs.metadata(path).ok().map(|it| it.modified_unix_ns);
    let restored = etcd::list(fs, snap)?.first().and_then(|file| modified(&file.path));
    let is_apart = parent_of(&newest.source.path) != snap.with_file_name("wal");
    Ok(is_apart && modified(&newest.source.path).is_some_and(|it| Some(it) < restored))
}

/// Keeps the writes that only the old log has, unless the restore was clearly meant to undo them.
/// `for_damaged_store` is the way to get a store that fits this log.
pub fn remedy_for_old_log(
    fs: &dyn Fs,
    database: &Database,
    log: &Log,
    for_damaged_store: &Remedy,
) -> Result<Option<Remedy>, StoreError> {
    let (store, Some(segment)) = (database.path(), log.segments.first()) else { return Ok(None) };
    let (member, wal) = (parent_of(parent_of(&store)), parent_of(&segment.source.path));
    let last = log.entries.bounds().map_or(0, |bounds| bounds.last().0);
    let keeping = match for_damaged_store {
        Remedy::MoveAway(_, files) if has_whole_store(log, database)? => {
            Some(rebuild_from_log(files))
        }
        Remedy::Procedure(with_backup) if has_newest_revisions(log, database)? => {
            Some(with_snapshot_as_base((**with_backup).clone()))
        }
        _ => None,
    };
    // The whole directory was restored, and only `--wal-dir` was forgotten.
    let is_deliberate = wal != member.join("wal") && has_snapshot_of_restore(fs, database)?;
    Ok(Some(match keeping {
        Some(keeping) if !is_deliberate => unless_restore_was_meant(keeping).into(),
        _ => use_restored_log(member, wal, last).into(),
    }))
}

/// Whether the only `.snap` file is the one that a restore writes.
fn has_snapshot_of_restore(fs: &dyn Fs, database: &Database) -> Result<bool, StoreError> {
    let snapshots = etcd::list(fs, parent_of(&database.path()))?;
    let wanted = (FOUNDING_TERM, database.applied.unwrap_or_default());
    Ok(matches!(snapshots.as_slice(), [only] if (only.term, only.index) == wanted))
}

/// Whether an entry up to `last` has the put of this `row` of the store.
fn has_write(log: &Log, row: &[u8], last: u64) -> Result<bool, StoreError> {
    let Some((newest, range)) = Change::read(row).zip(indexes(1, last)) else {
        return Ok(false);
    };
    let is_newest = |operation: Operation<'_>| matches!(operation, Operation::Put { key, value, .. } if key == newest.key && value == Some(newest.value));
    for located in log.walk(range, &[]).entries() {
        if operations(located?.entry.payload_bytes()).into_iter().any(is_newest) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The finding (R118) for `.snap` files that this member took after `last`, where its log ends.
///
/// etcd syncs its log before it takes a snapshot. So a crash leaves a file beyond the log only while a
/// follower installs the snapshot of a leader, and the leader's store then lies beside that file.
pub fn snapshots_beyond_log(
    fs: &dyn Fs,
    snap: &Path,
    log: &Log,
    last: u64,
) -> Result<Option<Finding>, StoreError> {
    let own = format!("{:x}", log.replay.metadata.map_or(0, |metadata| metadata.node));
    let (mut beyond, mut is_alone) = (Vec::new(), true);
    for file in etcd::list(fs, snap)?.into_iter().filter(|file| file.index > last) {
        let has_marker = log.replay.markers.iter().any(|marker| marker.index == file.index);
        if has_marker || db::was_received(fs, snap, file.index)? {
            continue;
        }
        let contents = etcd::verify_snap_file(fs, &file, &mut |_| ControlFlow::Continue(()))?;
        let sound = contents.ok().filter(|contents| contents.fault(&file).is_none());
        let members = sound.map(|it| etcd::members(&it.members)).unwrap_or_default();
        if members.iter().any(|member| member.id == own) {
            is_alone &= members.len() == 1;
            beyond.push(file);
        }
    }
    let Some(newest) = beyond.iter().max_by_key(|file| file.index) else { return Ok(None) };
    let Some(lost) = indexes(last.saturating_add(1), newest.index) else { return Ok(None) };
    // Somebody may have deleted the leader's store after such a crash.
    let (verb, severity) = match is_alone || beyond.len() > 1 {
        true => ("has", Severity::Error),
        false => ("may have", Severity::Warning),
    };
    let message = format!(
        "a snapshot extends to entry {}, but the log ends at {last}, so this member {verb} lost \
         {}",
        newest.index,
        lost.words()
    );
    let remedy = match is_alone {
        true => restore_or_continue(lost, beyond.iter().map(|file| file.path.as_path())).into(),
        false => Remedy::Rejoin(Rejoin::default()),
    };
    let expected = format!("a log that extends to {}", newest.index);
    let finding =
        Finding::expecting(Code::STATE_MISMATCH, message, expected, Some(last.to_string()));
    let finding = finding.at(place_of(&newest.path)).at_index(LogIndex(newest.index));
    Ok(Some(finding.as_severity(severity).with_remedy(remedy)))
}
