//! [`Log`] opens the engine, and finds, creates and removes its groups.
//!
//! No group is handed out before it has passed the checks of `open_group`. [`Groups`] offers these calls
//! to an application with many groups.

mod adapter;
mod groups;
mod open_group;

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use crate::error::Error;
use crate::group::Group;
use crate::group::shared::{OpenGroup, OpenGroups, SharedLog};
use crate::log::open_group::Checked;
use crate::node_record;
use crate::persisting::{AwaitedWrite, Persisting};
use crate::settings::{Purpose, Settings};
use crate::tables_file;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::{Ack, Strategy};
use raftlog_fastlog::{Batch, Error as EngineError, FastLog, Memory, Options, Refusal, Ticket};
use raftlog_model::{GroupId, LogState};
use raftlog_store_core::formats::embedded::{GroupLayout, NodeRecord, Siblings};
use raftlog_vfs::{Fs, Vfs};

pub use adapter::Adapter;
pub use groups::Groups;

/// How many names an error lists.
pub(crate) const LISTED_MAX: usize = 10;

/// An open log. The engine stays open for as long as this value or any of its groups exists.
pub(crate) struct Log {
    pub(crate) shared: Arc<SharedLog>,
    /// The schema name and the note that a new group gets.
    new_group: LogState,
    /// What the groups recorded about the old store at the start. It outlasts their removal.
    siblings: Option<Siblings>,
    /// What every group records about the node's files. An export leaves the stored record as it is.
    node_record: OnceLock<NodeRecord>,
    /// Whether the existing groups have that record. A new group gets it at its creation.
    has_written_record: AtomicBool,
}

impl Log {
    /// Opens the log for an import or an export, which reads the entries in order and needs no cache.
    pub(crate) fn open_for_copy(mut settings: Settings, purpose: Purpose) -> Result<Log, Error> {
        settings.purpose = purpose;
        settings.options.memory = Memory::Index;
        Log::open(settings)
    }

    /// Opens or creates the FastLog, and checks no other file than the source of its conversion.
    pub(crate) fn open(settings: Settings) -> Result<Log, Error> {
        let new_group = settings.new_group()?;
        let mut options = Options {
            strategy: Some(Strategy::MemFirst),
            size_limit: settings.size_limit.or(settings.options.size_limit),
            ..settings.options.clone()
        };
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(&settings.fs);
        for path in &settings.no_logs {
            options = options.beside(path);
        }
        if settings.is_trial || settings.purpose != Purpose::Run {
            options = options.trial();
        }
        // For a new log, `neighbours` has a check of its own, which knows more kinds of store.
        let opened = options.beside_other_logs().open_or_create(
            vfs,
            Arc::clone(&settings.clock),
            &settings.path,
        );
        let engine = opened.map_err(|error| match error {
            EngineError::Refused(Refusal::BesideSource { source_log, .. }) => {
                node_record::usable_old_log(&source_log, &settings.path)
            }
            error => error.into(),
        })?;
        // Free space now, because a node that a full disk has stopped may not get as far as its
        // next compaction. A failure does not stop the start, and `purge_error` reports it.
        let _shows_in_purge_error = engine.purge_if_full();
        engine.purge_in_background()?;

        let groups = node_record::groups_of(&engine).map(|(id, _, state)| (id, state));
        let siblings = Siblings::of(groups).or_else(|| tables_file::read(&settings));
        Ok(Log {
            shared: Arc::new(SharedLog::new(engine, settings)),
            new_group,
            siblings,
            node_record: OnceLock::new(),
            has_written_record: AtomicBool::new(false),
        })
    }

    pub(crate) fn engine(&self) -> &FastLog {
        &self.shared.engine
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.shared.settings
    }

    /// Keeps the record of the node's files. It is written only when the first group has been opened, because
    /// that shows that this is the program's log.
    pub(crate) fn keep_record(&self, record: NodeRecord) {
        self.node_record.get_or_init(|| record);
    }
}

/// Finding, opening and removing groups.
impl Log {
    /// The number of the existing group with this `name`.
    pub(crate) fn number_of(&self, name: &str) -> Result<GroupNo, Error> {
        self.engine().group(&GroupId::named(name)).ok_or_else(|| {
            let advice = "Only a group that is new on this node may be created";
            self.groups_error(&format!("the group {name:?}"), advice)
        })
    }

    /// The group of a program that has only one. It is created in a new log.
    pub(crate) fn only_group(&self) -> Result<Group, Error> {
        match self.engine().groups().as_slice() {
            [] => self.create(&GroupId::Unnamed),
            [(id, number)] => self.open_group(id, *number),
            _ => Err(self.groups_error("one group", "Choose one, with `open_groups`")),
        }
    }

    /// Creates an empty group, and waits for that write.
    fn create(&self, id: &GroupId) -> Result<Group, Error> {
        let (group, creation) = self.submit_create(id)?;
        creation.wait()?;
        Ok(group)
    }

    /// Creates an empty group.
    pub(crate) fn submit_create(&self, id: &GroupId) -> Result<(Group, Persisting), Error> {
        self.submit_create_with(id, |group, _| Ok(group.append_mark()))
    }

