//! The flags that locate a node: `--wal-dir` and `--redb-*`.
//!
//! A suggested command that lacks them reads other files than the command that suggests it. So every
//! command about a node is built here, and carries them.

use std::path::{Path, PathBuf};

use raftlog_model::Verb;
use raftlog_store::RedbSchema;
use raftlog_store::journal::resolved;
use raftlog_store::redb::described::LogLayout;
use raftlog_store::servers::usual_place_of_log;
use raftlog_vfs::os::OsFs;
use raftlog_vfs::{Fs, parent_of};

use crate::advice::{Flag, Invocation, Value};

/// The flags that locate the log in a redb file.
pub const REDB_FLAGS: [&str; 7] = [
    "redb-layout",
    "redb-schema",
    "redb-logs-table",
    "redb-conf-table",
    "redb-codec",
    "redb-group-pattern",
    "redb-file-pattern",
];

/// What the operator has said about where the logs of the nodes are.
#[derive(Clone, Debug, Default)]
pub struct Locations {
    /// The `--redb-*` flags, which are the same for all nodes.
    redb_flags: Vec<Flag>,
    /// Each node that has a `--wal-dir`, with that directory.
    wal_dirs: Vec<(PathBuf, PathBuf)>,
}

impl Locations {
    /// The locations that the command `given` states. `wal_dirs` has each node with its `--wal-dir`.
    pub fn new(given: &Invocation, wal_dirs: Vec<(PathBuf, PathBuf)>) -> Locations {
        let redb_flags = given.all_flags().filter(|flag| REDB_FLAGS.contains(&flag.name.as_str()));
        Locations { redb_flags: redb_flags.cloned().collect(), wal_dirs }
    }

    /// The command `verb` for `node`.
    pub fn command(&self, verb: Verb, node: &Path) -> Invocation {
        self.command_on_all(verb, &[node])
    }

    /// The command `verb` for several `nodes`.
    pub fn command_on_all<P: AsRef<Path>>(&self, verb: Verb, nodes: &[P]) -> Invocation {
        Invocation::new(verb).paths(nodes).final_flags(self.flags(nodes))
    }

    /// The command that restores `archive` into `node`.
    pub(crate) fn restore_in_place(&self, archive: impl Into<Value>, node: &Path) -> Invocation {
        let restore = Invocation::new(Verb::Restore).argument(archive).argument(node);
        restore.switch("in-place").final_flags(self.flags(&[node]))
    }

    /// The flags for a command that reads these `nodes`.
    pub(crate) fn flags<P: AsRef<Path>>(&self, nodes: &[P]) -> Vec<Flag> {
        let flag = |node: &P| Some(Flag::new("wal-dir", self.wal_dir_of(node.as_ref())?));
        // A command takes `--wal-dir` for each of its nodes, or for none.
        let wal_flags: Option<Vec<Flag>> = nodes.iter().map(flag).collect();
        [self.redb_flags(), wal_flags.unwrap_or_default()].concat()
    }

    /// The flags that are the same for all nodes.
    pub(crate) fn redb_flags(&self) -> Vec<Flag> {
        self.redb_flags.clone()
    }

    /// Every `--wal-dir`, in the order of the nodes.
    pub(crate) fn wal_dirs(&self) -> impl Iterator<Item = &PathBuf> {
        self.wal_dirs.iter().map(|(_, dir)| dir)
    }

    /// The `--wal-dir` that was given for `node`.
    pub(crate) fn wal_dir_of(&self, node: &Path) -> Option<&Path> {
        if self.wal_dirs.is_empty() {
            return None;
        }
        let folder = log_folder(node)?;
        let mut given = self.wal_dirs.iter();
        let (_, dir) = given.find(|(other, _)| log_folder(other).as_ref() == Some(&folder))?;
        Some(dir)
    }
}

/// The flags that select `schema` for a redb file.
pub fn flags_of_schema(schema: &RedbSchema) -> Vec<Flag> {
    let codec = schema.codec.map(|codec| codec.as_str().to_owned());
    // A layout that a log records is in no file, so no flag can name it.
    let values = [
        &LogLayout::file_in(schema),
        &schema.schema,
        &schema.logs_table,
        &schema.conf_table,
        &codec,
        &schema.group_pattern,
        &schema.file_pattern,
    ];
    let given = REDB_FLAGS.into_iter().zip(values);
    given.filter_map(|(name, value)| Some(Flag::new(name, value.as_deref()?))).collect()
}

/// The folder in which the log of `node` usually lies. It is the same for every spelling of `node`. If that
/// folder is gone, the path of the node stands for it.
fn log_folder(node: &Path) -> Option<PathBuf> {
    match usual_place_of_log(&OsFs, node) {
        Some(log) => OsFs.canonicalize(parent_of(&log)).ok(),
        None => Some(resolved(&OsFs, node)),
    }
}
