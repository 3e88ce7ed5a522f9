//! Recognises stores by their content.
//!
//! File names are only used to decide which of several stores a server would open, which server
//! owns a directory, and whether an empty file should have been a log.
//!
//! `content` recognises a file, and `directory` finds the log in a directory.
//! `missing` explains why a server finds no log, and `neighbours` reports other files and logs next
//! to a store. `moved` follows a log from redb to FastLog. `description` has the types that describe the result.

mod content;
mod description;
mod directory;
mod layout;
mod missing;
mod moved;
mod neighbours;
mod node_id;
mod packing;
mod product;
mod redb_files;
mod walk;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::detect::directory::detect_directory;
use crate::detect::missing::{compressed_part_faults, missing_log_fault};
use crate::detect::neighbours::{faults_for_interrupted_runs, other_logs_beside};
use crate::detect::walk::{Candidate, directory_store, file_candidate};
use crate::dgraph;
use crate::driver::Driver;
use crate::etcd_wal::CLUSTER_ID_KEY;
use crate::{Format, OpenOptions, StoreError, StoreFile, io_error};
use raftlog_model::{Fault, LogState};
use raftlog_vfs::{FileKind, Fs, parent_of};

pub(crate) use content::{Content, bytes_at, content, has_bytes_at};
pub(crate) use description::unopened_log_fault;
pub use description::{Description, Layout, Product};
pub(crate) use layout::{usual_data_dir, usual_layout};
pub use packing::Packing;
pub(crate) use product::product_by_content;
pub use product::{product_of_commands, product_of_requests};

/// How many files are probed to recognise a directory's format. One is not enough, because the
/// first files may be damaged.
pub(crate) const SEGMENTS_PROBED: usize = 8;
/// The message for a path that does not exist.
pub const NO_SUCH_PATH: &str = "no such file or directory";
/// The message for renamed etcd segments.
pub const RENAMED: &str = "these are renamed etcd WAL segments; rename each to the \
                           name after its arrow";
/// The message for renamed etcd segments when raftlog cannot reconstruct their original names.
pub const NAMES_LOST: &str = "these are etcd WAL segments whose original names are lost";

/// What was recognised at a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Detected {
    /// A store. Some formats are only recognised and cannot be read.
    Store(Box<Description>),
    /// An archive made by `raftlog backup`. It can be verified and restored.
    Archive {
        /// How the archive was recognised, one reason per line.
        evidence: Vec<String>,
    },
}

/// Recognises the file or directory at `path` without reading all of it.
///
/// # Errors
/// `NotFound` if the path holds no known format (the error lists what it holds), `Ambiguous` if
/// there are several stores, `Unsupported` for a store that raftlog cannot read, `Fault` if a
/// server's log is empty or missing, `Io` if a system call fails.
pub fn detect(
    fs: &Arc<dyn Fs>,
    path: &Path,
    options: &OpenOptions,
) -> Result<Detected, StoreError> {
    let metadata = match fs.metadata(path) {
        Ok(metadata) => metadata,
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            return Err(not_found(path, NO_SUCH_PATH, Vec::new()));
        }
        Err(error) => return Err(io_error("access", path)(error)),
    };
    match metadata.kind {
        FileKind::File => detect_file(fs, path, metadata.size_bytes, options),
        FileKind::Dir => {
            let store = detect_directory(fs, path, options)?;
            Ok(Detected::Store(Box::new(store)))
        }
        FileKind::Link | FileKind::Other => {
            Err(not_found(path, "neither a file nor a directory", Vec::new()))
        }
    }
}

fn not_found(path: &Path, reason: &str, seen: Vec<String>) -> StoreError {
    StoreError::NotFound { path: path.to_owned(), reason: reason.to_owned(), seen }
}

/// Recognises the file at `path`.
fn detect_file(
    fs: &Arc<dyn Fs>,
    path: &Path,
    size_bytes: u64,
    options: &OpenOptions,
) -> Result<Detected, StoreError> {
    let found = content(fs.as_ref(), path)?;
    if size_bytes == 0 {
        return Err(match is_named_like_log(path) {
            true => missing_log_fault(fs, path).into(),
            false => not_found(path, &found.describe(), Vec::new()),
        });
    }
    let fs = fs.as_ref();
    if let Content::Placeholder(fastlog) = &found {
        return Err(moved::error(fs, path, fastlog));
    }
    let recognised = file_candidate(path, size_bytes, &found);
    let candidate = match (recognised, options.format) {
        (Some(candidate), None) => candidate,
        (Some(candidate), Some(format)) if candidate.format == format => candidate,
        (Some(candidate), Some(format)) => return Err(another_format(path, &candidate, format)),
        (None, Some(format)) if format.driver().is_directory() => {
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
                "read as {format}, because --from says so; its content looks like this: {}",
                found.describe()
            )],
            files: vec![StoreFile { path: path.to_owned(), size_bytes }],
            unreadable: None,
        },
        (None, None) => return other_file(fs, path, found),
    };
    let faults = if options.alone { Vec::new() } else { faults_for_interrupted_runs(fs, path)? };
    let store = describe(fs, path, candidate, faults, options)?;
    Ok(Detected::Store(Box::new(store)))
}

