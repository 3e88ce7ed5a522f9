//! Compares the values in `vault.db`, which has no checksums, with their newest writes in the log.

use std::ops::ControlFlow;

use crate::api::{Format, Store, StoreError, place_of};
use crate::containers::bolt::{Leaf, Pages, Root, Visit, Walk, buckets};
use crate::servers::Log;
use crate::servers::snapshots::Snapshots;
use crate::servers::snapshots::vault::{DATA, STATE, open, snapshot};
use crate::servers::vault::writes::{Write, Writes};
use raftlog_model::remedy::{Loss, Lost, Precaution, Procedure, Rejoin, Remedy};
use raftlog_model::{Finding, IndexRange, LogId, Place, Rule};

/// How much of a key a message shows.
const KEY_BYTES_SHOWN: usize = 200;

/// The keys that decrypt all other values.
const KEYRING: &[u8] = b"core/keyring";
/// The server writes this after its keyring. A node that is still joining has neither.
const MOUNTS: &[u8] = b"core/mounts";

type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

/// A key whose write and stored value differ.
struct Difference<'w> {
    key: &'w [u8],
    write: &'w Write,
    /// `None` if `vault.db` lacks the key.
    stored_at: Option<Place>,
}

/// Whether a log of this format proves its own bytes, so that a difference is the fault of `vault.db`.
pub(super) fn is_log_proven(format: Format) -> bool {
    format == Format::RaftWal
}

/// See `changed_values` among the facts.
pub(in crate::servers) fn changed_values(
    store: &dyn Store,
    log: &Log,
    snapshots: &Snapshots,
    progress: &mut Progress<'_>,
) -> Result<Option<Finding>, StoreError> {
    let (fs, path) = (snapshots.fs(), snapshots.dir().join(STATE));
    let Some(applied) = log.state.snapshot_id() else { return Ok(None) };
    // A running server may go on while the files are read.
    let is_at_applied =
        || matches!(snapshot(fs, snapshots.dir()), Ok(Some(Ok(now))) if now.index == applied.index);
    if !is_at_applied() {
        return Ok(None);
    }
    let writes = newest_writes(store, log, applied, progress)?;
    let (pages, metas) = open(fs, &path)?;
    let (all, _) = buckets(&pages, Root::Page(metas.used.root))?;
    // A file without this bucket is reported as damaged.
    let Some(data) = all.iter().find(|bucket| bucket.name == DATA) else { return Ok(None) };
    let has = |key| has_key(&pages, &data.root, key);
    if has(MOUNTS)? && !has(KEYRING)? && is_at_applied() {
        return Ok(Some(lost_keyring(log).at(place_of(&path))));
    }
    let mut found = differences(&pages, &data.root, &writes, &mut || progress(log.payload_bytes))?;
    found.sort_by_key(|it| it.write.index);
    let Some(first) = found.first().filter(|_| is_at_applied()) else { return Ok(None) };
    let finding = Finding::note(Rule::CHANGED_VALUE, message(first, found.len(), store.format()));
    let finding = finding.at(first.stored_at.clone().unwrap_or_else(|| place_of(&path)));
    Ok(Some(finding.in_group(&log.group).at_index(first.write.index).with_remedy(remedy(
        log,
        &found,
        store.format(),
    ))))
}

fn has_key(pages: &Pages, root: &Root, key: &[u8]) -> Result<bool, StoreError> {
    let leaf = leaf_reaching(pages, root, key)?;
    Ok(leaf.is_some_and(|leaf| leaf.elements().any(|it| leaf.slice(&it.key) == key)))
}

fn lost_keyring(log: &Log) -> Finding {
    let found = format!(
        "{STATE} lacks the key {}, so the server cannot be unsealed",
        KEYRING.escape_ascii()
    );
    Finding::note(Rule::STATE_MISMATCH, found)
        .in_group(&log.group)
        .with_precaution(Precaution::Refrain("initialize it"))
        .with_remedy(Remedy::Rejoin(Rejoin::new(log.is_only_voter(), &[])))
}

