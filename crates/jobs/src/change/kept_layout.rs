//! Lets a node keep the confirmed layout of its redb log when no journal records it any more.

use std::io;
use std::path::Path;

use raftlog_store::journal::{self, KeptLayouts};
use raftlog_store::redb::described::ConfirmedLayout;
use raftlog_store::{Format, with_suffix};
use raftlog_vfs::{Fs, OpenMode, Owner, parent_of};

use crate::change::files::failed;
use crate::change::work_dirs::{let_group_add_changes, share};
use crate::change::{Error, Node};

/// Durably records `layout` for the log at the path `below_home`. The new files get this `owner`.
pub(crate) fn keep_layout(
    fs: &dyn Fs,
    home: &Path,
    below_home: &Path,
    layout: ConfirmedLayout,
    owner: Owner,
) -> io::Result<()> {
    let old = KeptLayouts::read(fs, home);
    let mut layouts = old.clone();
    layouts.set(below_home, layout);
    if layouts == old {
        return Ok(());
    }
    let path = KeptLayouts::file(home);
    let folder = parent_of(&path);
    if fs.symlink_metadata(folder).is_err() {
        fs.create_dir(folder)?;
        share(fs, home, folder, owner);
        let_group_add_changes(fs, home, folder);
        fs.sync_dir(home)?;
    }
    let draft = with_suffix(&path, ".partial");
    if fs.symlink_metadata(&draft).is_ok() {
        fs.remove(&draft)?;
    }
    let file = fs.open(&draft, OpenMode::CreateNew)?;
    file.write_at(0, &layouts.to_bytes()?)?;
    share(fs, home, &draft, owner);
    file.sync()?;
    fs.rename(&draft, &path)?;
    fs.sync_dir(folder)
}

impl Node {
    /// Saves the layout that the journals record, before they are removed. A FastLog records its own.
    pub(super) fn keep_layout_of_journals(&self) -> Result<(), Error> {
        let fs = self.fs();
        let Some(log) = self.description().filter(|log| log.format == Format::Redb) else {
            return Ok(());
        };
        if journal::layout_in(&self.changes).is_none() {
            return Ok(());
        }
        let Some(layout) = journal::layout_for(fs, &log.store, &self.changes) else {
            return Ok(());
        };
        let files = fs.list(&log.store).unwrap_or_else(|_| vec![log.store.clone()]);
        if !layout.must_stay_with(fs, files) {
            return Ok(());
        }
        let real = self.resolved(&log.store);
        let below_home = real.strip_prefix(&self.home).unwrap_or(Path::new(""));
        let owner = fs.metadata(&self.home).map_err(failed("access", &self.home))?.owner;
        keep_layout(fs, &self.home, below_home, layout, owner)
            .map_err(failed("write", &KeptLayouts::file(&self.home)))
    }
}
