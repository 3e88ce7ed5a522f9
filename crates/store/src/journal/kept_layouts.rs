//! The layouts that stay with a node when it has no journal that records them.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::{BYTES_MAX, JournalPath};
use crate::target::CHANGES_FOLDER;
use raftlog_store_core::formats::redb::described::ConfirmedLayout;
use raftlog_vfs::{Fs, OpenMode, read_exact_at};

/// The confirmed layouts of the redb logs in one directory. `discard` and `restore` write them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptLayouts {
    logs: Vec<KeptLayout>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct KeptLayout {
    /// The path of the log below the directory. It is empty if the layout is for any log of the node.
    path: JournalPath,
    layout: ConfirmedLayout,
}

impl KeptLayouts {
    /// The name of the file in the folder of changes.
    pub const NAME: &str = "layouts.json";

    /// The file in the directory `home`.
    pub fn file(home: &Path) -> PathBuf {
        home.join(CHANGES_FOLDER).join(KeptLayouts::NAME)
    }

    /// The layouts in the directory `home`. If they cannot be read, there are none: a command that needs a
    /// layout then asks for it.
    pub fn read(fs: &dyn Fs, home: &Path) -> KeptLayouts {
        let read = || {
            let file = fs.open(&KeptLayouts::file(home), OpenMode::Read).ok()?;
            let size = file.size().ok().filter(|size| *size <= BYTES_MAX)?;
            let mut bytes = vec![0; usize::try_from(size).ok()?];
            read_exact_at(file.as_ref(), 0, &mut bytes).ok()?;
            serde_json::from_slice(&bytes).ok()
        };
        read().unwrap_or_default()
    }

    /// The newest layout for a log at, above or below the path `real`, which has no links.
    pub(super) fn layout_of(self, home: &Path, real: &Path) -> Option<ConfirmedLayout> {
        let applies = |kept: &KeptLayout| {
            let log = home.join(&*kept.path);
            kept.path.as_os_str().is_empty() || log.starts_with(real) || real.starts_with(&log)
        };
        self.logs.into_iter().rfind(applies).map(|kept| kept.layout)
    }

    /// Gives `layout` to the log at the path `below_home`, in place of the one that it has.
    pub fn set(&mut self, below_home: &Path, layout: ConfirmedLayout) {
        self.logs.retain(|kept| *kept.path != *below_home);
        let path = JournalPath(below_home.to_owned());
        self.logs.push(KeptLayout { path, layout: layout.not_binding() });
    }

    /// The contents of the file.
    ///
    /// # Errors
    /// If they cannot be encoded.
    pub fn to_bytes(&self) -> io::Result<Vec<u8>> {
        Ok(serde_json::to_vec_pretty(self)?)
    }
}
