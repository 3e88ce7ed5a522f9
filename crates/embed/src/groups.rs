//! Finds, checks and creates the groups of an open log.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use crate::builder::Settings;
use crate::copied::Anchor;
use crate::records::{Records, has_grant};
use crate::witness::{Witness, last_index};
use crate::{Adapter, Error, Group, node_record, open_group};
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, Counters, FastLog};
use raftlog_model::{GroupId, LogState};
use raftlog_store_core::formats::embedded::{NodeRecord, Record, RestartVote};

/// How many names of groups an error lists.
const LISTED_MAX: usize = 10;

type OpenGroups = BTreeMap<GroupNo, (GroupId, Arc<Records>)>;

/// An open log. It is closed when its last group is dropped.
pub(crate) struct Log {
    engine: FastLog,
    /// The schema name and the note of a new group.
    new_group: LogState,
    pub(crate) settings: Settings,
    pub(crate) witness: Option<Witness>,
    open: Mutex<OpenGroups>,
    /// What every group records of the node. An export leaves the record as it is.
    node_record: OnceLock<NodeRecord>,
    anchor: Option<Anchor>,
    /// See [`Log::detect_copy`].
    detects_copy: AtomicBool,
    /// Whether the program has asked for its groups, and not for a single one.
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
        let (witness, (open, is_shared, is_closed)) =
            (Witness::open(&settings, &engine), Default::default());
        Log {
            engine,
            new_group,
            settings,
            witness,
            open,
            node_record: OnceLock::new(),
            anchor,
            detects_copy: AtomicBool::new(false),
            is_shared,
            is_closed,
        }
    }

    /// The record is written once a group has shown that this is the program's log.
    pub(crate) fn keep_record(&self, record: NodeRecord) {
        self.node_record.get_or_init(|| record);
    }

    /// Lets no leader resume if the log is a copy. A log that is only compared with the old store must keep
    /// its votes.
    pub(crate) fn detect_copy(&self) {
        self.detects_copy.store(true, Ordering::Relaxed);
    }

    pub(crate) fn engine(&self) -> &FastLog {
        &self.engine
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.is_shared.load(Ordering::Relaxed)
    }

    fn open_groups(&self) -> MutexGuard<'_, OpenGroups> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn id_of(&self, number: GroupNo) -> Option<GroupId> {
        self.open_groups().get(&number).map(|(id, _)| id.clone())
    }

    /// Records that no group has lost anything, and closes the engine.
    pub(crate) fn close(&self) -> Result<(), Error> {
        let open = std::mem::take(&mut *self.open_groups());
        let finished =
            open.iter().try_for_each(|(number, (id, records))| self.finish(id, *number, records));
        let closed = self.engine.close_shared();
        // At a second close, the witness may be that of the next run.
        if !self.is_closed.swap(true, Ordering::Relaxed)
            && closed.is_ok()
            && !self.needs_witness(&open)
        {
            self.witness.iter().for_each(Witness::dismiss);
        }
        finished.and(closed.map_err(Error::from))
    }

    /// Whether a group was not opened since a crash or a restore, and so still needs the witness.
    fn needs_witness(&self, opened: &OpenGroups) -> bool {
        self.engine.groups().into_iter().any(|(_, number)| {
            let Some(state) = self.engine.state(number) else { return false };
            let is_behind = |witness: &Witness| witness.confirms(number, &state) == Some(false);
            RestartVote::run_in(&state.note).is_some()
                || (!opened.contains_key(&number) && self.witness.as_ref().is_some_and(is_behind))
        })
    }

    /// Puts the committed entry into its key, and removes the vote for the start after a crash.
    fn finish(&self, id: &GroupId, number: GroupNo, records: &Records) -> Result<(), Error> {
        let (Some(mut state), mut batch) = (self.engine.state(number), Batch::new()) else {
            return Ok(());
        };
        if let Some(committed) = records.committed().as_ref() {
            if state.hard.commit < Some(committed.id.index) {
                // A snapshot has committed more than the log has, and its purge has not come.
                return Ok(());
            }
            records.write(
                &self.settings,
                (&mut batch, number),
                &mut state,
                (Record::Committed, committed),
            )?;
        }
        if RestartVote::run_in(&state.note).is_some() {
            let note = RestartVote::note_with_run(&state.note, None);
            batch.name_group(number, id, state.schema.as_deref(), &note)?;
        }
        // Without the key, a crash of the log before the group is open again would take the grant.
        let may_be_changing = state.hard.commit < last_index(&state);
        if RestartVote::of(&state).is_some_and(|restart| !(has_grant(&restart) && may_be_changing))
        {
            batch.remove_stable(number, RestartVote::KEY)?;
        }
        if !batch.is_empty() {
            self.engine.submit(batch)?;
        }
        Ok(())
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

    pub(crate) fn create(self: &Arc<Log>, id: &GroupId) -> Result<Group, Error> {
        let LogState { schema, note, .. } = &self.new_group;
        self.checked(id, self.engine.create_group_with(id, schema.as_deref(), note)?)
    }

    /// A group, once its records and the entries at both ends have decoded with the program's types.
    pub(crate) fn checked(self: &Arc<Log>, id: &GroupId, number: GroupNo) -> Result<Group, Error> {
        let mut open = self.open_groups();
        let records = match open.get(&number) {
            Some((_, records)) => Arc::clone(records),
            None => Arc::new(open_group::open(
                (&self.settings, &self.engine),
                (id, number),
                &self.new_group,
                self.witness.as_ref(),
                self.node_record.get(),
                self.anchor.filter(|_| self.detects_copy.load(Ordering::Relaxed)),
            )?),
        };
        if let Some(record) = self.node_record.get().filter(|_| open.is_empty()) {
            node_record::write(&self.engine, record, self.settings.imported_groups.is_some())?;
        }
        open.insert(number, (id.clone(), Arc::clone(&records)));
        Ok(Group::new(Arc::clone(self), number, records))
    }

    fn existing(&self, name: &str) -> Result<GroupNo, Error> {
        let next = "Only a group that is new on this node may be created";
        let missing = || self.groups_error(&format!("the group {name:?}"), next);
        self.engine.group(&GroupId::named(name)).ok_or_else(missing)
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
        log.is_shared.store(true, Ordering::Relaxed);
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
        A::run(move || log.checked(&GroupId::named(&name), log.existing(&name)?).map(A::from))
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

    /// Removes a group with its vote and its entries, and frees their space. Do this only after the
    /// node has left the group: a group that is created again has forgotten its vote. Handles to the
    /// group return errors from now on.
    ///
    /// # Errors
    /// `Groups` if there is none with this name; `Log` if the write or the sync fails.
    pub fn remove(&self, name: &str) -> A::Outcome<()> {
        let (log, name) = (Arc::clone(&self.log), name.to_owned());
        A::run(move || {
            let (number, mut batch) = (log.existing(&name)?, Batch::new());
            batch.remove_group(number);
            log.engine.submit(batch)?.wait_for(Ack::Durable)?;
            log.open_groups().remove(&number);
            Ok(log.engine.purge_in_background()?)
        })
    }

    /// Makes everything durable, and closes the log for all its groups. Dropping the last handle does
    /// the same, but cannot report an error.
    ///
    /// # Errors
    /// If a write or the sync fails. The next start then recovers the log.
    pub fn close(self) -> A::Outcome<()> {
        A::run(move || self.log.close())
    }

    /// Syncs, their time, entries, queue and segments of the log, for monitoring.
    pub fn counters(&self) -> Counters {
        self.log.engine().counters()
    }

    /// The error of the last purge, which a thread of the log runs; `None` if it succeeded. Such an error
    /// does not stop the node, but the log grows while it lasts.
    pub fn purge_error(&self) -> Option<Error> {
        self.log.engine().purge_error().map(Error::from)
    }
}
