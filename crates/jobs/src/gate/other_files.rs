//! Finds the files of other programs that a change would take from a disk outside the node.
//!
//! The operator must allow that with `other_files`. A file does not count if it is known to be the
//! node's, or if the change keeps it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_store::journal::Recorded;
use raftlog_store::node_files::{OwnFiles, may_hold_state};
use raftlog_store::{Format, Level, StoreError};
use raftlog_vfs::Fs;

use super::{Error, Gate, Judged};
use crate::change::{Change, Node, Preview};
use crate::node::logs::NodeLogs;

/// A directory with a redb file for each group is replaced as a whole. Refuses that if the node would then, in
/// the file system `after`, lack another file of that directory.
pub(super) fn refuse_those_among_logs(
    fs: &dyn Fs,
    after: &dyn Fs,
    before: &NodeLogs,
) -> Result<(), StoreError> {
    for log in before.read.iter().filter(|log| log.opened.store.format() == Format::Redb) {
        let own = log.opened.store.files();
        let own = BTreeSet::from_iter(own.iter().map(|file| file.path.file_name()));
        for path in fs.list(log.store()).unwrap_or_default() {
            let is_taken =
                !own.contains(&path.file_name()) && after.symlink_metadata(&path).is_err();
            if is_taken && may_hold_state(fs, &path) {
                return Err(StoreError::Refused {
                    path,
                    what:
                        "this is no log, but it would leave the node with the directory of the logs"
                            .to_owned(),
                    next_step: "move it out of that directory first".to_owned(),
                });
            }
        }
    }
    Ok(())
}

impl Gate<'_> {
    /// Adds to `judged` the paths that may be another program's. `undone` is the change that it reverts.
    pub(super) fn add_other_files(
        &self,
        node: &Node,
        judged: &mut Judged,
        undone: Option<&Recorded>,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let mut change = judged.change.clone();
        // A restore has listed them already, because it can leave some of them alone.
        if change.is_backup() {
            return Ok(());
        }
        if self.dry_run {
            change.actions.retain(|action| !Preview::lacks_new_file(node, action));
        }
        let mut taken = node.taken_outside(&self.top_of(node), &change)?;
        match undone {
            // The job knows the files that it names.
            None => taken.retain(|file| !file.is_named),
            // Other changes may have installed whatever a directory held.
            Some(earlier) if earlier.journal.is_conversion() => {
                let installed = Node::paths_changed_by(earlier);
                taken.retain(|file| !installed.contains(&file.path));
            }
            Some(_) => {}
        }
        if taken.is_empty() {
            return Ok(());
        }

        // Each file is reported by its topmost ancestor that is not among the node's files.
        let fs = self.fs.as_ref();
        let own_files = self.own_files(node, &change, observer)?;
        let lacks = |path: &&Path| own_files.lacks(fs, path);
        let mut other_files = BTreeSet::new();
        for file in &taken {
            if let Some(topmost) = file.path.ancestors().take_while(lacks).last()
                && !other_files.contains(topmost)
                && !file.is_kept(fs, observer)?
            {
                other_files.insert(topmost.to_owned());
            }
        }
        if !other_files.is_empty() {
            judged.forgone.other_files = Vec::from_iter(other_files);
            judged.change.losses = judged.change.losses.and(Losses::OTHER_FILES);
        }
        Ok(())
    }

    /// The real path of the directory that counts as `node`. The operator may have named a directory above its
    /// data directory, which may then lie behind a link.
    fn top_of(&self, node: &Node) -> PathBuf {
        let data_dir = node.description().and_then(|found| found.data_dir.as_deref());
        if data_dir.is_some_and(|dir| dir.starts_with(self.path) && dir != self.path) {
            self.real(self.path)
        } else {
            node.home().to_owned()
        }
    }

    /// The files of `node` before and after `change`, by their real paths.
    fn own_files(
        &self,
        node: &Node,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<OwnFiles, Error> {
        let fs = self.fs.as_ref();
        let logs = self.read(&self.subject(node), Level::Quick, observer)?;
        let read = logs.read.iter().flat_map(|log| OwnFiles::of_log(log.opened.store.as_ref()));
        let log_files: Vec<PathBuf> = read.map(Path::to_owned).collect();
        let mut state = node.watched();
        state.extend(change.new_log.iter().map(|log| log.path.clone()));
        let mut own_files = OwnFiles::new(fs, &self.top_of(node), state, log_files);
        if let Some(found) = node.description()
            && let Some(files) = node.files()
        {
            own_files.add_those_of(files);
            own_files.add_by_name(fs, &found.store, found.format);
        }
        Ok(own_files.without_links(fs))
    }
}
