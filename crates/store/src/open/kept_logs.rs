//! Recognises the old logs that are kept next to a log for a rollback: `raft.db.old` by
//! `compact --in-place`, and `raft.db.boltdb` and the like by the runbooks of earlier releases.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{
    Format, OpenOptions, OpeningStep, OpeningWatch, Store, StoreError, StoreFile, leftover,
};
use crate::formats::redb::described::ConfirmedLayout;
use crate::journal::{self, Status, resolved};
use crate::open::{Found, OpenStore, recognise};
use crate::servers::{Recognised, has_usual_name};
use crate::target::placeholder;
use raftlog_model::remedy::{Advice, Obstacle, Remedy};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogIndex, Severity, Term};
use raftlog_vfs::{Clock, Fs, parent_of};

/// The suffix that a runbook gave to the old log of each format.
const SUFFIXES: [(Format, &str); 4] = [
    (Format::BoltDb, "boltdb"),
    (Format::RaftFastlog, "fastlog"),
    (Format::RaftWal, "raft-wal"),
    (Format::Redb, "redb"),
];

/// Turns the warning about each kept log into information, if the `opened` log continues the kept
/// log. Otherwise the server may have started empty, and the warning stays.
///
/// # Errors
/// `Stopped`.
pub(crate) fn note_kept_logs(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    (opened, options): (&mut OpenStore, &OpenOptions),
    watch: &mut OpeningWatch<'_>,
) -> Result<(), StoreError> {
    let OpenStore { store, description, snapshots } = opened;
    let snapshot = snapshots.as_ref().and_then(|it| it.list().first()).map(|it| it.index);
    let read_bytes: u64 = description.files.iter().map(|file| file.size_bytes).sum();
    for finding in &mut description.findings {
        let is_stray = (finding.code, finding.severity) == (Code::STRAY_FILES, Severity::Warning);
        let Some(place) = finding.place.clone().filter(|_| is_stray) else { continue };
        let own = (description.store.as_path(), description.format);
        let formats = formats_by_name(fs.as_ref(), &place.file, own);
        if formats.is_empty() {
            continue;
        }
        let mut watch_kept = |step: OpeningStep| {
            watch(OpeningStep {
                done_bytes: read_bytes.saturating_add(step.done_bytes),
                total_bytes: read_bytes.saturating_add(step.total_bytes),
            })
        };
        let layout = ConfirmedLayout::of(store.as_ref(), None);
        let redb = ConfirmedLayout::added_to(layout.as_ref(), options).redb;
        let options = OpenOptions { alone: true, redb, ..OpenOptions::default() };
        let kept = match OpenStore::open(fs, clock, &place.file, &options, &mut watch_kept) {
            Ok(kept) if formats.contains(&kept.description.format) => kept,
            Err(error) if matches!(error.other(), Some(StoreError::Stopped)) => {
                return Err(StoreError::Stopped);
            }
            _ => continue,
        };
        let is_continued = |group: &GroupId| {
            continues((store.as_ref(), snapshot), kept.store.as_ref(), group) == Some(true)
        };
        // A copy that was made later is no predecessor, and may be waiting to replace the log.
        let written = |files: &[StoreFile]| {
            files.iter().filter_map(|it| Some(fs.metadata(&it.path).ok()?.modified_unix_ns)).max()
        };
        let is_older = written(&kept.description.files) < written(&description.files);
        if is_older && kept.store.groups().is_ok_and(|groups| groups.iter().all(is_continued)) {
            let found = format!("the old {} log, kept for a rollback", kept.description.format);
            *finding = leftover(&place.file, place.len_bytes, &found).as_severity(Severity::Info);
            let remedy = Remedy::MoveAway(Obstacle::Unneeded, vec![place.file.to_path_buf()]);
            finding.advice = Some(Advice::usual(remedy, description.path.as_path().into()));
        }
    }
    Ok(())
}

/// Turns the warning about each file that a journal keeps into information. A log that is known
/// to be ahead of the one in use stays a warning, because the node has lost entries.
pub(crate) fn note_journaled_files(fs: &dyn Fs, description: &mut Recognised) {
    for finding in &mut description.findings {
        let is_stray = (finding.code, finding.severity) == (Code::STRAY_FILES, Severity::Warning);
        let is_ahead = matches!(
            finding.remedy(),
            Some(Remedy::Rearrange(..) | Remedy::Rejoin(_) | Remedy::KeepOne)
        );
        let Some(place) = finding.place.clone().filter(|_| is_stray && !is_ahead) else { continue };
        let real = resolved(fs, &place.file);
        let changes = journal::concerning(fs, parent_of(&place.file)).unwrap_or_default();
        let mut applied = changes.iter().filter(|change| change.status == Status::Applied);
        if let Some(change) = applied.find(|change| change.kept_beside().any(|kept| kept == real)) {
            let found = format!("kept by `raftlog {}` for a rollback", change.journal.command);
            *finding = leftover(&place.file, place.len_bytes, &found).as_severity(Severity::Info);
        }
    }
}

