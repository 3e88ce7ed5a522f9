//! Tells a FastLog from its copies. Each group records in which anchor file it was last opened, and a
//! restore or a copy creates another file.

use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::formats::redb::note::RedbNote;
use raftlog_fastlog::format::ANCHOR_FILE;
use raftlog_model::LogState;
use raftlog_vfs::Fs;

/// Identifies an anchor file. The number of its device is left out, because a reboot may change it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AnchorStamp {
    inode: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    created_unix_ns: Option<u64>,
}

impl AnchorStamp {
    /// The stamp of the FastLog in the directory `fastlog`.
    pub fn of(fs: &dyn Fs, fastlog: &Path) -> Option<AnchorStamp> {
        let birth = fs.birth(&fastlog.join(ANCHOR_FILE))?;
        Some(AnchorStamp { inode: birth.inode, created_unix_ns: birth.unix_ns })
    }

    /// Whether `group` was last opened in another file. `None` if it records no file, as before its first
    /// start, and in releases up to 0.6.0.
    pub fn is_copy_for(self, group: &LogState) -> Option<bool> {
        let recorded = RedbNote::read(&group.note).anchor?;
        // A restore often gets the inode of the file that it replaces, and some network file systems
        // assign new inodes at each mount.
        Some(match (self.created_unix_ns, recorded.created_unix_ns) {
            (Some(now), Some(then)) => now != then,
            _ => self.inode != recorded.inode,
        })
    }

    /// Puts the stamp into the note of `group`.
    pub fn write(self, group: &mut LogState) {
        let mut note = RedbNote::read(&group.note);
        note.anchor = Some(self);
        group.note = note.write();
    }
}

/// Whether the anchor of `fastlog` was created after its last write. Only a copy that keeps the times of
/// its files is like that, until the log is opened.
pub fn has_copied_times(fs: &dyn Fs, fastlog: &Path) -> bool {
    let anchor = fastlog.join(ANCHOR_FILE);
    let Some(created) = fs.birth(&anchor).and_then(|birth| birth.unix_ns) else { return false };
    fs.metadata(&anchor).is_ok_and(|found| found.modified_unix_ns < i128::from(created))
}
