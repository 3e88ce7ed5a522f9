//! Verifies a store, a data directory or an archive: its files, its entries, the rules of Raft, and
//! whether its server will start.
//!
//! Damage is not an error: [`Request::run`] always returns a [`Report`].
//!
//! `request.rs` has the entry points. `check/` runs the checks for a store or an archive, and `start/`
//! derives from their findings whether the server will start.
//!
//! ```
//! use std::path::Path;
//! use std::sync::Arc;
//!
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::verify::Request;
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let log = Path::new("../../fixtures/dkron/raft.redb");
//! let report = Request::default().run(&fs, &OsClock, log, &mut Unobserved);
//! assert!(report.is_sound());
//! assert_eq!(report.verdict.map(|verdict| verdict.entries), Some(613));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod access;
mod check;
mod procedures;
mod report;
mod request;
mod start;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::{Observer, Stopped};
use raftlog_model::{Findings, GroupId};
use raftlog_store::{Input, Level, Snapshots, StoreError};
use raftlog_vfs::Fs;
use schemars::JsonSchema;
use serde::Serialize;

use crate::node::{self, Log, NodeState, describe_group};

pub use report::{Problem, Report, Sizes};
pub use request::Request;
#[doc(hidden)]
pub use start::Cause;
pub(crate) use start::Location;
pub use start::{Answer, Start};

/// The result of verifying one store.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Outcome {
    /// The summary for the JSON output.
    pub verdict: Verdict,
    /// All findings.
    pub findings: Findings,
}

/// The verdict about one store: an element of `result.stores` in the JSON output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Verdict {
    /// The store as the operator named it.
    pub path: String,
    /// The format of the store.
    pub format: String,
    /// `quick` or `full`.
    pub level: String,
    /// Whether there is neither an error nor a warning.
    pub sound: bool,
    /// Number of groups that were verified.
    pub groups: u64,
    /// Number of entries that could be decoded.
    pub entries: u64,
    /// Bytes of the payloads of these entries.
    pub payload_bytes: u64,
    /// Bytes of the files that were verified.
    pub checked_bytes: u64,
    /// Bytes of an incomplete write at the end of the log.
    pub torn_bytes: u64,
    /// How many parts of each kind the files have. The keys are the names that the format uses for
    /// these parts, such as pages or segments.
    pub containers: BTreeMap<String, u64>,
}

/// Why verification ended early.
#[derive(Debug, thiserror::Error)]
#[doc(hidden)]
pub enum Error {
    /// The store could not be read.
    #[error(transparent)]
    Store(StoreError),
    /// The store has no such group.
    #[error("there is no {}", describe_group(group))]
    NoSuchGroup {
        /// The group that the operator chose.
        group: GroupId,
        /// The groups of the store.
        present: Vec<GroupId>,
    },
    /// The operator stopped the job.
    #[error("cancelled")]
    Cancelled,
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        match error {
            StoreError::Stopped => Error::Cancelled,
            error => Error::Store(error),
        }
    }
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        Error::Cancelled
    }
}

/// The `format` in the verdict on snapshots that were named by their own path.
#[doc(hidden)]
pub const SNAPSHOT_FORMAT: &str = "snapshot";

/// Verifies a copy of a file in which a server keeps its state, or the folder of a snapshot. `None` if
/// `path` is neither.
///
/// # Errors
/// When the file cannot be read, or the observer stops the job.
pub(crate) fn verify_state_file(
    fs: &Arc<dyn Fs>,
    path: &Path,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Option<Outcome>, Error> {
    let file = raftlog_store::servers::all().find_map(|server| server.files.state_file);
    let (state, format) = match Snapshots::of_state_file(fs, path)? {
        Some(state) => (state, file.map(|file| file.format).unwrap_or_default()),
        None => match Snapshots::of_folder(fs, path)? {
            Some(snapshots) => (snapshots, SNAPSHOT_FORMAT),
            None => return Ok(None),
        },
    };
    let checked = node::check_snapshots(Some(&state), level, observer)?;
    let mut findings: Findings = checked.findings.into_iter().collect();
    let mut containers = BTreeMap::new();
    if let Some(newest) = checked.newest {
        containers.insert("applied entries".to_owned(), newest.index.0);
    }
    if format == SNAPSHOT_FORMAT {
        containers.insert("snapshots".to_owned(), checked.count);
        // Every remedy changes a node, and these snapshots were named without their node.
        findings.update(|finding| finding.advice = None);
    }
    let verdict = Verdict {
        path: path.to_string_lossy().into_owned(),
        format: format.to_owned(),
        level: level.as_str().to_owned(),
        sound: findings.is_sound(),
        groups: 0,
        entries: 0,
        payload_bytes: 0,
        checked_bytes: checked.checked_bytes,
        torn_bytes: 0,
        containers,
    };
    Ok(Some(Outcome { verdict, findings }))
}

/// Verifies an opened store: first its files and snapshots, then every entry and the rules of Raft.
#[doc(hidden)]
pub fn read(
    source: Input<'_>,
    level: Level,
    group: Option<&GroupId>,
    observer: &mut dyn Observer,
) -> Result<(Outcome, NodeState), Error> {
    let Input { store, description, .. } = source;
    let present = store.groups();
    if let Some(group) = group
        && let Ok(present) = present
        && !present.contains(group)
    {
        return Err(Error::NoSuchGroup { group: group.clone(), present });
    }
    let node = NodeState::read_alone(source, level, group, observer)?;
    let findings = node.findings();
    let sum = |of: fn(&Log) -> u64| node.logs.iter().map(of).fold(0, u64::saturating_add);
    let verdict = Verdict {
        path: description.store.to_string_lossy().into_owned(),
        format: store.format().as_str().to_owned(),
        level: level.as_str().to_owned(),
        sound: findings.is_sound(),
        groups: node.logs.len() as u64,
        entries: sum(|log| log.entries),
        payload_bytes: sum(|log| log.payload_bytes),
        checked_bytes: node.container.checked_bytes,
        torn_bytes: node.container.torn_bytes,
        containers: node.container.counts.clone(),
    };
    Ok((Outcome { verdict, findings }, node))
}

impl Outcome {
    /// Adds more findings about the store, such as those of [`check_unpacked`](crate::backup::check_unpacked).
    pub(crate) fn add(&mut self, findings: Findings) {
        self.findings.merge(findings);
        self.verdict.sound &= self.findings.is_sound();
    }
}

#[cfg(test)]
mod tests;
