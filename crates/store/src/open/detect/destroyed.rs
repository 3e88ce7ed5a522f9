//! Keeps a copy from passing for the log. A file that has lost its beginning has no format, so the
//! search finds only what lies around it.
//!
//! 1. If every log that was found is named like a copy of one file without a format, that file is the
//!    destroyed log, and detection fails ([`destroyed_original`]).
//! 2. If no log was found, a single redb file in which entries remain is the destroyed log
//!    ([`headless_redb`]). It is opened only with `--from redb`.
//! 3. If a log was chosen, but nothing proves that the node uses it, each destroyed file that may have
//!    been the real log gets a finding ([`doubts`]).

use std::cell::LazyCell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::is_named_like_log;
use super::missing::missing_log_fault;
use super::procedures::search_as_redb;
use super::redb_files::is_copy_beside;
use super::walk::{Candidate, OtherFile};
use crate::api::{Format, leftover};
use crate::formats::embedded::StoreKind;
use crate::formats::fastlog::ANCHOR_FILE;
use crate::formats::format_of_remains;
use crate::io::files::has_bytes_at;
use crate::node_files::copy_folders;
use crate::open::app_files::{app_files_at, is_same_place};
use crate::open::only;
use crate::open::procedures::find_log;
use crate::servers::set_aside::{has_word_for_copy, original_of};
use crate::servers::{data_dir, usual_format_at};
use raftlog_model::remedy::{Precaution, Remedy};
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
    let original = others
        .iter()
        .find(|file| logs.iter().all(|log| is_copy_of(fs.as_ref(), dir, log, file)))?;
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
pub(super) fn headless_redb(fs: &Arc<dyn Fs>, others: &[OtherFile]) -> Option<PathBuf> {
    let logs = others.iter().map(|file| &file.path).filter(|path| {
        usual_format_at(path) == Format::Redb && format_of_remains(fs, path) == Some(Format::Redb)
    });
    only(logs).cloned()
}

/// Whether the path of `log` suggests that it is a copy of `file`, which has no format.
fn is_copy_of(fs: &dyn Fs, dir: &Path, log: &Path, file: &OtherFile) -> bool {
    let path = &file.path;
    // A name such as `raft.db.bak` is enough. The weaker signs below also need `file` to look like a
    // former database.
    if original_of(log).as_ref() == Some(path) {
        return true;
    }
    // `NAME.fastlog` is a conversion, with which the program may have continued.
    let is_named_after = is_copy_beside(path, log, &['.', '-', '_'])
        && log.extension().is_none_or(|ending| ending != "fastlog");
    let is_alike = log.extension() == path.extension() || log.file_stem() == path.file_stem();
    let is_called_copy = is_alike && has_word_for_copy(dir, log) && !has_word_for_copy(dir, path);
    let is_in_copy_folder = || {
        path.extension() == Some("redb".as_ref())
            && copy_folders(&[path, log], |_, _, _| true)
                .iter()
                .any(|folder| log.starts_with(folder))
    };
    (is_named_after || is_called_copy || is_in_copy_folder()) && was_database(fs, file)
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
    let has_name_of_log = path.extension() == Some("redb".as_ref()) || is_named_like_log(path);
    (has_name_of_log && is_wiped(fs, file)).then_some(path)
}

/// The redb file that the FastLog `log` records as its state machine, whose damage is reported as such.
fn recorded_state(fs: &Arc<dyn Fs>, dir: &Path, log: &Candidate) -> Option<PathBuf> {
    if log.format != Format::FastLog {
        return None;
    }
    let state = app_files_at(fs, &log.path, dir)?.state?;
    if state.is_certain && state.kind == Some(StoreKind::Redb) { state.path } else { None }
}

/// The findings that cast doubt on `log` being the log in use: destroyed files that may have been the
/// log, and a name like that of a renamed copy. There are none for a log at a server's place.
pub(super) fn doubts(
    shared: &Arc<dyn Fs>,
    dir: &Path,
    log: &Candidate,
    others: &[OtherFile],
) -> Vec<Finding> {
    let mut findings = Vec::new();
    if log.path == dir || log.is_at_servers_place() {
        return findings;
    }
    let fs = shared.as_ref();
    let shown = log.path.display();
    let step = "Before the application starts, find out which log it opens, and verify that log \
        by its path";
    // Reading the record takes a pass over the log.
    let state = LazyCell::new(|| recorded_state(shared, dir, log));
    for file in others.iter().filter(|file| !has_word_for_copy(dir, &file.path)) {
        // A log beside its conversion has another ending, so its remaining entries must show what it was.
        let was_log = was_database(fs, file)
            && (file.path.extension() == log.path.extension()
                || format_of_remains(shared, &file.path).is_some());
        let destroyed = if was_log { Some(&*file.path) } else { wiped_log(fs, file) };
        let Some(path) = destroyed else { continue };
        if state.as_ref().is_some_and(|state| is_same_place(fs, state, path)) {
            continue;
        }
        let found =
            format!("empty or unreadable, and it may have been the log rather than {shown}");
        // A server would start on an empty log, and forget its vote.
        let is_at_servers_place = data_dir(Format::BoltDb, path).is_some();
        let severity = if is_at_servers_place { Severity::Error } else { Severity::Warning };
        findings.push(leftover(path, file.size_bytes, &found).as_severity(severity));
    }
    if let Some(original) = original_of(&log.path) {
        let found =
            format!("there is no log at this path, and {shown} is named like a renamed copy");
        // A directory without that name may be just a place for copies.
        let is_there = fs.symlink_metadata(&original).is_ok();
        let severity = if is_there { Severity::Error } else { Severity::Warning };
        findings.push(leftover(&original, 0, &found).as_severity(severity));
    }
    findings.into_iter().map(|finding| finding.with_remedy(find_log(step))).collect()
}
