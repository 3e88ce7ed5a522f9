//! Recognises stores by their content.
//!
//! File names are only used to decide which of several stores a server would open, which server
//! owns a directory, and whether an empty file should have been a log.
//!
//! `directory` finds the log in a directory. `expected` decides whether a log is missing, `missing`
//! explains why, and `neighbours` reports other files and logs next to a store. `moved` follows a log from redb to
//! FastLog. `destroyed` prevents a copy from being mistaken for the log.

mod destroyed;
mod directory;
mod expected;
mod missing;
mod moved;
mod neighbours;
mod procedures;
mod redb_files;
mod second_names;
mod stable_file;
mod walk;

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, OpenOptions, StoreError, StoreFile, io_error};
use crate::formats::redb::described::ConfirmedLayout;
use crate::journal::{self, Recorded};
use crate::open::OpenError;
use crate::open::detect::directory::detect_directory;
use crate::open::detect::missing::{compressed_part_faults, missing_log_fault};
use crate::open::detect::neighbours::{faults_for_interrupted_runs, other_logs_beside};
use crate::open::detect::walk::{Candidate, directory_store, file_candidate};
use crate::open::hidden_log::covered_log;
use crate::open::interrupted_import;
use crate::servers::content::{Content, content};
use crate::servers::{Recognised, Site, has_usual_name, path_with_data_dir};
use crate::target::wal_placeholder;
use raftlog_model::Finding;
use raftlog_model::remedy::{Remedy, RepairEffect};
use raftlog_vfs::{FileKind, Fs, OpenMode, parent_of, read_exact_at};

pub use crate::api::NO_SUCH_PATH;
pub use crate::io::packing::Packing;
#[doc(hidden)]
pub use expected::has_names_of_node;
#[doc(hidden)]
pub use stable_file::stable_file;

/// The message for renamed etcd segments.
pub(crate) const RENAMED: &str = "these are renamed etcd WAL segments; rename each to the \
                           name after its arrow";
/// The message for renamed etcd segments when raftlog cannot reconstruct their original names.
pub(crate) const NAMES_LOST: &str = "these are etcd WAL segments whose original names are lost";

/// What was recognised at a path.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Found {
    /// A store. Some formats are only recognised and cannot be read.
    Store(Box<Recognised>),
    /// An archive, and how it was recognised, one reason per line. It can be verified and restored.
    Archive(Vec<String>),
}

/// Recognises the file or directory at `path` without reading all of it.
///
/// # Errors
/// `NotFound` if the path holds no known format (the error lists what it holds), `Ambiguous` if
/// there are several stores, `Unsupported` for a store that raftlog cannot read, damage if a
/// server's log is empty or missing, `Io` if a system call fails.
pub fn recognise(fs: &Arc<dyn Fs>, path: &Path, options: &OpenOptions) -> Result<Found, OpenError> {
    let mut found =
        find(fs, path, options).map_err(|error| error.about(fs.as_ref(), path, None))?;
    if let Found::Store(store) = &mut found
        && store.store == path
        && !options.alone
    {
        moved::note_stale_logs(fs, store);
    }
    Ok(found)
}

fn find(fs: &Arc<dyn Fs>, path: &Path, options: &OpenOptions) -> Result<Found, OpenError> {
    let changes = journal::concerning(fs.as_ref(), path)?;
    let options = &ConfirmedLayout::added_to(journal::layout_in(&changes).as_ref(), options);
    refuse_unfinished(changes)?;
    if let Some(finding) = covered_log(fs.as_ref(), path) {
        return Err(finding.into());
    }
    if let Some(copy) = interrupted_import::log_in_use(fs, path) {
        let mut store = detect_directory(fs, &copy, options)?;
        store.findings.extend(interrupted_import::finding(fs.as_ref(), &copy, 0));
        return Ok(Found::Store(Box::new(store)));
    }
    let metadata = match fs.metadata(path) {
        Ok(metadata) => metadata,
        Err(_) if wal_placeholder::is_at(fs.as_ref(), path) => {
            let log = path.with_file_name(wal_placeholder::LOG_NAME);
            let reason = "this log has been converted to raft-wal; specify the directory instead";
            let error = not_found(path, reason, vec![log.display().to_string()]);
            return Err(error.with_remedy(Remedy::NameDirectory(log)));
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(not_found(path, NO_SUCH_PATH, Vec::new()));
        }
        Err(error) => return Err(io_error("access", path)(error).into()),
    };
    match metadata.kind {
        FileKind::File => detect_file(fs, path, metadata.size_bytes, options),
        FileKind::Dir => {
            let store = detect_directory(fs, path, options)?;
            Ok(Found::Store(Box::new(store)))
        }
        FileKind::Link | FileKind::Other => {
            Err(not_found(path, "neither a file nor a directory", Vec::new()))
        }
    }
}

