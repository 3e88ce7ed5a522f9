//! Plans the change that replaces the files of a node with those of its backup.
//!
//! `comparison` checks that the backup is of this node and finds what the node would lose. `place` decides
//! where the files of the backup belong, and `actions` lists what differs there.

mod actions;
mod comparison;
mod place;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::Manifest;
use crate::change::{Change, Log, Node};
use crate::event::Observer;
use crate::model::change::Losses;
use crate::model::{Findings, IndexRange, Term};
use crate::store::{OpenOptions, Owner, StoreError};
use crate::vfs::{Clock, Fs};
use actions::Actions;
use comparison::Reading;
use place::Place;

/// A backup whose files can be read.
pub struct Unpacked<'u> {
    /// The file system of `path`.
    pub fs: &'u Arc<dyn Fs>,
    /// The file or directory that was backed up.
    pub path: &'u Path,
    /// The manifest of its archive.
    pub manifest: &'u Manifest,
}

/// How a node gets the files of a backup.
#[non_exhaustive]
pub struct Replacement {
    /// The change. It has no actions if the node has these files already.
    pub change: Change,
    /// What the node lacks afterwards.
    pub forgone: Forgone,
    /// Warnings about files of the backup that are not restored.
    pub findings: Findings,
}

/// What a node has, and its backup lacks.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Forgone {
    /// The entries that are lost, each range with the name of its group if that has one.
    pub entries: Vec<(Option<String>, IndexRange)>,
    /// The newest term of the node, if the backup lacks that term or the vote in it.
    pub term: Option<Term>,
    /// Whether damage may hide further entries or a later vote.
    pub is_uncertain: bool,
    /// Whether the node has an error, so that a repair may keep more than the backup has.
    pub is_node_damaged: bool,
}

/// Why a backup is not put in place.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The backup has left out Raft state.
    #[error("the backup is incomplete: {0}")]
    Incomplete(String),
    /// The store in the backup is damaged, or cannot be checked.
    #[error("the backup is damaged or cannot be verified: {0}")]
    Unsound(String),
    /// The backup is of another node, cluster or server.
    #[error("the backup does not belong to this node: {0}")]
    Foreign(String),
    /// The files of the backup have no place in the node.
    #[error("the backup does not match this directory: {0}")]
    Misfit(String),
    /// A file cannot be read, or the observer has stopped the work.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Forgone {
    fn losses(&self) -> Losses {
        let of = |is_lost: bool, losses: Losses| if is_lost { losses } else { Losses::NONE };
        of(self.is_uncertain, Losses::ALL)
            .and(of(!self.entries.is_empty(), Losses::ENTRIES))
            .and(of(self.term.is_some(), Losses::VOTE))
    }
}

impl Unpacked<'_> {
    /// Plans the change to `node`, which the operator has named `path`, and which is on `fs`. The caller
    /// holds the lock of the node. Nothing is written.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn replace(
        &self,
        (fs, node, path): (&Arc<dyn Fs>, &Node, &Path),
        (clock, options): (&dyn Clock, &OpenOptions),
        observer: &mut dyn Observer,
    ) -> Result<Replacement, Error> {
        self.refuse_by_verdict()?;
        let backup = Reading::of(self.fs, clock, self.path, options, observer)?;
        let backup = backup.ok_or_else(|| Error::Unsound("its log cannot be opened".to_owned()))?;
        if let Some(error) = backup.error_in_log() {
            return Err(Error::Unsound(error.to_string()));
        }
        let product = self.manifest.layout.as_ref().and_then(|it| Owner::with_id(&it.product));
        let server = product.or(backup.server()).filter(|it| it.is_known);
        // The backup may also replace the files around the log that the operator has named.
        let top = node.description().and_then(|it| it.data_dir.as_deref()).unwrap_or(path);
        let own = Reading::of(fs, clock, top, options, observer)?;
        comparison::refuse_stranger((node, own.as_ref()), (self.manifest, server, &backup))?;
        let place = Place::of((fs.as_ref(), node, path), own.as_ref(), (self, server, &backup))?;
        let actions = Actions::of(fs.as_ref(), &place, self, observer)?;
        let forgone = match &own {
            Some(own) => own.forgone(&backup, observer)?,
            None => {
                let has_state = actions.replaces_state || has_files(fs.as_ref(), top);
                Forgone {
                    is_uncertain: has_state,
                    is_node_damaged: has_state,
                    ..Forgone::default()
                }
            }
        };
        let mut change = Change::of(actions.list);
        // A node with the same files loses nothing, whatever is wrong with them.
        let is_changed = actions.replaces_state || own.is_none();
        let forgone = if is_changed { forgone } else { Forgone::default() };
        change.losses = forgone.losses();
        change.ownership = actions.ownership;
        change.new_log = Some(Log::new(place.log, backup.format()));
        let voters = own.as_ref().and_then(Reading::voters).max(backup.voters());
        // The cluster may have grown since the backup, in entries that the node has lost.
        change.conditions = conditions(voters.filter(|it| *it > 1 || !forgone.is_uncertain));
        Ok(Replacement { change, forgone, findings: actions.findings })
    }

    fn refuse_by_verdict(&self) -> Result<(), Error> {
        let verdict = &self.manifest.verdict;
        if let Some(lack) = verdict.lack() {
            return Err(Error::Incomplete(lack.facts.to_string()));
        }
        match verdict.is_damaged() {
            true => Err(Error::Unsound("the store was damaged when it was backed up".to_owned())),
            false => Ok(()),
        }
    }
}

/// Whether a server may have run in `dir`. A new volume has only empty or hidden directories.
fn has_files(fs: &dyn Fs, dir: &Path) -> bool {
    let is_hidden = |path: &Path| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."))
    };
    let is_used = |path: &PathBuf| !is_hidden(path) && !fs.list(path).is_ok_and(|it| it.is_empty());
    fs.list(dir).is_ok_and(|names| names.iter().any(is_used))
}

/// When it is safe to start a restored node of a cluster with this many `voters`.
fn conditions(voters: Option<usize>) -> Vec<String> {
    let cluster = match voters {
        Some(1) => return Vec::new(),
        Some(count) => format!("This node is one of {count} voters, so start it"),
        None => "If this node has other voters, start it".to_owned(),
    };
    vec![
        format!(
            "{cluster} only if no other voter has run since the backup, or if you are restoring all of them \
             from backups of the same time"
        ),
        "Otherwise do not start it on these files, because it could vote twice or help to elect a \
         leader that is missing acknowledged writes: let it rejoin the cluster as a new member"
            .to_owned(),
    ]
}

/// `path` from the root, with its links as they are.
fn absolute(fs: &dyn Fs, path: &Path) -> PathBuf {
    let path = if path.as_os_str().is_empty() { Path::new(".") } else { path };
    match path.iter().any(|name| name == "..") {
        true => crate::store::journal::resolved(fs, path),
        false => std::path::absolute(path).unwrap_or(path.to_owned()).components().collect(),
    }
}
