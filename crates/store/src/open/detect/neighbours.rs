//! Reports the neighbours of a store: files that no server uses, and logs that a server may open
//! instead of the store.

use std::path::{Component, Path, PathBuf};

use crate::api::leftover;
use crate::api::{Format, RedbSchema, StoreError, StoreFile, io_error};
use crate::node_files::NodeFiles;
use crate::open::detect::is_named_like_log;
use crate::open::detect::moved::{export_number, is_imported};
use crate::open::detect::redb_files::{Unrelated, is_database, is_lost_group};
use crate::open::detect::walk::{Candidate, directory_store, file_candidate};
use crate::open::{interrupted_import, reads};
use crate::servers::content::content;
use crate::servers::content::{is_leftover, replaced_log};
use crate::servers::questions::Observation;
use crate::servers::snapshots::created_dir;
use crate::servers::{self, Owner, Site, UNKNOWN_PROGRAM, path_with_data_dir};
use raftlog_model::remedy::Precaution;
use raftlog_model::{Finding, Severity};
use raftlog_vfs::{FileKind, Fs, is_file_system_folder, parent_of};

/// The fault for an unreadable file or directory next to a store.
pub(super) fn skipped_fault(path: &Path, error: &StoreError) -> Finding {
    leftover(path, 0, &format!("skipped: {error}")).as_severity(Severity::Info)
}

/// The fault for a broken link next to a store. If the link is named like a group's file, that file
/// may be on an unmounted disk.
pub(super) fn link_fault(
    fs: &dyn Fs,
    store: &Candidate,
    (link, explanation): (&Path, &str),
    schema: &RedbSchema,
) -> Finding {
    if is_lost_group(store, link, schema) {
        let explanation = "a broken link named like a group's file; the file is missing";
        return leftover(link, 0, explanation).as_severity(Severity::Error);
    }
    if is_needed_for_snapshots(fs, store, link) {
        return leftover(link, 0, "a broken link in place of the snapshots")
            .as_severity(Severity::Error)
            .with_precaution(Precaution::Mount("; if the disk with the snapshots is not mounted"));
    }
    let fault = leftover(link, 0, explanation);
    let target = fs.read_link(link).unwrap_or_default();
    // A target in the link's own directory was deleted. Any other may be on a disk that is not mounted.
    let is_deleted = target.components().filter(|it| *it != Component::CurDir).count() == 1;
    if is_transient(link) || is_transient(&target) || (is_deleted && !may_be_needed(store, link)) {
        return fault.as_severity(Severity::Info);
    }
    fault
}

/// Whether the program of `log` may open `path`, or create something there.
fn may_be_needed(log: &Candidate, path: &Path) -> bool {
    let data_dir = log.data_dir();
    let files = NodeFiles::around(data_dir.as_deref().unwrap_or(parent_of(&log.path)), &log.path);
    files.may_be_needed(path, data_dir.as_deref()) || is_named_like_log(path)
}

/// Whether the server of `log` does not start without a directory at `path`. A server with a state file
/// uses that directory only to receive a snapshot.
fn is_needed_for_snapshots(fs: &dyn Fs, log: &Candidate, path: &Path) -> bool {
    let is_usual = |server: Owner| {
        server.files.state_file.is_none() && server.files.snapshot_folders.is_empty()
    };
    created_dir(log.format, &log.path).is_some_and(|dir| dir == path)
        && server_of(fs, log).is_none_or(is_usual)
}

/// The server that the files around `log` show.
fn server_of(fs: &dyn Fs, log: &Candidate) -> Option<Owner> {
    let (format, store) = (log.format, &path_with_data_dir(fs, log.format, &log.path));
    let root = &servers::data_dir(format, store)?;
    Site { fs, root, store, format }.ownership().map(|it| it.server)
}

/// Whether `path` is named like a text log, a rotated one, a socket or a pid file, which come and go.
fn is_transient(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    // As in `app.log.1` or `app.log-20260101.gz`.
    let is_rotated = name.rsplit_once(".log").is_some_and(|(_, suffix)| {
        matches!(suffix.as_bytes(), [b'.' | b'-', digit, ..] if digit.is_ascii_digit())
    });
    is_rotated || [".log", ".sock", ".pid"].iter().any(|ending| name.ends_with(ending))
}

/// The fault for a log that no server opens.
pub(super) fn unused_log_fault(log: &Candidate) -> Finding {
    let explanation = format!("a {} log that no server opens", log.format);
    let fault = leftover(&log.path, total_bytes(&log.files), &explanation);
    match servers::all().any(|server| server.keeps_copy(log.format, &log.path)) {
        true => fault.as_severity(Severity::Info),
        false => fault,
    }
}

/// The fault for a file left behind by an interrupted run of raftlog, by an interrupted rewrite of
/// a raft-fastlog log, or by a server's own migration.
pub(super) fn run_leftover(fs: &dyn Fs, path: &Path, size_bytes: u64) -> Finding {
    if let Some(finding) = interrupted_import::finding(fs, path, size_bytes) {
        return finding;
    }
    if let Some(explanation) = replaced_log(path) {
        return leftover(path, size_bytes, explanation).as_severity(Severity::Info);
    }
    let explanation = match path.extension().is_some_and(|suffix| suffix == "shrink") {
        true => "left by an interrupted rewrite of raft-fastlog, whose loader ignores it",
        false => "left by an interrupted run",
    };
    leftover(path, size_bytes, explanation)
}

