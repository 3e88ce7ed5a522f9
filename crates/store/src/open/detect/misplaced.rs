//! Decides whether the log that was found is *misplaced*: moved away from where its server looks.
//!
//! 1. The place to compare with is the first empty place (`expected`). If there is none, it is the path
//!    that the log had before its folder was renamed to something like `raft.old`.
//! 2. A BoltDB log is never misplaced if it is outside the usual folders, but the files around it are
//!    those of a known server. That server has its own layout.
//! 3. Otherwise the log is misplaced if the place, or `wal` beside it, has a usual name for the log's
//!    format, and the log is inside the data directory of that place.
//! 4. The remedy moves a misplaced log back, if [`move_back`] finds a way. If not, the log is only an
//!    earlier copy, and the real log is reported as missing.
//!
//! A log that is not misplaced is still reported if it is in a folder such as `raft/raft`. A program that
//! raftlog does not know may keep its log anywhere, so `open` may withdraw the verdict once it has read
//! the log.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::compressed::unpacking;
use super::missing::{FORGETS_VOTE, missing_log_fault};
use super::walk::{Candidate, OtherFile};
use super::{is_named_like_log, is_nonempty_dir};
use crate::api::{Format, leftover};
use crate::io::shell::unused_name;
use crate::servers::{Ownership, Recognised, Site, data_dir, has_usual_name, is_in_copied_folder};
use raftlog_model::remedy::{Disorder, FileChange, Obstacle, Precaution, Remedy};
use raftlog_model::{Finding, Severity};
use raftlog_vfs::{Fs, parent_of};

/// How the path of a log relates to the place where its server looks.
#[derive(Default)]
pub(super) struct Placement {
    pub fault: Option<Finding>,
    /// Where the server looks, if the log is misplaced.
    pub server_place: Option<PathBuf>,
    /// The changes that move the log there. `None` if it is only an earlier copy.
    pub move_back: Option<Vec<FileChange>>,
    /// The server that finds nothing at the empty place, if the log is beside that place in a format
    /// that the server cannot read.
    pub server_without_log: Option<Ownership>,
}

impl Placement {
    /// `log` was found below `dir`, and `empty_place` is where a server finds no log.
    pub fn of(
        shared: &Arc<dyn Fs>,
        dir: &Path,
        log: &Candidate,
        empty_place: Option<PathBuf>,
    ) -> Placement {
        let fs = shared.as_ref();
        let mut placement = Placement::default();
        if let Some(place) = &empty_place
            && place.parent() == log.path.parent()
            && fs.metadata(place).is_err()
            && let Some(ownership) = Recognised::around(fs, place).ownership
            && ownership.server.reads(log.format) == Some(false)
        {
            placement.server_without_log = Some(ownership);
        }

        let site = Site { fs, root: dir, store: &log.path, format: log.format };
        let has_own_layout = log.data_dir().is_none()
            && log.format == Format::BoltDb
            && site.ownership().is_some_and(|ownership| ownership.server.is_known);
        if !has_own_layout && let Some(place) = server_place(dir, log, empty_place) {
            placement.move_back = move_back(fs, &log.path, &place);
            let changes = placement.move_back.clone();
            placement.fault = Some(misplaced_fault(shared, &log.path, &place, changes));
            placement.server_place = Some(place);
        } else {
            placement.fault = nested_folder_fault(fs, dir, &log.path);
        }
        placement
    }
}

/// Where the server of `log` looks for it, according to rules 1 and 3.
fn server_place(dir: &Path, log: &Candidate, empty_place: Option<PathBuf>) -> Option<PathBuf> {
    let place = empty_place
        .or_else(|| place_before_rename(&log.path).filter(|place| place.starts_with(dir)))?;
    let wal = place.with_file_name("wal");
    let place = [place, wal].into_iter().find(|place| has_usual_name(log.format, place))?;
    log.path.starts_with(data_dir(log.format, &place)?).then_some(place)
}

/// Where a log was before its directory was renamed to something like `raft.old`. `None` if the
/// directory does not have such a name.
fn place_before_rename(log: &Path) -> Option<PathBuf> {
    let folder = log.parent()?;
    let name = log.file_name()?;
    let places = ["raft", "member"].map(|old| folder.with_file_name(old).join(name));
    places.into_iter().find(|place| is_in_copied_folder(place, log))
}

