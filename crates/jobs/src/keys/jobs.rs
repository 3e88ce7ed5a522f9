//! Collects the selected jobs as the list that their server restores.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use serde_json::Value;

use super::{Doubt, Error, KeySources, Record, State};
use crate::event::Observer;
use crate::model::GroupId;
use crate::store::StoreError;
use crate::store::servers::state_machine::StateMachine;

#[derive(Default)]
pub struct JobList {
    pub jobs: BTreeMap<Vec<u8>, Value>,
    /// The jobs that were added, because the server refuses a list that lacks the parent of a job.
    pub parents: Vec<String>,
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
    /// The selected jobs of `state`, and all their ancestors.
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
        let mut children: Vec<Vec<u8>> = list.jobs.keys().cloned().collect();
        while let Some(child) = children.pop() {
            if let Some(parent) =
                list.jobs.get(&child).and_then(machine.parent_of).map(str::to_owned)
                && !list.jobs.contains_key(parent.as_bytes())
                && let Some(record) = state.replayed.keys.stored(parent.as_bytes())?
            {
                list.add(state, parent.as_bytes(), &record)?;
                children.push(parent.clone().into_bytes());
                list.parents.push(parent);
            }
        }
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
