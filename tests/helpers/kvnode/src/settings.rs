//! The command line.

use std::path::PathBuf;

use clap::{Parser, ValueEnum};

use crate::member::ClusterSettings;

#[derive(Clone, Copy, ValueEnum)]
pub enum Library {
    Openraft,
    /// openraft 0.10, only with --member and the modes redb and open
    Openraft10,
    RaftRs,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub enum Mode {
    /// The old binary, which knows nothing of raftlog
    Redb,
    ImportFrom,
    ImportRedb,
    /// Opens the FastLog without an import, and so writes no placeholder
    Open,
    /// Rolls back, and exits
    ExportTo,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub enum MachineKind {
    /// In the file of the redb log; on FastLog, in the file of --state
    Shared,
    /// Always in the redb file of --state
    Separate,
    /// In memory, with snapshots in the file of --state (openraft) or in the log (raft-rs)
    Memory,
    /// In the SQLite database of --state, in WAL mode. Only for one group
    Sqlite,
}

/// Where the file of the redb log has the cluster id.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub enum IdPlace {
    Nowhere,
    OwnTable,
    BesideVote,
}

#[derive(Parser)]
pub struct Settings {
    pub library: Library,
    pub mode: Mode,
    pub machine: MachineKind,
    pub cluster_id: IdPlace,
    #[arg(long)]
    pub log: PathBuf,
    #[arg(long)]
    pub fastlog: PathBuf,
    #[arg(long)]
    pub state: PathBuf,
    /// The log has two named groups instead of one unnamed group
    #[arg(long)]
    pub groups: bool,
    /// The directory also has the log of another shard
    #[arg(long)]
    pub beside_other_logs: bool,
    #[command(flatten)]
    pub cluster: ClusterSettings,
}

impl Settings {
    pub fn group_names(&self) -> Vec<String> {
        if self.groups { vec!["eu".into(), "us".into()] } else { vec![String::new()] }
    }
}

/// Applies the settings that both adapters share. This is a macro because the adapters do not export the
/// trait that their builder requires.
macro_rules! configure {
    ($builder:expr, $settings:expr) => {{
        use crate::settings::{MachineKind, Mode};
        let mut builder = if $settings.groups {
            $builder.redb_tables("logs-{}", "meta-{}")
        } else {
            $builder.redb_tables("logs", "meta")
        };
        // The test copies the node at each step, and the default size fills megabytes in advance.
        builder = builder.options(|options| options.segment_bytes = Some(64 << 10));
        match $settings.machine {
            MachineKind::Shared => builder = builder.other_tables_to(&$settings.state),
            MachineKind::Separate => builder = builder.beside(&$settings.state),
            MachineKind::Memory | MachineKind::Sqlite => {}
        }
        if $settings.beside_other_logs {
            builder = builder.beside_other_logs();
        }
        if $settings.mode == Mode::ImportRedb {
            builder = builder.import_redb(&$settings.log);
        }
        builder
    }};
}
pub(crate) use configure;
