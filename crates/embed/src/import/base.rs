//! Chooses the *base* of an export: the store that is copied and then brought up to date with the log.
//! The application gets its other tables and keys back from the base, because the FastLog may lack them.

use std::path::{Path, PathBuf};

use crate::error::{Error, warn};
use crate::files::{Files, IMPORTED, OldLog};
use crate::import::ensure_placeholder;
use crate::import::own_store::{check_places, has_imported_groups, state_machine_of};
use crate::import::pages::refuse_damaged_redb;
use crate::log::Log;
use crate::node_record;
use crate::settings::Settings;
use raftlog_store_core::api::{LogSource, RedbSchema};
use raftlog_store_core::app_files::purged_up_to;
use raftlog_store_core::formats::embedded::GroupLayout;
use raftlog_store_core::formats::redb::RedbStore;
use raftlog_store_core::formats::redb::other_tables::{
    Seed, StateKeys, Whereabouts, purged_on_redb, whereabouts,
};
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::placeholder::Placeholder;
use raftlog_vfs::FileKind;

/// How the operator accepts the loss of an imported store.
const ONLY_THE_LOG: &str = "To export only the log, and lose the other tables and keys, put an empty file in the store's place";

/// The store from which an export starts.
pub(super) enum Base {
    /// The store that the import has kept.
    Imported(PathBuf),
    /// The store that the state machine uses.
    Shared(PathBuf),
    /// A new redb file with the keys that a conversion has put into the FastLog.
    Keys(Seed),
    /// A new store of another kind, because the program cannot open the imported redb file.
    Unreadable { imported: PathBuf, why: String },
    /// A new store, because this imported store could bring back a group that was removed.
    OtherGroups(PathBuf),
    /// A new store, because the FastLog has all that the old log had, or the operator wants only the log.
    Unneeded,
    /// A new store, because nothing shows that the node has ever had one.
    New,
}

impl Base {
    /// Chooses the base for the export of `log` to `old`, and makes sure that a placeholder is at `old`.
    pub(super) fn find(log: &Log, old: &Path) -> Result<Base, Error> {
        let settings = log.settings();
        check_places(settings, old)?;
        let shared = shared_store(log, old)?;
        ensure_placeholder(settings, old)?;
        if let Some(path) = shared {
            let remedy =
                "Put an intact copy of the state machine's store at this path, and export again";
            refuse_damaged_redb(settings, &path, remedy)?;
            return Ok(Base::Shared(path));
        }
        Base::without_shared_store(log, old)
    }

    /// Prefers the imported store, and fails if that store is needed but cannot be used.
    fn without_shared_store(log: &Log, old: &Path) -> Result<Base, Error> {
        let settings = log.settings();
        let files = Files(&settings.fs);
        let node = node_record::read(settings, log.engine());
        let path = node.base.clone().unwrap_or_else(|| with_suffix(old, IMPORTED));
        // With an empty file, the operator accepts that only the log is exported.
        let found = settings.fs.metadata(&path);
        if found.is_ok_and(|found| found.kind == FileKind::File && found.size_bytes == 0) {
            return Ok(Base::Unneeded);
        }
        let has_imported_store = node.base.is_some() && files.old_log(&path)? == OldLog::Present;
        if has_imported_store && has_imported_groups(log) {
            let remedy =
                format!("Put an intact copy at this path, and export again. {ONLY_THE_LOG}");
            refuse_damaged_redb(settings, &path, &remedy)?;
            return Ok(Base::Imported(path));
        }
        if has_imported_store && node.needs_base() {
            let what = format!(
                "this imported store has tables or keys that the FastLog lacks, but an export from it \
                 could bring back a Raft group that was removed after the import. Roll back with the \
                 raftlog tool instead. {ONLY_THE_LOG}"
            );
            return Err(Error::Import { path, what });
        }
        if !has_imported_store && (node.needs_base() || has_had_imported_store(log, old)) {
            let what = format!(
                "this imported store is missing, and the export takes the application's other tables and \
                 keys from it. Put it back, and export again. {ONLY_THE_LOG}"
            );
            return Err(Error::Import { path, what });
        }
        let groups = || node_record::groups_of(log.engine()).map(|(id, _, state)| (id, state));
        let has_left_tables =
            groups().any(|(_, state)| whereabouts(&state) == Some(Whereabouts::LeftBehind));
        let is_converted = node.record.is_some_and(|record| record.is_converted);
        let base = if let Some(seed) = Seed::of(groups()) {
            Base::Keys(seed)
        } else if has_imported_store {
            Base::OtherGroups(path)
        } else if is_converted && !has_left_tables {
            Base::Unneeded
        } else {
            Base::New
        };
        Ok(base)
    }

