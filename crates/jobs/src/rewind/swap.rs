//! The command that puts the new files in the place of the node's, unless those were written since.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::model::IoError;
use crate::model::remedy::Word;
use crate::rewind::Plan;
use crate::rewind::directory::{walk, write_file};
use crate::store::quoted_path;
use crate::vfs::{FileKind, Fs};

/// An empty file in the new directory, as old as the node's newest file. Every `find` can compare with it.
const STAMP: &str = "source-time";
/// No file system rounds a time by more. FAT does by this much.
const COARSEST_TIME_NS: i128 = 2_000_000_000;

pub(super) struct Swap {
    /// The node's data directory.
    top: PathBuf,
    /// From there to the folder that has `names`.
    folders: Vec<OsString>,
    /// The folder of the log, and the state file.
    names: Vec<OsString>,
    /// Those of them that the node has.
    old: Vec<PathBuf>,
    /// The log, if a link or a flag puts it outside them.
    outside: Option<PathBuf>,
}

impl Swap {
    /// `None` unless the copy is to replace a data directory.
    pub fn of(plan: &Plan<'_>) -> Option<Swap> {
        let node = Some(plan.node()).filter(|it| plan.replaces_node() && !it.is_backup)?;
        let (top, log) = (node.data_dir()?, &node.opened()?.description.store);
        let below = log.strip_prefix(top).ok()?;
        // The folder above that of the log has the gossip keys, and those of a rebuilt node are new.
        let depth = if plan.is_rebuild() { below.iter().count().saturating_sub(2) } else { 0 };
        let folders: Vec<OsString> = below.iter().take(depth).map(OsString::from).collect();
        let state_file = plan.server.files.state_file.map(|file| OsString::from(file.name));
        let folder = below.iter().nth(depth).map(OsString::from);
        let names: Vec<OsString> = folder.into_iter().chain(state_file).collect();
        let old = names.iter().map(|name| descend(top, &folders).join(name));
        let old: Vec<PathBuf> = old.filter(|it| node.fs.metadata(it).is_ok()).collect();
        let real = |path: &PathBuf| node.fs.canonicalize(path).ok();
        let outside =
            real(log).filter(|log| !old.iter().filter_map(real).any(|it| log.starts_with(it)));
        Some(Swap { top: top.to_owned(), folders, names, old, outside })
    }

    fn watched(&self) -> impl Iterator<Item = &PathBuf> {
        self.old.iter().chain(&self.outside)
    }

    /// When the node was last written, in nanoseconds since 1970.
    pub fn last_write(&self, fs: &dyn Fs) -> Result<i128, IoError> {
        let (mut newest, mut waiting) = (0, Vec::from_iter(self.watched().cloned()));
        while let Some(path) = waiting.pop() {
            let top = fs.metadata(&path).map_err(|error| IoError::new("access", &path, error))?;
            let all = if top.kind == FileKind::Dir { walk(fs, &path)? } else { vec![(path, top)] };
            for (path, found) in all {
                match found.kind {
                    FileKind::File => newest = found.modified_unix_ns.max(newest),
                    // `find` enters another file system, and `walk` does not.
                    FileKind::Dir if found.identity.0 != top.identity.0 => waiting.push(path),
                    _ => {}
                }
            }
        }
        Ok(newest)
    }

    /// Moves the old files aside, and those of `out` into their places.
    pub fn command(&self, out: &Path) -> Vec<Word> {
        let (watched, stamp) = (words(self.watched()), quoted_path(&out.join(STAMP)));
        let guard = format!(
            r#"(w=$(find -H {watched} -type f -newer {stamp}) && test -z "$w" || {{ echo 'nothing was moved: files have changed since the rewind, which must be repeated with the server stopped' >&2; exit 1; }}) && mkdir "#
        );
        let new = words(self.names.iter().map(|name| descend(out, &self.folders).join(name)));
        let away = format!(" && mv {} ", words(self.old.iter()));
        let back = format!("/ && mv {new} {}/", quoted_path(&descend(&self.top, &self.folders)));
        vec![Word::Shell(guard), Word::Aside, Word::Shell(away), Word::Aside, Word::Shell(back)]
    }
}

/// Records the node's last write in the new directory `top`.
pub(super) fn write_stamp(fs: &dyn Fs, top: &Path, unix_ns: i128) -> Result<(), IoError> {
    let path = top.join(STAMP);
    write_file(fs, &path, &[])?;
    let set = |time| {
        let found = fs.set_attributes(&path, 0o600, time).and_then(|()| fs.metadata(&path));
        found.map_err(|error| IoError::new("set the time of", &path, error))
    };
    if set(unix_ns)?.modified_unix_ns < unix_ns {
        set(unix_ns.saturating_add(COARSEST_TIME_NS))?;
    }
    Ok(())
}

fn descend(top: &Path, folders: &[OsString]) -> PathBuf {
    folders.iter().fold(top.to_owned(), |dir, it| dir.join(it))
}

fn words(paths: impl Iterator<Item = impl AsRef<Path>>) -> String {
    paths.map(|path| quoted_path(path.as_ref())).collect::<Vec<_>>().join(" ")
}
