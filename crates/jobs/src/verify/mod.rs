//! Verifies a store: its files, its entries and the rules of Raft.

mod start;

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::Serialize;

use crate::event::{Observer, Stopped};
use crate::model::{Findings, GroupId};
use crate::node::{self, Log, Node, describe_group};
use crate::store::{Description, Level, Opened, Snapshots, Store, StoreError};
use crate::vfs::Fs;

pub use start::{Answer, Start};

/// Options of [`verify`].
#[derive(Clone, Debug)]
pub struct Options {
    /// How thoroughly the files are checked.
    pub level: Level,
    /// The group to verify, or `None` for all groups.
    pub group: Option<GroupId>,
}

impl Default for Options {
    fn default() -> Self {
        Options { level: Level::Full, group: None }
    }
}

/// The result of verifying one store.
#[derive(Clone, Debug)]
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

/// A store to verify, with what was found next to it.
#[derive(Clone, Copy)]
pub struct Source<'s> {
    /// The store.
    pub store: &'s dyn Store,
    /// The result of format detection. It lists leftover files next to the store, which become
    /// findings.
    pub description: &'s Description,
    /// The snapshots next to the store.
    pub snapshots: Option<&'s Snapshots>,
}

impl<'s> From<Source<'s>> for node::Source<'s> {
    fn from(source: Source<'s>) -> node::Source<'s> {
        let Source { store, description, snapshots } = source;
        node::Source { store, description: Some(description), snapshots }
    }
}

impl<'s> From<&'s Opened> for Source<'s> {
    fn from(opened: &'s Opened) -> Source<'s> {
        Source {
            store: opened.store.as_ref(),
            description: &opened.description,
            snapshots: opened.snapshots.as_ref(),
        }
    }
}

/// Verifies an opened store: first its files and snapshots, then every entry and the
/// rules of Raft.
///
/// # Errors
/// When the store cannot be read or lacks the chosen group, or the observer stops the job. Damage
/// is a finding, not an error.
pub fn verify(
    source: Source<'_>,
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    Ok(read(source, options, observer)?.0)
}

/// Like [`verify`], and says whether the server will start, if `source` is a data directory.
///
/// # Errors
/// As [`verify`].
pub fn verify_with_start(
    fs: &dyn Fs,
    source: Source<'_>,
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<(Outcome, Option<Start>), Error> {
    verify_node(fs, source, options, observer).map(|(outcome, start, _)| (outcome, start))
}

/// Like [`verify_with_start`], and returns all that was read.
///
/// # Errors
/// As [`verify`].
pub fn verify_node(
    fs: &dyn Fs,
    source: Source<'_>,
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<(Outcome, Option<Start>, Node), Error> {
    let (outcome, node) = read(source, options, observer)?;
    let start = Start::of_node(fs, (source.description, &node), &outcome.findings, options);
    Ok((outcome, start, node))
}

/// Verifies a copy of Vault's `vault.db`. `None` if `path` is no such file.
///
/// # Errors
/// As [`verify`].
pub fn verify_state_file(
    fs: &Arc<dyn Fs>,
    path: &Path,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Option<Outcome>, Error> {
    let Some(state) = Snapshots::of_state_file(fs, path)? else { return Ok(None) };
    let checked = node::check_snapshots(Some(&state), level, observer)?;
    let mut findings = Findings::default();
    findings.extend(checked.faults);
    let applied = checked.newest.map(|state| ("applied entries".to_owned(), state.index.0));
    let verdict = Verdict {
        path: path.to_string_lossy().into_owned(),
        format: "vault-state".to_owned(),
        level: level.as_str().to_owned(),
        sound: findings.is_sound(),
        groups: 0,
        entries: 0,
        payload_bytes: 0,
        checked_bytes: checked.checked_bytes,
        torn_bytes: 0,
        containers: applied.into_iter().collect(),
    };
    Ok(Some(Outcome { verdict, findings }))
}

fn read(
    source: Source<'_>,
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<(Outcome, Node), Error> {
    let Source { store, description, .. } = source;
    let Options { level, group } = options;
    if let (Some(group), Ok(present)) = (group, store.groups())
        && !present.contains(group)
    {
        return Err(Error::NoSuchGroup { group: group.clone(), present });
    }
    let node = Node::read(source.into(), (*level, group.as_ref()), None, observer)?;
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
    pub fn add(&mut self, findings: Findings) {
        self.findings.merge(findings);
        self.verdict.sound &= self.findings.is_sound();
    }
}

#[cfg(test)]
mod tests;