    /// Refuses the `exported` store if it has a state machine from this base in its keys, which the log no longer
    /// continues. The old application would start on it, and skip entries whose effects are gone.
    pub(super) fn refuse_outdated_keys(&self, exported: &Path, log: &Log) -> Result<(), Error> {
        let fs = log.settings().fs.as_ref();
        let read = |path: &Path| RedbStore::open(fs, path, &RedbSchema::default(), None).ok();
        let imported = match self {
            Base::Imported(path) => read(path),
            Base::Keys(_) => None,
            _ => return Ok(()),
        };
        let Some(store) = read(exported) else { return Ok(()) };
        for (id, _, own) in node_record::groups_of(log.engine()) {
            let Some((purged, state)) = purged_up_to(&own).zip(store.state(&id).ok()) else {
                continue;
            };
            let Some(keys) = StateKeys::of(&state) else { continue };
            let old = imported.as_ref().and_then(|imported| imported.state(&id).ok());
            let old_purged = old.as_ref().and_then(purged_up_to).unwrap_or(purged_on_redb(&own));
            let old_values = &old.as_ref().unwrap_or(&own).stable;
            let was_on_redb = |value: &[u8]| old_values.values().any(|old| *old.bytes == *value);
            if keys.is_outdated(purged, old_purged, was_on_redb) {
                let what = format!(
                    "the state machine in {} has not followed the log, which is purged up to {purged}. \
                     The node's log is still the FastLog. Pass the store that has the current state to \
                     `other_tables_to`, and export again",
                    keys.words()
                );
                return Err(Error::refused(&log.settings().path, what));
            }
        }
        Ok(())
    }

    /// Says what the store at `old` may lack after an export of `log` from this base.
    pub(super) fn warn_of_gaps(&self, old: &Path, log: &Log) {
        let cause = match self {
            Base::Unreadable { why, .. } => format!("the imported store cannot be opened: {why}"),
            Base::OtherGroups(path) => format!(
                "the imported store {} is not used, because it may have a group that was removed",
                path.display()
            ),
            Base::New => "there is no imported store, as on a node that joined on FastLog".into(),
            Base::Imported(path) if !placeholder_names_store(log.settings(), old) => {
                let what = format!(
                    "keys and tables other than the Raft log are taken from {}. The placeholder does \
                     not name that store, so check that the node used it last",
                    path.display()
                );
                return warn(old, &what);
            }
            Base::Shared(_) if !has_imported_groups(log) && !is_split(log) => {
                let what = "a group that was removed on FastLog is still in this store, unless the \
                    application has deleted it there too";
                return warn(old, what);
            }
            Base::Imported(_) | Base::Shared(_) | Base::Keys(_) | Base::Unneeded => return,
        };
        let what = format!(
            "{cause}. The exported store has the complete Raft log and the vote, but lacks any \
             other keys and tables of the application, such as a cluster id or a snapshot table"
        );
        warn(old, &what);
    }
}

/// The store of the state machine, if the old application keeps its log in that store too.
fn shared_store(log: &Log, old: &Path) -> Result<Option<PathBuf>, Error> {
    let settings = log.settings();
    let node = node_record::read(settings, log.engine());
    node_record::refuse_other_state(settings, log.engine(), &node)?;
    match state_machine_of(settings, old) {
        Some(path) if Files(&settings.fs).old_log(&path)? == OldLog::Present => Ok(Some(path)),
        Some(path) => {
            let what = "the store of the state machine is missing. Put it back, and export again";
            Err(Error::Import { path, what: what.to_owned() })
        }
        None if is_split(log) => {
            let what = "expected the store of the state machine, which was stored together with \
                the log, found none. Specify it with `other_tables_to`";
            Err(Error::Import { path: settings.path.clone(), what: what.to_owned() })
        }
        None => Ok(None),
    }
}

/// Whether a conversion has given the state machine a file of its own, which then has no log.
fn is_split(log: &Log) -> bool {
    let mut groups = node_record::groups_of(log.engine());
    groups.any(|(.., state)| whereabouts(&state) == Some(Whereabouts::SplitOff))
}

/// Whether `import_from` has kept a store. `import_redb` keeps one too, but that has nothing of its own.
fn has_had_imported_store(log: &Log, old: &Path) -> bool {
    let mut groups = node_record::groups_of(log.engine());
    placeholder_names_store(log.settings(), old)
        || groups.any(|(.., state)| GroupLayout::imported_groups(&state).is_some())
}

/// Whether the placeholder at `old` says which store was imported.
pub(super) fn placeholder_names_store(settings: &Settings, old: &Path) -> bool {
    Placeholder::at(settings.fs.as_ref(), old).is_some_and(|found| found.import_number.is_some())
}

/// The advice for a program whose store cannot open the redb file that was written from `seed`.
pub(super) fn advice_for_keys(seed: &Seed, old: &Path) -> String {
    format!(
        "The export starts from a redb file with the keys {}. To keep them, roll back with the raftlog \
         tool; to export only the log and lose them, create the empty file {}",
        seed.names().join(", "),
        with_suffix(old, IMPORTED).display()
    )
}
