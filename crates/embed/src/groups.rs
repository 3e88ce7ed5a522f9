//! Finds, checks and creates the groups of an open log.

use std::marker::PhantomData;
use std::sync::Arc;

use crate::builder::Settings;
use crate::program::missing_record;
use crate::{Adapter, Error, Group, Program};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::{Batch, Counters, FastLog};
use raftlog_model::{GroupId, HardState, SharedBytes};
use raftlog_store::embedded::{GroupLayout, Record};

/// How many names of groups an error lists.
const LISTED_MAX: usize = 10;

/// An open log. It is closed when its last group is dropped.
pub(crate) struct Log {
    /// `None` only during the drop.
    engine: Option<FastLog>,
    program: Program,
    /// The schema name and the note of a new group.
    description: (String, SharedBytes),
    pub(crate) settings: Settings,
}

impl Drop for Log {
    fn drop(&mut self) {
        // Whoever needs a write to be durable has waited for it, and has got its error.
        let _reported = self.engine.take().map(FastLog::close);
    }
}

impl Log {
    pub(crate) fn new(
        engine: FastLog,
        program: Program,
        description: (String, SharedBytes),
        settings: Settings,
    ) -> Log {
        Log { engine: Some(engine), program, description, settings }
    }

    pub(crate) fn engine(&self) -> &FastLog {
        self.engine.as_ref().unwrap_or_else(|| unreachable!("only the drop takes the engine"))
    }

    fn groups_error(&self, expected: &str, next: &str) -> Error {
        let groups = self.engine().groups();
        let name = |id: &GroupId| {
            id.name().map_or("one without a name".to_owned(), |name| format!("{name:?}"))
        };
        let mut names: Vec<_> = groups.iter().take(LISTED_MAX).map(|(id, _)| name(id)).collect();
        names.extend(
            (groups.len() > LISTED_MAX).then(|| format!("{} more", groups.len() - LISTED_MAX)),
        );
        let found = if names.is_empty() { "no group".to_owned() } else { names.join(", ") };
        let what = format!("expected {expected}, found {found}. {next}");
        Error::Groups { path: self.settings.path.clone(), what }
    }

    pub(crate) fn only_group(self: &Arc<Log>) -> Result<Group, Error> {
        match self.engine().groups().as_slice() {
            [] => self.create(&GroupId::Unnamed),
            [(id, number)] => self.checked(id, *number),
            _ => Err(self.groups_error("one group", "Choose one, with `open_groups`")),
        }
    }

    fn create(self: &Arc<Log>, id: &GroupId) -> Result<Group, Error> {
        let (schema, note) = &self.description;
        self.checked(id, self.engine().create_group_with(id, Some(schema), note)?)
    }

    /// A group, once its records and the entries at both ends have decoded with the program's types.
    fn checked(self: &Arc<Log>, id: &GroupId, number: GroupNo) -> Result<Group, Error> {
        let (program, path) = (&self.program, &self.settings.path);
        let mut state = self.engine().state(number).unwrap_or_default();
        let layout = program.layout(path, &state)?;
        let group = Group::new(Arc::clone(self), number, layout.clone());
        let (vote, purged) = (group.record(Record::Vote)?, group.record(Record::Purged)?);
        let vote = program.check_record(path, Record::Vote, vote.as_deref(), program.vote)?;
        let purged =
            program.check_record(path, Record::Purged, purged.as_deref(), program.purged)?;
        if let Some(missing) = missing_record(&state, &layout, (vote.as_ref(), purged.flatten()))
            && layout.may_lack_records(&state)
        {
            let what = format!(
                "{missing}. The redb log may have had it under a key that raftlog does not know; \
                 an inspection of its state shows the keys"
            );
            return Err(Error::Import { path: path.clone(), what });
        }
        for index in state.bounds.into_iter().flat_map(|bounds| [bounds.first(), bounds.last()]) {
            if let Some(entry) = self.engine().read(number, index)? {
                program.check_entry(path, &layout, &entry)?;
            }
        }
        // What the group does not record yet. The next sync makes it durable.
        let mut batch = Batch::new();
        if let Some(vote) = vote.filter(|_| state.hard.term.is_none()) {
            // `raftlog migrate` cannot read the term in a codec of the program's own.
            batch.hard_state(number, &HardState { commit: state.hard.commit, ..vote })?;
        }
        if state.schema.is_none() {
            let (schema, note) = self.description.clone();
            batch.name_group(number, id, Some(&schema), &note)?;
            (state.schema, state.note) = (Some(schema), note);
        }
        let layout = program.layout(path, &state)?;
        for (name, is_option) in &self.settings.keys {
            let record = Record::named(name);
            if let Some(record) =
                record.filter(|record| !state.stable.contains_key(&layout.key(&state, *record)))
            {
                batch.set_stable(
                    number,
                    &layout.key_named(name),
                    &GroupLayout::empty_record(record, *is_option),
                )?;
            }
        }
        if !batch.is_empty() {
            self.engine().write(batch)?;
        }
        Ok(Group::new(Arc::clone(self), number, layout))
    }
}

/// The Raft groups of one log. Their writes share a sync. A group is only created by
/// [`Groups::create`], so a wrong name never gives a node an empty log beside its real one.
pub struct Groups<A> {
    log: Arc<Log>,
    adapter: PhantomData<fn() -> A>,
}

impl<A> Clone for Groups<A> {
    fn clone(&self) -> Groups<A> {
        Groups { log: Arc::clone(&self.log), adapter: PhantomData }
    }
}

impl<A: Adapter> Groups<A> {
    pub(crate) fn new(log: Arc<Log>) -> Groups<A> {
        Groups { log, adapter: PhantomData }
    }

    /// The names of the groups, sorted.
    pub fn names(&self) -> Vec<String> {
        let groups = self.log.engine().groups();
        groups.iter().filter_map(|(id, _)| id.name().map(str::to_owned)).collect()
    }

    /// Opens a group that exists.
    ///
    /// # Errors
    /// `Groups` if there is none with this name; `OtherCodec`.
    pub fn open(&self, name: &str) -> A::Outcome<A> {
        let (log, name) = (Arc::clone(&self.log), name.to_owned());
        A::run(move || {
            let id = GroupId::named(&name);
            let next = "Only a group that is new on this node may be created";
            let missing = || log.groups_error(&format!("the group {name:?}"), next);
            log.checked(&id, log.engine().group(&id).ok_or_else(missing)?).map(A::from)
        })
    }

    /// Creates a group that is new on this node.
    ///
    /// # Errors
    /// `Groups` if it exists, or if the log has a group without a name: that is the log of a program
    /// with a single group, which [`Builder::open`](crate::Builder::open) opens.
    pub fn create(&self, name: &str) -> A::Outcome<A> {
        let (log, name) = (Arc::clone(&self.log), name.to_owned());
        A::run(move || {
            let id = GroupId::named(&name);
            if log.engine().group(&GroupId::Unnamed).is_some() {
                let next = "This is the log of a single group: use `open` instead of `open_groups`";
                return Err(log.groups_error("only groups with names", next));
            }
            if log.engine().group(&id).is_some() {
                return Err(log.groups_error(&format!("no group {name:?} yet"), "Open it instead"));
            }
            log.create(&id).map(A::from)
        })
    }

    /// Syncs, their time, entries, queue and segments of the log, for monitoring.
    pub fn counters(&self) -> Counters {
        self.log.engine().counters()
    }
}
