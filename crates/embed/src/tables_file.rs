//! Keeps what the groups have recorded about the application's redb tables while the log has no group.
//!
//! FastLog stores nothing outside its groups. So before the last group is removed, the schema name and the
//! note that a new group would get are written to a file in the log's directory, one line each. The file
//! counts only at a start at which no group records the tables.

use std::io::ErrorKind;
use std::path::PathBuf;

use crate::error::{Error, warn};
use crate::files::{Files, failed};
use crate::settings::Settings;
use raftlog_fastlog::format::ANCHOR_FILE;
use raftlog_model::{GroupId, LogState};
use raftlog_store_core::formats::embedded::{Siblings, TABLES_FILE};
use raftlog_vfs::{OpenMode, read_exact_at};

/// No note is this long.
const BYTES_MAX: u64 = 16 << 20;

fn path_of(settings: &Settings) -> PathBuf {
    settings.path.join(TABLES_FILE)
}

/// `None` if there is no such file, or if a crash has left it incomplete.
pub(crate) fn read(settings: &Settings) -> Option<Siblings> {
    let bytes = contents(settings).inspect_err(|error| warn_of(settings, error)).ok()?;
    let (schema, note) = std::str::from_utf8(&bytes).ok()?.split_once('\n')?;
    let note = note.as_bytes().to_vec().into();
    let model = LogState { schema: Some(schema.to_owned()), note, ..LogState::default() };
    Siblings::of([(GroupId::named(TABLES_FILE), model)])
}

/// Stores `model` durably. A failure must not prevent the removal, which may be meant to free a full disk.
pub(crate) fn write(settings: &Settings, model: &LogState) {
    let Some(schema) = &model.schema else { return };
    let bytes = [schema.as_bytes(), b"\n", &model.note].concat();
    if let Err(error) = replace(settings, &bytes) {
        warn_of(settings, &error);
    }
}

/// Empty if there is no such file.
fn contents(settings: &Settings) -> Result<Vec<u8>, Error> {
    let path = path_of(settings);
    let file = match settings.fs.open(&path, OpenMode::Read) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        opened => opened.map_err(failed("open", &path))?,
    };
    let size = file.size().map_err(failed("read", &path))?.min(BYTES_MAX);
    let mut bytes = vec![0; usize::try_from(size).unwrap_or_default()];
    read_exact_at(file.as_ref(), 0, &mut bytes).map_err(failed("read", &path))?;
    Ok(bytes)
}

/// This need not be atomic, because the last group still records the same.
fn replace(settings: &Settings, bytes: &[u8]) -> Result<(), Error> {
    let files = Files(&settings.fs);
    let path = path_of(settings);
    files.discard(&path)?;
    let file = settings.fs.open(&path, OpenMode::CreateNew).map_err(failed("create", &path))?;
    files.copy_permissions(&settings.path.join(ANCHOR_FILE), &path)?;
    file.write_at(0, bytes).map_err(failed("write", &path))?;
    file.sync().map_err(failed("sync", &path))?;
    files.sync_parent(&path)
}

fn warn_of(settings: &Settings, error: &Error) {
    let what = format!(
        "cannot keep the names of the application's redb tables: {error}. A rollback of new groups \
         may need the layout of another node"
    );
    warn(&settings.path, &what);
}
