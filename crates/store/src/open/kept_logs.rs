//! Recognises the old logs that are kept next to a log for a rollback: `raft.db.old` by
//! `compact --in-place`, and `raft.db.boltdb` and the like by the runbooks of earlier releases.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{
    Format, OpenOptions, OpeningStep, OpeningWatch, Store, StoreError, StoreFile, leftover,
};
use crate::open::{Found, OpenStore, recognise};
use crate::servers::{Recognised, has_usual_name};
use crate::target::placeholder;
use raftlog_model::remedy::{Advice, Obstacle, Remedy};
use raftlog_model::{Finding, GroupId, IndexRange, LogIndex, Rule, Severity, Term};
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
        let is_stray = (finding.code, finding.severity) == (Rule::STRAY_FILES, Severity::Warning);
        let Some(place) = finding.place.clone().filter(|_| is_stray) else { continue };
        let own = (description.store.as_path(), description.format);
        let Some(format) = format_by_name(fs.as_ref(), &place.file, own) else { continue };
        let mut watch_kept = |step: OpeningStep| {
            watch(OpeningStep {
                done_bytes: read_bytes.saturating_add(step.done_bytes),
                total_bytes: read_bytes.saturating_add(step.total_bytes),
            })
        };
        let redb = options.redb.clone();
        let options = OpenOptions { alone: true, redb, ..OpenOptions::default() };
        let kept = match OpenStore::open(fs, clock, &place.file, &options, &mut watch_kept) {
            Ok(kept) if kept.description.format == format => kept,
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
            let found = format!("the old {format} log, kept for a rollback");
            *finding = leftover(&place.file, place.len_bytes, &found).as_severity(Severity::Info);
            let remedy = Remedy::MoveAway(Obstacle::Unneeded, vec![place.file.to_path_buf()]);
            finding.advice = Some(Advice::usual(remedy, description.path.as_path().into()));
        }
    }
    Ok(())
}

/// The logs beside `log` that were kept for a rollback, judging by their names and formats. This
/// includes the file that an import keeps. No log is opened, so the server may be running.
pub fn kept_beside(fs: &Arc<dyn Fs>, log: &Recognised) -> Vec<PathBuf> {
    let own = (log.store.as_path(), log.format);
    let imported = |path: &Path| {
        let (name, _) = path.file_name()?.to_str()?.split_once(".imported")?;
        let original = path.with_file_name(name);
        let is_moved = placeholder::read(fs.as_ref(), &original).is_ok_and(|it| it.is_some());
        (is_moved || original == log.store).then_some(Format::Redb)
    };
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    let names = fs.list(parent_of(&log.store)).unwrap_or_default();
    let paths = names.iter().filter_map(|it| Some(log.store.with_file_name(it.file_name()?)));
    let is_kept = |path: &PathBuf| {
        let format = format_by_name(fs.as_ref(), path, own).or_else(|| imported(path));
        format.is_some_and(|format| {
            matches!(recognise(fs, path, &alone), Ok(Found::Store(it)) if it.format == format && it.store == *path)
        })
    };
    paths.filter(is_kept).collect()
}

/// The kept log that `finding` is about, if the log in use continues it.
pub fn kept_log(finding: &Finding) -> Option<&Path> {
    let is_note = (finding.code, finding.severity) == (Rule::STRAY_FILES, Severity::Info);
    let is_unneeded = matches!(finding.remedy(), Some(Remedy::MoveAway(Obstacle::Unneeded, _)));
    finding.file().filter(|_| is_note && is_unneeded)
}

/// The format of the old log at `kept`, if that is a name under which the predecessor of `log` is kept.
fn format_by_name(fs: &dyn Fs, kept: &Path, (log, own): (&Path, Format)) -> Option<Format> {
    let (original, suffix) = (kept.with_extension(""), kept.extension()?);
    if suffix == "old" {
        let is_behind_link = || fs.canonicalize(log).ok() == fs.canonicalize(&original).ok();
        return (original == log || is_behind_link()).then_some(own);
    }
    let (format, _) = SUFFIXES.into_iter().find(|(format, it)| suffix == *it && *format != own)?;
    let was_log = original == log
        || (kept.parent() == log.parent() && has_usual_name(format, &original))
        || placeholder::read(fs, &original).is_ok_and(|moved| moved.is_some());
    was_log.then_some(format)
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