/// The faults for files left behind by runs that were interrupted while writing this store. Such
/// files are named after the store, plus a suffix.
pub(super) fn faults_for_interrupted_runs(
    fs: &dyn Fs,
    store: &Path,
) -> Result<Vec<Finding>, StoreError> {
    let Some(name) = store.file_name().map(|name| name.to_string_lossy()) else {
        return Ok(Vec::new());
    };
    let mut faults = Vec::new();
    // Some directories may be entered but not listed.
    let Ok(names) = fs.list(parent_of(store)) else { return Ok(faults) };
    for path in names.into_iter().filter(|path| is_leftover(path)) {
        let other = path.file_name().map(|name| name.to_string_lossy()).unwrap_or_default();
        if other.strip_prefix(&*name).is_some_and(|suffix| suffix.starts_with('.')) {
            let found = fs.symlink_metadata(&path).map_err(io_error("access", &path))?;
            faults.push(run_leftover(fs, &path, found.size_bytes));
        }
    }
    Ok(faults)
}

/// The faults for other logs next to a store that the operator named directly. Each fault is paired
/// with the log's path if a server may open that log.
pub(super) fn other_logs_beside(
    fs: &dyn Fs,
    format: Format,
    store: &Path,
    schema: &RedbSchema,
) -> Result<Vec<(Option<PathBuf>, Finding)>, StoreError> {
    // Beside a store that is a whole node lie other nodes.
    let is_in_node = servers::data_dir(format, store).is_some_and(|dir| dir != store);
    let Some(parent) = store.parent().filter(|_| is_in_node) else {
        return Ok(Vec::new());
    };
    let mut found_beside = Vec::new();
    for path in fs.list(parent).map_err(io_error("list", parent))? {
        if path.file_name() == store.file_name()
            || is_leftover(&path)
            || is_file_system_folder(fs, &path)
        {
            continue;
        }
        let found = store_at(fs, &path).unwrap_or_else(|error| {
            found_beside.push((None, skipped_fault(&path, &error)));
            None
        });
        let Some(other) = found.filter(|other| reads(other.format)) else { continue };
        let is_replaced = format == Format::FastLog && is_imported(&other);
        if is_replaced || export_number(&other).is_some() || is_database(fs, &other, schema)? {
            continue;
        }
        if let Some(why) =
            Owner::of(Observation::HalfCopy(fs, &path)).map(|(_, claim)| claim.evidence)
        {
            let fault = leftover(&path, total_bytes(&other.files), why);
            found_beside.push((None, fault.as_severity(Severity::Info)));
            continue;
        }
        if !other.has_usual_name() {
            found_beside.push((None, unused_log_fault(&other)));
            continue;
        }
        // A second log in the same format may belong to another server.
        if other.format != format {
            let explanation =
                format!("a second backend, {}: {}", other.format, describe_when_opened(fs, &other));
            let fault = leftover(&path, total_bytes(&other.files), &explanation);
            found_beside.push((Some(path), fault));
        }
    }
    Ok(found_beside)
}

/// The store at `path`, if there is one. Links are not followed.
fn store_at(fs: &dyn Fs, path: &Path) -> Result<Option<Candidate>, StoreError> {
    let metadata = fs.symlink_metadata(path).map_err(io_error("access", path))?;
    Ok(match metadata.kind {
        FileKind::File => file_candidate(path, metadata.size_bytes, &content(fs, path)?),
        FileKind::Dir => directory_store(fs, path)?,
        FileKind::Link | FileKind::Other => None,
    })
}

/// A phrase that describes when a server opens this log, given that a log in another format exists
/// next to it.
pub(super) fn describe_when_opened(fs: &dyn Fs, log: &Candidate) -> &'static str {
    let format = log.format;
    // The servers on hashicorp/raft share their formats, so a format does not tell them apart.
    let is_own = |it: &Owner| {
        it.store(format).is_some() && it.files.peers.is_none() && !it.log.with_two_logs.is_empty()
    };
    let server = server_of(fs, log).or_else(|| servers::all().find(is_own));
    server.unwrap_or(UNKNOWN_PROGRAM).opens_beside_other(format)
}

/// Lists, in one line, the files in a store's directory that are not part of the store.
pub(super) fn describe_unrelated(unrelated: &[(Candidate, Unrelated)]) -> Option<String> {
    const SHOWN: usize = 4;
    let name = |(file, kind): &(Candidate, Unrelated)| {
        let name = file.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        format!("{} ({})", name.escape_debug(), kind.describe())
    };
    let mut names: Vec<String> = unrelated.iter().take(SHOWN).map(name).collect();
    names.extend((unrelated.len() > SHOWN).then(|| "and others".to_owned()));
    let count = match unrelated.len() {
        0 => return None,
        1 => "1 file does not belong to the log".to_owned(),
        count => format!("{count} files do not belong to the log"),
    };
    Some(format!("{count}: {}", names.join(", ")))
}

pub(super) fn total_bytes(files: &[StoreFile]) -> u64 {
    files.iter().map(|file| file.size_bytes).sum()
}
