//! Finds a sound log that is older than the files beside it. etcd starts on such a log without a word.

use std::ops::ControlFlow;
use std::path::Path;

use crate::api::release::Release;
use crate::api::{StoreError, indexes, place_of};
use crate::containers::etcd_snap as etcd;
use crate::formats::etcd_wal::db::{self, Database};
use crate::formats::etcd_wal::log::Log;
use crate::formats::etcd_wal::procedures::{restore_or_continue, use_restored_log};
use crate::formats::etcd_wal::replay::is_damage;
use crate::formats::etcd_wal::request::{Operation, operations};
use crate::formats::etcd_wal::values::Change;
use raftlog_model::remedy::{Rejoin, Remedy};
use raftlog_model::{Finding, LogIndex, Rule, Severity, Term};
use raftlog_vfs::{Fs, parent_of};

/// The term of the entries that found a cluster, and of the snapshot that a restore writes.
const FOUNDING_TERM: u64 = 1;

/// The error (R130) for a store that was just restored, beside the log from before the restore.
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
    let snapshots = etcd::list(fs, parent_of(&store))?;
    let is_as_restored = matches!(snapshots.as_slice(), [only] if (only.term, only.index) == (FOUNDING_TERM, applied));
    let is_old = if log.replay.past.restored_at == Some(applied) {
        // The log begins with a restore, which may be an earlier one.
        // Before 3.5, a store does not record that it has applied a put which it refused.
        let is_recent = log.replay.past.version() >= Some(Release(3, 5, 0));
        is_as_restored && is_recent && writes_newest_value(log, database)?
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
        "the key-value store was restored from a snapshot at revision {}, but the log in {} is from before \
         the restore, so etcd would either apply its {} to the restored keys, deletions too, or not start",
        database.newest_revision()?,
        wal.display(),
        replayed.words()
    );
    let finding = Finding::note(Rule::HARMFUL_START, found).as_severity(Severity::Error);
    let remedy = use_restored_log(parent_of(parent_of(&store)), wal);
    Ok(Some(finding.at(place_of(&store)).with_remedy(Remedy::from(remedy))))
}

/// Whether a committed entry has the newest put of the store.
fn writes_newest_value(log: &Log, database: &Database) -> Result<bool, StoreError> {
    let row = database.newest_put()?.unwrap_or_default().1;
    let Some((newest, range)) = Change::read(&row).zip(indexes(1, log.commit_index())) else {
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
        "a snapshot reaches entry {}, but the log ends at {last}, so this member {verb} lost {}",
        newest.index,
        lost.words()
    );
    let remedy = match is_alone {
        true => restore_or_continue(lost, beyond.iter().map(|file| file.path.as_path())).into(),
        false => Remedy::Rejoin(Rejoin::default()),
    };
    let expected = format!("a log that reaches {}", newest.index);
    let finding =
        Finding::expecting(Rule::STATE_MISMATCH, message, expected, Some(last.to_string()));
    let finding = finding.at(place_of(&newest.path)).at_index(LogIndex(newest.index));
    Ok(Some(finding.as_severity(severity).with_remedy(remedy)))
}
