//! Changes the states of the groups in a copy of a FastLog, which then replaces the original.
//!
//! A conversion would give the log another identity, and its groups other numbers. Its archive and the
//! evidence of removed groups depend on both, so the files are copied, and the engine appends to the copy.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_fastlog as fastlog;
use raftlog_fastlog::format::RESERVE_FILE;
use raftlog_fastlog::{ARCHIVE_NAMES, Batch, FastLog, Fill, LogView, Options, Stepping};
use raftlog_model::change::Action;
use raftlog_model::event::Observer;
use raftlog_model::{GroupId, IoError, LogState};
use raftlog_store::Format;
use raftlog_store::fastlog::store_error;
use raftlog_store::node_files::is_application_file;
use raftlog_store::redb::described::own_records::{as_read, as_stored};
use raftlog_vfs::os::OsClock;
use raftlog_vfs::{FileKind, Fs, Vfs};

use crate::change::{Error, duplicate};

/// May change the note, the term, the vote and the stable keys of a group.
pub(super) type Amendment<'a> = &'a dyn Fn(&GroupId, &mut LogState);

/// Writes the copy of the FastLog `log` into the new directory `copy`. Returns the actions that install it.
pub(super) fn write(
    fs: &Arc<dyn Fs>,
    log: &Path,
    copy: &Path,
    amend: Amendment<'_>,
    observer: &mut dyn Observer,
) -> Result<Vec<Action>, Error> {
    let moved = |file: &Path, dir: &Path| dir.join(file.file_name().unwrap_or_default());
    fs.create_dir(copy).map_err(|error| IoError::new("create", copy, error))?;
    let originals = files_of(fs.as_ref(), log)?;
    for file in &originals {
        duplicate(fs.as_ref(), file, &moved(file, copy), observer)?;
    }
    append_states(fs, copy, amend).map_err(|error| store_error(copy, error))?;

    let copies = files_of(fs.as_ref(), copy)?;
    let is_gone = |file: &PathBuf| !copies.contains(&moved(file, copy));
    let mut actions = Vec::from_iter(originals.into_iter().filter(is_gone).map(Action::SetAside));
    for new in copies {
        actions.push(Action::Install { at: moved(&new, log), new });
    }
    Ok(actions)
}

/// The files in `dir` that the engine needs to open the log. All others stay as they are.
fn files_of(fs: &dyn Fs, dir: &Path) -> Result<Vec<PathBuf>, Error> {
    let mut files = Vec::new();
    for path in fs.list(dir).map_err(|error| IoError::new("list", dir, error))? {
        let found = fs.metadata(&path).map_err(|error| IoError::new("access", &path, error))?;
        let stays = path.ends_with(RESERVE_FILE)
            || ARCHIVE_NAMES.iter().any(|name| path.ends_with(name))
            || is_application_file(Format::FastLog, &path);
        if found.kind == FileKind::File && !stays {
            files.push(path);
        }
    }
    Ok(files)
}

fn append_states(fs: &Arc<dyn Fs>, dir: &Path, amend: Amendment<'_>) -> Result<(), fastlog::Error> {
    let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(fs);
    let view = LogView::open(Arc::clone(&vfs), dir)?;
    let settings = view.anchor().map(|anchor| anchor.settings);
    drop(view);
    let options = Options {
        // The log goes on showing the mode in which its application has last run.
        level: settings.map(|settings| settings.level),
        strategy: settings.map(|settings| settings.strategy),
        flush: settings.map(|settings| settings.flush),
        fill: Fill::Never,
        spares: false,
        stepping: Stepping::Caller,
        ..Options::default()
    };
    // The redb file is retired by the change that installs this copy.
    let log = FastLog::open_to_amend(vfs, Arc::new(OsClock), dir, &options.trial())?;
    for (group, number) in log.groups() {
        let Some(stored) = log.state(number) else { continue };
        let mut state = as_read(stored.clone());
        amend(&group, &mut state);
        let state = as_stored(&state).map_err(|what| fastlog::Error::Unsupported {
            path: dir.to_owned(),
            what: what.to_owned(),
        })?;
        let mut batch = Batch::new();
        batch.name_group(number, &group, state.schema.as_deref(), &state.note)?;
        if state.hard != stored.hard {
            batch.term_and_vote(number, state.hard.term, state.hard.vote)?;
        }
        for (key, value) in &state.stable {
            if stored.stable.get(key) != Some(value) {
                batch.set_stable(number, key, value)?;
            }
        }
        log.write(batch)?;
    }
    log.close()
}
