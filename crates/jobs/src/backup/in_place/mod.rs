//! Plans the change that replaces the files of a node with those of its backup.
//!
//! `target` decides which directory is the node, `place` where the files of the backup belong, and `actions`
//! lists what differs there. `later_files` adds what an application has written since. `unread` plans for a
//! backup without a readable log. The gate then finds out what the node would lose.

mod actions;
mod later_files;
mod place;
mod target;
mod unread;

use std::path::Path;
use std::sync::Arc;

use raftlog_fastlog::paths::absolute;
use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::{Findings, IoError};
use raftlog_store::node_files::NodeFiles;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::servers::usual_place_of_log;
use raftlog_store::target::wal_placeholder;
use raftlog_store::{Input, Level, OpenOptions, Owner, StoreError};
use raftlog_vfs::{Clock, FileKind, Fs, parent_of};

use crate::backup::manifest::NAMES_MAX;
use crate::backup::{Manifest, Provenance, VerdictFinding};
use crate::change::{
    Change, Lineage, Log, Node, OriginalFiles, RecordedAttributes, RecordedModes, RestoredNode,
};
use crate::migrate::layout_file::confirmed_in;
use crate::node::logs::NodeLogs;
use actions::Actions;
use place::Place;

pub use target::Layout;

/// A backup whose files can be read.
pub struct Unpacked<'u> {
    /// The file system of `path`.
    pub fs: &'u Arc<dyn Fs>,
    /// The file or directory that was backed up.
    pub path: &'u Path,
    /// The manifest of its archive.
    pub manifest: &'u Manifest,
    /// What else that archive records.
    pub provenance: &'u Provenance,
    /// The owners and modes in the manifest.
    pub attributes: &'u RecordedAttributes,
}

/// How a node gets the files of a backup.
#[non_exhaustive]
pub struct Replacement {
    /// The change. It has no actions if the node has these files already.
    pub change: Change,
    /// Warnings about files of the backup that are not restored, and about later files that stay.
    pub findings: Findings,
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
    /// The backup is of another server.
    #[error("the backup does not belong to this node: {0}")]
    Foreign(String),
    /// The files of the backup have no place in the node.
    #[error("the backup does not match this directory: {0}")]
    Misfit(String),
    /// The backup was made with this `--wal-dir`, and the node has no directory for a log.
    #[error("the backup was made with --wal-dir, and this directory has no log of its own")]
    NeedsWalDir(String),
    /// A file cannot be read, or the observer has stopped the work.
    #[error(transparent)]
    Store(#[from] StoreError),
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
        allowed: Losses,
        observer: &mut dyn Observer,
    ) -> Result<Replacement, Error> {
        if let Some(lack) = self.manifest.verdict.lack() {
            return Err(Error::Incomplete(lack.facts.to_string()));
        }
        let of_backup = self.provenance.redb_layout.clone();
        let for_node = &ConfirmedLayout::added_to(of_backup.as_ref(), options);
        // The backup may also replace the files around the log that the operator has named.
        let top = node.description().and_then(|it| it.data_dir.as_deref()).unwrap_or(path);
        let own = if node.has_only_copies() {
            NodeLogs::default()
        } else {
            NodeLogs::read(fs, clock, top, for_node, Level::Quick, observer)?
        };
        let of_node =
            own.furthest().and_then(|log| confirmed_in(log.opened.store.as_ref(), options));
        let layout = ConfirmedLayout::choose(of_backup.into_iter().chain(of_node));
        let options = &ConfirmedLayout::added_to(layout.as_ref(), options);
        if self.is_unread(clock, options)? {
            return self.replace_unread(fs, clock, node, path, &own, observer);
        }
        let backup = NodeLogs::read(self.fs, clock, self.path, options, Level::Quick, observer)?;
        if backup.furthest().is_none() && self.is_unrecognised(clock, options)? {
            return self.replace_unread(fs, clock, node, path, &own, observer);
        }
        self.refuse_damaged(&backup)?;
        let backup = backup
            .furthest()
            .ok_or_else(|| Error::Unsound("its log cannot be opened".to_owned()))?;
        let product = self.manifest.layout.as_ref().and_then(|it| Owner::with_id(&it.product));
        let server = product.or(backup.node.server).filter(|it| it.is_known);
        refuse_other_server(&own, server)?;
        let place = Place::of((fs.as_ref(), node, path), &own, (self, server, backup))?;
        self.refuse_links_to_state(&place)?;
        refuse_state_of_original(fs.as_ref(), &own, &place)?;
        let mut actions = Actions::of((fs.as_ref(), node), &place, self, observer)?;
        let mut later = Vec::new();
        let has_run =
            actions.replaces_other_file || later_files::may_have_run(node, own.furthest(), backup);
        if !place.has_server && has_run {
            later = later_files::find(fs.as_ref(), &place, self, &actions);
        }
        let (staying, later): (Vec<_>, Vec<_>) =
            later.into_iter().partition(|file| later_files::must_stay(file, &place, self, backup));
        let findings = std::mem::take(&mut actions.findings);
        let mut change = self.change_of(fs.as_ref(), node, &place, actions)?;
        change.redb_layout = layout;
        change.new_log = Some(Log::new(place.log, backup.format()));
        let mut replacement = Replacement { change, findings };
        replacement.add_later_files(later, allowed);
        replacement.warn_of_written_files(fs.as_ref(), &staying, self.manifest.created_unix_s);
        Ok(replacement)
    }

