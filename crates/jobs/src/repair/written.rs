//! Checks the new store before it gets its final name. It must have the state and the entries that
//! were read from the source. Damage that `verify` finds in it is reported, but does not reject it.

use std::path::{Path, PathBuf};

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{IndexRange, StateFields, Term};
use raftlog_store::redb::described::SCHEMA_NAME;
use raftlog_store::target::Sealed;
use raftlog_store::{Level, OpenOptions, OpenStore, RedbSchema, StoreError, unwatched};

use crate::copy::{Rejection, compare_entries};
use crate::node::NodeState;
use crate::repair::{Job, Repair};

impl Job<'_> {
    /// Compares the written store with what was read from the source.
    pub(super) fn compare(
        &self,
        sealed: &Sealed,
        raised: Option<Term>,
        repair: &mut Repair,
        observer: &mut dyn Observer,
    ) -> Result<(), Rejection> {
        let opened = self.open_written(sealed, repair).map_err(Rejection::of_target)?;
        let written = &opened.store;
        // The totals are unknown.
        let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
        let difference = self.salvage.difference_beside_log(sealed, self.fs.as_ref());
        if let Some(difference) = difference.map_err(Rejection::of_target)? {
            return Err(Rejection::Different(difference));
        }
        // Not every format records the newest snapshot.
        let state_fields = StateFields { snapshot: false, ..StateFields::MEANING };
        for group in self.salvage.groups() {
            let state = written.state(&group).map_err(Rejection::of_target)?;
            let differences = self.new_state(&group, raised).differences(&state, &state_fields);
            if let Some(found) = differences.first() {
                return Err(Rejection::Different(format!("{} of the state", found.field)));
            }
            let entries = written.entries(&group, IndexRange::ALL);
            let expected = self.salvage.entries(&group)?;
            let each = |payload_bytes| meter.entry(payload_bytes, observer);
            let entries = entries.map_err(Rejection::of_target)?;
            compare_entries(expected, entries, &self.salvage.preserved_fields(), each)?;
        }
        meter.finish(observer)?;
        self.add_damage(&opened, &sealed.partial(), repair, observer).map_err(Rejection::of_target)
    }

    /// Opens the written store. The tables of a log in redb are usually detected by their content.
    /// If there is too little content for that, the source's table names are used.
    fn open_written(&self, sealed: &Sealed, repair: &mut Repair) -> Result<OpenStore, StoreError> {
        let origin = self.salvage.redb();
        let file_pattern =
            origin.as_ref().and_then(|origin| Some(origin.files.as_ref()?.pattern()));
        let open_with = |redb: &RedbSchema| {
            let redb = RedbSchema { file_pattern: file_pattern.clone(), ..redb.clone() };
            let alone = OpenOptions { alone: true, redb, ..OpenOptions::default() };
            OpenStore::open(self.fs, self.clock, &sealed.partial(), &alone, &mut unwatched)
                .map_err(StoreError::from)
        };
        // With fewer rows, the same layout may not be found again.
        if let Some(origin) = &origin
            && origin.schema == SCHEMA_NAME
        {
            return open_with(&origin.tables);
        }
        let detected = open_with(self.redb);
        let is_misdetected = match &detected {
            Ok(OpenStore { store, .. }) => {
                let schema = store.profile().schema;
                // Without entries, the records alone may suggest another encoding.
                let has_other_schema =
                    origin.as_ref().is_some_and(|origin| origin.schema != schema);
                store.groups()? != self.salvage.groups()
                    || schema == SCHEMA_NAME
                    || (has_other_schema && repair.entries == 0)
            }
            Err(error) => matches!(
                error,
                StoreError::NotFound { .. }
                    | StoreError::Ambiguous { .. }
                    | StoreError::Refused { .. }
            ),
        };
        if is_misdetected && let Some(origin) = origin {
            let named = open_with(&origin.tables);
            // A table without rows is not recognised as a group, so even a correct store may list
            // different groups. So the detected store is kept if the names do not work.
            if named.is_ok() || detected.is_err() {
                repair.told = origin.tables;
                return named;
            }
        }
        detected
    }

    /// Reports the damage that `verify` finds in the new store at `partial`, such as that of a file
    /// which was copied as it is. The rules of Raft were checked while the entries were read.
    fn add_damage(
        &self,
        written: &OpenStore,
        partial: &Path,
        repair: &mut Repair,
        observer: &mut dyn Observer,
    ) -> Result<(), StoreError> {
        let node = NodeState::read(written.into(), Level::Quick, None, None, observer)?;
        for mut error in node.damage.iter().filter(|finding| finding.is_error()).cloned() {
            // Report the path that the file has once the store is published.
            if let Some(place) = &mut error.place
                && let Ok(inside) = place.file.strip_prefix(partial)
            {
                place.file = self.target.path().iter().chain(inside).collect::<PathBuf>().into();
            }
            repair.add_error(error);
        }
        Ok(())
    }
}