/// The changes that move `log` to `place`. `None` if the files there show that `log` is only a copy, or
/// if the folder of `place` is empty.
fn move_back(fs: &dyn Fs, log: &Path, place: &Path) -> Option<Vec<FileChange>> {
    let is_gone = |path: &Path| fs.symlink_metadata(path).is_err();
    let folder = parent_of(place);
    let log_folder = parent_of(log);
    // The real log is still there, but compressed.
    if unpacking(fs, place).is_some() {
        return None;
    }
    // The whole folder may have been renamed. Then the snapshots in it have to go back too.
    if is_gone(folder) {
        let is_renamed = place_before_rename(log).as_deref() == Some(place);
        return is_renamed.then(|| vec![FileChange::Move(log_folder.into(), folder.into())]);
    }
    // The log was moved into a directory that has taken its path.
    if log.parent() == Some(place) {
        return Some(move_up(fs, log, place));
    }
    // Otherwise the log only goes back into a folder that has other files, and nothing at `place`.
    if !is_nonempty_dir(fs, folder) || !is_gone(place) {
        return None;
    }
    let mut changes = Vec::new();
    let snapshots = log_folder.join("snapshots");
    if !is_gone(&snapshots) && is_gone(&folder.join("snapshots")) {
        // The empty name gives a final slash.
        changes.push(FileChange::Move(snapshots, folder.join("")));
    }
    changes.push(FileChange::Move(log.into(), place.into()));
    Some(changes)
}

/// The changes that replace the directory `to` with its only child, `from`.
fn move_up(fs: &dyn Fs, from: &Path, to: &Path) -> Vec<FileChange> {
    let new = unused_name(fs, to, ".new");
    vec![
        FileChange::Move(from.into(), new.clone()),
        FileChange::RemoveDirectory(to.into()),
        FileChange::Move(new, to.into()),
    ]
}

/// The error for a `log` whose server looks for it at `place`.
fn misplaced_fault(
    shared: &Arc<dyn Fs>,
    log: &Path,
    place: &Path,
    move_back: Option<Vec<FileChange>>,
) -> Finding {
    let found = log.display();
    let fault = leftover(place, 0, "").as_severity(Severity::Error);
    match move_back {
        Some(changes) => fault
            .and("the server looks here for its log and finds none")
            .with_precaution(Precaution::StayStopped { server: "it", harm: FORGETS_VOTE })
            .and(&format!(".\nraftlog found {found}"))
            .with_remedy(Remedy::Rearrange(Disorder::Moved, changes)),
        None => fault
            .followed_by(missing_log_fault(shared, place))
            .and(&format!(".\nraftlog found {found}, an earlier copy"))
            .with_precaution(Precaution::OldCopy),
    }
}

/// The fault for a log in a folder that somebody copied into itself, such as `data/raft/raft`.
/// `dir` is the directory that contains the outer folder, here `data`. The fault may be a false
/// alarm: if the server's data directory is really `data/raft`, the log is where it belongs.
fn nested_folder_fault(fs: &dyn Fs, dir: &Path, log: &Path) -> Option<Finding> {
    let mut below = log.strip_prefix(dir).ok()?.components();
    let name = below.next()?;
    if below.next() != Some(name) {
        return None;
    }
    let folder = dir.join(name);
    let is_alone = fs.list(&folder).is_ok_and(|names| names.len() == 1);
    if !is_alone || !["raft", "server", "member"].iter().any(|known| folder.ends_with(known)) {
        return None;
    }
    let explanation = format!(
        "it contains only a subdirectory of the same name.\nIf {} is the data directory, the \
         server does not find its log and creates an empty one",
        dir.display()
    );
    let changes = move_up(fs, &folder.join(name), &folder);
    let fault = leftover(&folder, 0, &explanation);
    Some(fault.with_remedy(Remedy::Rearrange(Disorder::Nested(folder), changes)))
}

/// The fault for an empty `raft.db` next to a raft-wal log. A server would open the empty file
/// instead of the log.
pub(super) fn empty_raft_db_fault(log: &Candidate, other_files: &[OtherFile]) -> Option<Finding> {
    if log.format != Format::RaftWal {
        return None;
    }
    let OtherFile { path, .. } = other_files.iter().find(|file| {
        file.size_bytes == 0
            && is_named_like_log(&file.path)
            && file.path.parent() == log.path.parent()
    })?;
    let explanation = "an empty file.\nServers open it instead of the log in wal and start with an \
                       empty log";
    let fault = leftover(path, 0, explanation).as_severity(Severity::Error);
    Some(fault.with_remedy(Remedy::MoveAway(Obstacle::EmptyLog, vec![path.clone()])))
}
