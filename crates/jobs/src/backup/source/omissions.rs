//! Reports what a backup omits or renames, and refuses a backup that would omit a file of the log.

use std::collections::HashSet;
use std::path::Path;

use raftlog_model::{Code, Finding, Findings, Severity};
use raftlog_store::journal::KeptLayouts;
use raftlog_store::{OpenStore, Recognised, StoreError, place_of};
use raftlog_vfs::{FileKind, Fs};

use crate::backup::file_list::FileList;
use crate::backup::manifest::Verdict;
use crate::backup::missing_state::{left_out_fault, left_out_of_application};
use crate::backup::{Error, io_error};

/// Reports the files of the source at `path` that are packed under another name, a log that was found
/// in a copy of the node, and the folders that are not packed.
pub(super) fn findings_about_omissions(
    fs: &dyn Fs,
    path: &Path,
    list: &FileList,
    description: Option<&Recognised>,
) -> Findings {
    let mut findings = Findings::default();
    findings.extend(list.renamed().map(|file| {
        let found = format!(
            "raftlog restores this file under its original name, but tar unpacks it as {}",
            file.name
        );
        note(&found, &file.path)
    }));
    if let Some(description) = description
        && let Some(folder) = description.copy_folder(fs, path)
    {
        let is_about_folder = |finding: &&Finding| finding.file() == Some(folder);
        findings.extend(description.findings.iter().filter(is_about_folder).cloned());
    }
    findings.extend(folders_left_out(fs, list));
    findings
}

/// A note for each folder of the file system or of raftlog, which a backup does not pack.
fn folders_left_out(fs: &dyn Fs, list: &FileList) -> impl Iterator<Item = Finding> {
    let of_file_system = list.file_system_folders.iter().map(move |folder| {
        note("this folder belongs to the file system, and is not in the archive", folder)
    });
    // The manifest has the layout that a node has kept.
    let has_only_layout = move |folder: &Path| {
        fs.list(folder).is_ok_and(|files| files == [folder.join(KeptLayouts::NAME)])
    };
    let with_old_files = list.change_folders.iter().filter(move |folder| !has_only_layout(folder));
    let of_changes = with_old_files.map(move |folder| {
        note("the old files that raftlog has kept for rollback are not in the archive", folder)
    });
    of_file_system.chain(of_changes)
}

fn note(found: &str, path: &Path) -> Finding {
    Finding::note(Code::STRAY_FILES, found).at(place_of(path)).as_severity(Severity::Info)
}

/// The error for Raft state that one of the `stores` needs, but that the archive of `root` will lack.
/// Only one error is reported, and the state of a server takes precedence.
pub(super) fn state_left_out(
    fs: &dyn Fs,
    root: &Path,
    list: &FileList,
    stores: &[Result<OpenStore, Verdict>],
) -> Option<Finding> {
    let of_application =
        stores.iter().flatten().find_map(|opened| left_out_of_application(fs, root, list, opened));
    let of_server = match stores.first() {
        Some(Ok(opened)) => left_out_fault(fs, root, opened),
        _ => None,
    };
    of_server.or(of_application)
}

/// Checks that every file of the store is packed under its own name. A file that is reached through
/// a symbolic link would be missing from the archive, or be packed only under the name of the
/// link's target.
pub(super) fn refuse_omitted_store_files(
    fs: &dyn Fs,
    list: &FileList,
    description: &Recognised,
) -> Result<(), Error> {
    let packed: HashSet<(u64, u64)> =
        list.files.iter().map(|file| file.metadata.identity).collect();
    let links = list.others.iter().filter_map(|path| fs.symlink_metadata(path).ok());
    let links: HashSet<(u64, u64)> = links.map(|link| link.identity).collect();
    for file in &description.files {
        let link = fs.symlink_metadata(&file.path).map_err(io_error("access", &file.path))?;
        let metadata = fs.metadata(&file.path).map_err(io_error("access", &file.path))?;
        // A link in the place of the log itself is followed, even if it is also listed under another path.
        let is_unfollowed = file.path != description.store && links.contains(&link.identity);
        let is_left_out = !packed.contains(&metadata.identity) || is_unfollowed;
        if metadata.kind == FileKind::File && is_left_out {
            return Err(Error::Store(StoreError::Refused {
                path: file.path.clone(),
                what: "this file belongs to the store, but is reached through a symbolic link, \
                       which backup does not follow"
                    .to_owned(),
                next_step:
                    "copy the source with cp -aL, which replaces each link with its target, \
                          and back up the copy"
                        .to_owned(),
            }));
        }
    }
    Ok(())
}