    /// Creates a group with one batch, so that a crash leaves all of it or nothing. `fill` adds the first state
    /// to that batch, and returns the stage that the batch must reach.
    pub(crate) fn submit_create_with(
        &self,
        id: &GroupId,
        fill: impl FnOnce(Group, &mut Batch) -> Result<Ack, Error>,
    ) -> Result<(Group, Persisting), Error> {
        let number = self.engine().reserve_group(id)?;
        let Checked { records, state, mut changes } = open_group::check(self, id, number)?;
        let records = Arc::new(records);
        let group = Group::new(Arc::clone(&self.shared), number, Arc::clone(&records));
        let mark = fill(group.draft(state), &mut changes)?;
        // Another thread must not open the group between its creation and its registration.
        let mut open_groups = self.shared.open_groups();
        let ticket = self.engine().submit_held(changes)?;
        let creation = group.add_awaited_write(ticket, mark);
        self.register(&mut open_groups, OpenGroup { id: id.clone(), records })?;
        Ok((group, creation))
    }

    /// A handle for a group. The first call for a group checks it with the program's types.
    pub(crate) fn open_group(&self, id: &GroupId, number: GroupNo) -> Result<Group, Error> {
        let (group, changes) = self.submit_open(id, number)?;
        if let Some(changes) = changes {
            self.shared.await_repeatable(changes)?;
        }
        Ok(group)
    }

    /// Like [`Log::open_group`], but returns the write with the changes to the group.
    pub(crate) fn submit_open(
        &self,
        id: &GroupId,
        number: GroupNo,
    ) -> Result<(Group, Option<Ticket>), Error> {
        let mut open_groups = self.shared.open_groups();
        if let Some(open) = open_groups.get(&number) {
            return Ok((
                Group::new(Arc::clone(&self.shared), number, Arc::clone(&open.records)),
                None,
            ));
        }
        // Another thread may have removed the group since its number was looked up.
        if self.engine().group(id) != Some(number) {
            return Err(Refusal::UnknownGroup { group: number }.into());
        }
        let Checked { records, changes, .. } = open_group::check(self, id, number)?;
        let records = Arc::new(records);
        let group = Group::new(Arc::clone(&self.shared), number, Arc::clone(&records));
        let ticket =
            if changes.is_empty() { None } else { Some(self.engine().submit_held(changes)?) };
        self.register(&mut open_groups, OpenGroup { id: id.clone(), records })?;
        Ok((group, ticket))
    }

    /// Adds a group that has passed its checks to the `open_groups`.
    fn register(&self, open_groups: &mut OpenGroups, group: OpenGroup) -> Result<(), Error> {
        // The lock of `open_groups` orders the uses of this flag.
        let is_first_group = !self.has_written_record.load(Ordering::Relaxed);
        if is_first_group && let Some(record) = self.node_record.get() {
            self.redeclare_other_groups(&group.id)?;
            node_record::write(self.engine(), record, self.settings().imported_groups.is_some())?;
            self.has_written_record.store(true, Ordering::Relaxed);
        }
        open_groups.insert(group.records.number, group);
        Ok(())
    }

    /// Gives the declarations of this start to the groups that have those of an earlier one, apart from the
    /// `first` that the application has opened.
    fn redeclare_other_groups(&self, first: &GroupId) -> Result<(), Error> {
        if !self.settings().describes_redb_store() {
            return Ok(());
        }
        let mut last_write = None;
        for (id, number, state) in node_record::groups_of(self.engine()) {
            let has_run =
                GroupLayout::of(&state).is_some_and(|layout| layout.is_opaque().is_some());
            if id == *first || !has_run {
                continue;
            }
            // A group that fails here reports that when it is opened, and must not stop the others.
            let Ok(changes) = open_group::redeclare(self, &id, number) else { continue };
            if !changes.is_empty() {
                last_write = Some(self.engine().submit_held(changes)?);
            }
        }
        last_write.map_or(Ok(()), |write| self.shared.await_repeatable(write))
    }

    /// Removes a group, and lets a thread of the log free its space once the removal is written.
    pub(crate) fn submit_remove(&self, number: GroupNo) -> Result<Persisting, Error> {
        let mut batch = Batch::new();
        batch.remove_group(number);
        let mut open_groups = self.shared.open_groups();
        let (_, group_count) = self.engine().first_groups(0);
        let is_last_group = open_groups.len() <= 1 && group_count == 1;
        if is_last_group && let Some(siblings) = &self.siblings {
            let mut model = self.new_group.clone();
            siblings.complete(&mut model);
            tables_file::write(self.settings(), &model);
        }
        let ticket = self.engine().submit_held(batch)?;
        open_groups.remove(&number);
        self.engine().purge_after_flush()?;
        Ok(Persisting { newest: Some(AwaitedWrite::after(None, ticket, Ack::Durable)) })
    }

    /// The error for a log that has other groups than the program has `expected`.
    pub(crate) fn groups_error(&self, expected: &str, advice: &str) -> Error {
        let (listed, group_count) = self.engine().first_groups(LISTED_MAX);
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
        Error::Groups { path: self.settings().path.clone(), what }
    }
}
