//! Recognises the old logs that are kept next to a log for a rollback: `raft.db.old` by
//! `compact --in-place`, and `raft.db.boltdb` and the like by the runbooks of earlier releases.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, leftover};
use crate::journal::{self, Status, resolved};
use crate::open::logs_beside::Neighbours;
use crate::open::{Found, OpenStore, alone, recognise};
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
        if !is_stray || is_ahead {
            continue;
        }
        let Some(place) = finding.place.clone() else { continue };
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
    let mut kept = Vec::new();
    for listed in fs.list(parent_of(&log.store)).unwrap_or_default() {
        let Some(name) = listed.file_name() else { continue };
        let path = log.store.with_file_name(name);
        let mut formats = formats_by_name(fs.as_ref(), &path, log);
        formats.extend(format_if_imported(fs.as_ref(), &path, &log.store));
        if !formats.is_empty()
            && let Ok(Found::Store(found)) = recognise(fs, &path, &alone())
            && formats.contains(&found.format)
            && found.store == path
        {
            kept.push(path);
        }
    }
    kept
}

/// `Redb`, if `kept` is named like the file that the import of `log` keeps.
fn format_if_imported(fs: &dyn Fs, kept: &Path, log: &Path) -> Option<Format> {
    let (name, _) = kept.file_name()?.to_str()?.split_once(".imported")?;
    let original = kept.with_file_name(name);
    // The other placeholders in the directory belong to other shards.
    let fastlog = placeholder::read(fs, &original).ok().flatten();
    let leads_to_log = fastlog.is_some_and(|fastlog| fastlog.file_name() == log.file_name());
    (leads_to_log || original == log).then_some(Format::Redb)
}

/// The kept log that `finding` is about, if the log in use continues it.
pub fn kept_log(finding: &Finding) -> Option<&Path> {
    let is_note = (finding.code, finding.severity) == (Code::STRAY_FILES, Severity::Info);
    let is_unneeded = matches!(finding.remedy(), Some(Remedy::MoveAway(Obstacle::Unneeded, _)));
    if is_note && is_unneeded { finding.file() } else { None }
}

/// The formats in which a predecessor of the `opened` log is kept under the name `kept`.
pub(super) fn formats_by_name(fs: &dyn Fs, kept: &Path, opened: &Recognised) -> Vec<Format> {
    let log = opened.store.as_path();
    let Some(suffix) = kept.extension() else { return Vec::new() };
    let original = kept.with_extension("");
    let mut formats = Vec::new();
    for (format, own_suffix) in SUFFIXES {
        // A log that was compacted, and so kept as `.old`, may have been converted since.
        if format == opened.format || (suffix != own_suffix && suffix != "old") {
            continue;
        }
        let was_log = original == log
            || (kept.parent() == log.parent() && has_usual_name(format, &original))
            || matches!(placeholder::read(fs, &original), Ok(Some(_)));
        if was_log {
            formats.push(format);
        }
    }
    // A compaction keeps the format. The log may be a link to the file that was compacted.
    if suffix == "old"
        && (original == log || fs.canonicalize(log).ok() == fs.canonicalize(&original).ok())
    {
        formats.push(opened.format);
    }
    formats
}