/// Empty unless the log holds the very entry that was `applied` last.
fn newest_writes(
    store: &dyn Store,
    log: &Log,
    applied: LogId,
    progress: &mut Progress<'_>,
) -> Result<Writes, StoreError> {
    let (mut writes, mut has_applied, mut read_bytes) = (Writes::default(), false, 0u64);
    for located in store.entries(&log.group, IndexRange::ALL)? {
        let entry = match located {
            Ok(located) if located.faults.is_empty() => located.entry,
            Ok(_) | Err(StoreError::Fault(_)) => {
                writes = Writes::default();
                continue;
            }
            Err(error) => return Err(error),
        };
        has_applied |= (entry.index, entry.term) == (applied.index, applied.term);
        writes.add(&entry, applied.index);
        read_bytes = read_bytes.saturating_add(entry.payload_bytes().len() as u64);
        if progress(read_bytes).is_break() {
            return Err(StoreError::Stopped);
        }
    }
    Ok(if has_applied { writes } else { Writes::default() })
}

/// Reads only the leaves in which the written keys belong.
fn differences<'w>(
    pages: &Pages,
    root: &Root,
    writes: &'w Writes,
    go_on: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<Vec<Difference<'w>>, StoreError> {
    let mut found = Vec::new();
    let mut wanted = writes.by_key.iter().map(|(key, write)| (key.as_slice(), write)).peekable();
    while let Some(&(next, _)) = wanted.peek() {
        if go_on().is_break() {
            return Err(StoreError::Stopped);
        }
        let Some(leaf) = leaf_reaching(pages, root, next)? else { break };
        for element in leaf.elements() {
            let stored_key = leaf.slice(&element.key);
            while let Some((key, write)) = wanted.next_if(|(key, _)| *key <= stored_key) {
                let stored = (key == stored_key).then(|| leaf.slice(&element.value));
                if write.contradicts(stored) {
                    let stored_at = stored.map(|_| pages.value_place(&leaf, &element));
                    found.push(Difference { key, write, stored_at });
                }
            }
        }
    }
    let after_last = wanted.filter(|(_, write)| write.contradicts(None));
    found.extend(after_last.map(|(key, write)| Difference { key, write, stored_at: None }));
    Ok(found)
}

/// The first leaf with `key` or a later one.
fn leaf_reaching(pages: &Pages, root: &Root, key: &[u8]) -> Result<Option<Leaf>, StoreError> {
    let mut walk = Walk::new(pages, root.clone()).starting_at(key);
    while let Some(visit) = walk.step() {
        match visit? {
            Visit::Leaf(leaf) if leaf.elements().any(|it| leaf.slice(&it.key) >= key) => {
                return Ok(Some(leaf));
            }
            Visit::Leaf(_) | Visit::Branch(_) => {}
            Visit::Damaged(damaged) => return Err(StoreError::Fault(damaged.fault)),
        }
    }
    Ok(None)
}

fn message(first: &Difference<'_>, count: usize, format: Format) -> String {
    let key = first.key.get(..KEY_BYTES_SHOWN).unwrap_or(first.key).escape_ascii();
    let what = match (first.write.digest, &first.stored_at) {
        (None, _) => format!("still has the key {key}, which this entry deleted"),
        (_, None) => format!("lacks the key {key}, which this entry wrote"),
        _ => format!("has another value for the key {key} than this entry wrote"),
    };
    let all = if count > 1 { format!(" ({count} keys differ in all)") } else { String::new() };
    let doubt = if is_log_proven(format) {
        ""
    } else {
        "; neither file has checksums, so either may be the changed one"
    };
    format!("{STATE} {what}{all}{doubt}")
}

fn remedy(log: &Log, found: &[Difference<'_>], format: Format) -> Remedy {
    if log.is_only_voter() != Some(true) {
        return Remedy::Rejoin(Rejoin::new(log.is_only_voter(), &[]));
    }
    let text = "This node is the only voter, so start it as it is, and write the secret again if it cannot be read. \
                A backup is needed only if the server does not become active. Restoring one destroys every later write";
    let mut procedure = match is_log_proven(format) {
        true => Procedure::sentence("restore-or-continue", Loss::LaterWrites, text).after_backup(),
        false => start_first(),
    };
    procedure.lost =
        found.iter().map(|it| Lost::Range(IndexRange::single(it.write.index))).collect();
    procedure.lost.dedup();
    procedure.into()
}

/// Only the server can decrypt a value, and so tell which copy is true. Until then, nothing may rebuild
/// `vault.db` from the log.
fn start_first() -> Procedure {
    let text = "This node is the only voter, so start it as it is, and read the secret. \
                If that works, the log has the changed copy, and a rewind would destroy the sound one. \
                If it cannot be read, write it again. \
                If you cannot, or the server does not become active, the explanation of R135 says how to take it from the log";
    Procedure::sentence("restore-or-continue", Loss::UnprovenEntries, text).after_backup()
}
