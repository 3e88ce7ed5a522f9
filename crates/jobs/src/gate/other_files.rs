//! Finds the files of other programs that a revert would take from a disk outside the node.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::backup::in_place::OwnFiles;
use crate::change::{self, Change, Node, REVERT};
use crate::node::logs::NodeLogs;
use crate::store::journal::Recorded;
use crate::vfs::Fs;

/// These commands install whatever a directory holds. The others change only files of the node.
const INSTALL_ANY_FILE: [&str; 4] = ["apply", "restore", REVERT, "rewind"];

/// The topmost paths that `reversal` moves or replaces, and that may be another program's. It undoes
/// `earlier` in a `node` that has the logs `now`.
pub(super) fn taken_by(
    fs: &dyn Fs,
    (node, now): (&Node, &NodeLogs),
    earlier: &Recorded,
    reversal: &Change,
) -> Result<Vec<PathBuf>, change::Error> {
    let log_files = now.read.iter().flat_map(|log| OwnFiles::of_log(log.opened.store.as_ref()));
    let mut known = Vec::from_iter(log_files.map(Path::to_owned));
    if !INSTALL_ANY_FILE.contains(&earlier.journal.command.as_str()) {
        known.extend(Node::paths_changed_by(earlier));
    }
    let mut state = node.watched();
    state.extend(reversal.new_log.iter().map(|log| log.path.clone()));
    let mut own_files = OwnFiles::new(fs, node.home(), state, known);
    if let Some(found) = node.description() {
        let server = found.server().filter(|it| it.is_known);
        let data_dir = found.data_dir.as_deref().unwrap_or(node.home());
        own_files.add_those_of(server, &found.store, data_dir);
    }
    // A journal has real paths.
    let own_files = own_files.without_links(fs);
    let lacks = |path: &&Path| own_files.lacks(fs, path);
    let mut taken = BTreeSet::new();
    for file in node.files_taken_by(reversal)? {
        let topmost = file.ancestors().take_while(lacks).last();
        taken.extend(topmost.map(Path::to_owned));
    }
    Ok(Vec::from_iter(taken))
}
