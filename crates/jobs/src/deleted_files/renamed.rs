//! Finds a server that goes on writing to files that were renamed and replaced by copies, as after
//! `mv data data.old; cp -a data.old data`. Linux does not record a rename, so only the new name shows it.

use std::path::{Path, PathBuf};

use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_store::place_of;
use raftlog_store::servers::original_of;
use raftlog_vfs::os::{OsFs, written_files};
use raftlog_vfs::{FileKind, Fs};

use crate::deleted_files::{has_name_of_store, resolved, writer_of};

/// The words for what was replaced. A server may run on purpose on `NAME.restored` or `NAME.copy`.
const OLD_WORDS: [&str; 5] = ["old", "bak", "backup", "orig", "prev"];

/// A file or directory that was moved from `original` to `renamed`.
struct Rename {
    renamed: PathBuf,
    original: PathBuf,
}

impl Rename {
    /// The rename that has given `file`, or a directory above it, its name.
    fn of(file: &Path) -> Option<Rename> {
        let renamed = file.ancestors().find(|path| has_old_name(path))?;
        Some(Rename { renamed: renamed.to_owned(), original: original_of(renamed)? })
    }

    /// Where `file` was before.
    fn former_path(&self, file: &Path) -> Option<PathBuf> {
        let below = file.strip_prefix(&self.renamed).ok()?;
        Some(self.original.iter().chain(below).collect())
    }

    fn finding(&self, replaced: &Path, pid: u32) -> Finding {
        let renamed = self.renamed.display();
        let original = self.original.display();
        let found = format!(
            "this file was replaced, and process {pid} still writes to the old one, in {renamed}. A \
             restart loses those writes"
        );
        let step = format!(
            "To keep them, stop that process, move {original} out of the way, and put {renamed} in its \
             place. If it was replaced on purpose, only stop that process"
        );
        Finding::note(Code::MISSING_FILES, found)
            .as_severity(Severity::Error)
            .at(place_of(replaced))
            .with_remedy(Remedy::from(Procedure::sentence("undo-rename", Loss::Nothing, &step)))
    }
}

fn has_old_name(path: &Path) -> bool {
    let ending = path.extension().unwrap_or_default().to_string_lossy().to_lowercase();
    OLD_WORDS.iter().any(|word| ending.starts_with(word))
}

/// An error for each part of `node` that has taken the place of what its server still writes to.
pub(super) fn renamed_stores(node: &Path) -> Vec<Finding> {
    let root = resolved(node);
    let mut findings = Vec::new();
    let mut reported = Vec::new();
    for (file, pid) in written_files(&|path| path.ancestors().any(has_old_name)) {
        let Some(rename) = Rename::of(&file) else { continue };
        let Some(replaced) = rename.former_path(&file) else { continue };
        let is_file = OsFs.metadata(&replaced).is_ok_and(|found| found.kind == FileKind::File);
        let is_store_of_node =
            is_file && replaced.starts_with(&root) && has_name_of_store(&replaced, &root);
        // If a process writes to the new file too, that one is the node's server.
        if is_store_of_node && writer_of(&replaced).is_none() && !reported.contains(&rename.renamed)
        {
            findings.push(rename.finding(&replaced, pid));
            reported.push(rename.renamed);
        }
    }
    findings
}
