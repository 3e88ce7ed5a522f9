//! The places where a server would look for its log, and whether a log has ever been there.

use std::path::{Path, PathBuf};

use crate::formats::d_engine;
use crate::open::detect::missing::unpacking;
use crate::open::detect::walk::{DirectoryContents, OtherFile};
use crate::servers::questions::Evidence;
use crate::servers::{self, Site};
use raftlog_vfs::Fs;

/// A path where a server would expect its log, judging by the names around it.
#[derive(Clone)]
pub(super) struct ExpectedLog {
    pub(super) path: PathBuf,
    /// The directory with those names.
    dir: PathBuf,
    /// Reads the files in `dir`. That is needed only if no log is found.
    evidence: fn(&dyn Fs, &Path) -> Evidence,
}

impl ExpectedLog {
    /// For a log that a recognised file needs.
    pub(super) fn proven(path: PathBuf) -> ExpectedLog {
        ExpectedLog { dir: path.clone(), path, evidence: |_, _| Evidence::Files }
    }

    /// The logs that the `names` in `dir` suggest. `given` is the directory that the operator gave.
    pub(super) fn all_in(
        fs: &dyn Fs,
        given: &Path,
        dir: &Path,
        names: &[PathBuf],
    ) -> Vec<ExpectedLog> {
        let has = |name: &str| match name.contains('/') {
            true => fs.metadata(&dir.join(name)).is_ok(),
            false => names.iter().any(|path| path.ends_with(name)),
        };
        let absolute = std::path::absolute(dir).unwrap_or_default();
        let is_root = dir == given && Site::is_root(fs, dir);
        let own_name = if is_root { None } else { absolute.file_name() };
        let own_name = own_name.and_then(|name| name.to_str()).unwrap_or_default();
        let mut logs = Vec::new();
        for expected in servers::all().flat_map(|server| server.log.expects) {
            if expected.fits(own_name, &has) {
                let path = dir.join(expected.log);
                logs.push(ExpectedLog { path, dir: dir.to_owned(), evidence: expected.evidence });
            }
        }
        // The directory of a program on d-engine can have any name.
        if has(d_engine::STATE_FOLDER) {
            logs.push(ExpectedLog {
                path: dir.join(d_engine::LOG_FOLDER),
                dir: dir.to_owned(),
                evidence: |fs, node| Evidence::of(d_engine::has_own_files(fs, node), false),
            });
        }
        logs
    }

    /// Whether files of its program show that the log has existed. `other_files` are the files below
    /// the given directory that raftlog does not know.
    pub(super) fn has_existed(&self, fs: &dyn Fs, other_files: &[OtherFile]) -> bool {
        let may_be_other_log =
            |file: &OtherFile| file.size_bytes > 0 && !file.path.ends_with("node-id");
        let is_shown = match (self.evidence)(fs, &self.dir) {
            Evidence::Files => true,
            Evidence::Layout => !other_files.iter().any(may_be_other_log),
            Evidence::Names => false,
        };
        is_shown || unpacking(fs, &self.path).is_some() || self.is_still_open(fs)
    }

    /// A program may have deleted files in a folder that merely has the name of a log.
    fn is_still_open(&self, fs: &dyn Fs) -> bool {
        fs.list(&self.path).is_err() && fs.deleted_file(&self.path).is_some()
    }
}

/// Whether `dir` or a directory below it has names like those of a server's files. Releases up to 0.8.0
/// took such a directory for a node without its log, and so backed it up.
pub fn has_names_of_node(fs: &dyn Fs, dir: &Path) -> bool {
    let has_names = |folder: &Path| fs.list(folder).is_ok_and(|names| !names.is_empty());
    let is_like_alpha = has_names(&dir.join("p")) && fs.list(&dir.join("w")).is_ok();
    // They refused a member of etcd whose folders are empty, as after its files were deleted.
    let is_emptied_member = |log: &ExpectedLog| {
        log.path.ends_with("member/wal")
            && !has_names(&log.dir.join("snap"))
            && !has_names(&log.path)
    };
    let found = DirectoryContents::below(fs, dir);
    is_like_alpha
        || has_names(&dir.join("member/wal"))
        || found.is_ok_and(|found| !found.expected_logs.iter().all(is_emptied_member))
}
