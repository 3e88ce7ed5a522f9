//! Infers the files of a FastLog that has no record, because a release up to 0.5.0 wrote it last.

use std::path::{Path, PathBuf};

use crate::app_files::{AppFiles, StateStore, namesake};
use crate::formats::embedded::StoreKind;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::Whereabouts;
use crate::new_store::placeholder::Placeholder;
use raftlog_vfs::{Fs, parent_of};

impl AppFiles {
    pub(super) fn infer(&mut self, fs: &dyn Fs, note: &RedbNote, node: &Path) {
        let named = named_file(note, &self.fastlog);
        let beside_named = || Placeholder::near(fs, &self.fastlog, parent_of(named.as_ref()?));
        self.placeholder = Placeholder::near(fs, &self.fastlog, node).or_else(beside_named);
        self.old_log = namesake(&self.fastlog).filter(|old_log| fs.metadata(old_log).is_ok());
        match note.other_tables {
            Some(Whereabouts::LeftBehind) => self.old_log = self.old_log.take().or(named),
            Some(Whereabouts::SplitOff) => {
                self.state = Some(state_store(fs, note, &self.fastlog, self.placeholder.as_ref()));
            }
            _ => {}
        }
        // The other FastLog may also be that of another shard, whose files must stay just as much.
        self.is_beside_original = self.placeholder.is_none()
            && self.old_log.is_none()
            && Placeholder::all_in(fs, parent_of(&self.fastlog))
                .iter()
                .any(|other| fs.list(&other.fastlog).is_ok());
    }
}

fn named_file(note: &RedbNote, fastlog: &Path) -> Option<PathBuf> {
    Some(fastlog.with_file_name(note.other_tables_file.as_ref()?))
}

/// What the note of each route says about a state machine that shared the store of the log:
///
/// - `import_from` of 0.5.0 recorded the path at every start. The store is beside the placeholder.
/// - A conversion side by side recorded the path at which it wrote the file.
/// - A conversion in place recorded only the name, wherever it installed the file.
/// - `import_redb`, and `import_from` before 0.5.0, recorded no path.
pub(super) fn state_store(
    fs: &dyn Fs,
    note: &RedbNote,
    fastlog: &Path,
    placeholder: Option<&Placeholder>,
) -> StateStore {
    let mut store = StateStore::described_by(note);
    store.path = named_file(note, fastlog);
    let is_imported = note.left_with.is_none() && note.split_tables.is_empty();
    if is_imported {
        let name = store.path.as_deref().and_then(Path::file_name);
        if let Some((placeholder, name)) = placeholder.zip(name) {
            store.path = Some(placeholder.path.with_file_name(name));
            store.is_certain = true;
        }
        store.kind = note.imported_groups.map(|_| StoreKind::Other);
    } else {
        let is_side_by_side = placeholder.is_none()
            && namesake(fastlog).is_some_and(|old_log| fs.metadata(&old_log).is_ok());
        store.is_certain = store.path.is_some() && is_side_by_side;
        store.kind = (!note.split_was_empty).then_some(StoreKind::Redb);
    }
    store
}
