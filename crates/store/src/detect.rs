//! Recognises stores by their content.
//!
//! File names are only used to decide which of several stores a server would open, and which server
//! owns a directory. `content` recognises a file, and `directory` finds the log in a directory.
//! `missing` explains why a server finds no log, and `neighbours` reports other files and logs next
//! to a store.

mod content;
mod directory;
mod layout;
mod missing;
mod neighbours;
mod product;
mod redb_files;
mod walk;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::detect::directory::detect_directory;
use crate::detect::missing::{compressed_part_faults, missing_log_fault};
use crate::detect::neighbours::{faults_for_interrupted_runs, leftover_fault, other_logs_beside};
use crate::detect::redb_files::is_in_copied_folder;
use crate::detect::walk::{Candidate, directory_store, file_candidate};
use crate::dgraph;
use crate::driver::Driver;
use crate::etcd_wal::CLUSTER_ID_KEY;
use crate::shell::{quoted_path, unused_name};
use crate::{Format, OpenOptions, StoreError, StoreFile, io_error};
use raftlog_model::{Fault, LogState, Severity};
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{FileKind, Fs, parent_of};

pub(crate) use content::{Content, bytes_at, content, has_bytes_at};
pub(crate) use layout::{usual_data_dir, usual_layout};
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

/// The program that owns the data directory of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Product {
    /// Dkron.
    Dkron,
    /// A Nomad server.
    Nomad,
    /// A Consul server.
    Consul,
    /// Vault, or OpenBao if nothing distinguishes the two.
    Vault,
    /// OpenBao.
    OpenBao,
    /// etcd.
    Etcd,
    /// TiKV.
    Tikv,
    /// Nacos.
    Nacos,
    /// A Dgraph data server.
    DgraphAlpha,
    /// A Dgraph coordinator.
    DgraphZero,
    /// FastLog, the engine of this project.
    Raftlog,
    /// An unknown program that uses hashicorp/raft.
    Hashicorp,
}

impl Product {
    /// The name used in text and JSON output.
    pub fn as_str(self) -> &'static str {
        match self {
            Product::Dkron => "dkron",
            Product::Nomad => "nomad",
            Product::Consul => "consul",
            Product::Vault => "vault",
            Product::OpenBao => "openbao",
            Product::Etcd => "etcd",
            Product::Tikv => "tikv",
            Product::Nacos => "nacos",
            Product::DgraphAlpha => "dgraph-alpha",
            Product::DgraphZero => "dgraph-zero",
            Product::Raftlog => "raftlog",
            Product::Hashicorp => "hashicorp",
        }
    }
}

/// A recognised data directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Layout {
    /// The server.
    pub product: Product,
    /// The node name, if the directory records it.
    pub node: Option<String>,
}

impl Layout {
    /// A phrase that describes who opens the store and when; `None` if that is not known.
    pub fn used_by(&self, store: &Path, format: Format) -> Option<&'static str> {
        let server = self.product.server();
        let has_usual_name = format.driver().has_usual_name(store);
        // `otherwise` is the phrase for a log in a format that this server does not support.
        match server.store(format) {
            Some(known) => has_usual_name.then_some(known.opened),
            None if server.otherwise.is_empty() => None,
            None if has_usual_name => Some(server.otherwise),
            None => {
                let needed = self.format_needed_at(store);
                needed.map(|_| "by no released server: this path needs another format")
            }
        }
    }

    /// The format that the server expects at `store`; `None` if the server does not look there, or
    /// if it is not certain which server this is.
    fn format_needed_at(&self, store: &Path) -> Option<Format> {
        // A directory named `server` alone does not prove that the program is Nomad.
        let is_certain = self.product != Product::Nomad || self.node.is_some();
        let mut formats = self.product.server().stores.iter().map(|one| one.format);
        formats.find(|format| is_certain && format.driver().has_usual_name(store))
    }
}

/// A recognised store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Description {
    /// The path as the operator named it.
    pub path: PathBuf,
    /// The store itself: `path`, or a file or directory below it.
    pub store: PathBuf,
    /// The store's format.
    pub format: Format,
    /// How the format was recognised, one reason per line.
    pub evidence: Vec<String>,
    /// The server that owns the data directory of the store, if raftlog recognises one.
    pub layout: Option<Layout>,
    /// The data directory, if `path` is one or is inside one.
    pub data_dir: Option<PathBuf>,
    /// The files that belong to the store, sorted by name.
    pub files: Vec<StoreFile>,
    /// Faults about the store's files, such as leftover files next to the store (R117). With
    /// [`OpenOptions::alone`], files next to the store are not reported, but a log file that was
    /// compressed inside the store's directory still is.
    pub faults: Vec<Fault>,
    /// Other logs in the same data directory, which the server may use instead.
    pub other_logs: Vec<PathBuf>,
    /// Where the server looks for its log, if this log is somewhere else.
    pub server_place: Option<PathBuf>,
    /// The command that moves the log to [`Description::server_place`]. `None` if the log is
    /// already there, or if it is an old copy.
    pub move_back: Option<String>,
}

