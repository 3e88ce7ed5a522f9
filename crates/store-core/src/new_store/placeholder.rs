//! The file that takes the name of a redb log after the log has moved to FastLog.
//!
//! If the name were free, the old program would create an empty log and vote again. The placeholder
//! makes it refuse to start: redb recognises its magic number, and rejects the header after it.
//!
//! | offset | contents |
//! |---|---|
//! | 0 | the magic number of redb |
//! | 9 | bytes 0xff |
//! | 512 | three lines of UTF-8: a fixed one, the path of the FastLog, and a sentence for people |
//!
//! After `import_from`, a fourth line has the number of the imported store. If the FastLog is outside
//! the placeholder's directory, a last line has the absolute path of that directory. Newlines pad the
//! file to 4096 bytes.

use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::io::files::bytes_at;
use crate::io::paths::{
    absolute, follow, in_resolved_dir, is_same_place, leads_up, relative, resolved,
};
use crate::io::shell::with_suffix;
use crate::new_store::{PartialTarget, Target, remove_tree};
use raftlog_vfs::{FileKind, Fs, parent_of};

/// The first bytes of every redb file.
#[doc(hidden)]
pub const MAGIC: [u8; 9] = *b"redb\x1a\x0a\xa9\x0d\x0a";
/// The size of a placeholder, unless the path in it is too long for that.
pub const BYTES: usize = 4096;
const TEXT_AT: usize = 512;
const FIRST_LINE: &str = "raftlog: this log has moved to FastLog\n";
const IMPORT_LINE: &str = "Number of the imported store: ";
const HOME_LINE: &str = "Written in the directory: ";
const LAST_LINE: &str = "This file keeps the old program from starting with an empty log. Do not \
                         delete it; converting the log back to redb replaces it.\n";

/// The contents of a placeholder for the FastLog at `fastlog`. A relative path counts from the
/// directory of the placeholder, and so stays right if that directory is moved or copied.
pub fn bytes(fastlog: &Path) -> Vec<u8> {
    refused_file(&format!("{FIRST_LINE}{}\n{LAST_LINE}", fastlog.display()))
}

/// The contents of the placeholder that takes the path `old`, when the log moves to `fastlog`. An import
/// through the application's own store passes the number under which it keeps that store.
#[doc(hidden)]
pub fn bytes_for(fs: &dyn Fs, old: &Path, fastlog: &Path, import_number: Option<u64>) -> Vec<u8> {
    let dir = resolved(fs, parent_of(old));
    // A path through a link in the node also leads to the FastLog after a restore.
    let written = match absolute(fs, fastlog).strip_prefix(absolute(fs, parent_of(old))) {
        Ok(below) => below.to_owned(),
        Err(_) => relative(&dir, &in_resolved_dir(fs, fastlog)),
    };
    let mut text = format!("{FIRST_LINE}{}\n{LAST_LINE}", written.display());
    if let Some(number) = import_number {
        text += &format!("{IMPORT_LINE}{number}\n");
    }
    if !resolved(fs, fastlog).starts_with(&dir) {
        text += &format!("{HOME_LINE}{}\n", dir.display());
    }
    refused_file(&text)
}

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
        let written = moved_to(head)?;
        let text = String::from_utf8_lossy(head.get(TEXT_AT..)?);
        let value = |label: &str| text.lines().skip(3).find_map(|line| line.strip_prefix(label));
        let home = value(HOME_LINE).map(PathBuf::from);
        Some(Placeholder {
            path: path.to_owned(),
            fastlog: locate(fs, path, &written, home.as_deref()),
            import_number: value(IMPORT_LINE).and_then(|number| number.parse().ok()),
            home,
        })
    }
}

/// The contents of a file that redb refuses, with `text` for the people who look at it.
#[doc(hidden)]
pub fn refused_file(text: &str) -> Vec<u8> {
    let mut bytes = MAGIC.to_vec();
    bytes.resize(TEXT_AT, 0xff);
    bytes.extend_from_slice(text.as_bytes());
    bytes.resize(bytes.len().max(BYTES), b'\n');
    bytes
}

/// The path that [`bytes`] was given, if `head`, the first [`BYTES`] of a file, is a placeholder.
pub fn moved_to(head: &[u8]) -> Option<PathBuf> {
    let text = head.get(TEXT_AT..).filter(|_| head.starts_with(&MAGIC))?;
    let rest = text.strip_prefix(FIRST_LINE.as_bytes())?;
    let line = rest.split(|byte| *byte == b'\n').next()?;
    Some(PathBuf::from(String::from_utf8_lossy(line).into_owned()))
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

/// Where the FastLog is whose path is `written` in the placeholder at `path`. A log that was copied or
/// moved with the placeholder comes before the one at the original place.
fn locate(fs: &dyn Fs, path: &Path, written: &Path, home: Option<&Path>) -> PathBuf {
    let exists = |path: &PathBuf| fs.metadata(path).is_ok();
    let mut named = path.with_file_name(written);
    if leads_up(written) {
        named = follow(&resolved(fs, parent_of(path)), written);
    }
    let is_of_original = leads_up(written)
        && home.is_some_and(|home| {
            !is_same_place(fs, home, parent_of(path)) && follow(home, written) == named
        });
    if written.is_relative() && exists(&named) && !is_of_original {
        return named;
    }
    let beside = written.file_name().map(|name| path.with_file_name(name));
    match (beside.filter(|beside| beside != path && exists(beside)), home) {
        (Some(beside), _) => beside,
        (None, Some(home)) if leads_up(written) => follow(home, written),
        (None, _) => named,
    }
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
