//! An open log: the engine, and what its groups share.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, Once, OnceLock, PoisonError};

use crate::builder::Settings;
use crate::open_group::Checked;
use crate::persisting::AwaitedWrite;
use crate::records::Records;
use crate::resume::ResumeRule;
use crate::{Error, Group, Persisting, node_record, open_group, tables_file};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, FastLog, Refusal, Ticket};
use raftlog_model::{GroupId, LogState};
use raftlog_store_core::formats::embedded::{NodeRecord, Record, Siblings};

/// How many names an error lists.
pub(crate) const LISTED_MAX: usize = 10;

/// A group that has passed the checks of [`open_group::check`].
struct OpenGroup {
    id: GroupId,
    records: Arc<Records>,
}

type OpenGroups = BTreeMap<GroupNo, OpenGroup>;

/// An open log. It is closed when its last group is dropped.
pub(crate) struct Log {
    engine: FastLog,
    /// The schema name and the note that a new group gets.
    new_group: LogState,
    /// What the groups recorded about the old store at the start. It outlasts their removal.
    pub(crate) siblings: Option<Siblings>,
    pub(crate) settings: Settings,
    open_groups: Mutex<OpenGroups>,
    /// What every group records about the node's files. An export leaves the stored record as it is.
    node_record: OnceLock<NodeRecord>,
    /// Whether the existing groups have that record. A new group gets it at its creation.
    has_written_record: AtomicBool,
    /// Whether the program has asked for all groups, and not for a single one.
    is_shared: AtomicBool,
    /// Each of these warnings is given once, however many groups the log has.
    pub(crate) warning_of_missing_id: Once,
    pub(crate) warning_of_elections: Once,
}

impl Drop for Log {
    fn drop(&mut self) {
        // Whoever needs a write to be durable has waited for it, and has got its error.
        let _reported = self.close();
    }
}

impl Log {
    pub(crate) fn new(engine: FastLog, new_group: LogState, settings: Settings) -> Log {
        let siblings =
            Siblings::of(node_record::groups_of(&engine).map(|(id, _, state)| (id, state)))
                .or_else(|| tables_file::read(&settings));
        Log {
            engine,
            new_group,
            siblings,
            settings,
            open_groups: Mutex::default(),
            node_record: OnceLock::new(),
            has_written_record: AtomicBool::new(false),
            is_shared: AtomicBool::new(false),
            warning_of_missing_id: Once::new(),
            warning_of_elections: Once::new(),
        }
    }

    pub(crate) fn engine(&self) -> &FastLog {
        &self.engine
    }

    pub(crate) fn new_group(&self) -> &LogState {
        &self.new_group
    }

    /// Keeps the record of the node's files. It is written only when the first group has been opened, because
    /// that shows that this is the program's log.
    pub(crate) fn keep_record(&self, record: NodeRecord) {
        self.node_record.get_or_init(|| record);
    }

    pub(crate) fn node_record(&self) -> Option<&NodeRecord> {
        self.node_record.get()
    }

    /// From now on, closing one group only syncs the log.
    pub(crate) fn mark_as_shared(&self) {
        self.is_shared.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared.load(Ordering::Relaxed)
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
        if !self.is_shared() {
            write.wait_for(Ack::Written)?;
        }
        Ok(())
    }
}

