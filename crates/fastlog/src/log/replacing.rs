//! Opens a [`FastLog`] that replaces the redb log of a program, and keeps the old build from starting.
//!
//! On a new node, the log and its group are made durable first, then the placeholder, and only then can
//! the program write. After a crash before the placeholder, the next start writes it. A placeholder
//! without a log therefore always means that the log is lost.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;

use super::FastLog;
use crate::error::{Error, Refusal};
use crate::format::{ANCHOR_FILE, GroupNo, OWN_RECORDS_SCHEMA};
use crate::neighbours::lost_log;
use crate::options::Options;
use crate::paths::{absolute, is_same_place, with_suffix};
use crate::placeholder::{self, Contents};
use crate::running::open::RecordsOf;
use crate::tables::batch::Batch;
use raftlog_model::{GroupId, IoError, StableValue};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, FileKind, Fs, OpenMode, Vfs, create_dirs, parent_of};

/// The stable key that holds the text of the program's layout file.
#[doc(hidden)]
pub const REDB_LAYOUT_KEY: &[u8] = b"raftlog.redb-layout";

/// Follows the name of the old log in the name of the FastLog that a conversion in place writes.
const USUAL_SUFFIX: &str = ".fastlog";
/// Follows the name of a placeholder until it is complete.
const UNFINISHED_SUFFIX: &str = ".new-placeholder";

const OLD_LOG_IS_USABLE: &str = "expected the placeholder that keeps the old build from starting, \
    found another file or a directory. Stop the node and run `raftlog migrate DIR --to fastlog \
    --in-place`, where DIR is its data directory. If the state machine is in this file, add \
    `--other-tables-to FILE`, and open the state machine from FILE. If the old log is not a redb \
    file, convert it, and then move it away";
const OLD_LOG_NEEDS_OWN_RECORDS: &str = "expected the placeholder that keeps the old build from \
    starting, found another file or a directory. Stop the node and run `raftlog migrate DIR --in-place \
    --own-records`, where DIR is its data directory";

/// What is at the path of the old log.
enum OldPath {
    Missing,
    /// redb would create a new database in it.
    EmptyFile,
    Placeholder(Contents),
}

impl FastLog {
    /// Opens the log in `dir` of a program that used to keep it at `old`, and returns it with its only
    /// group. Afterwards a placeholder is at `old`: a file with which the old build cannot start.
    ///
    /// | at `old` | result |
    /// |---|---|
    /// | the placeholder | The log must exist. If the log was moved to `dir`, the placeholder is updated |
    /// | nothing, or an empty file | The log, its group and its parent directories are created where they are missing, and the placeholder is written |
    /// | anything else | Refused until `raftlog migrate DIR --to fastlog --in-place` has replaced it |
    ///
    /// `redb_layout` is the text of the program's layout file. It is stored in the group's stable key
    /// `raftlog.redb-layout`, so that `raftlog migrate` can roll back a node that never had a redb log.
    ///
    /// # Errors
    /// `NotFound` if `dir` has no log, but `old` shows that the node is not new; `Unsupported` if the
    /// old log is still beside the FastLog, or if the log has several groups or is that of a
    /// [`RecordStore`](crate::RecordStore); `Refused` if the
    /// placeholder leads to another log; otherwise as [`FastLog::open_or_create`], whose search for
    /// other logs also covers the directory of `old`.
    pub fn on_disk_replacing(
        dir: impl AsRef<Path>,
        old: impl AsRef<Path>,
        redb_layout: Option<&str>,
        options: &Options,
    ) -> Result<(FastLog, GroupNo), Error> {
        options.on_disk_replacing(dir, old, redb_layout)
    }

    /// Stores `text` in a stable key, unless the group already has the same text there.
    pub(crate) fn store_text(&self, group: GroupNo, key: &[u8], text: &str) -> Result<(), Error> {
        let text = StableValue::bytes(text.as_bytes());
        if self.stable_value(group, key).as_ref() == Some(&text.bytes) {
            return Ok(());
        }
        let mut batch = Batch::new();
        batch.set_stable(group, key, &text)?;
        self.write(batch)
    }
}

impl Options {
    /// Like [`FastLog::on_disk_replacing`].
    pub fn on_disk_replacing(
        &self,
        dir: impl AsRef<Path>,
        old: impl AsRef<Path>,
        redb_layout: Option<&str>,
    ) -> Result<(FastLog, GroupNo), Error> {
        let fs = Arc::new(OsFs);
        let clock = Arc::new(OsClock);
        self.open_replacing(fs, clock, dir.as_ref(), old.as_ref(), redb_layout, RecordsOf::Engine)
    }

