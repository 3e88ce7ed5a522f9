//! The places where a server would look for its log, and whether a log has been lost from there.
//!
//! 1. A log is *expected* at a path if the names around it fit a server, or if a recognised file needs
//!    a log there.
//! 2. That place is *empty* unless a candidate with a usual name is in the same directory, or the place
//!    is only part of a copy below a server's log.
//! 3. Any program may use the same names, so a log counts as *lost* from an empty place only with
//!    evidence: files that the server has written, the server's layout without any unknown file, a
//!    compressed log, or a deleted log that is still open. Empty files and `node-id` do not count as
//!    unknown files.
//!
//! A database that raftlog cannot read may also show that a log is lost: see [`LostLog`] and
//! [`DirectoryContents::log_lost_beside_state`].

use std::path::{Path, PathBuf};

use super::compressed::unpacking;
use super::is_nonempty_dir;
use super::walk::{Candidate, DirectoryContents, OtherFile};
use crate::formats::d_engine;
use crate::servers::questions::Evidence;
use crate::servers::{self, Owner, Recognised, Site};
use raftlog_vfs::{Fs, parent_of};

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
        let has = |name: &str| {
            if name.contains('/') {
                fs.metadata(&dir.join(name)).is_ok()
            } else {
                names.iter().any(|path| path.ends_with(name))
            }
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

    /// Whether there is evidence that the log has existed. `other_files` are the files below the given
    /// directory that raftlog does not know.
    fn has_existed(&self, fs: &dyn Fs, other_files: &[OtherFile]) -> bool {
        let is_shown = match (self.evidence)(fs, &self.dir) {
            Evidence::Files => true,
            // An unknown file with contents may be the log of another program.
            Evidence::Layout => other_files
                .iter()
                .all(|file| file.size_bytes == 0 || file.path.ends_with("node-id")),
            Evidence::Names => false,
        };
        is_shown || unpacking(fs, &self.path).is_some() || self.is_deleted_but_open(fs)
    }

    /// A folder that still exists does not count: a program may have deleted files in a folder that
    /// merely has the name of a log.
    fn is_deleted_but_open(&self, fs: &dyn Fs) -> bool {
        fs.list(&self.path).is_err() && fs.deleted_file(&self.path).is_some()
    }
}

impl DirectoryContents {
    /// The paths where a server would look for its log and find none.
    pub(super) fn empty_places(&self) -> Vec<ExpectedLog> {
        let mut places = self.expected_logs.clone();
        for log in self.candidates.iter().filter(|store| store.has_usual_name()) {
            places.retain(|ExpectedLog { path, .. }| {
                // If `log` is in a server's data directory, any place below the directory that holds
                // `log` is part of a copy, and no server looks for a log there.
                let is_in_copy = log.data_dir().is_some() && path.starts_with(parent_of(&log.path));
                !is_in_copy && path.parent() != log.path.parent()
            });
        }
        places
    }

    /// The first of the empty `places` at which a log has existed.
    pub(super) fn place_of_lost_log(&self, fs: &dyn Fs, places: &[ExpectedLog]) -> Option<PathBuf> {
        let lost = places.iter().find(|place| place.has_existed(fs, &self.other_files))?;
        Some(lost.path.clone())
    }

    /// The lost log of a known server, if the candidates, none of which raftlog can read, only hold
    /// that server's state. Among the files of any other program, or in the folder of the log, such a
    /// database may be the log itself.
    pub(super) fn log_lost_beside_state(
        &self,
        fs: &dyn Fs,
        places: &[ExpectedLog],
    ) -> Option<PathBuf> {
        if self.candidates.is_empty() {
            return None;
        }
        let log = self.place_of_lost_log(fs, places)?;
        let is_known = Recognised::around(fs, &log).server().is_some_and(|server| server.is_known);
        let may_be_log =
            self.candidates.iter().any(|store| store.path.starts_with(parent_of(&log)));
        (is_known && !may_be_log).then_some(log)
    }
}

/// A log that is missing beside a database that its `server` never has without the log.
pub(super) struct LostLog {
    server: Owner,
    pub path: PathBuf,
}

impl LostLog {
    /// The first such log beside one of the `stores`.
    pub fn beside_data(fs: &dyn Fs, stores: &[Candidate]) -> Option<LostLog> {
        for store in stores {
            for server in servers::all() {
                let Some((format, data, log)) = server.files.data_beside_log else { continue };
                let path = store.path.with_file_name(log);
                if store.format == format
                    && store.path.ends_with(data)
                    && fs.metadata(&path).is_err()
                {
                    return Some(LostLog { server, path });
                }
            }
        }
        None
    }

    /// Whether this log is lost although another log was `found`. Two kinds of server of one program
    /// may share a directory, and only one of them may have lost its log.
    pub fn is_of_second_server(&self, found: &Recognised, other_logs: &[Candidate]) -> bool {
        // A setting can put a log elsewhere, so another log in its format may be the one that seems lost.
        let is_elsewhere = other_logs.iter().any(|log| self.server.store(log.format).is_some());
        !is_elsewhere
            && self.server.store(found.format).is_some()
            && found.server().is_some_and(|server| server != self.server)
    }
}

/// Whether `dir` or a directory below it has names like those of a server's files. Releases up to 0.8.0
/// took such a directory for a node without its log, and so backed it up.
pub fn has_names_of_node(fs: &dyn Fs, dir: &Path) -> bool {
    let is_like_alpha = is_nonempty_dir(fs, &dir.join("p")) && fs.list(&dir.join("w")).is_ok();
    // Those releases refused a member of etcd whose folders are empty, as after its files were deleted.
    let is_emptied_member = |log: &ExpectedLog| {
        log.path.ends_with("member/wal")
            && !is_nonempty_dir(fs, &log.dir.join("snap"))
            && !is_nonempty_dir(fs, &log.path)
    };
    let found = DirectoryContents::below(fs, dir);
    is_like_alpha
        || is_nonempty_dir(fs, &dir.join("member/wal"))
        || found.is_ok_and(|found| !found.expected_logs.iter().all(is_emptied_member))
}
