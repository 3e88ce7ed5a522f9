//! Judges the values in `vault.db`, which has no checksums: by their form, and by their newest writes in
//! the log.

use std::ops::ControlFlow;

use crate::api::{Format, Store, StoreError, place_of};
use crate::containers::bolt::{Pages, Root, Visit, Walk, buckets};
use crate::servers::Log;
use crate::servers::questions::{Case, Effect};
use crate::servers::snapshots::Snapshots;
use crate::servers::snapshots::vault::{DATA, STATE, changed_own_id, open, snapshot};
use crate::servers::vault::flaws::{Flaw, Harm, Scan};
use crate::servers::vault::writes::{Write, Writes};
use raftlog_model::remedy::{Loss, Lost, Precaution, Procedure, Rejoin, Remedy};
use raftlog_model::{Code, FaultKind, Finding, IndexRange, LogId, Place, Severity};

/// How much of a key a message shows.
const KEY_BYTES_SHOWN: usize = 200;

type Progress<'p> = dyn FnMut(u64) -> ControlFlow<()> + 'p;

/// A key whose write and stored value differ.
struct Difference<'w> {
    key: &'w [u8],
    write: &'w Write,
    /// `None` if `vault.db` lacks the key.
    stored_at: Option<Place>,
}

/// Whether a log of this format proves its own bytes, so that a difference is the fault of `vault.db`.
fn is_log_proven(format: Format) -> bool {
    format == Format::RaftWal
}

/// The effect of an R135 beside a log of this `format`.
pub(super) fn effect(case: Case<'_>, format: Format) -> Effect {
    let is_visible = matches!(case.finding.facts, FaultKind::Broken { .. });
    match case.file_name() {
        STATE if case.finding.is_error() && (is_visible || is_log_proven(format)) => Effect::Fails,
        STATE => Effect::Unknown,
        _ if case.is_replayed => Effect::Unknown,
        _ => Effect::Harmless,
    }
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
    let (mut found, scan) =
        read_all(&pages, &data.root, &writes, &mut || progress(log.payload_bytes))?;
    if !is_at_applied() {
        return Ok(None);
    }
    found.retain(|it| !it.write.has_zeros || it.stored_at.is_none());
    found.sort_by_key(|it| it.write.index);
    let in_state = |finding: Finding, place: Option<Place>| {
        finding.at(place.unwrap_or_else(|| place_of(&path)))
    };
    let flaw = scan.finish().map(|(flaw, count)| {
        in_state(of_flaw(log, &flaw, count, writes.by_key.get(&flaw.key)), flaw.place)
    });
    let difference = found.first().map(|first| {
        let finding =
            Finding::note(Code::CHANGED_VALUE, message(first, found.len(), store.format()));
        let finding = finding.with_remedy(remedy(log, &found, store.format()));
        in_state(finding.at_index(first.write.index), first.stored_at.clone())
    });
    // The worst comes first.
    let finding = flaw.clone().filter(Finding::is_error);
    let finding = finding.or_else(|| changed_own_id(snapshots, log)).or(difference).or(flaw);
    Ok(finding.or_else(|| zeros_in_log(log, &writes)).map(|it| it.in_group(&log.group)))
}

fn shown(key: &[u8]) -> String {
    key.get(..KEY_BYTES_SHOWN).unwrap_or(key).escape_ascii().to_string()
}

/// The finding for the worst of `count` flaws, whose key has this newest `write`.
fn of_flaw(log: &Log, flaw: &Flaw, count: u64, write: Option<&Write>) -> Finding {
    let key = shown(&flaw.key);
    let what = match &flaw.what {
        Some(what) => format!("the value of {key} in {STATE} {what}"),
        None => format!("{STATE} is missing the key {key}"),
    };
    let all =
        if count > 1 { format!(" ({count} keys are damaged in total)") } else { String::new() };
    let rejoin = Remedy::Rejoin(Rejoin::new(log.is_only_voter(), &[]));
    // The log is applied only after the server is unsealed.
    if flaw.harm == Harm::Seal {
        let code = if flaw.what.is_some() { Code::BROKEN_SNAPSHOT } else { Code::STATE_MISMATCH };
        return Finding::note(code, format!("{what}, so the server cannot be unsealed{all}"))
            .with_precaution(Precaution::Refrain("initialize it"))
            .with_remedy(rejoin);
    }
    let is_certain = flaw.harm > Harm::Unknown && !write.is_some_and(|it| it.is_pending);
    let message = format!("{what}{all}");
    let mut finding = Finding::expecting(Code::CHANGED_VALUE, message, "what was written", None)
        .as_severity(if is_certain { Severity::Error } else { Severity::Warning });
    finding.index = write.map(|it| it.index);
    if log.is_only_voter() != Some(true) || (is_certain && flaw.harm == Harm::Service) {
        return finding.with_remedy(rejoin);
    }
    let mut procedure = write_again();
    procedure.lost.extend(finding.index.map(|index| Lost::Range(IndexRange::single(index))));
    finding.with_remedy(Remedy::from(procedure))
}