impl Description {
    /// If the paths suggest that `other` belongs to the same node, returns the reason: either its
    /// directory is named like a copy, or the two logs share a data directory (a server uses only
    /// one log).
    pub fn why_same_node_as(&self, other: &Description) -> Option<&'static str> {
        let (own, path) = (&self.store, &other.store);
        if own.parent() == path.parent() && self.data_dir.is_some() {
            return Some("both are in the same data directory");
        }
        is_in_copied_folder(own, path).then_some("one directory is named like a copy")
    }

    /// The files to lock in order to keep the server from opening the store.
    pub fn lock_files(&self) -> Vec<PathBuf> {
        let files = self.files.iter().map(|file| file.path.as_path()).collect();
        self.format.driver().lock_files(files).into_iter().map(Path::to_owned).collect()
    }

    /// Describes a store when only its path and format are known.
    pub fn of(store: &Path, format: Format) -> Description {
        Description {
            path: store.to_owned(),
            store: store.to_owned(),
            format,
            evidence: Vec::new(),
            layout: None,
            data_dir: None,
            files: Vec::new(),
            faults: Vec::new(),
            other_logs: Vec::new(),
            server_place: None,
            move_back: None,
        }
    }

    /// The program that wrote the log, derived from the data directory, or from the format if only
    /// one program uses it.
    pub fn product(&self) -> Option<Product> {
        let by_directory = self.layout.as_ref().map(|layout| layout.product);
        by_directory.or(self.format.driver().product())
    }

    /// The shell commands that move a log aside, and then migrate it to the path and format that
    /// its server expects. The log is moved first, so that the data directory never has two logs.
    /// `None` if the server or its format is not known, or if raftlog does not write that format.
    pub fn conversion_for_server(&self) -> Option<String> {
        let usual = self.product()?.server().stores.first()?.format;
        if !usual.driver().can_write() {
            return None;
        }
        // Use the real file system, because that is where the commands will run.
        let away = quoted_path(&unused_name(&OsFs, &self.store, ".old"));
        let is_in_place = usual.driver().has_usual_name(&self.store);
        let new =
            if is_in_place { self.store.clone() } else { self.store.with_file_name("raft.db") };
        let (log, new) = (quoted_path(&self.store), quoted_path(&new));
        Some(format!("mv {log} {away} && raftlog migrate {away} {new} --to {usual}"))
    }
}

/// The fault (R117) for a log in a format that the server of its directory does not open.
pub(crate) fn unopened_log_fault(description: &Description) -> Option<Fault> {
    let Description { layout, store, format, .. } = description;
    let layout = layout.as_ref()?;
    let server = layout.product.server();
    if server.otherwise.is_empty() || server.store(*format).is_some() {
        return None;
    }
    let (user, severity) = match (layout.format_needed_at(store), layout.product) {
        _ if format.driver().has_usual_name(store) => {
            (server.otherwise.to_owned(), Severity::Error)
        }
        // Somebody may have changed Dkron so that it opens this log.
        (Some(needed), Product::Dkron) => {
            (format!("by no released Dkron: it needs the format {needed} here"), Severity::Info)
        }
        (Some(needed), _) => {
            (format!("by nobody: {} needs the format {needed} here", server.name), Severity::Error)
        }
        (None, _) => return None,
    };
    let remedy = match description.conversion_for_server() {
        Some(convert) => format!("Move it away first, then convert it: {convert}"),
        None => "Restore the log that was here before".to_owned(),
    };
    let explanation = format!("a {format} log, used {user}. {remedy}");
    let len_bytes = 0;
    Some(leftover_fault(store, len_bytes, &explanation).as_severity(severity))
}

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
/// there are several stores, `Unsupported` for a store that raftlog cannot read, `Io` if a system
/// call fails.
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
        for (other, fault) in other_logs_beside(fs, driver, &place)? {
            other_logs.extend(other);
            faults.push(fault);
        }
    }
    let layout = data_dir.as_deref().and_then(|root| driver.layout(fs, root, &place));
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

/// The path from which the data directory of a store is derived: usually `store` itself. If the
/// operator named a relative path that does not contain the data directory, its parent directory is
/// canonicalized.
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
