//! Reports the neighbours of a store: files that no server uses, and logs that a server may open
//! instead of the store.

use std::path::{Component, Path, PathBuf};

use super::choose::Chosen;
use super::is_named_like_log;
use super::redb_files::{Unrelated, is_lost_group};
use super::walk::{BROKEN_LINK, Candidate, DirectoryContents, directory_store, file_candidate};
use crate::api::{Format, RedbSchema, StoreError, io_error, leftover};
use crate::node_files::NodeFiles;
use crate::open::{interrupted_import, reads};
use crate::servers::content::{content, is_leftover, replaced_log};
use crate::servers::questions::Observation;
use crate::servers::snapshots::created_dir;
use crate::servers::{self, Owner, Site, UNKNOWN_PROGRAM, path_with_data_dir};
use raftlog_model::remedy::Precaution;
use raftlog_model::{Finding, Severity};
use raftlog_vfs::{FileKind, Fs, is_file_system_folder, parent_of};

/// The faults for everything in the directory other than `log` itself. `place_faults` report that
/// a server would not open the log.
pub(super) fn faults_beside(
    fs: &dyn Fs,
    log: &Candidate,
    place_faults: Vec<Finding>,
    contents: &DirectoryContents,
    chosen: &Chosen,
    schema: &RedbSchema,
) -> Vec<Finding> {
    let mut faults = Vec::new();
    // With one file for each group the whole directory is the log, and a copy of the log lacks the
    // databases in it. `UnrelatedFiles` turns their findings into a list of tables.
    let is_whole_directory = log.format == Format::Redb && log.files.len() > 1;
    for (file, kind) in &chosen.unrelated {
        let fault = file.stray_fault(kind.describe());
        match kind {
            Unrelated::Copy | Unrelated::OtherName => faults.push(fault),
            Unrelated::Database if is_whole_directory && file.path.starts_with(&log.path) => {
                faults.push(fault.as_severity(Severity::Info));
            }
            Unrelated::Database
            | Unrelated::Imported
            | Unrelated::Exported
            | Unrelated::StateMachine => {}
        }
    }
    for link in &contents.broken_links {
        faults.push(link_fault(fs, log, link, schema));
    }
    if let Some((path, error)) = &contents.unreadable_path {
        faults.push(skipped_fault(path, error));
    }
    faults.extend(place_faults);
    // Some paths next to the store are examined when the store itself is checked, so they are not
    // reported here.
    let is_own = |path: &Path| servers::check_also_covers(log.format, &log.path, path);
    for (path, size_bytes) in contents.leftovers.iter().filter(|(path, _)| !is_own(path)) {
        faults.push(run_leftover(fs, path, *size_bytes));
    }
    let other_logs = chosen.other_logs.iter().filter(|other| !is_own(&other.path));
    faults.extend(other_logs.map(unused_log_fault));
    faults
}

/// The fault for an unreadable file or directory next to a store.
fn skipped_fault(path: &Path, error: &StoreError) -> Finding {
    leftover(path, 0, &format!("skipped: {error}")).as_severity(Severity::Info)
}

/// The note for `store`, if it is a half-finished copy that a server has left.
pub(super) fn half_copy_fault(fs: &dyn Fs, store: &Candidate) -> Option<Finding> {
    let (_, claim) = Owner::of(Observation::HalfCopy(fs, &store.path))?;
    Some(store.stray_fault(claim.evidence).as_severity(Severity::Info))
}

