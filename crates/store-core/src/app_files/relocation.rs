//! Finds the recorded files of a node that may have been moved, restored or copied since.

use std::path::{Path, PathBuf};

use crate::formats::embedded::NodeRecord;
use crate::io::paths::{absolute, follow, is_same_place, leads_up, relative};
use crate::new_store::placeholder::Placeholder;
use raftlog_vfs::{Fs, parent_of};

/// How the FastLog and its placeholder have moved. They may be on two disks, and move separately.
pub(super) struct Relocation<'r> {
    fs: &'r dyn Fs,
    record: &'r NodeRecord,
    fastlog: &'r Path,
    /// Whether the FastLog is where it was recorded.
    pub is_at_home: bool,
    pub placeholder: Option<Placeholder>,
    /// The FastLog of which this is a copy.
    pub original: Option<PathBuf>,
}

impl<'r> Relocation<'r> {
    pub fn of(
        fs: &'r dyn Fs,
        record: &'r NodeRecord,
        fastlog: &'r Path,
        node: &Path,
    ) -> Relocation<'r> {
        let is_at_home = is_same_place(fs, &record.fastlog, fastlog);
        let mut moved =
            Relocation { fs, record, fastlog, is_at_home, placeholder: None, original: None };
        let own_at =
            |path: &Path| Placeholder::at(fs, path).filter(|found| found.leads_to(fs, fastlog));
        let old_log = record.old_log.as_deref();
        let unmoved = old_log.and_then(own_at);
        if !is_at_home && unmoved.is_none() {
            let places = [moved.with_fastlog(&record.fastlog), record.fastlog.clone()];
            let is_other =
                |path: &PathBuf| fs.list(path).is_ok() && !is_same_place(fs, path, fastlog);
            moved.original = places.into_iter().find(is_other);
        }
        moved.placeholder = old_log
            .and_then(|old_log| own_at(&moved.with_fastlog(old_log)))
            .or(unmoved)
            .or_else(|| Placeholder::near(fs, fastlog, node));
        moved
    }

    /// Where the file is that was `recorded` at this path, or where it should be.
    pub fn find(&self, recorded: &Path) -> PathBuf {
        let exists = |path: &Path| self.fs.symlink_metadata(path).is_ok();
        let mut expected = self.with_fastlog(recorded);
        let mut was_inside = recorded.starts_with(parent_of(&self.record.fastlog));
        if was_inside && !self.is_at_home && exists(&expected) {
            return expected;
        }
        if let Some((old_log, placeholder)) =
            self.record.old_log.as_ref().zip(self.placeholder.as_ref())
        {
            expected = self.shifted(recorded, old_log, &placeholder.path);
            was_inside = recorded.starts_with(parent_of(old_log));
        }
        // Otherwise the FastLog alone may have been moved to another disk.
        let has_node_moved = self.placeholder.is_some() || self.original.is_some();
        if exists(&expected) || (was_inside && (has_node_moved || !exists(recorded))) {
            expected
        } else {
            recorded.to_owned()
        }
    }

    fn with_fastlog(&self, recorded: &Path) -> PathBuf {
        self.shifted(recorded, &self.record.fastlog, self.fastlog)
    }

    /// Where `recorded` is, if it has moved along with a file that went from `then` to `now`. Where
    /// possible, the path is spelled as the caller spells `now`.
    fn shifted(&self, recorded: &Path, then: &Path, now: &Path) -> PathBuf {
        let way = relative(parent_of(then), recorded);
        let shifted = if leads_up(&way) || now.file_name().is_none() {
            follow(parent_of(&absolute(self.fs, now)), &way)
        } else {
            now.with_file_name(way)
        };
        let is_only_linked =
            is_same_place(self.fs, then, now) && !is_same_place(self.fs, &shifted, recorded);
        if is_only_linked { recorded.to_owned() } else { shifted }
    }
}
