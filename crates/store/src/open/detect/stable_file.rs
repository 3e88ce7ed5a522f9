//! Pairs the two BoltDB files of a program on hashicorp/raft that keeps its term and vote apart from its
//! entries. The program chooses their names, so their contents decide.

use std::io::ErrorKind::{NotFound, PermissionDenied};
use std::path::{Path, PathBuf};

use crate::api::{Format, LogSource, StoreError};
use crate::formats::boltdb::BoltDbStore;
use crate::open::only;
use crate::servers::content::{Content, content, is_leftover};
use crate::servers::{self, Recognised, has_word_for_copy};
use raftlog_model::GroupId;
use raftlog_vfs::{FileKind, Fs, parent_of};

/// A BoltDB file that is only one of hashicorp/raft's two stores.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Half {
    /// It has no stable key.
    Log,
    /// It has a term, and no entry.
    Stable,
}

/// The file with the term and the vote of `log`, if that is another file. A file that is known by its name
/// may be missing or damaged.
///
/// # Errors
/// If a file cannot be read.
pub fn stable_file(fs: &dyn Fs, format: Format, log: &Path) -> Result<Option<PathBuf>, StoreError> {
    if let Some(named) = servers::all().find_map(|server| server.stable_file(format, log)) {
        return Ok(Some(named));
    }
    if format != Format::BoltDb || half(fs, log)? != Some(Half::Log) {
        return Ok(None);
    }
    // The log of such a server has lost its vote, and must not get one from elsewhere.
    if Recognised::around(fs, log).server().is_some_and(|server| server.is_known) {
        return Ok(None);
    }
    let dir = parent_of(log);
    let mut stable = Vec::new();
    for path in fs.list(dir).unwrap_or_default() {
        let Some(name) = path.file_name().filter(|name| Some(*name) != log.file_name()) else {
            continue;
        };
        let is_file = fs.metadata(&path).is_ok_and(|found| found.kind == FileKind::File);
        if !is_file || is_leftover(&path) || has_word_for_copy(dir, &path) {
            continue;
        }
        match half(fs, &path)? {
            // Nothing shows which of two logs the vote belongs to.
            Some(Half::Log) => return Ok(None),
            Some(Half::Stable) => stable.push(log.with_file_name(name)),
            None => {}
        }
    }
    Ok(only(stable))
}

/// `None` for a whole log, for a damaged one, and for any other file.
fn half(fs: &dyn Fs, path: &Path) -> Result<Option<Half>, StoreError> {
    let read = || {
        if !matches!(content(fs, path)?, Content::Store(Format::BoltDb, _)) {
            return Ok(None);
        }
        let state = BoltDbStore::open(fs, path, None)?.state(&GroupId::Unnamed)?;
        if state.stable.is_empty() {
            return Ok(Some(Half::Log));
        }
        Ok((state.bounds.is_none() && state.hard.term.is_some()).then_some(Half::Stable))
    };
    match read() {
        // Other users' files may lie beside the log, and temporary ones come and go.
        Err(StoreError::Io(error))
            if !matches!(error.source.kind(), PermissionDenied | NotFound) =>
        {
            Err(error.into())
        }
        found => Ok(found.unwrap_or(None)),
    }
}
