//! Describes a recognised store: its format, its files, and the server that owns its data
//! directory. Also reports a log whose format that server does not open.

use std::path::{Path, PathBuf};

use crate::detect::neighbours::leftover_fault;
use crate::detect::redb_files::is_in_copied_folder;
use crate::shell::{quoted_path, unused_name};
use crate::{Format, StoreFile};
use raftlog_model::{Fault, Severity};
use raftlog_vfs::os::OsFs;

/// The program that owns the data directory of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Product {
    /// Dkron.
    Dkron,
    /// A Nomad server.
    Nomad,
    /// A Consul server.
    Consul,
    /// Vault. An OpenBao directory also counts as Vault if nothing in it shows the difference.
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
    /// [`OpenOptions::alone`](crate::OpenOptions::alone), files next to the store are not reported,
    /// but a log file that was compressed inside the store's directory still is.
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