/// The logs beside `log` that were kept for a rollback, judging by their names and formats. This
/// includes the file that an import keeps. No log is opened, so the server may be running.
pub fn kept_beside(fs: &Arc<dyn Fs>, log: &Recognised) -> Vec<PathBuf> {
    let own = (log.store.as_path(), log.format);
    let imported = |path: &Path| {
        let (name, _) = path.file_name()?.to_str()?.split_once(".imported")?;
        let original = path.with_file_name(name);
        // The other placeholders in the directory belong to other shards.
        let moved_to = placeholder::read(fs.as_ref(), &original).ok().flatten();
        let is_moved = moved_to.is_some_and(|it| it.file_name() == log.store.file_name());
        (is_moved || original == log.store).then_some(Format::Redb)
    };
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    let names = fs.list(parent_of(&log.store)).unwrap_or_default();
    let paths = names.iter().filter_map(|it| Some(log.store.with_file_name(it.file_name()?)));
    let is_kept = |path: &PathBuf| {
        let mut formats = formats_by_name(fs.as_ref(), path, own);
        formats.extend(imported(path));
        !formats.is_empty()
            && matches!(recognise(fs, path, &alone), Ok(Found::Store(it)) if formats.contains(&it.format) && it.store == *path)
    };
    paths.filter(is_kept).collect()
}

/// The kept log that `finding` is about, if the log in use continues it.
pub fn kept_log(finding: &Finding) -> Option<&Path> {
    let is_note = (finding.code, finding.severity) == (Code::STRAY_FILES, Severity::Info);
    let is_unneeded = matches!(finding.remedy(), Some(Remedy::MoveAway(Obstacle::Unneeded, _)));
    finding.file().filter(|_| is_note && is_unneeded)
}

/// The formats in which a predecessor of `log` is kept under the name `kept`.
fn formats_by_name(fs: &dyn Fs, kept: &Path, (log, own): (&Path, Format)) -> Vec<Format> {
    let Some(suffix) = kept.extension() else { return Vec::new() };
    let original = kept.with_extension("");
    let was_log = |format: &Format| {
        original == log
            || (kept.parent() == log.parent() && has_usual_name(*format, &original))
            || placeholder::read(fs, &original).is_ok_and(|moved| moved.is_some())
    };
    // A log that was compacted may have been converted since.
    let named = SUFFIXES.into_iter().filter(|(_, it)| suffix == *it || suffix == "old");
    let converted = named.map(|(format, _)| format).filter(|format| *format != own).filter(was_log);
    let is_behind_link = || fs.canonicalize(log).ok() == fs.canonicalize(&original).ok();
    let is_compacted = suffix == "old" && (original == log || is_behind_link());
    converted.chain(is_compacted.then_some(own)).collect()
}

/// Whether the log `own`, whose newest snapshot ends at `snapshot`, is nowhere behind `old`. `None` if
/// one of them cannot be read.
fn continues(
    (own, snapshot): (&dyn Store, Option<LogIndex>),
    old: &dyn Store,
    group: &GroupId,
) -> Option<bool> {
    let (own_state, old_state) = (own.state(group).ok()?, old.state(group).ok()?);
    if own_state.hard.term < old_state.hard.term {
        return Some(false);
    }
    let Some(end) = old_state.bounds.map(IndexRange::last) else { return Some(true) };
    let entry = |store: &dyn Store| {
        Some(store.entries(group, IndexRange::single(end)).ok()?.next()?.ok()?.entry)
    };
    let last = entry(old)?;
    Some(match entry(own) {
        // A later leader may have replaced entries that were not committed.
        Some(found) => {
            found.term > last.term
                || (found.term == last.term && found.payload_bytes() == last.payload_bytes())
        }
        None => {
            let compacted = own_state.compacted.map(|id| id.index);
            own_state.hard.term > Some(Term(0))
                && (own_state.bounds.is_some_and(|it| it.first() > end)
                    || snapshot.max(compacted) >= Some(end))
        }
    })
}
