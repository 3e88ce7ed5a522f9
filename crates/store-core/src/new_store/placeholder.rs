//! Finds and writes placeholders: the files that take the name of a redb log after the log has moved
//! to FastLog. The engine defines their format, in [`raftlog_fastlog::placeholder`].

use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::io::files::bytes_at;
use crate::io::paths::{in_resolved_dir, is_same_place, resolved};
use crate::io::shell::with_suffix;
use crate::new_store::{PartialTarget, Target, remove_tree};
use raftlog_fastlog::placeholder::Contents;
use raftlog_vfs::{FileKind, Fs, parent_of};

#[doc(inline)]
pub use raftlog_fastlog::placeholder::{BYTES, bytes, moved_to};
#[doc(hidden)]
pub use raftlog_fastlog::placeholder::{MAGIC, bytes_for, refused_file};

/// A placeholder on disk.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placeholder {
    /// The path of the old log.
    pub path: PathBuf,
    /// The FastLog, which may be missing.
    pub fastlog: PathBuf,
    /// The number of the imported store. `import_redb` records none, because its file has only the log,
    /// and neither did releases before 0.5.0.
    pub import_number: Option<u64>,
    /// The directory in which it was written, if the FastLog is outside. Releases up to 0.5.0 record none.
    pub home: Option<PathBuf>,
}

impl Placeholder {
    /// `None` unless `path` is a placeholder that can be read.
    pub fn at(fs: &dyn Fs, path: &Path) -> Option<Placeholder> {
        let found = fs.metadata(path).ok()?;
        if found.kind != FileKind::File || found.size_bytes != BYTES as u64 {
            return None;
        }
        Placeholder::parse(fs, path, &bytes_at(fs, path, 0, BYTES).ok()??)
    }

    /// The placeholders directly in `dir`.
    pub fn all_in(fs: &dyn Fs, dir: &Path) -> Vec<Placeholder> {
        let paths = fs.list(dir).unwrap_or_default();
        paths.iter().filter_map(|path| Placeholder::at(fs, path)).collect()
    }

    /// The first placeholder that leads to `fastlog`, beside it or else in the directory `node`.
    pub fn near(fs: &dyn Fs, fastlog: &Path, node: &Path) -> Option<Placeholder> {
        let dirs = [parent_of(fastlog), node].into_iter().filter(|dir| *dir != fastlog);
        let mut all = dirs.flat_map(|dir| Placeholder::all_in(fs, dir));
        all.find(|placeholder| placeholder.leads_to(fs, fastlog))
    }

    /// Whether this is the placeholder of `fastlog`.
    pub fn leads_to(&self, fs: &dyn Fs, fastlog: &Path) -> bool {
        is_same_place(fs, &self.fastlog, fastlog)
    }

    /// The placeholder of which this is a copy, if both lead to the same FastLog.
    pub fn original(&self, fs: &dyn Fs) -> Option<PathBuf> {
        let places = match &self.home {
            Some(home) => vec![home.join(self.path.file_name()?)],
            None => self.possible_originals(fs),
        };
        let mut others = places.into_iter().filter(|place| !is_same_place(fs, place, &self.path));
        others.find(|place| {
            Placeholder::at(fs, place).is_some_and(|other| other.leads_to(fs, &self.fastlog))
        })
    }

    /// Without a recorded home, a copy shows only if it has kept the name of its directory, as
    /// `trial/node` has, and the original is in the directory that it shares with the FastLog.
    fn possible_originals(&self, fs: &dyn Fs) -> Vec<PathBuf> {
        let path = in_resolved_dir(fs, &self.path);
        let fastlog = resolved(fs, &self.fastlog);
        let Some(shared) = path.ancestors().find(|dir| fastlog.starts_with(dir)) else {
            return Vec::new();
        };
        let tops = path.ancestors().skip(2).take_while(|top| top.starts_with(shared));
        tops.filter_map(|top| Some(shared.join(path.strip_prefix(top).ok()?))).collect()
    }

    pub(crate) fn parse(fs: &dyn Fs, path: &Path, head: &[u8]) -> Option<Placeholder> {
        let Contents { fastlog, import_number, home } = Contents::parse(fs, path, head)?;
        Some(Placeholder { path: path.to_owned(), fastlog, import_number, home })
    }
}

/// The FastLog to which the file at `path` points; `None` unless that file is a placeholder. The
/// FastLog may be missing.
///
/// # Errors
/// When the file cannot be read.
pub fn read(fs: &dyn Fs, path: &Path) -> Result<Option<PathBuf>, StoreError> {
    let head = bytes_at(fs, path, 0, BYTES)?.unwrap_or_default();
    Ok(Placeholder::parse(fs, path, &head).map(|placeholder| placeholder.fastlog))
}

/// The copy that an interrupted import has left. Beside a placeholder it would count as complete.
#[doc(hidden)]
pub fn unfinished_import(fastlog: &Path) -> PathBuf {
    with_suffix(fastlog, ".importing")
}

/// Writes a placeholder for the existing FastLog at `fastlog`.
///
/// # Errors
/// When a path cannot be resolved, or the file cannot be written.
pub fn create(target: Target, fastlog: &Path) -> Result<(), StoreError> {
    let fastlog = target.fs().canonicalize(fastlog).map_err(io_error("resolve", fastlog))?;
    remove_tree(target.fs().as_ref(), &unfinished_import(&fastlog))?;
    let bytes = bytes_for(target.fs().as_ref(), target.path(), &fastlog, None);
    let (partial, file) = PartialTarget::file(target.with_permissions_of(&fastlog)?)?;
    file.write_at(0, &bytes).map_err(io_error("write", partial.path()))?;
    file.sync().map_err(io_error("sync", partial.path()))?;
    partial.seal(1, bytes.len() as u64)?.publish().map(drop)
}
