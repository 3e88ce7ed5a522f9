//! Decides whether a rollback in place may replace the redb log that a conversion side by side has left.

use std::path::Path;
use std::sync::Arc;

use crate::change::fastlog_beside;
use crate::store::journal::resolved;
use crate::store::open::may_be_ahead;
use crate::store::{Format, OpenOptions, OpenStore, unwatched};
use crate::vfs::{Clock, Fs};

/// Whether `path` has the redb log after which `fastlog` is named, and that log is neither in use nor
/// ahead of `fastlog`.
pub fn is_predecessor(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    fastlog: &OpenStore,
) -> bool {
    let real = |path: &Path| resolved(fs.as_ref(), path);
    if fastlog.description.format != Format::FastLog
        || real(&fastlog_beside(path)) != real(&fastlog.description.store)
    {
        return false;
    }
    let options = OpenOptions { alone: true, format: Some(Format::Redb), ..options.clone() };
    let Ok(old) = OpenStore::open(fs, clock, path, &options, &mut unwatched) else { return false };
    !may_be_ahead(old.store.as_ref(), fastlog.store.as_ref())
}