/// Refuses a node with an interrupted change. Findings about its half-changed files would be wrong, and
/// their remedies could do harm.
fn refuse_unfinished(changes: Vec<Recorded>) -> Result<(), OpenError> {
    match changes.iter().find(|change| !change.status.is_finished()) {
        Some(change) => Err(procedures::unfinished_change(change).into()),
        None => Ok(()),
    }
}

fn not_found(path: &Path, reason: &str, seen: Vec<String>) -> OpenError {
    StoreError::NotFound { path: path.to_owned(), reason: reason.to_owned(), seen }.into()
}

/// Recognises the file at `path`.
fn detect_file(
    fs: &Arc<dyn Fs>,
    path: &Path,
    size_bytes: u64,
    options: &OpenOptions,
) -> Result<Found, OpenError> {
    let found = content(fs.as_ref(), path)?;
    if size_bytes == 0 {
        if is_named_like_log(path) {
            return Err(missing_log_fault(fs, path).into());
        }
        return Err(not_found(path, &found.describe(), Vec::new()));
    }
    if let Content::Placeholder(fastlog) = &found {
        let copy = interrupted_import::log_in_use(fs, fastlog);
        return Err(moved::error(fs.as_ref(), path, copy.as_ref().unwrap_or(fastlog)));
    }
    let fs = fs.as_ref();
    let recognised = file_candidate(path, size_bytes, &found);
    let candidate = match (recognised, options.format) {
        (Some(candidate), None) => candidate,
        (Some(candidate), Some(format)) if candidate.format == format => candidate,
        (Some(candidate), Some(format)) => return Err(another_format(path, &candidate, format)),
        (None, Some(format)) if format.facts().is_directory => {
            let reason =
                format!("a {format} log is a directory, but this is a file: {}", found.describe());
            return Err(not_found(path, &reason, Vec::new()));
        }
        (None, Some(_)) if matches!(found, Content::Archive(_) | Content::Part(..)) => {
            return other_file(fs, path, found);
        }
        (None, Some(format)) => Candidate {
            path: path.to_owned(),
            format,
            evidence: vec![format!(
                "read as {format}, as requested by --from; its content looks like this: {}",
                found.describe()
            )],
            files: vec![StoreFile { path: path.to_owned(), size_bytes }],
            unreadable: None,
        },
        (None, None) => return other_file(fs, path, found),
    };
    let faults = if options.alone { Vec::new() } else { faults_for_interrupted_runs(fs, path)? };
    let store = describe(fs, path, candidate, faults, options)?;
    Ok(Found::Store(Box::new(store)))
}

/// The error for a store whose format differs from the one that the operator requested.
fn another_format(path: &Path, candidate: &Candidate, requested: Format) -> OpenError {
    let reason = format!("its content is {}, not {requested}", candidate.format);
    not_found(path, &reason, candidate.evidence.clone())
}

/// Handles a file that is not a store. Accepts an archive; otherwise the error describes the file.
fn other_file(fs: &dyn Fs, path: &Path, found: Content) -> Result<Found, OpenError> {
    match found {
        Content::Archive(evidence) => Ok(Found::Archive(vec![evidence])),
        Content::Part(format, _) => {
            // Some formats have their files one level below the store directory.
            let is_store = |dir: &&Path| matches!(directory_store(fs, dir), Ok(Some(_)));
            let store = path.ancestors().skip(1).take(2).find(is_store);
            let dir = store.or(path.parent()).unwrap_or(path);
            let reason =
                format!("this file is part of a {format} directory; specify the directory instead");
            let remedy = Remedy::NameDirectory(dir.to_owned());
            Err(not_found(path, &reason, vec![dir.display().to_string()]).with_remedy(remedy))
        }
        other => {
            let reason = format!("no Raft log of a known format: {}", other.describe());
            // A log whose beginning is lost has no recognisable format.
            Err(match other {
                Content::Unknown(_) => {
                    let remedy = Remedy::Repair(RepairEffect::Searches);
                    not_found(path, &reason, Vec::new()).with_remedy(remedy)
                }
                _ => not_found(path, &reason, Vec::new()),
            })
        }
    }
}

