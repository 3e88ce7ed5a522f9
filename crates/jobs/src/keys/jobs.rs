//! Collects the selected jobs as the list that their server restores.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use raftlog_model::GroupId;
use raftlog_model::event::Observer;
use raftlog_store::StoreError;
use raftlog_store::servers::state_machine::StateMachine;
use serde_json::Value;

use super::{Doubt, Error, KeySources, Record, State};

#[derive(Default)]
pub struct JobList {
    pub jobs: BTreeMap<Vec<u8>, Value>,
    /// The parents that are not selected. They stay out, because restoring a job overwrites it.
    pub missing_parents: BTreeSet<String>,
    pub uncertain: Vec<(Vec<u8>, Doubt)>,
}

impl KeySources {
    /// Prepares these sources for a [`JobList`]. The list cannot mark a job that may have been deleted, so
    /// all entries count as committed. Scripts also rely on the list being reported as partial if the log
    /// has lost entries, even if a snapshot covers them.
    ///
    /// # Errors
    /// If the log is named like a copy.
    pub fn for_job_list(mut self) -> Result<KeySources, Error> {
        if let Some(opened) = self.own.opened() {
            opened.description.refuse_set_aside()?;
        }
        self.assumes_commits = true;
        if let Some((salvage, _)) = &self.own.salvaged
            && self.doubts.is_empty()
            && let Some(lost) = salvage.salvaged(&GroupId::Unnamed).missing.last()
            && Some(lost.last())
                > salvage.state(&GroupId::Unnamed).bounds.map(|bounds| bounds.last())
        {
            self.doubts.push(format!("{} cannot be read", lost.words()));
        }
        Ok(self)
    }
}

impl JobList {
    /// The selected jobs of `state`.
    ///
    /// # Errors
    /// As [`State::each`].
    pub fn of(
        state: &State<'_>,
        machine: &StateMachine,
        observer: &mut dyn Observer,
    ) -> Result<JobList, Error> {
        let mut list = JobList::default();
        state.each(observer, &mut |name, record| {
            list.add(state, name, record).map(ControlFlow::Continue)
        })?;
        let parents = list.jobs.values().filter_map(machine.parent_of);
        let missing = parents.filter(|parent| !list.jobs.contains_key(parent.as_bytes()));
        list.missing_parents = missing.map(str::to_owned).collect();
        Ok(list)
    }

    fn add(&mut self, state: &State<'_>, name: &[u8], record: &Record) -> Result<(), StoreError> {
        self.uncertain.extend(record.doubt.map(|doubt| (name.to_vec(), doubt)));
        // A job of which only the name is known has no value.
        let job = serde_json::from_slice(&state.value(record)?).ok();
        self.jobs.extend(job.map(|job| (name.to_vec(), job)));
        Ok(())
    }
}