    /// The change that carries out `actions` at `place`.
    fn change_of(
        &self,
        fs: &dyn Fs,
        node: &Node,
        place: &Place,
        actions: Actions,
    ) -> Result<Change, Error> {
        let mut change = Change::of(actions.list);
        change.replaces_other_file = actions.replaces_other_file;
        change.replaced_files = actions.replaced_files;
        change.ownership = actions.ownership;
        let restored_node = RestoredNode {
            fs,
            files: &place.files,
            new_log: &place.log,
            present_log: node.present_log(),
        };
        change.recorded_modes =
            RecordedModes::of(&restored_node, &self.originals(place), &change.actions)?;
        change.other_files = Vec::from_iter(actions.other_files);
        change.lineage = Lineage::Backup {
            member: self.manifest.layout.as_ref().and_then(|it| it.node.clone()),
            directory: self.manifest.source.clone(),
        };
        Ok(change)
    }

    fn originals<'o>(&'o self, place: &'o Place) -> OriginalFiles<'o> {
        let is_one_file = self.manifest.directories.is_empty();
        OriginalFiles {
            fs: self.fs.as_ref(),
            root: if is_one_file { &place.unpacked_log } else { self.path },
            log: &place.unpacked_log,
            attributes: self.attributes,
        }
    }

    /// A backup follows the links to the log and the state, so it never stores one. Once installed, such a
    /// link would redirect the writes of the server and of later changes.
    fn refuse_links_to_state(&self, place: &Place) -> Result<(), Error> {
        if self.manifest.directories.is_empty() {
            return Ok(());
        }
        let names = self.fs.walk(self.path, 3 * NAMES_MAX);
        let names =
            names.map_err(|error| StoreError::from(IoError::new("list", self.path, error)))?;
        let files = NodeFiles::around(self.path, &place.unpacked_log);
        for (path, _) in names.iter().filter(|(_, found)| found.kind == FileKind::Link) {
            if files.follows_link(path) && !wal_placeholder::is_at(self.fs.as_ref(), path) {
                let below = path.strip_prefix(self.path).unwrap_or(path);
                return Err(Error::Unsound(format!(
                    "it has the symbolic link {below:?} in place of Raft state"
                )));
            }
        }
        Ok(())
    }

    fn refuse_damaged(&self, backup: &NodeLogs) -> Result<(), Error> {
        let verdict = &self.manifest.verdict;
        let recorded = Vec::from_iter(verdict.findings.iter().map(VerdictFinding::read));
        let is_interpreted =
            backup.furthest().is_some_and(|log| log.node.has_only_interpreted(&recorded));
        if verdict.is_damaged() && !is_interpreted {
            return Err(Error::Unsound("the store was damaged when it was backed up".to_owned()));
        }
        Ok(())
    }
}

/// Checks that etcd would look for its log where a restore puts it. If etcd runs with `--wal-dir`, `fs`
/// must show that directory inside `node`.
///
/// # Errors
/// `NeedsWalDir`.
pub fn require_place_of_log(fs: &dyn Fs, node: &Path, backup: &Provenance) -> Result<(), Error> {
    let has_place = || usual_place_of_log(fs, node).is_some_and(|dir| fs.list(&dir).is_ok());
    match &backup.wal_dir {
        Some(wal_dir) if !has_place() => Err(Error::NeedsWalDir(wal_dir.clone())),
        _ => Ok(()),
    }
}

/// Refuses the copy of a node that still links to the state machine of its original.
fn refuse_state_of_original(fs: &dyn Fs, own: &NodeLogs, place: &Place) -> Result<(), StoreError> {
    for files in own.read.iter().filter_map(|log| Input::from(&log.opened).app_files(fs)) {
        let shared = files.state.filter(|state| state.is_of_original).and_then(|state| state.path);
        if let Some((state, original)) = shared.zip(files.original)
            && files.placeholder.is_some()
            && absolute(fs, &state).starts_with(&place.root)
        {
            return Err(StoreError::Refused {
                path: state,
                what: format!("a link leads to the state machine of {}", original.display()),
                next_step:
                    "for a trial, copy the node with cp -aL. If it has moved here for good, \
                    rename the old directory"
                        .to_owned(),
            });
        }
    }
    Ok(())
}

/// No consent makes the files of `server` usable in the directory of another server, or of several nodes.
fn refuse_other_server(own: &NodeLogs, server: Option<Owner>) -> Result<(), Error> {
    if own.paths.array_windows().any(|[one, other]| parent_of(one) != parent_of(other)) {
        return Err(Error::Misfit("it holds the logs of several nodes".to_owned()));
    }
    let own_server = own.furthest().and_then(|it| it.node.server).filter(|it| it.is_known);
    let family = |server: Owner| server.fork_of.unwrap_or(server);
    match own_server.zip(server) {
        Some((own, old)) if family(own) != family(old) => Err(Error::Foreign(format!(
            "it is a backup of {}, but the node belongs to {}",
            old.name, own.name
        ))),
        _ => Ok(()),
    }
}