/// Whether a known server uses this name for its log file.
fn is_named_like_log(path: &Path) -> bool {
    Format::ALL
        .into_iter()
        .any(|format| !format.facts().is_directory && has_usual_name(format, path))
}

/// Describes a recognised store: the server that uses it, and other logs next to it. `path` is the
/// path that the operator named. Faults found here are appended to `faults`.
fn describe(
    fs: &dyn Fs,
    path: &Path,
    candidate: Candidate,
    mut faults: Vec<Finding>,
    options: &OpenOptions,
) -> Result<Recognised, StoreError> {
    if !options.alone
        && let Some(fault) = moved::retired_fault(&candidate)
    {
        faults.push(fault);
    }
    let Candidate { path: store, format, evidence, files, unreadable } = candidate;
    if let Some(what) = unreadable {
        let next_step = "convert it on a machine with the same byte order first".to_owned();
        return Err(StoreError::Unsupported { path: store, what, next_step });
    }
    if format.facts().is_directory {
        faults.extend(compressed_part_faults(fs, &store));
    }
    let place = path_with_data_dir(fs, format, &store);
    let depth = store.strip_prefix(path).map_or(0, |below| below.iter().count());
    let data_dir = if store != path {
        // The operator has named a directory above the store, which serves as the data directory by default.
        Site::root_of(fs, format, &place, depth).or_else(|| Some(path.to_owned()))
    } else if options.alone {
        None
    } else {
        Site::root_of(fs, format, &place, depth)
    };
    let stable_file = stable_file(fs, format, &store)?;
    let stable_name = stable_file.as_deref().and_then(Path::file_name);
    let mut other_logs = Vec::new();
    if store == path && !options.alone {
        for (other, fault) in other_logs_beside(fs, format, &place, &options.redb)? {
            // The file with the term and the vote belongs to this log, and is not another log.
            if stable_name.is_some() && fault.file().and_then(Path::file_name) == stable_name {
                continue;
            }
            if let Some(other) = other {
                other_logs.push(other);
            }
            faults.push(fault);
        }
    }
    let ownership =
        data_dir.as_deref().and_then(|root| Site { fs, root, store: &place, format }.ownership());
    let mut stated_id = None;
    if matches!(format, Format::Redb | Format::FastLog) && !options.alone {
        let mut folders = data_dir.as_deref().into_iter().chain([parent_of(&store)]);
        stated_id = folders.find_map(|folder| id_in(fs, &folder.join("node-id")));
    }
    Ok(Recognised {
        path: path.to_owned(),
        store,
        format,
        evidence,
        ownership,
        data_dir,
        files,
        findings: faults,
        other_logs,
        in_other_formats: Vec::new(),
        server_place: None,
        move_back: None,
        stable_file,
        later_log: None,
        divergence: None,
        may_be_copy: false,
        is_of_application: false,
        stated_id,
        salvaged_state: None,
        app_files: None,
    })
}

/// The text of `path`, if it is a file that is short enough for an id.
fn id_in(fs: &dyn Fs, path: &Path) -> Option<String> {
    const ID_BYTES_MAX: u64 = 256;
    let found = fs.metadata(path).ok()?;
    if found.kind != FileKind::File || found.size_bytes > ID_BYTES_MAX {
        return None;
    }
    let mut bytes = vec![0; usize::try_from(found.size_bytes).ok()?];
    read_exact_at(fs.open(path, OpenMode::Read).ok()?.as_ref(), 0, &mut bytes).ok()?;
    Some(String::from_utf8(bytes).ok()?.trim_start_matches('\u{feff}').trim().to_owned())
}

#[cfg(test)]
mod tests;