/// Finding, opening and removing groups.
impl Log {
    fn open_groups(&self) -> MutexGuard<'_, OpenGroups> {
        self.open_groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` unless the group is open.
    pub(crate) fn id_of(&self, number: GroupNo) -> Option<GroupId> {
        self.open_groups().get(&number).map(|group| group.id.clone())
    }

    /// The number of the existing group with this `name`.
    pub(crate) fn number_of(&self, name: &str) -> Result<GroupNo, Error> {
        self.engine.group(&GroupId::named(name)).ok_or_else(|| {
            let advice = "Only a group that is new on this node may be created";
            self.groups_error(&format!("the group {name:?}"), advice)
        })
    }

    /// The group of a program that has only one. It is created in a new log.
    pub(crate) fn only_group(self: &Arc<Log>) -> Result<Group, Error> {
        match self.engine.groups().as_slice() {
            [] => {
                let (group, creation) = self.submit_create(&GroupId::Unnamed)?;
                creation.wait()?;
                Ok(group)
            }
            [(id, number)] => self.open_group(id, *number),
            _ => Err(self.groups_error("one group", "Choose one, with `open_groups`")),
        }
    }

    /// Creates an empty group.
    pub(crate) fn submit_create(
        self: &Arc<Log>,
        id: &GroupId,
    ) -> Result<(Group, Persisting), Error> {
        self.submit_create_with(id, |group, _| Ok(group.append_mark()))
    }

    /// Creates a group with one batch, so that a crash leaves all of it or nothing. `fill` adds the first state
    /// to that batch, and returns the stage that the batch must reach.
    pub(crate) fn submit_create_with(
        self: &Arc<Log>,
        id: &GroupId,
        fill: impl FnOnce(Group, &mut Batch) -> Result<Ack, Error>,
    ) -> Result<(Group, Persisting), Error> {
        let number = self.engine.reserve_group(id)?;
        let Checked { records, state, mut changes } = open_group::check(self, id, number)?;
        let records = Arc::new(records);
        let group = Group::new(Arc::clone(self), number, Arc::clone(&records));
        let mark = fill(group.draft(state), &mut changes)?;
        // Another thread must not open the group between its creation and its registration.
        let mut open_groups = self.open_groups();
        let ticket = self.engine.submit_held(changes)?;
        let creation = group.add_awaited_write(ticket, mark);
        self.register(&mut open_groups, OpenGroup { id: id.clone(), records })?;
        Ok((group, creation))
    }

    /// A handle for a group. The first call for a group checks it with the program's types.
    pub(crate) fn open_group(
        self: &Arc<Log>,
        id: &GroupId,
        number: GroupNo,
    ) -> Result<Group, Error> {
        let (group, changes) = self.submit_open(id, number)?;
        if let Some(changes) = changes {
            self.await_repeatable(changes)?;
        }
        Ok(group)
    }

    /// Like [`Log::open_group`], but returns the write with the changes to the group.
    pub(crate) fn submit_open(
        self: &Arc<Log>,
        id: &GroupId,
        number: GroupNo,
    ) -> Result<(Group, Option<Ticket>), Error> {
        let mut open_groups = self.open_groups();
        if let Some(open) = open_groups.get(&number) {
            return Ok((Group::new(Arc::clone(self), number, Arc::clone(&open.records)), None));
        }
        // Another thread may have removed the group since its number was looked up.
        if self.engine.group(id) != Some(number) {
            return Err(Refusal::UnknownGroup { group: number }.into());
        }
        let Checked { records, changes, .. } = open_group::check(self, id, number)?;
        let records = Arc::new(records);
        let group = Group::new(Arc::clone(self), number, Arc::clone(&records));
        let ticket =
            if changes.is_empty() { None } else { Some(self.engine.submit_held(changes)?) };
        self.register(&mut open_groups, OpenGroup { id: id.clone(), records })?;
        Ok((group, ticket))
    }

    /// Adds a group that has passed its checks to the `open_groups`.
    fn register(&self, open_groups: &mut OpenGroups, group: OpenGroup) -> Result<(), Error> {
        // The lock of `open_groups` orders the uses of this flag.
        let is_first_group = !self.has_written_record.load(Ordering::Relaxed);
        if is_first_group && let Some(record) = self.node_record.get() {
            node_record::write(&self.engine, record, self.settings.imported_groups.is_some())?;
            self.has_written_record.store(true, Ordering::Relaxed);
        }
        open_groups.insert(group.records.number, group);
        Ok(())
    }

    /// Removes a group, and lets a thread of the log free its space once the removal is written.
    pub(crate) fn submit_remove(&self, number: GroupNo) -> Result<Persisting, Error> {
        let mut batch = Batch::new();
        batch.remove_group(number);
        let mut open_groups = self.open_groups();
        let (_, group_count) = self.engine.first_groups(0);
        let is_last_group = open_groups.len() <= 1 && group_count == 1;
        if is_last_group && let Some(siblings) = &self.siblings {
            let mut model = self.new_group.clone();
            siblings.complete(&mut model);
            tables_file::write(&self.settings, &model);
        }
        let ticket = self.engine.submit_held(batch)?;
        open_groups.remove(&number);
        self.engine.purge_after_flush()?;
        Ok(Persisting { newest: Some(Arc::new(AwaitedWrite::after(None, ticket, Ack::Durable))) })
    }

    /// The error for a log that has other groups than the program has `expected`.
    pub(crate) fn groups_error(&self, expected: &str, advice: &str) -> Error {
        let (listed, group_count) = self.engine.first_groups(LISTED_MAX);
        let mut names = Vec::new();
        for id in &listed {
            names.push(match id.name() {
                Some(name) => format!("{name:?}"),
                None => "one without a name".to_owned(),
            });
        }
        if group_count > LISTED_MAX {
            names.push(format!("{} more", group_count - LISTED_MAX));
        }
        let found = if names.is_empty() { "no group".to_owned() } else { names.join(", ") };
        let what = format!("expected {expected}, found {found}. {advice}");
        Error::Groups { path: self.settings.path.clone(), what }
    }
}

/// Closing.
impl Log {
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