/// The finding for a value that is damaged in the log alone. One that may yet be applied comes first.
fn zeros_in_log(log: &Log, writes: &Writes) -> Option<Finding> {
    let damaged = writes.by_key.iter().filter(|(_, write)| write.has_zeros);
    let (key, write) = damaged.max_by_key(|(_, write)| write.index)?;
    let state = if write.is_pending { "may not have applied it yet" } else { "has no such run" };
    let found = format!(
        "the log's copy of {} is damaged: it has a run of zeros, and {STATE} {state}",
        shown(key)
    );
    let text = [
        "This node is the sole voter, so start it as it is, and write the secret again",
        "Until then, a rewind or a new node may use the damaged copy",
    ];
    let remedy = match log.is_only_voter() {
        Some(true) if write.is_pending => write_again().into(),
        Some(true) => Procedure::sentences("restore-or-continue", Loss::Nothing, text).into(),
        is_only_voter => Remedy::Rejoin(Rejoin::new(is_only_voter, &[])),
    };
    Some(Finding::note(Code::CHANGED_VALUE, found).at_index(write.index).with_remedy(remedy))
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

/// Reads each leaf once.
fn read_all<'w>(
    pages: &Pages,
    root: &Root,
    writes: &'w Writes,
    go_on: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<(Vec<Difference<'w>>, Scan), StoreError> {
    let (mut found, mut scan) = (Vec::new(), Scan::default());
    let mut wanted = writes.by_key.iter().map(|(key, write)| (key.as_slice(), write)).peekable();
    let mut walk = Walk::new(pages, root.clone());
    while let Some(visit) = walk.step() {
        if go_on().is_break() {
            return Err(StoreError::Stopped);
        }
        let leaf = match visit? {
            Visit::Leaf(leaf) => leaf,
            Visit::Branch(_) => continue,
            Visit::Damaged(damaged) => return Err(StoreError::Fault(damaged.fault)),
        };
        for element in leaf.elements() {
            let (stored_key, value) = (leaf.slice(&element.key), leaf.slice(&element.value));
            let place = || pages.value_place(&leaf, &element);
            if !element.is_bucket {
                scan.add(stored_key, value, &place);
            }
            while let Some((key, write)) = wanted.next_if(|(key, _)| *key <= stored_key) {
                let stored = (key == stored_key).then_some(value);
                if write.contradicts(stored) {
                    found.push(Difference { key, write, stored_at: stored.map(|_| place()) });
                }
            }
        }
    }
    let after_last = wanted.filter(|(_, write)| write.contradicts(None));
    found.extend(after_last.map(|(key, write)| Difference { key, write, stored_at: None }));
    Ok((found, scan))
}

fn message(first: &Difference<'_>, count: usize, format: Format) -> String {
    let key = shown(first.key);
    let what = match (first.write.digest, &first.stored_at) {
        (None, _) => format!("still has the key {key}, which this entry deleted"),
        (_, None) => format!("is missing the key {key}, which this entry wrote"),
        _ => format!("has a different value for the key {key} than this entry wrote"),
    };
    let all = if count > 1 { format!(" ({count} keys differ in total)") } else { String::new() };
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
    let mut procedure = if is_log_proven(format) { write_again() } else { start_first() };
    procedure.lost =
        found.iter().map(|it| Lost::Range(IndexRange::single(it.write.index))).collect();
    procedure.lost.dedup();
    procedure.into()
}

fn write_again() -> Procedure {
    let text = [
        "This node is the sole voter, so start it as it is, and write the secret again if it \
         cannot be read",
        "A backup is needed only if the server does not become active",
        "Restoring a backup destroys every later write",
    ];
    Procedure::sentences("restore-or-continue", Loss::LaterWrites, text).after_backup()
}

/// Only the server can decrypt a value, and so tell which copy is true. Until then, nothing may rebuild
/// `vault.db` from the log.
fn start_first() -> Procedure {
    let text = [
        "This node is the sole voter, so start it as it is, and read the secret",
        "If that works, the log has the changed copy, and a rewind would destroy the intact copy",
        "If it cannot be read, write it again",
        "If you cannot, or the server does not become active, the explanation of R135 describes \
         how to restore the secret from the log",
    ];
    Procedure::sentences("restore-or-continue", Loss::UnprovenEntries, text).after_backup()
}
