//! Withdraws the grants in the redb log of an unpacked backup, so that no leader of openraft resumes on it.
//!
//! Such a leader would give new entries the ids of entries that other nodes already have. The files are not yet
//! a node, so no journal is needed. A log that cannot be rewritten stays as it is, and the caller finds its grants
//! with [`notes_on_old_leader`](crate::node::notes_on_old_leader).

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{GroupId, IoError, StableMap};
use raftlog_store::journal::resolved;
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::redb::other_tables::RecordEdits;
use raftlog_store::redb::savepoints_of_file;
use raftlog_store::target::Target;
use raftlog_store::{Format, Level, OpenOptions, StoreError, unused_name};
use raftlog_vfs::Fs;
use raftlog_vfs::os::OsClock;
use raftlog_vfs::overlay::Overlay;

use crate::backup::Manifest;
use crate::node::logs::{NodeLogs, ReadLog};
use crate::node::resuming::Grant;
use crate::rehearsal::fits_in_memory;
use crate::state_store::with_progress;

/// The files of a backup that is being restored.
pub(super) struct Unpublished<'u> {
    pub fs: &'u Arc<dyn Fs>,
    pub root: &'u Path,
    pub manifest: &'u Manifest,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Rewrite,
    OnlyList,
}

impl Unpublished<'_> {
    /// Returns the groups that lose their grant.
    pub fn withdraw_grants(
        &self,
        mode: Mode,
        observer: &mut dyn Observer,
    ) -> Result<Vec<GroupId>, StoreError> {
        let Unpublished { fs, root, manifest } = *self;
        if manifest.format != Format::Redb.as_str() || manifest.is_files_only() {
            return Ok(Vec::new());
        }
        let options =
            ConfirmedLayout::added_to(manifest.redb_layout.as_ref(), &OpenOptions::default());
        let logs = match NodeLogs::read(fs, &OsClock, root, &options, Level::Full, observer) {
            Err(StoreError::Stopped) => return Err(StoreError::Stopped),
            logs => logs.unwrap_or_default(),
        };
        let mut groups = Vec::new();
        // Beside a later FastLog, the redb file may only be in use for the state machine.
        let has_later_log = |log: &ReadLog| {
            log.format() != Format::Redb || log.opened.description.refuse_outdated().is_err()
        };
        if logs.read.iter().any(has_later_log) {
            return Ok(groups);
        }
        for log in &logs.read {
            let records = records_without_grant(log);
            let Ok(edits) = RecordEdits::of(log.opened.store.as_ref(), log.store(), &records)
            else {
                continue;
            };
            if !edits.iter().all(|file| self.can_rewrite(&file.path)) {
                continue;
            }
            let mut files = edits.iter().filter(|_| mode == Mode::Rewrite);
            match files.try_for_each(|file| self.rewrite(file, observer)) {
                Ok(()) => groups.extend(records.into_keys()),
                Err(StoreError::Stopped) => return Err(StoreError::Stopped),
                Err(_) => {}
            }
        }
        Ok(groups)
    }

    /// A copy has no savepoints.
    fn can_rewrite(&self, file: &Path) -> bool {
        let fs = self.fs.as_ref();
        resolved(fs, file).starts_with(resolved(fs, self.root))
            && savepoints_of_file(fs, file).is_empty()
    }

    fn rewrite(&self, edits: &RecordEdits, observer: &mut dyn Observer) -> Result<(), StoreError> {
        let fs = self.fs.as_ref();
        let file = resolved(fs, &edits.path);
        let copy = unused_name(fs, &file, ".withdrawn");
        let replace_partial = false;
        let target = Target::check(Arc::clone(self.fs), &copy, replace_partial)?;
        let target = target.with_permissions_of(&file)?;
        with_progress(fs, &file, observer, |progress| edits.write(target, progress))?;
        // The restore syncs every directory before it publishes them.
        let renamed = fs.rename(&copy, &file).inspect_err(|_| drop(fs.remove(&copy)));
        Ok(renamed.map_err(|error| IoError::new("rename to", &file, error))?)
    }
}

/// The new records of each group of `log` whose grant a restore withdraws. A follower keeps its grant, because
/// it could otherwise depose a running leader.
fn records_without_grant(log: &ReadLog) -> BTreeMap<GroupId, StableMap> {
    let node = &log.node;
    let mut records = BTreeMap::new();
    if log.format() != Format::Redb || node.application.is_none() || node.damage.errors() > 0 {
        return records;
    }
    for group in node.logs.iter().filter(|group| !node.was_follower(group)) {
        if let Grant::Known(new) = Grant::of(group) {
            records.insert(group.group.clone(), new);
        }
    }
    records
}

/// For a dry run: the groups whose grant a restore would withdraw, and the files of the backup at `root` as they
/// would then be. Large files stay as they are.
///
/// # Errors
/// `Stopped` if the observer cancels.
pub fn rehearse_withdrawal(
    fs: &Arc<dyn Fs>,
    root: &Path,
    manifest: &Manifest,
    observer: &mut dyn Observer,
) -> Result<(Vec<GroupId>, Arc<dyn Fs>), StoreError> {
    let memory: Arc<dyn Fs> = Arc::new(Overlay::new(Arc::clone(fs)));
    let mode = if fits_in_memory(fs.as_ref(), root) { Mode::Rewrite } else { Mode::OnlyList };
    let groups = Unpublished { fs: &memory, root, manifest }.withdraw_grants(mode, observer)?;
    let files = if groups.is_empty() { Arc::clone(fs) } else { memory };
    Ok((groups, files))
}
