//! Explains why a server finds no log at a path, and says what to do. Other modules decide that the
//! log counts as missing. The first explanation that fits is used:
//!
//! 1. The log was compressed (`compressed`).
//! 2. The log was deleted, but a process still has it open.
//! 3. The server of the log has its own explanation.
//! 4. The beginning of the file is destroyed, but entries follow, which a repair can save.
//! 5. The log is lost. The sole voter of a known server can start from its newest snapshot, unless
//!    something other than a file is at the path. Any other node must stay stopped and rejoin.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use super::compressed::unpacking;
use super::{is_named_like_log, is_nonempty_dir};
use crate::api::{Level, place_of};
use crate::formats::format_of_remains;
use crate::servers::content::content;
use crate::servers::questions::Observation;
use crate::servers::snapshots::Snapshots;
use crate::servers::{Owner, Recognised};
use crate::target::wal_placeholder;
use raftlog_model::remedy::{Disorder, Precaution, Remedy, RepairEffect};
use raftlog_model::{Code, FaultKind, Finding};
use raftlog_vfs::{FileKind, Fs, parent_of};

/// The harm that a server does if it starts without its log.
pub(super) const FORGETS_VOTE: &str = "it would create an empty log and lose its vote";

/// The fault for a path at which a server finds no usable log.
pub(super) fn no_log_fault(log: &Path, found: String) -> Finding {
    let kind = FaultKind::Rule { expected: "a Raft log".to_owned(), found };
    Finding::new(Code::DAMAGED_DATABASE, kind).at(place_of(log))
}

/// The fault for an empty or missing log.
pub(super) fn missing_log_fault(shared: &Arc<dyn Fs>, log: &Path) -> Finding {
    let fs = shared.as_ref();
    if let Some(changes) = unpacking(fs, log) {
        let finding = no_log_fault(log, "the log is compressed".to_owned());
        return finding.with_remedy(Remedy::Rearrange(Disorder::Compressed, changes));
    }
    if let Some(finding) = deleted_log_fault(fs, log) {
        return finding;
    }
    if let Some((_, claim)) = Owner::of(Observation::MissingLog(log))
        && let Some(finding) = claim.finding
    {
        return finding;
    }
    // A server without a `raft.db` may have a `wal` directory instead.
    let wal = log.with_file_name("wal");
    let has_only_wal =
        fs.metadata(log).is_err() && (fs.metadata(&wal).is_ok() || wal_placeholder::is_at(fs, log));
    let log = if has_only_wal { &wal } else { log };
    if let Some(format) = format_of_remains(shared, log) {
        let found = format!("the beginning of the file is damaged, but {format} entries follow");
        return no_log_fault(log, found).with_remedy(Remedy::Repair(RepairEffect::Saves));
    }
    lost_log_fault(shared, log)
}

/// The fault for a deleted log that its server still has open. The log can still be copied until
/// the server exits.
fn deleted_log_fault(fs: &dyn Fs, log: &Path) -> Option<Finding> {
    let (holder, open) = fs.deleted_file(log)?;
    let pid = holder.pid?;
    let name = holder.name.as_deref().unwrap_or("a process");
    let found = format!(
        "the log was deleted, but {name} (pid {pid}) still has it open.\nThe log is lost when \
         this process exits"
    );
    let file = is_named_like_log(log).then(|| (open, log.to_owned()));
    let finding = no_log_fault(log, found).with_precaution(Precaution::KeepRunning);
    Some(finding.with_remedy(Remedy::SaveOpenFiles { pid, file }))
}

/// The fault for a log that cannot be recovered. The remedy depends on the state that is left.
fn lost_log_fault(shared: &Arc<dyn Fs>, log: &Path) -> Finding {
    let fs = shared.as_ref();
    let finding = describe_place(fs, log);
    let description = Recognised::around(fs, log);
    let server = description.server().filter(|server| server.is_known);
    let state_file = server.and_then(|server| server.files.state_file).map(|file| file.name);
    let mut newest = None;
    if let Ok(Some(snapshots)) = Snapshots::of(shared, &description)
        && let Ok(checked) = snapshots.prove(Level::Quick, &mut |_| ControlFlow::Continue(()))
    {
        newest = checked.newest;
    }
    // The advice mentions the files that are left, so that nobody deletes them.
    let survivor = match (state_file, newest.as_ref().map(|snapshot| snapshot.index)) {
        (Some(file), Some(index)) => {
            Some(format!("{file} next to it contains the state up to entry {index}"))
        }
        (Some(file), None) => Some(format!("{file} next to it contains the server's state")),
        (None, Some(index)) => Some(format!("the snapshots next to it extend to index {index}")),
        (None, None) => None,
    };

    let in_place = fs.symlink_metadata(log).ok().map(|found| (found.kind, found.size_bytes));
    let is_damaged_file = matches!(in_place, Some((FileKind::File, 1..)));
    // Anything but an empty file in its place would keep the server from beginning a new log.
    let is_free =
        matches!(in_place, None | Some((FileKind::File, 0))) && !is_behind_broken_link(fs, log);
    if let Some(newest) = newest
        && let Some(survivor) = &survivor
        && server.is_some()
        && newest.servers.len() == 1
        && (is_damaged_file || is_free)
    {
        let mut remedy = Remedy::StartOnSnapshot(log.to_owned(), newest.index);
        let mut precaution = None;
        if is_free && state_file.is_some() {
            // A state file is the only snapshot, so the server cannot prefer an older snapshot.
            remedy = Remedy::Start(newest.index);
        } else if is_free {
            precaution = Some(Precaution::NotYet);
        }
        return finding
            .with_precaution_or(precaution, ";")
            .and(&format!(" {survivor}, where this node is the sole voter"))
            .with_remedy(remedy);
    }
    finding
        .with_precaution(Precaution::StayStopped { server: "the server", harm: FORGETS_VOTE })
        .with_remedy(Remedy::KeepAndRejoin { survivor })
}

/// Describes what is at the path `log`, where a log was expected. Wherever a disk that is not mounted
/// would look the same, the finding says so.
fn describe_place(fs: &dyn Fs, log: &Path) -> Finding {
    let own_disk = Some("; if the log is on a separate disk");
    let (reason, disk) = match fs.metadata(log).map(|found| (found.kind, found.size_bytes)) {
        Ok((FileKind::Dir, _)) if is_nonempty_dir(fs, log) => {
            ("the directory has other files, but no log", own_disk)
        }
        Ok((FileKind::Dir, _)) => ("the directory is empty", own_disk),
        Ok((_, 1..)) => {
            let found = content(fs, log).map(|found| found.describe()).unwrap_or_default();
            return no_log_fault(log, format!("the file is not a Raft log: {found}"));
        }
        Ok(_) => (
            "the file is empty; a power cut just after its creation or a copy to a full disk \
             leaves such a file",
            None,
        ),
        Err(_) if is_behind_broken_link(fs, log) => {
            ("a broken link", Some("; if the disk with the log is not mounted"))
        }
        Err(_) if is_nonempty_dir(fs, parent_of(log)) => ("the log is missing", None),
        Err(_) => ("the log is missing", Some("; if it is on a separate disk")),
    };
    no_log_fault(log, reason.to_owned()).with_precaution(disk.map(Precaution::Mount))
}

/// Whether `log` or a directory above it is a link to nothing. No server can create its log there.
fn is_behind_broken_link(fs: &dyn Fs, log: &Path) -> bool {
    log.ancestors().any(|path| fs.symlink_metadata(path).is_ok() && fs.metadata(path).is_err())
}
