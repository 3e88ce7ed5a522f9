//! [`ExtendedOptions`]: the options that were added after [`Options`] was released. A new field in
//! [`Options`] would break the programs that list all its fields.

use std::fmt;
use std::sync::Arc;

use crate::files::archive::Archive;
use crate::options::Options;

/// [`Options`] with an archive, a size limit or both.
#[derive(Clone)]
pub struct ExtendedOptions {
    pub(super) options: Options,
    pub(super) archive: Option<Arc<dyn Archive>>,
    pub(super) size_limit: Option<u64>,
}

impl fmt::Debug for ExtendedOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ExtendedOptions")
            .field("options", &self.options)
            .field("has_archive", &self.archive.is_some())
            .field("size_limit", &self.size_limit)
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
}

impl From<Options> for ExtendedOptions {
    fn from(options: Options) -> ExtendedOptions {
        ExtendedOptions { options, archive: None, size_limit: None }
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
}
