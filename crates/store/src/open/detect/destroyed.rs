//! Keeps a copy from passing for the log. A file that has lost its beginning has no format, so the
//! search finds only what lies around it.

use std::cell::LazyCell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{Format, leftover};
use crate::formats::embedded::StoreKind;
use crate::formats::fastlog::ANCHOR_FILE;
use crate::formats::format_of_remains;
use crate::io::files::has_bytes_at;
use crate::node_files::copy_folders;
use crate::open::app_files::{app_files_at, is_same_place};
use crate::open::detect::is_named_like_log;
use crate::open::detect::missing::missing_log_fault;
use crate::open::detect::procedures::search_as_redb;
use crate::open::detect::redb_files::is_copy_beside;
use crate::open::detect::walk::{Candidate, OtherFile};
use crate::servers::set_aside::{has_word_for_copy, original_of};
use crate::servers::{data_dir, usual_format_at};
use raftlog_model::remedy::{Loss, Precaution, Procedure, Remedy};
use raftlog_model::{Finding, Severity};
use raftlog_vfs::Fs;

/// Longer than the zeros with which a sound BoltDB file begins.
const WIPED_HEAD: [u8; 64] = [0; 64];

/// The damage of the log in `dir`, if all the `logs` that were found are copies of one of `others`.
pub(super) fn destroyed_original(
    fs: &Arc<dyn Fs>,
    dir: &Path,
    logs: &[PathBuf],
    others: &[OtherFile],
) -> Option<Finding> {
    let first = logs.first()?;
    let is_original =
        |file: &&OtherFile| logs.iter().all(|log| is_copy_of(fs.as_ref(), dir, log, file));
    let original = others.iter().find(is_original)?;
    let copy = format!(
        ".\nraftlog found {}, an earlier copy, and reads it only if you specify its path. For a \
         single-node cluster that copy counts as a backup",
        first.display()
    );
    let damage = missing_log_fault(fs, &original.path).and(&copy);
    let may_have_pages = original.size_bytes > 0
        && usual_format_at(&original.path) == Format::Redb
        && matches!(damage.remedy(), Some(Remedy::KeepAndRejoin { .. } | Remedy::Repair(_)));
    let search = may_have_pages.then(|| search_as_redb(&original.path));
    Some(damage.with_precaution(Precaution::OldCopy).with_remedy(search))
}

/// The only one of `others` that is a redb log without its beginning.
pub(super) fn headless_redb<'o>(fs: &Arc<dyn Fs>, others: &'o [OtherFile]) -> Option<&'o Path> {
    let is_log = |path: &&Path| {
        usual_format_at(path) == Format::Redb && format_of_remains(fs, path) == Some(Format::Redb)
    };
    let mut logs = others.iter().map(|file| file.path.as_path()).filter(is_log);
    let first = logs.next()?;
    logs.next().is_none().then_some(first)
}

fn is_copy_of(fs: &dyn Fs, dir: &Path, log: &Path, file: &OtherFile) -> bool {
    let path = &file.path;
    // A program may have gone on with the conversion `NAME.fastlog`.
    let is_named_after = is_copy_beside(path, log, &['.', '-', '_'])
        && log.extension().is_none_or(|ending| ending != "fastlog");
    let is_alike = log.extension() == path.extension() || log.file_stem() == path.file_stem();
    let is_called_copy = is_alike && has_word_for_copy(dir, log) && !has_word_for_copy(dir, path);
    let is_in_copy =
        || copy_folders(&[path, log], |_, _, _| true).iter().any(|folder| log.starts_with(folder));
    original_of(log).as_ref() == Some(path)
        || (is_named_after
            || is_called_copy
            || (path.extension() == Some("redb".as_ref()) && is_in_copy()))
            && was_database(fs, file)
}

/// Whether a file of no format is named like a database that may hold a log.
fn was_database(fs: &dyn Fs, file: &OtherFile) -> bool {
    let path = &file.path;
    match path.extension().and_then(|ending| ending.to_str()) {
        Some("redb") => true,
        // Sound databases of many other kinds have these endings too.
        Some("db" | "bolt") => path.ends_with("raft.db") || is_wiped(fs, file),
        _ => is_named_like_log(path) && is_wiped(fs, file),
    }
}

fn is_wiped(fs: &dyn Fs, file: &OtherFile) -> bool {
    file.size_bytes == 0 || matches!(has_bytes_at(fs, &file.path, 0, &WIPED_HEAD), Ok(true))
}

/// The log that `file` was, or was a part of, if nothing is left of it but a name that only logs have.
fn wiped_log<'f>(fs: &dyn Fs, file: &'f OtherFile) -> Option<&'f Path> {
    let path = file.path.as_path();
    if path.ends_with(ANCHOR_FILE) {
        return path.parent();
    }
    let is_named_so = path.extension().is_some_and(|it| it == "redb") || is_named_like_log(path);
    (is_named_so && is_wiped(fs, file)).then_some(path)
}

/// The redb file that the FastLog `log` records as its state machine, whose damage is reported as such.
fn recorded_state(fs: &Arc<dyn Fs>, dir: &Path, log: &Candidate) -> Option<PathBuf> {
    if log.format != Format::FastLog {
        return None;
    }
    let state = app_files_at(fs, &log.path, dir)?.state?;
    state.path.filter(|_| state.is_certain && state.kind == Some(StoreKind::Redb))
}

/// What speaks against `log` being the one in use, if no known server says where that is.
pub(super) fn doubts(
    shared: &Arc<dyn Fs>,
    dir: &Path,
    log: &Candidate,
    others: &[OtherFile],
) -> Vec<Finding> {
    if log.path == dir || log.has_usual_name() && log.data_dir().is_some() {
        return Vec::new();
    }
    let (fs, shown) = (shared.as_ref(), log.path.display());
    // A log beside its conversion has another ending, so its remaining entries must show what it was.
    let is_like_log = |path: &Path| {
        path.extension() == log.path.extension() || format_of_remains(shared, path).is_some()
    };
    // Reading the record takes a pass over the log.
    let state = LazyCell::new(|| recorded_state(shared, dir, log));
    let destroyed = others.iter().filter_map(|file| {
        if has_word_for_copy(dir, &file.path) {
            return None;
        }
        let has_remains = was_database(fs, file) && is_like_log(&file.path);
        let path = if has_remains { &file.path } else { wiped_log(fs, file)? };
        if state.as_ref().is_some_and(|state| is_same_place(fs, state, path)) {
            return None;
        }
        let found =
            format!("empty or unreadable, and it may have been the log rather than {shown}");
        // A server would start on an empty log, and forget its vote.
        let is_at_servers_place = data_dir(Format::BoltDb, path).is_some();
        let severity = if is_at_servers_place { Severity::Error } else { Severity::Warning };
        Some(leftover(path, file.size_bytes, &found).as_severity(severity))
    });
    let replaced = original_of(&log.path).map(|original| {
        let found =
            format!("there is no log at this path, and {shown} is named like a renamed copy");
        // A directory without that name may be just a place for copies.
        let is_there = fs.symlink_metadata(&original).is_ok();
        let severity = if is_there { Severity::Error } else { Severity::Warning };
        leftover(&original, 0, &found).as_severity(severity)
    });
    let text = "Before the application starts, find out which log it opens, and verify that log \
        by its path";
    let remedy = Remedy::from(Procedure::sentence("find-log", Loss::Nothing, text));
    destroyed.chain(replaced).map(|finding| finding.with_remedy(remedy.clone())).collect()
}