    pub(crate) fn open_replacing(
        &self,
        fs: Arc<dyn Fs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        old: &Path,
        redb_layout: Option<&str>,
        records: RecordsOf,
    ) -> Result<(FastLog, GroupNo), Error> {
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(&fs);
        let fs = fs.as_ref();
        let old_path = OldPath::examine(fs, old, dir, records)?;
        let has_placeholder = matches!(old_path, OldPath::Placeholder(_));
        let log = if has_placeholder {
            match FastLog::start(vfs, clock, dir, self, records, |opener| opener.open()) {
                Err(Error::NotFound { .. }) => return Err(lost_log(old)),
                opened => opened?,
            }
        } else {
            // A node that has no placeholder yet may still have a log.
            let usual_log = with_suffix(old, USUAL_SUFFIX);
            if !has_log(fs, dir) && has_log(fs, &usual_log) {
                return Err(Refusal::MovedElsewhere { fastlog: usual_log }.into());
            }
            for parent in [parent_of(dir), parent_of(old)] {
                create_dirs(fs.as_vfs(), parent)
                    .map_err(|error| IoError::new("create", parent, error))?;
            }
            let mut options = self.clone();
            options.neighbours.old_log = Some(old.to_owned());
            FastLog::start(vfs, clock, dir, &options, records, |opener| opener.open_or_create())?
        };
        let group = match log.groups().as_slice() {
            [(_, only)] => *only,
            [] if has_placeholder => return Err(lost_log(old)),
            [] if records == RecordsOf::Application => {
                log.create_group_with(&GroupId::Unnamed, Some(OWN_RECORDS_SCHEMA), &[])?
            }
            [] => log.create_group(&GroupId::Unnamed)?,
            several => {
                let what = format!("expected one group, found {}", several.len());
                return Err(Error::Unsupported { path: dir.to_owned(), what });
            }
        };
        if let Some(layout) = redb_layout {
            log.store_text(group, REDB_LAYOUT_KEY, layout)?;
        }
        if !old_path.leads_to(fs, dir) {
            log.sync()?;
            sync_ancestors(fs, dir);
            sync_ancestors(fs, old);
            old_path
                .write_placeholder(fs, old, dir)
                .map_err(|error| IoError::new("write the placeholder", old, error))?;
        }
        // The start that wrote the placeholder may have been killed before this sync.
        let old_dir = parent_of(old);
        fs.sync_dir(old_dir).map_err(|error| IoError::new("sync", old_dir, error))?;
        Ok((log, group))
    }
}

impl OldPath {
    /// Fails if the log in `dir` must not be opened beside what is at `old`.
    fn examine(fs: &dyn Fs, old: &Path, dir: &Path, records: RecordsOf) -> Result<OldPath, Error> {
        if fs.symlink_metadata(old).is_err_and(|error| error.kind() == ErrorKind::NotFound) {
            return Ok(OldPath::Missing);
        }
        // This fails for a link whose target is missing, because the old log may be on that disk.
        let found = fs.metadata(old).map_err(|error| IoError::new("access", old, error))?;
        if found.kind != FileKind::File {
            return Err(usable_old_log(fs, old, dir, records));
        }
        if found.size_bytes == 0 {
            return Ok(OldPath::EmptyFile);
        }
        let head = placeholder::read_head(fs.as_vfs(), old)
            .map_err(|error| IoError::new("read", old, error))?;
        let Some(contents) = Contents::parse(fs, old, &head) else {
            return Err(usable_old_log(fs, old, dir, records));
        };
        if has_log(fs, &contents.fastlog) && !is_same_place(fs, &contents.fastlog, dir) {
            return Err(Refusal::MovedElsewhere { fastlog: contents.fastlog }.into());
        }
        Ok(OldPath::Placeholder(contents))
    }

    fn leads_to(&self, fs: &dyn Fs, dir: &Path) -> bool {
        matches!(self, OldPath::Placeholder(contents) if is_same_place(fs, &contents.fastlog, dir))
    }

    /// Puts the placeholder of the log in `dir` at `old`, in one step. The caller syncs the directory.
    fn write_placeholder(&self, fs: &dyn Fs, old: &Path, dir: &Path) -> io::Result<()> {
        let import_number = match self {
            OldPath::Placeholder(contents) => contents.import_number,
            OldPath::Missing | OldPath::EmptyFile => None,
        };
        let unfinished = with_suffix(old, UNFINISHED_SUFFIX);
        if fs.symlink_metadata(&unfinished).is_ok() {
            fs.remove(&unfinished)?;
        }
        let file = fs.open(&unfinished, OpenMode::CreateNew)?;
        file.write_at(0, &placeholder::bytes_for(fs, old, dir, import_number))?;
        file.sync()?;
        match self {
            // If the old build has started meanwhile, its log must not be overwritten.
            OldPath::Missing => fs.rename_new(&unfinished, old),
            OldPath::EmptyFile | OldPath::Placeholder(_) => fs.rename(&unfinished, old),
        }
    }
}

/// An earlier start may have been killed between creating a directory and syncing its name.
fn sync_ancestors(fs: &dyn Fs, path: &Path) {
    for dir in absolute(fs, path).ancestors().skip(1) {
        let _may_belong_to_another_user = fs.sync_dir(dir);
    }
}

fn has_log(fs: &dyn Fs, dir: &Path) -> bool {
    fs.metadata(&dir.join(ANCHOR_FILE)).is_ok()
}

fn usable_old_log(fs: &dyn Fs, old: &Path, dir: &Path, records: RecordsOf) -> Error {
    let path = old.to_owned();
    let reason = if records == RecordsOf::Application {
        OLD_LOG_NEEDS_OWN_RECORDS
    } else {
        OLD_LOG_IS_USABLE
    };
    if !has_log(fs, dir) {
        return Error::NotFound { path, reason };
    }
    let mut what = reason.to_owned();
    if !is_same_place(fs, dir, &with_suffix(old, USUAL_SUFFIX)) {
        what += &format!(
            ". The FastLog has an unusual path, so give both paths in place of DIR: `raftlog \
             migrate {old:?} {dir:?} --to fastlog --in-place`"
        );
    }
    Error::Unsupported { path, what }
}
