//! Tells a backup of one folder of a node from that of a data directory.

use std::path::{Path, PathBuf};

use raftlog_store::Owner;
use raftlog_store::node_files::log_folder;

use crate::backup::manifest::{DATA_NAME, Manifest};

/// The log of raft-wal or of etcd is a folder of this name, and its segments end with it.
const WAL: &str = "wal";

/// The folder of a data directory that a backup holds.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Part {
    /// Whose data directory it is.
    pub server: Owner,
    /// Its path in that directory.
    pub folder: PathBuf,
    /// Whether the server needs nothing else there.
    pub is_enough: bool,
}

impl Part {
    /// `None` for a whole data directory, and if raftlog does not know where the server looks.
    pub fn of(manifest: &Manifest) -> Option<Part> {
        let server = Owner::with_id(&manifest.layout.as_ref()?.product)?;
        let home = log_folder(server)?;
        let names = manifest.files.iter().map(|file| Path::new(&file.path));
        let files = || names.clone().filter_map(|name| name.strip_prefix(DATA_NAME).ok());
        let has_log_in = |dir: &Path| {
            files().any(|file| file == dir.join("raft.db") || file.starts_with(dir.join(WAL)))
        };
        let is_segment = |file: &Path| {
            file.iter().count() == 1 && file.extension().is_some_and(|end| end == WAL)
        };
        let above = home.ancestors().filter(|it| home.strip_prefix(it).is_ok_and(has_log_in));
        let folder = match above.last() {
            Some(folder) => folder.to_owned(),
            None => files().any(is_segment).then(|| home.join(WAL))?,
        };
        let has_id_outside =
            folder == home && server.operation.undo.is_none_or(|undo| !undo.carried.is_empty());
        let is_enough =
            folder.iter().count() == 1 && !has_id_outside && manifest.verdict.lack().is_none();
        folder.file_name().is_some().then_some(Part { server, folder, is_enough })
    }
}
