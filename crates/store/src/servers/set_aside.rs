//! Tells by its name that a log was set aside, and so is not the one that its program opens.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use crate::api::StoreError;
use crate::io::shell::quoted_path;
use crate::servers::Recognised;
use crate::servers::recognised::{COPY_SUFFIXES, LONGER_COPY_SUFFIXES};

/// Further suffixes, which the steps that raftlog prints give to a log that they replace.
const OWN_SUFFIXES: [&str; 2] = ["aside", "damaged"];

fn marks_copy(word: &[u8]) -> bool {
    let mut marks = COPY_SUFFIXES.iter().chain(&LONGER_COPY_SUFFIXES).chain(&OWN_SUFFIXES);
    marks.any(|mark| word.eq_ignore_ascii_case(mark.as_bytes()))
}

/// Whether any word of `path` below `dir` is one for a copy, as in `backup/raft.db`.
#[doc(hidden)]
pub fn has_word_for_copy(dir: &Path, path: &Path) -> bool {
    let below = path.strip_prefix(dir).unwrap_or(Path::new("")).as_os_str().as_bytes();
    below.split(|byte| !byte.is_ascii_alphabetic()).any(marks_copy)
}

/// `raft.db` for `raft.db.old`, `raft.db.old2`, `raft.db.bak-2026-01-31` or `raft.db~`.
#[doc(hidden)]
pub fn original_of(copy: &Path) -> Option<PathBuf> {
    let name = copy.file_name()?.as_bytes();
    let before_mark = || {
        let unnumbered = name.get(..=name.iter().rposition(u8::is_ascii_alphabetic)?)?;
        let mut parts = unnumbered.rsplitn(2, |byte| *byte == b'.');
        parts.next().filter(|word| marks_copy(word)).and(parts.next())
    };
    let original = name.strip_suffix(b"~").or_else(before_mark).filter(|it| !it.is_empty())?;
    Some(copy.with_file_name(OsStr::from_bytes(original)))
}

#[doc(hidden)]
impl Recognised {
    /// Whether the log was set aside, and the operator has not named it.
    pub fn is_only_copy(&self) -> bool {
        let Recognised { path, store, .. } = self;
        let is_set_aside = self.is_old_copy()
            || original_of(store).is_some()
            || self.server_place.is_some() && has_word_for_copy(path, store);
        store != path && is_set_aside
    }

    /// Refuses a log that raftlog has chosen in a directory, if another log there may have continued it.
    pub fn refuse_outdated(&self) -> Result<(), StoreError> {
        let Some(later) = &self.later_log else { return Ok(()) };
        Err(StoreError::Refused {
            path: self.path.clone(),
            what: format!(
                "there are two logs, and {} may have later writes than {}",
                later.display(),
                self.store.display()
            ),
            way_out: "specify the log that the application opens".to_owned(),
        })
    }

    /// Refuses a log that was set aside or is outdated, unless the operator has named it. This is for
    /// jobs whose result would pass for the node's data.
    pub fn refuse_set_aside(&self) -> Result<(), StoreError> {
        let Recognised { path, store, .. } = self;
        self.refuse_outdated()?;
        if !self.is_only_copy() {
            return Ok(());
        }
        Err(StoreError::Refused {
            path: path.clone(),
            what: format!("expected the log in use, but found only the copy {}", store.display()),
            way_out: format!(
                "a copy may be missing later entries and votes; to use it anyway, specify {}",
                quoted_path(store)
            ),
        })
    }
}
