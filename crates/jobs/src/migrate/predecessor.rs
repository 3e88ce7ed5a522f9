//! Decides whether a rollback in place may replace the redb log that a conversion side by side has left.

use std::path::Path;
use std::sync::Arc;

use crate::change::fastlog_beside;
use crate::store::journal::resolved;
use crate::store::open::may_be_ahead;
use crate::store::redb::other_tables::{Whereabouts, whereabouts};
use crate::store::redb::placeholder;
use crate::store::{Format, OpenOptions, OpenStore, Store, StoreError, unwatched};
use crate::vfs::{Clock, FileKind, Fs};

/// Whether `path` has the redb log after which `fastlog` is named, so that a rollback replaces it.
///
/// # Errors
/// If that file is in use, or may have data that the result of the rollback lacks.
pub fn replaces_predecessor(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    fastlog: &OpenStore,
) -> Result<bool, StoreError> {
    let real = |path: &Path| resolved(fs.as_ref(), path);
    let is_namesake = fastlog.description.format == Format::FastLog
        && real(&fastlog_beside(path)) == real(&fastlog.description.store);
    let is_file = fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
    if !is_namesake || !is_file || placeholder::read(fs.as_ref(), path)?.is_some() {
        return Ok(false);
    }
    let options = OpenOptions { alone: true, format: Some(Format::Redb), ..options.clone() };
    let new = fastlog.store.as_ref();
    let obstacle = match OpenStore::open(fs, clock, path, &options, &mut unwatched) {
        Err(error) if error.is_locked() => return Err(error.into()),
        Err(_) => "cannot be read",
        Ok(old) if may_be_ahead(old.store.as_ref(), new) => {
            "may have later writes than the FastLog"
        }
        Ok(old) if !old.store.other_contents().is_empty() && !was_split(new)? => {
            "has other tables, which --other-tables-from would keep"
        }
        Ok(_) => return Ok(true),
    };
    Err(StoreError::Refused {
        path: path.to_owned(),
        what: format!("the rollback would replace this file, but it {obstacle}"),
        way_out: "if nothing in the file is needed, move it out of the directory, and specify its \
            old path as the target"
            .to_owned(),
    })
}

/// The rollback of such a log asks for the file that has the other tables now.
fn was_split(log: &dyn Store) -> Result<bool, StoreError> {
    let Some(group) = log.groups()?.into_iter().next() else { return Ok(false) };
    Ok(whereabouts(&log.state(&group)?) == Some(Whereabouts::SplitOff))
}
