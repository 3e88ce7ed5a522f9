//! Reads every log of a node. A directory has two after a start with a wrong setting, or after a
//! conversion side by side.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{IndexRange, LogIndex};
use raftlog_store::servers::Voters;
use raftlog_store::{Format, Level, OpenError, OpenOptions, OpenStore, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::node::other_logs::rivals;
use crate::node::{Log, NodeState, watching};

/// A store that is open, and what was read of it and of the files beside it.
pub(crate) struct ReadLog {
    pub opened: OpenStore,
    pub node: NodeState,
}

/// The logs on which the server of a node might start.
#[derive(Default)]
pub(crate) struct NodeLogs {
    /// Those that open.
    pub read: Vec<ReadLog>,
    /// The paths of all, unless the only log does not open.
    pub paths: Vec<PathBuf>,
}

impl NodeLogs {
    /// A log that is missing or too damaged to open is no error.
    pub fn read(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        level: Level,
        observer: &mut dyn Observer,
    ) -> Result<NodeLogs, StoreError> {
        let opened = watching(observer, |watch| OpenStore::open(fs, clock, path, options, watch));
        NodeLogs::of(opened, fs, clock, path, options, level, observer)
    }

    /// As [`NodeLogs::read`], after `path` was `opened`.
    pub fn of(
        opened: Result<OpenStore, OpenError>,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        level: Level,
        observer: &mut dyn Observer,
    ) -> Result<NodeLogs, StoreError> {
        let mut all = NodeLogs::default();
        let others = match opened {
            Ok(opened) => {
                let node = NodeState::read((&opened).into(), level, None, None, observer)?;
                let others = rivals(fs, &opened.description);
                all.paths.push(opened.description.store.clone());
                all.read.push(ReadLog { opened, node });
                others
            }
            Err(error) => match error.other() {
                Some(StoreError::Stopped | StoreError::Locked { .. }) => return Err(error.into()),
                _ => error.candidates().to_vec(),
            },
        };
        for log in others.into_iter().filter(|it| it != path) {
            all.read.extend(NodeLogs::read(fs, clock, &log, options, level, observer)?.read);
            all.paths.push(log);
        }
        Ok(all)
    }

    /// Whether the log in use is missing, and an old copy beside it was read instead.
    pub fn has_only_copy(&self) -> bool {
        self.read.iter().any(|it| it.opened.description.is_only_copy())
    }

    /// The log that reaches furthest.
    pub fn furthest(&self) -> Option<&ReadLog> {
        self.read.iter().max_by_key(|it| it.node.logs.iter().map(end_of).max())
    }
}

impl ReadLog {
    pub fn format(&self) -> Format {
        self.opened.description.format
    }

    pub fn store(&self) -> &Path {
        &self.opened.description.store
    }
}

/// The last entry that any file of the node shows.
pub(crate) fn end_of(log: &Log) -> LogIndex {
    let known = [log.recency().map(|(_, index)| index), log.committed_index()];
    let listed = log.state.bounds.map(IndexRange::last);
    known.into_iter().chain([listed]).max().flatten().unwrap_or_default()
}

impl NodeState {
    /// Whether the node is the sole voter of all its groups.
    pub(crate) fn voters(&self) -> Voters {
        let own_id = self.identity.as_ref().map(|it| it.id.as_str());
        Voters::of_groups(self.logs.iter().map(|log| log.voters(own_id)))
    }
}
