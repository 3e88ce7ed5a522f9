//! An open log: the engine, and what its groups share.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use crate::builder::Settings;
use crate::open_group::Checked;
use crate::purge_rounds::PurgeRounds;
use crate::records::Records;
use crate::resume::{Anchor, ResumeRule, Witness};
use crate::{Error, Group, Persisting, node_record, open_group, tables_file};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, FastLog, Refusal, Ticket};
use raftlog_model::{GroupId, LogState};
use raftlog_store_core::formats::embedded::{NodeRecord, Record, Siblings};

/// How many names of groups an error lists.
const LISTED_MAX: usize = 10;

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
    pub(crate) witness: Option<Witness>,
    open_groups: Mutex<OpenGroups>,
    pub(crate) purge_rounds: Arc<PurgeRounds>,
    /// What every group records about the node's files. An export leaves the stored record as it is.
    node_record: OnceLock<NodeRecord>,
    anchor: Option<Anchor>,
    /// See [`Log::detect_copy`].
    detects_copy: AtomicBool,
    /// Whether the program has asked for all groups, and not for a single one.
    is_shared: AtomicBool,
    is_closed: AtomicBool,
}

impl Drop for Log {
    fn drop(&mut self) {
        // Whoever needs a write to be durable has waited for it, and has got its error.
        let _reported = self.close();
    }
}

impl Log {
    pub(crate) fn new(
        engine: FastLog,
        new_group: LogState,
        settings: Settings,
        anchor: Option<Anchor>,
    ) -> Log {
        let witness = Witness::open(&settings, &engine);
        let siblings =
            Siblings::of(node_record::groups_of(&engine).map(|(id, _, state)| (id, state)))
                .or_else(|| tables_file::read(&settings));
        Log {
            engine,
            new_group,
            siblings,
            settings,
            witness,
            open_groups: Mutex::default(),
            purge_rounds: Arc::default(),
            node_record: OnceLock::new(),
            anchor,
            detects_copy: AtomicBool::new(false),
            is_shared: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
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

    /// From now on, opening a group checks whether the log is a copy, which usually forces an election. That is
    /// off at first, because a log that is only compared with the old store must keep its votes.
    pub(crate) fn detect_copy(&self) {
        self.detects_copy.store(true, Ordering::Relaxed);
    }

    /// `None` until [`Log::detect_copy`] is called.
    pub(crate) fn anchor_for_copy_detection(&self) -> Option<Anchor> {
        if self.detects_copy.load(Ordering::Relaxed) { self.anchor } else { None }
    }

    /// From now on, closing one group only syncs the log.
    pub(crate) fn mark_as_shared(&self) {
        self.is_shared.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared.load(Ordering::Relaxed)
    }

    /// The rule that decides whether the leader of the group with these `records` resumes.
    pub(crate) fn resume_rule<'l>(&'l self, records: &'l Records) -> ResumeRule<'l> {
        ResumeRule { settings: &self.settings, engine: &self.engine, records }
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
        let Some(changes) = changes else { return Ok(group) };
        if self.is_shared() {
            // A wait would cost a sync for each group. If the changes are lost, the next start repeats them.
            group.keep_opening(changes);
        } else {
            // A kill would otherwise leave a log that is neither closed nor has a restart vote.
            changes.wait_for(Ack::Written)?;
        }
        Ok(group)
    }

    /// Like [`Log::open_group`], but the caller must wait until the changes to the group are written.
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
        let is_first_group = open_groups.is_empty();
        if is_first_group && let Some(record) = self.node_record.get() {
            node_record::write(&self.engine, record, self.settings.imported_groups.is_some())?;
        }
        open_groups.insert(group.records.number, group);
        Ok(())
    }

    /// Removes a group, and lets a thread of the log free its space once the removal is written.
    pub(crate) fn submit_remove(&self, number: GroupNo) -> Result<Persisting, Error> {
        let mut batch = Batch::new();
        batch.remove_group(number);
        let mut open_groups = self.open_groups();
        // The first test only saves listing all groups at each removal.
        let is_last_group = open_groups.len() <= 1 && self.engine.groups().len() == 1;
        if is_last_group && let Some(siblings) = &self.siblings {
            let mut model = self.new_group.clone();
            siblings.complete(&mut model);
            tables_file::write(&self.settings, &model);
        }
        let ticket = self.engine.submit_held(batch)?;
        open_groups.remove(&number);
        self.engine.purge_after_flush()?;
        Ok(Persisting { writes: vec![(Arc::new(ticket), Ack::Durable)] })
    }

    /// The error for a log that has other groups than the program has `expected`.
    pub(crate) fn groups_error(&self, expected: &str, advice: &str) -> Error {
        let groups = self.engine.groups();
        let mut names = Vec::new();
        for (id, _) in groups.iter().take(LISTED_MAX) {
            names.push(match id.name() {
                Some(name) => format!("{name:?}"),
                None => "one without a name".to_owned(),
            });
        }
        if groups.len() > LISTED_MAX {
            names.push(format!("{} more", groups.len() - LISTED_MAX));
        }
        let found = if names.is_empty() { "no group".to_owned() } else { names.join(", ") };
        let what = format!("expected {expected}, found {found}. {advice}");
        Error::Groups { path: self.settings.path.clone(), what }
    }
}

/// Closing.
impl Log {
    /// Records that no open group has lost anything, and closes the engine.
    pub(crate) fn close(&self) -> Result<(), Error> {
        let opened = std::mem::take(&mut *self.open_groups());
        let groups_closed = opened.values().try_for_each(|group| self.close_group(group));
        // The engine is closed even if a group has failed.
        let engine_closed = self.engine.close_shared();
        // At a second close, the shared memory may already belong to the next run.
        let is_first_close = !self.is_closed.swap(true, Ordering::Relaxed);
        if is_first_close && engine_closed.is_ok() {
            self.remove_unneeded_witness(&opened);
        }
        groups_closed.and(engine_closed.map_err(Error::from))
    }

    /// Puts the committed entry into its key, and tells the next start that the group was closed.
    fn close_group(&self, OpenGroup { id, records }: &OpenGroup) -> Result<(), Error> {
        let Some(mut state) = self.engine.state(records.number) else { return Ok(()) };
        let mut batch = Batch::new();
        if let Some(committed) = records.committed().as_ref() {
            if state.hard.commit < Some(committed.id.index) {
                // A snapshot has committed more than the log has, and its purge has not come. The log lacks
                // what the node has acted on, so the next start must treat this close as a crash.
                return Ok(());
            }
            records.write(&self.settings, &mut batch, &mut state, Record::Committed, committed)?;
        }
        self.resume_rule(records).end_run(&mut batch, id, &state)?;
        if !batch.is_empty() {
            // Closing the engine writes the batches of all groups together.
            self.engine.submit_held(batch)?;
        }
        Ok(())
    }

    /// The witness stays if a group was not opened and closed since a crash or a restore.
    fn remove_unneeded_witness(&self, opened: &OpenGroups) {
        let Some(witness) = &self.witness else { return };
        for (_, number) in self.engine.groups() {
            let Some(state) = self.engine.state(number) else { continue };
            if witness.is_needed_by(number, &state, opened.contains_key(&number)) {
                return;
            }
        }
        witness.remove();
    }
}
