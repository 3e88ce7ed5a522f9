//! [`SharedLog`]: what the groups of one log have in common, and what a clean close records.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};

use crate::error::Error;
use crate::records::Records;
use crate::records::resume::ResumeRule;
use crate::settings::Settings;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, FastLog, Ticket};
use raftlog_model::GroupId;
use raftlog_store_core::formats::embedded::Record;

/// A group that has passed the checks of its first opening.
pub(crate) struct OpenGroup {
    pub(crate) id: GroupId,
    pub(crate) records: Arc<Records>,
}

pub(crate) type OpenGroups = BTreeMap<GroupNo, OpenGroup>;

/// The engine and its open groups. It is closed when its last handle is dropped.
pub(crate) struct SharedLog {
    pub(crate) engine: FastLog,
    pub(crate) settings: Settings,
    open_groups: Mutex<OpenGroups>,
    /// Whether the program has asked for all groups, and not for a single one.
    has_many_groups: AtomicBool,
    /// Each of these warnings is given once, however many groups the log has.
    pub(super) warning_of_missing_id: Once,
    pub(super) warning_of_elections: Once,
}

impl Drop for SharedLog {
    fn drop(&mut self) {
        // Whoever needs a write to be durable has waited for it, and has got its error.
        let _reported = self.close();
    }
}

impl SharedLog {
    pub(crate) fn new(engine: FastLog, settings: Settings) -> SharedLog {
        SharedLog {
            engine,
            settings,
            open_groups: Mutex::default(),
            has_many_groups: AtomicBool::new(false),
            warning_of_missing_id: Once::new(),
            warning_of_elections: Once::new(),
        }
    }

    /// From now on, closing one group only syncs the log.
    pub(crate) fn expect_many_groups(&self) {
        self.has_many_groups.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_many_groups(&self) -> bool {
        self.has_many_groups.load(Ordering::Relaxed)
    }

    /// The rule that decides whether the leader of the group with these `records` resumes. `None` for raft-rs,
    /// where no leader does.
    pub(crate) fn resume_rule<'l>(&'l self, records: &'l Records) -> Option<ResumeRule<'l>> {
        let types = self.settings.types.as_ref()?;
        Some(ResumeRule { settings: &self.settings, types, engine: &self.engine, records })
    }

    /// Waits for a write that the next start repeats if it is lost. A log with many groups does not wait,
    /// because that would cost a sync for each group.
    pub(crate) fn await_repeatable(&self, write: Ticket) -> Result<(), Error> {
        if !self.has_many_groups() {
            write.wait_for(Ack::Written)?;
        }
        Ok(())
    }

    pub(crate) fn open_groups(&self) -> MutexGuard<'_, OpenGroups> {
        self.open_groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` unless the group is open.
    pub(crate) fn id_of(&self, number: GroupNo) -> Option<GroupId> {
        self.open_groups().get(&number).map(|group| group.id.clone())
    }
}

/// Closing.
impl SharedLog {
    /// Completes the records of each open group, and closes the engine.
    pub(crate) fn close(&self) -> Result<(), Error> {
        let opened = std::mem::take(&mut *self.open_groups());
        let groups_closed = opened.values().try_for_each(|group| self.close_group(&group.records));
        // The engine is closed even if a group has failed.
        let engine_closed = self.engine.close_shared();
        groups_closed.and(engine_closed.map_err(Error::from))
    }

    /// Puts the committed entry into its key, from which a rollback takes it.
    fn close_group(&self, records: &Records) -> Result<(), Error> {
        let Some(mut state) = self.engine.state(records.number) else { return Ok(()) };
        let Some(committed) = records.committed().clone() else { return Ok(()) };
        // A snapshot may have committed more than the log has, if its purge has not come.
        if state.hard.commit < Some(committed.id.index) {
            return Ok(());
        }
        let mut batch = Batch::new();
        records.write(&self.settings, &mut batch, &mut state, Record::Committed, &committed)?;
        if !batch.is_empty() {
            let _written_by_close = self.engine.submit_held(batch)?;
        }
        Ok(())
    }
}
