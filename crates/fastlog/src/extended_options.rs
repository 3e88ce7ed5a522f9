//! [`ExtendedOptions`]: the options that were added after [`Options`] was released. A new field in
//! [`Options`] would break the programs that list all its fields.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use crate::files::archive::Archive;
use crate::neighbours::Neighbours;
use crate::options::Options;

/// [`Options`] with an archive, a size limit, or files that may be beside a new log.
#[derive(Clone)]
pub struct ExtendedOptions {
    pub(super) options: Options,
    pub(super) archive: Option<Arc<dyn Archive>>,
    pub(super) size_limit: Option<u64>,
    pub(super) neighbours: Neighbours,
}

impl fmt::Debug for ExtendedOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExtendedOptions")
            .field("options", &self.options)
            .field("has_archive", &self.archive.is_some())
            .field("size_limit", &self.size_limit)
            .field("neighbours", &self.neighbours)
            .finish_non_exhaustive()
    }
}

impl Options {
    /// Adds `archive` to these options. A log that is opened with the result hands its purged
    /// segments to `archive`.
    pub fn with_archive(self, archive: Arc<dyn Archive>) -> ExtendedOptions {
        ExtendedOptions::from(self).with_archive(archive)
    }

    /// Limits the files of the log to `bytes`, or to 8 MiB if that is more. The log then works as
    /// on a disk of that size. The limit is not recorded in the log.
    pub fn with_size_limit(self, bytes: u64) -> ExtendedOptions {
        ExtendedOptions::from(self).with_size_limit(bytes)
    }

    /// Declares that the file at `path` is not this node's log, but for example its state machine.
    /// Repeat the call for each such file.
    ///
    /// No log is created beside a redb file or a placeholder that is not named here, because that file
    /// may show where the node's real log is. To find them, the first bytes of every other file in
    /// the directory are read. A log that exists already is only refused beside the redb file from which
    /// it was converted, unless that file is named here.
    pub fn beside(self, path: impl AsRef<Path>) -> ExtendedOptions {
        ExtendedOptions::from(self).beside(path)
    }

    /// Allows a new log beside any redb file and the placeholders of other logs, as in a directory with
    /// one log for each shard. A placeholder that leads to the new log itself is still refused,
    /// because it shows that this log is lost.
    pub fn beside_other_logs(self) -> ExtendedOptions {
        ExtendedOptions::from(self).beside_other_logs()
    }
}

impl From<Options> for ExtendedOptions {
    fn from(options: Options) -> ExtendedOptions {
        ExtendedOptions {
            options,
            archive: None,
            size_limit: None,
            neighbours: Neighbours::default(),
        }
    }
}

impl ExtendedOptions {
    /// Like [`Options::with_archive`].
    #[must_use]
    pub fn with_archive(self, archive: Arc<dyn Archive>) -> ExtendedOptions {
        ExtendedOptions { archive: Some(archive), ..self }
    }

    /// Like [`Options::with_size_limit`].
    #[must_use]
    pub fn with_size_limit(self, bytes: u64) -> ExtendedOptions {
        ExtendedOptions { size_limit: Some(bytes), ..self }
    }

    /// Like [`Options::beside`].
    #[must_use]
    pub fn beside(mut self, path: impl AsRef<Path>) -> ExtendedOptions {
        self.neighbours.named.push(path.as_ref().to_owned());
        self
    }

    /// Like [`Options::beside_other_logs`].
    #[must_use]
    pub fn beside_other_logs(mut self) -> ExtendedOptions {
        self.neighbours.allows_other_logs = true;
        self
    }
}
