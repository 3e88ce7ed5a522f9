//! Names a backup whose target is a directory: `SOURCE-YYYYMMDDTHHMMSSZ.tar.gz`.
//!
//! Scripts select these names with a pattern and sort them, so all have the same shape. If a name is
//! taken, the backup gets that of the next second.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_store::target::partial_of;
use raftlog_vfs::{FileKind, Fs, OpenMode};

/// A free name for a backup.
pub struct DatedName {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
    source: String,
    time: jiff::Timestamp,
    /// Whether this value has created [`DatedName::marker`].
    is_reserved: bool,
}

impl DatedName {
    /// The first free name for the backup of `source` at the time `now`. `None` unless `dest` is a
    /// directory.
    pub fn find(fs: &Arc<dyn Fs>, source: &Path, dest: &Path, now: Duration) -> Option<DatedName> {
        /// Leaves room for the rest in the 255 bytes of a name.
        const CHARS_MAX: usize = 50;
        let is_directory = dest.as_os_str().as_encoded_bytes().ends_with(b"/")
            || fs.metadata(dest).is_ok_and(|it| it.kind == FileKind::Dir);
        if !is_directory || dest.as_os_str() == "-" {
            return None;
        }
        // `.` has no name of its own.
        let resolved = fs.canonicalize(source).unwrap_or_default();
        let name = source.file_name().or(resolved.file_name()).unwrap_or("backup".as_ref());
        let plain = |c: char| if c.is_alphanumeric() || ".-".contains(c) { c } else { '_' };
        let name = name.to_string_lossy();
        let mut dated = DatedName {
            fs: Arc::clone(fs),
            dir: dest.to_owned(),
            source: name.trim_start_matches('.').chars().map(plain).take(CHARS_MAX).collect(),
            time: jiff::Timestamp::from_second(now.as_secs().try_into().ok()?).ok()?,
            is_reserved: false,
        };
        while dated.is_used() || dated.exists(&dated.marker()) {
            dated.advance()?;
        }
        Some(dated)
    }

    /// The path of the archive.
    pub fn path(&self) -> PathBuf {
        self.dir.join(self.file_name())
    }

    /// Keeps other backups from choosing this name until the value is dropped, also on other machines that
    /// share the directory. If another backup was faster, this moves on to a later name.
    ///
    /// If the directory cannot be written, nothing is reserved, and the backup itself reports the cause.
    pub fn reserve(&mut self) {
        while !self.is_reserved {
            match self.fs.open(&self.marker(), OpenMode::CreateNew).map(drop) {
                // A backup removes its marker only after its archive has got the name.
                Ok(()) if !self.is_used() => {
                    self.is_reserved = true;
                    return;
                }
                Ok(()) => self.remove_marker(),
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(_) => return,
            }
            if self.advance().is_none() {
                return;
            }
        }
    }

    fn file_name(&self) -> String {
        format!("{}-{}.tar.gz", self.source, self.time.to_string().replace(['-', ':'], ""))
    }

    /// The empty file that reserves the name. No pattern for archives matches it.
    fn marker(&self) -> PathBuf {
        self.dir.join(format!(".{}.reserved", self.file_name()))
    }

    fn remove_marker(&self) {
        // A marker that stays only keeps one name from being used.
        let _may_stay = self.fs.remove(&self.marker());
    }

    /// Whether an archive has the name, or an interrupted backup has left its file.
    fn is_used(&self) -> bool {
        self.exists(&self.path()) || self.exists(&partial_of(&self.path()))
    }

    fn exists(&self, path: &Path) -> bool {
        self.fs.symlink_metadata(path).is_ok()
    }

    fn advance(&mut self) -> Option<()> {
        self.time = jiff::Timestamp::from_second(self.time.as_second() + 1).ok()?;
        Some(())
    }
}

impl Drop for DatedName {
    fn drop(&mut self) {
        if self.is_reserved {
            self.remove_marker();
        }
    }
}
