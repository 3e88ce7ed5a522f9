//! Recognises the old logs that are kept next to a log for a rollback: `raft.db.old` by
//! `compact --in-place`, and `raft.db.boltdb` and the like by the runbooks of earlier releases.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, OpenOptions, leftover};
use crate::journal::{self, Status, resolved};
use crate::open::logs_beside::Neighbours;
use crate::open::{Found, OpenStore, recognise};
use crate::relation::Order;
use crate::servers::{Recognised, has_usual_name};
use crate::target::placeholder;
use raftlog_model::remedy::{Advice, Obstacle, Remedy};
use raftlog_model::{Code, Finding, GroupId, Place, Severity};
use raftlog_vfs::{Fs, parent_of};

/// The suffix that a runbook gave to the old log of each format.
const SUFFIXES: [(Format, &str); 4] = [
    (Format::BoltDb, "boltdb"),
    (Format::RaftFastlog, "fastlog"),
    (Format::RaftWal, "raft-wal"),
    (Format::Redb, "redb"),
];

/// Whether the opened log continues the leftover. Otherwise the server may have started empty.
pub(super) fn is_predecessor(fs: &dyn Fs, logs: Neighbours<'_>) -> bool {
    let written = |log: &OpenStore| {
        let files = log.description.files.iter();
        files.filter_map(|file| Some(fs.metadata(&file.path).ok()?.modified_unix_ns)).max()
    };
    // A copy that was made later is no predecessor, and may be waiting to replace the log.
    if written(logs.leftover) >= written(logs.opened) {
        return false;
    }
    let is_continued = |group: &GroupId| {
        matches!(logs.judge(group, |relation| relation.order()), Some(Order::Equal | Order::Behind))
    };
    logs.leftover.store.groups().is_ok_and(|groups| groups.iter().all(is_continued))
}

/// The note for a predecessor at `place`.
pub(super) fn note(logs: Neighbours<'_>, place: &Place) -> Finding {
    let found = format!("the old {} log, kept for a rollback", logs.leftover.description.format);
    let mut note = leftover(&place.file, place.len_bytes, &found).as_severity(Severity::Info);
    let remedy = Remedy::MoveAway(Obstacle::Unneeded, vec![place.file.to_path_buf()]);
    note.advice = Some(Advice::usual(remedy, logs.opened.description.path.as_path().into()));
    note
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
        let mut formats = formats_by_name(fs.as_ref(), path, log);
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

/// The formats in which a predecessor of the `opened` log is kept under the name `kept`.
pub(super) fn formats_by_name(fs: &dyn Fs, kept: &Path, opened: &Recognised) -> Vec<Format> {
    let log = opened.store.as_path();
    let own = opened.format;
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
