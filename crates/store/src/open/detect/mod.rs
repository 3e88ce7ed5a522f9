//! Recognises stores by their content.
//!
//! File names are only used to decide which of several stores a server would open, which server
//! owns a directory, and whether an empty or unrecognisable file should have been a log.
//!
//! # Terms
//! - A *candidate* is a store that the search of a directory has found (`walk`).
//! - A *usual name* is a name under which a known server opens its log, such as `raft.db`. A *server's
//!   place* is the whole path at which it does so, such as `DATA/raft/raft.db`.
//! - An *empty place* is a path where the surrounding names suggest a log, but where no candidate is.
//! - A *placeholder* takes the name of a redb log that has moved to FastLog, and records the new path.
//! - A log is opened *alone* if the other files of its node are ignored.
//!
//! # Order
//! 1. Refuse a node with an interrupted change, or with a log that `--wal-dir` wrongly hides.
//! 2. If an interrupted import has not yet renamed its FastLog to the path, use the waiting copy.
//! 3. Recognise a file by its content. Search a directory, in the steps that `directory` lists.
//! 4. Describe the store: its server, its data directory, and the logs beside it (`neighbours`).
//!
//! # When a log is missing
//! A missing log is damage, whereas a directory without any sign of a log is only "not found". Detection
//! fails with a missing log in these cases, and `missing` words the finding for all but the first:
//!
//! - A placeholder leads to no FastLog. If the operator names a directory, `moved` first checks whether the
//!   FastLog was just moved.
//! - No readable log is found, but there is a database that a server never has without its log, or
//!   that only holds the state of a known server whose log is lost (`expected`).
//! - Every log that is found is a copy of a file whose format is destroyed (`destroyed`).
//! - No log is found, and there is evidence that an empty place once had one (`expected`), or an empty
//!   file is at a server's place, or one redb file has lost its beginning. `no_log` has the exceptions.
//! - The operator names an empty file that has a usual name.
//!
//! If a second server shares the directory and only its log is missing, the other log is opened with a
//! warning. In a live copy no place counts as empty, because the server may just be creating its log.
//! The cases that need no empty place still apply there.
//!
//! # When a log has moved
//! - From redb to FastLog: the placeholder says where to, and `moved` follows it, even if the FastLog was
//!   renamed since, unless its new path marks it as a copy. `old_logs` sets aside what such a move leaves
//!   behind.
//! - Within a server's data directory: a log is found, but the server's place is empty. The log is then
//!   opened with a finding that says whether it can be moved back (`misplaced`).

mod choose;
mod compressed;
mod copy_folders;
mod destroyed;
mod directory;
mod expected;
mod misplaced;
mod missing;
mod moved;
mod neighbours;
mod no_log;
mod old_logs;
mod procedures;
mod redb_files;
mod second_names;
mod stable_file;
mod walk;

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Format, OpenOptions, StoreError, io_error, leftover};
use crate::formats::redb::described::ConfirmedLayout;
use crate::journal::{self, Recorded};
use crate::open::hidden_log::covered_log;
use crate::open::{OpenError, interrupted_import};
use crate::servers::content::{Content, content};
use crate::servers::{Recognised, Site, has_usual_name, path_with_data_dir};
use crate::target::wal_placeholder;
use compressed::compressed_part_faults;
use directory::detect_directory;
use missing::missing_log_fault;
use neighbours::{faults_for_interrupted_runs, other_logs_beside};
use raftlog_model::Finding;
use raftlog_model::remedy::{Remedy, RepairEffect};
use raftlog_vfs::{FileKind, Fs, OpenMode, parent_of, read_exact_at};
use walk::{Candidate, directory_store, file_candidate};

pub use crate::api::NO_SUCH_PATH;
pub use crate::io::packing::Packing;
#[doc(hidden)]
pub use expected::has_names_of_node;
#[doc(hidden)]
pub use stable_file::stable_file;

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
        old_logs::note_stale_logs(fs, store);
    }
    Ok(found)
}

fn find(fs: &Arc<dyn Fs>, path: &Path, options: &OpenOptions) -> Result<Found, OpenError> {
    let changes = journal::concerning(fs.as_ref(), path)?;
    let layout = journal::layout_for(fs.as_ref(), path, &changes);
    let options = &ConfirmedLayout::added_to(layout.as_ref(), options);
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
        FileKind::Dir => Ok(Found::Store(Box::new(detect_directory(fs, path, options)?))),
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
    shared: &Arc<dyn Fs>,
    path: &Path,
    size_bytes: u64,
    options: &OpenOptions,
) -> Result<Found, OpenError> {
    let fs = shared.as_ref();
    let found = content(fs, path)?;
    if size_bytes == 0 {
        if is_named_like_log(path) {
            return Err(missing_log_fault(shared, path).into());
        }
        return Err(not_found(path, &found.describe(), Vec::new()));
    }
    if let Content::Placeholder(fastlog) = &found {
        let copy = interrupted_import::log_in_use(shared, fastlog);
        return Err(moved::placeholder_error(fs, path, copy.as_ref().unwrap_or(fastlog)));
    }
    let store = match (file_candidate(path, size_bytes, &found), options.format) {
        (Some(store), _) => store,
        (None, Some(format)) if format.facts().is_directory => {
            let reason =
                format!("a {format} log is a directory, but this is a file: {}", found.describe());
            return Err(not_found(path, &reason, Vec::new()));
        }
        (None, Some(format)) if !matches!(found, Content::Archive(_) | Content::Part(..)) => {
            let evidence = format!(
                "read as {format}, as requested by --from; its content looks like this: {}",
                found.describe()
            );
            Candidate::of_file(path, size_bytes, format, evidence)
        }
        (None, _) => return other_file(fs, path, found),
    };
    Ok(Found::Store(Box::new(describe_given(fs, path, store, options)?)))
}

/// Describes a `store` that is exactly the `path` that the operator named.
fn describe_given(
    fs: &dyn Fs,
    path: &Path,
    store: Candidate,
    options: &OpenOptions,
) -> Result<Recognised, OpenError> {
    if let Some(requested) = options.format
        && requested != store.format
    {
        return Err(another_format(path, &store, requested));
    }
    let faults = if options.alone { Vec::new() } else { faults_for_interrupted_runs(fs, path)? };
    Ok(describe(fs, path, store, faults, options)?)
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
        _ => {
            let reason = format!("no Raft log of a known format: {}", found.describe());
            let mut error = not_found(path, &reason, Vec::new());
            // A log whose beginning is lost has no recognisable format.
            if let Content::Unknown(_) = found {
                error = error.with_remedy(Remedy::Repair(RepairEffect::Searches));
            }
            Err(error)
        }
    }
}

fn is_nonempty_dir(fs: &dyn Fs, path: &Path) -> bool {
    fs.list(path).is_ok_and(|names| !names.is_empty())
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
    if !options.alone && candidate.export_number().is_some() {
        let explanation = "this log is no longer in use.\nThe application has exported it to another \
            store, which has all later entries and votes";
        faults.push(leftover(&candidate.path, 0, explanation));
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
            other_logs.extend(other);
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