/// The error for a store whose format differs from the one that the operator requested.
fn another_format(path: &Path, candidate: &Candidate, requested: Format) -> StoreError {
    let reason = format!("its content is {}, not {requested}", candidate.format);
    not_found(path, &reason, candidate.evidence.clone())
}

/// Handles a file that is not a store. Accepts an archive; otherwise the error describes the file.
fn other_file(fs: &dyn Fs, path: &Path, found: Content) -> Result<Detected, StoreError> {
    match found {
        Content::Archive(evidence) => Ok(Detected::Archive { evidence: vec![evidence] }),
        Content::Part(format, _) => {
            // Some formats have their files one level below the store directory.
            let is_store = |dir: &&Path| matches!(directory_store(fs, dir), Ok(Some(_)));
            let store = path.ancestors().skip(1).take(2).find(is_store);
            let dir = store.or(path.parent()).unwrap_or(path);
            let reason =
                format!("this file is part of a {format} directory; name the directory instead");
            Err(not_found(path, &reason, vec![dir.display().to_string()]))
        }
        other => {
            let reason = format!("no Raft log of a known format: {}", other.describe());
            Err(not_found(path, &reason, Vec::new()))
        }
    }
}

/// Whether a known server uses this name for its log file.
fn is_named_like_log(path: &Path) -> bool {
    let mut formats = Format::ALL.into_iter().map(Format::driver);
    formats.any(|driver| !driver.is_directory() && driver.has_usual_name(path))
}

/// Describes a recognised store: the server that uses it, and other logs next to it. `path` is the
/// path that the operator named. Faults found here are appended to `faults`.
fn describe(
    fs: &dyn Fs,
    path: &Path,
    candidate: Candidate,
    mut faults: Vec<Fault>,
    options: &OpenOptions,
) -> Result<Description, StoreError> {
    let Candidate { path: store, format, evidence, files, unreadable } = candidate;
    if let Some(what) = unreadable {
        let way_out = "convert it on a machine with the same byte order first".to_owned();
        return Err(StoreError::Unsupported { path: store, what, way_out });
    }
    let driver = format.driver();
    if driver.is_directory() {
        faults.extend(compressed_part_faults(fs, &store));
    }
    let place = path_with_data_dir(fs, driver, &store);
    let data_dir = match (store == path, options.alone) {
        (true, true) => None,
        (true, false) => driver.data_dir(&place),
        (false, _) => driver.data_dir(&place).or_else(|| Some(path.to_owned())),
    };
    let mut other_logs = Vec::new();
    if store == path && !options.alone {
        for (other, fault) in other_logs_beside(fs, driver, &place, &options.redb)? {
            other_logs.extend(other);
            faults.push(fault);
        }
    }
    let layout = data_dir.as_deref().and_then(|root| driver.layout(fs, root, &place));
    // The file decides whether the server starts, but says nothing about a log that is named alone.
    if let Some(layout) = layout.as_ref().filter(|_| store != path && !options.alone) {
        faults.extend(node_id::refused_id_fault(fs, &place, layout.product));
    }
    Ok(Description {
        path: path.to_owned(),
        store,
        format,
        evidence,
        layout,
        data_dir,
        files,
        faults,
        other_logs,
        server_place: None,
        move_back: None,
    })
}

/// The path from which the data directory of a store is derived: usually `store` itself. If `store`
/// is a relative path too short to name the data directory, such as `raft.db`, it is made absolute
/// by canonicalizing its parent directory.
fn path_with_data_dir(fs: &dyn Fs, driver: &dyn Driver, store: &Path) -> PathBuf {
    let has_whole_path = driver.data_dir(store).is_some_and(|root| !root.as_os_str().is_empty());
    let directory =
        (!has_whole_path && store.is_relative()).then(|| fs.canonicalize(parent_of(store)));
    match (directory, store.file_name()) {
        (Some(Ok(directory)), Some(name)) => directory.join(name),
        _ => store.to_owned(),
    }
}

/// The program that wrote a log, according to the log's stable keys, which survive a conversion to
/// another format. Only etcd and Dgraph can be recognised in this way; for any other log the result
/// is `None`.
pub fn product_of(state: &LogState) -> Option<Product> {
    let is_etcd = state.stable.contains_key(CLUSTER_ID_KEY);
    is_etcd.then_some(Product::Etcd).or_else(|| dgraph::product_of(state))
}

#[cfg(test)]
mod tests;