/// The fault for a broken link next to a store. If the link is named like a group's file, that file
/// may be on an unmounted disk.
fn link_fault(fs: &dyn Fs, store: &Candidate, link: &Path, schema: &RedbSchema) -> Finding {
    if is_lost_group(store, link, schema) {
        let explanation = "a broken link named like a group's file; the file is missing";
        return leftover(link, 0, explanation).as_severity(Severity::Error);
    }
    if is_needed_for_snapshots(fs, store, link) {
        return leftover(link, 0, "a broken link in place of the snapshots")
            .as_severity(Severity::Error)
            .with_precaution(Precaution::Mount("; if the disk with the snapshots is not mounted"));
    }
    let fault = leftover(link, 0, BROKEN_LINK);
    let target = fs.read_link(link).unwrap_or_default();
    // A target in the link's own directory was deleted. Any other may be on a disk that is not mounted.
    let is_deleted = target.components().filter(|part| *part != Component::CurDir).count() == 1;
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
    let format = log.format;
    let store = &path_with_data_dir(fs, format, &log.path);
    let root = &servers::data_dir(format, store)?;
    Some(Site { fs, root, store, format }.ownership()?.server)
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
fn unused_log_fault(log: &Candidate) -> Finding {
    let fault = log.stray_fault(&format!("a {} log that no server opens", log.format));
    let is_servers_copy = servers::all().any(|server| server.keeps_copy(log.format, &log.path));
    if is_servers_copy { fault.as_severity(Severity::Info) } else { fault }
}

/// The fault for a file left behind by an interrupted run of raftlog, by an interrupted rewrite of
/// a raft-fastlog log, or by a server's own migration.
fn run_leftover(fs: &dyn Fs, path: &Path, size_bytes: u64) -> Finding {
    if let Some(finding) = interrupted_import::finding(fs, path, size_bytes) {
        return finding;
    }
    if let Some(explanation) = replaced_log(path) {
        return leftover(path, size_bytes, explanation).as_severity(Severity::Info);
    }
    let explanation = if path.extension() == Some("shrink".as_ref()) {
        "left by an interrupted rewrite of raft-fastlog, whose loader ignores it"
    } else {
        "left by an interrupted run"
    };
    leftover(path, size_bytes, explanation)
}

/// The faults for files left behind by runs that were interrupted while writing this store. Such
/// files are named after the store, plus a suffix.
pub(super) fn faults_for_interrupted_runs(
    fs: &dyn Fs,
    store: &Path,
) -> Result<Vec<Finding>, StoreError> {
    let mut faults = Vec::new();
    let Some(name) = store.file_name() else { return Ok(faults) };
    let name = name.to_string_lossy();
    // Some directories may be entered but not listed.
    let Ok(names) = fs.list(parent_of(store)) else { return Ok(faults) };
    for path in names.into_iter().filter(|path| is_leftover(path)) {
        let other = path.file_name().unwrap_or_default().to_string_lossy();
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
    let mut found_beside = Vec::new();
    // If the store is a whole node, the logs beside it belong to other nodes.
    let is_in_node = servers::data_dir(format, store).is_some_and(|dir| dir != store);
    if !is_in_node {
        return Ok(found_beside);
    }
    let Some(parent) = store.parent() else { return Ok(found_beside) };
    for path in fs.list(parent).map_err(io_error("list", parent))? {
        if path.file_name() == store.file_name()
            || is_leftover(&path)
            || is_file_system_folder(fs, &path)
        {
            continue;
        }
        let other = match store_at(fs, &path) {
            Ok(Some(other)) if reads(other.format) => other,
            Ok(_) => continue,
            Err(error) => {
                found_beside.push((None, skipped_fault(&path, &error)));
                continue;
            }
        };
        let is_replaced = format == Format::FastLog && other.is_imported();
        if is_replaced || other.export_number().is_some() || other.is_database(fs, schema)? {
            continue;
        }
        if let Some(fault) = half_copy_fault(fs, &other) {
            found_beside.push((None, fault));
        } else if !other.has_usual_name() {
            found_beside.push((None, unused_log_fault(&other)));
        } else if other.format != format {
            // Only another format is reported. A second log in the same format may belong to another
            // server.
            let explanation =
                format!("a second backend, {}: {}", other.format, describe_when_opened(fs, &other));
            found_beside.push((Some(path), other.stray_fault(&explanation)));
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
    let is_own = |server: &Owner| {
        server.store(format).is_some()
            && server.files.peers.is_none()
            && !server.log.with_two_logs.is_empty()
    };
    let server = server_of(fs, log).or_else(|| servers::all().find(is_own));
    server.unwrap_or(UNKNOWN_PROGRAM).opens_beside_other(format)
}

/// Lists, in one line, the files in a store's directory that are not part of the store.
pub(super) fn describe_unrelated(unrelated: &[(Candidate, Unrelated)]) -> Option<String> {
    const SHOWN: usize = 4;
    let mut names = Vec::new();
    for (file, kind) in unrelated.iter().take(SHOWN) {
        let name = file.path.file_name().unwrap_or_default().to_string_lossy();
        names.push(format!("{} ({})", name.escape_debug(), kind.describe()));
    }
    if unrelated.len() > SHOWN {
        names.push("and others".to_owned());
    }
    let count = match unrelated.len() {
        0 => return None,
        1 => "1 file does not belong to the log".to_owned(),
        count => format!("{count} files do not belong to the log"),
    };
    Some(format!("{count}: {}", names.join(", ")))
}
