//! Calls to the simulated disk. A *watcher* is a callback that sees each call before it changes the
//! disk. A *trace* lists all calls that were made.

use std::io;
use std::path::Path;
use std::sync::Arc;

use super::disk::{CallNo, Disk};
use crate::OpenMode;

/// A call, without its path and its data.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub enum Operation {
    Open(OpenMode),
    Read { offset_bytes: u64, len_bytes: u64 },
    Write { offset_bytes: u64, len_bytes: u64 },
    Allocate { size_bytes: u64 },
    SetSize { size_bytes: u64 },
    SyncData,
    Sync,
    List,
    CreateDir,
    Rename { to: Arc<Path> },
    Remove,
    RemoveDir,
    SyncDir,
}

impl Operation {
    /// The name of the call, such as `write_at`.
    pub fn name(&self) -> &'static str {
        match self {
            Operation::Open(OpenMode::CreateNew) => "create",
            Operation::Open(OpenMode::Read | OpenMode::ReadWrite) => "open",
            Operation::Read { .. } => "read_at",
            Operation::Write { .. } => "write_at",
            Operation::Allocate { .. } => "allocate",
            Operation::SetSize { .. } => "set_size",
            Operation::SyncData => "sync_data",
            Operation::Sync => "sync",
            Operation::List => "list",
            Operation::CreateDir => "create_dir",
            Operation::Rename { .. } => "rename",
            Operation::Remove => "remove",
            Operation::RemoveDir => "remove_dir",
            Operation::SyncDir => "sync_dir",
        }
    }

    /// Whether the call makes something durable.
    pub fn is_sync(&self) -> bool {
        matches!(self, Operation::SyncData | Operation::Sync | Operation::SyncDir)
    }
}

/// What a watcher sees just before a call that changes the disk.
pub struct Moment<'a> {
    /// The call's sequence number.
    pub call: CallNo,
    /// The call.
    pub operation: &'a Operation,
    /// The file or directory that the call acts on.
    pub path: &'a Path,
    /// The disk before the call.
    pub disk: &'a Disk,
}

/// A call that was made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TracedCall {
    /// The call's sequence number, or `None` for a call that does not change the disk.
    pub call: Option<CallNo>,
    /// The call.
    pub operation: Operation,
    /// The file or directory that the call acted on.
    pub path: Arc<Path>,
    /// The call's result.
    pub outcome: Result<(), io::ErrorKind>,
}
