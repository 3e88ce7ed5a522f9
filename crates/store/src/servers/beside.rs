//! Reads the kinds of files that several servers keep beside their log.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreError, place_of};
use crate::containers::bolt::{Pages, read_metas, survey};
use crate::io::files::bytes_at;
use crate::servers::Recognised;
use raftlog_model::change::Action;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::{Fs, OpenMode};

const SMALL_BYTES_MAX: usize = 1 << 20;

/// The bytes of a small file; `None` if it is missing.
pub(super) fn read(fs: &dyn Fs, file: &Path) -> Option<Vec<u8>> {
    bytes_at(fs, file, 0, SMALL_BYTES_MAX).ok()?
}

/// The path of `name` beside the folder of the log. `None` if the log was named alone: such a file says
/// nothing about it.
pub(super) fn own_file(node: &Recognised, name: &str) -> Option<PathBuf> {
    (node.store != node.path).then(|| raftlog_vfs::parent_of(&node.store).with_file_name(name))
}

/// The warning for a file that is there and decides the start, but cannot be read.
pub(super) fn unreadable(fs: &dyn Fs, file: &Path) -> Option<Finding> {
    (fs.metadata(file).is_ok() && read(fs, file).is_none()).then(|| {
        let finding = Finding::note(
            Code::UNCHECKED,
            "raftlog cannot read this file, which the server loads when it starts",
        );
        finding.at(place_of(file)).as_severity(Severity::Warning)
    })
}

/// The error for a file with which its server does not start.
pub(super) fn refused(file: &Path, found: &str) -> Finding {
    Finding::note(Code::REFUSED_DATA, found).at(place_of(file)).as_severity(Severity::Error)
}

/// Moves `files` away. `then` says what the server does without them.
pub(super) fn do_without(files: &[PathBuf], then: &[&str]) -> Remedy {
    let names: Vec<_> =
        files.iter().filter_map(|it| Some(it.file_name()?.to_string_lossy())).collect();
    let say = format!("move {} out of the data directory", names.join(" and "));
    let procedure = Procedure::new("move-away", Loss::Nothing)
        .ending(format!(". {}", then.join(". ")))
        .change(&say, files.iter().cloned().map(Action::SetAside));
    then.iter().fold(procedure, |procedure, sentence| procedure.say(sentence)).local().into()
}

/// Whether a BoltDB file that is not empty has damaged pages.
pub(super) fn is_damaged_boltdb(fs: &dyn Fs, path: &Path) -> bool {
    let check = || {
        let file = fs.open(path, OpenMode::Read).ok()?;
        let (size_bytes, name) = (file.size().ok().filter(|size| *size > 0)?, Arc::from(path));
        let found = read_metas(file.as_ref(), &name, size_bytes).and_then(|metas| {
            let pages = Pages::new(file, name, size_bytes, &metas.used);
            survey(&pages, &metas.used, &mut |_, _| {}, &mut |_| ControlFlow::Continue(()))
        });
        Some(match found {
            Ok(found) => found?.faults.iter().any(|fault| fault.severity == Severity::Error),
            Err(error) => matches!(error, StoreError::Fault(_)),
        })
    };
    check() == Some(true)
}

/// Whether a SQLite file that is not empty lacks its header, or pages that the header counts.
pub(super) fn is_damaged_sqlite(fs: &dyn Fs, path: &Path) -> bool {
    let check = || {
        let head = read(fs, path).filter(|bytes| !bytes.is_empty())?;
        let number = |at: usize, len| {
            let bytes = head.get(at..at + len)?;
            Some(bytes.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
        };
        let (Some(page_bytes), Some(pages)) = (number(16, 2), number(28, 4)) else {
            return Some(true);
        };
        // A write-ahead log may hold the pages that are missing.
        let wal = PathBuf::from(format!("{}-wal", path.display()));
        let has_wal = fs.metadata(&wal).is_ok_and(|found| found.size_bytes > 0);
        let is_cut = !has_wal && fs.metadata(path).ok()?.size_bytes < page_bytes * pages;
        Some(is_cut || !head.starts_with(b"SQLite format 3\0"))
    };
    check() == Some(true)
}
