//! What the conversion of a redb file predicts for the rollback of each of its groups.

use std::collections::BTreeMap;

use crate::api::{Store, StoreError};
use crate::formats::embedded::gaps::SharedFacts;
use crate::formats::embedded::{Departure, MarkExample, RollbackGap};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::leftovers::Leftovers;
use raftlog_model::{GroupId, LogState};
use raftlog_vfs::Fs;

/// The forecast for the groups that leave a redb file.
#[derive(Debug, Default)]
pub struct Forecast {
    groups: BTreeMap<GroupId, GroupForecast>,
    purge_mark: Option<MarkExample>,
    /// See [`Departure::stranded_members`].
    pub stranded_members: Option<String>,
}

#[derive(Debug)]
struct GroupForecast {
    gaps: Vec<RollbackGap>,
    leftovers: Option<Leftovers>,
}

impl Forecast {
    /// Tries the rollback of each of these `groups` of `source`.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub fn of(
        fs: &dyn Fs,
        source: &dyn Store,
        groups: &[(GroupId, LogState)],
    ) -> Result<Forecast, StoreError> {
        let Some((group, state)) = groups.first() else { return Ok(Forecast::default()) };
        let first = Departure::read(fs, source, group, state.clone())?;
        let mut forecast =
            Forecast { stranded_members: first.stranded_members(), ..Forecast::default() };
        let mut shared = SharedFacts::default();
        let mut departures = Vec::new();
        for (position, (group, state)) in groups.iter().enumerate() {
            let departure = first.of_sibling(position, group, state.clone())?;
            departure.add_facts_to(&mut shared);
            departures.push((group, departure));
        }
        if groups.iter().any(|(group, _)| group.name().is_some()) {
            forecast.purge_mark = shared.mark_example();
        }
        for (group, departure) in departures {
            let leftovers = departure.leftovers();
            let gaps = departure.gaps(&shared);
            forecast.groups.insert(group.clone(), GroupForecast { gaps, leftovers });
        }
        Ok(forecast)
    }

    /// What the rollback of any group will lack.
    pub fn gaps(&self) -> Vec<RollbackGap> {
        RollbackGap::distinct(self.groups.values().flat_map(|group| group.gaps.iter().cloned()))
    }

    /// Records the forecast for `group` in the `state` that goes to FastLog.
    pub fn record_in(&self, group: &GroupId, state: &mut LogState) {
        let Some(GroupForecast { gaps, leftovers }) = self.groups.get(group) else { return };
        let mut note = RedbNote::read(&state.note);
        note.rollback_gaps = Some(gaps.clone());
        note.leftovers.clone_from(leftovers);
        note.purge_mark.clone_from(&self.purge_mark);
        state.note = note.write();
    }
}

impl RollbackGap {
    /// `gaps` without repetitions. Most groups of a log have the same gaps.
    pub fn distinct(gaps: impl IntoIterator<Item = RollbackGap>) -> Vec<RollbackGap> {
        let mut distinct = Vec::new();
        for gap in gaps {
            if !distinct.contains(&gap) {
                distinct.push(gap);
            }
        }
        distinct
    }
}
