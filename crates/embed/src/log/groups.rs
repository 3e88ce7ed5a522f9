//! [`Groups`]: finds, creates and removes the Raft groups of an open log.

use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use crate::error::Error;
use crate::log::{Adapter, Log};
use crate::persisting::Persisting;
use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, Counters};
use raftlog_model::GroupId;
use raftlog_store_core::formats::embedded::{RedbPlace, stands_for_no_group};
use raftlog_store_core::io::shell::quoted;

/// The Raft groups of one log. Their writes share a sync. [`Groups::open`] never creates a group, so a
/// wrong name cannot give a node an empty log beside its real one.
pub struct Groups<A> {
    log: Arc<Log>,
    adapter: PhantomData<fn() -> A>,
}

impl<A> fmt::Debug for Groups<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Groups").field("path", &self.log.settings().path).finish_non_exhaustive()
    }
}

impl<A> Clone for Groups<A> {
    fn clone(&self) -> Groups<A> {
        Groups { log: Arc::clone(&self.log), adapter: PhantomData }
    }
}

impl<A: Adapter> Groups<A> {
    /// Refuses a log whose only group has no name, because the program would take it for a new node.
    pub(crate) fn new(log: Log) -> Result<Groups<A>, Error> {
        if let [(GroupId::Unnamed, number)] = log.engine().groups().as_slice() {
            let state = log.engine().state(*number);
            if state.as_ref().is_some_and(|state| stands_for_no_group(&GroupId::Unnamed, state)) {
                log.submit_remove(*number)?.wait()?;
                return Groups::new(log);
            }
            let how = match state.as_ref().and_then(RedbPlace::numbered_log) {
                Some((_, pattern)) => {
                    format!("with --redb-group-pattern {}", quoted(pattern.as_ref()))
                }
                None => "with a pattern or a layout that names the group".to_owned(),
            };
            let advice = format!(
                "If the application has a single group, use `open` instead of `open_groups`. If this \
                 node has one of many groups, undo the conversion and repeat it {how}"
            );
            return Err(log.groups_error("groups with names", &advice));
        }
        log.shared.expect_many_groups();
        Ok(Groups { log: Arc::new(log), adapter: PhantomData })
    }

    /// Does `work` for the group `name` where the adapter may wait for the disk.
    fn run<T: Send + 'static>(
        &self,
        name: &str,
        work: fn(&Log, &str) -> Result<T, Error>,
    ) -> A::Outcome<T> {
        let log = Arc::clone(&self.log);
        let name = name.to_owned();
        A::run(move || work(&log, &name))
    }

    /// The names of the groups, sorted.
    pub fn names(&self) -> Vec<String> {
        let groups = self.log.engine().groups();
        groups.iter().filter_map(|(id, _)| id.name().map(str::to_owned)).collect()
    }

    /// Opens a group that exists. This costs no sync of its own.
    ///
    /// # Errors
    /// `Groups` if there is none with this name; `OtherCodec`.
    pub fn open(&self, name: &str) -> A::Outcome<A> {
        self.run(name, |log, name| {
            let number = log.number_of(name)?;
            log.open_group(&GroupId::named(name), number).map(A::from)
        })
    }

    /// Creates a group that is new on this node.
    ///
    /// # Errors
    /// `Groups` if it exists, or if the log has a group without a name: that is the log of a program
    /// with a single group, which [`Builder::open`](crate::Builder::open) opens.
    pub fn create(&self, name: &str) -> A::Outcome<A> {
        self.run(name, |log, name| log.create(&id_of_new_group(log, name)?).map(A::from))
    }

    /// Opens a group, or creates it if the log has none with this name. Use it where a replica may be new, as
    /// when a node is told to host one. A conversion from redb also leaves out a replica that has stored
    /// nothing yet.
    ///
    /// For a replica whose state machine has applied an entry, use [`Groups::open`]. If its group is missing,
    /// the name is wrong or the log is lost, and an empty group would forget the node's vote.
    ///
    /// # Errors
    /// As [`Groups::open`] and [`Groups::create`].
    pub fn open_or_create(&self, name: &str) -> A::Outcome<A> {
        self.run(name, |log, name| {
            let id = GroupId::named(name);
            if let Some(number) = log.engine().group(&id) {
                return log.open_group(&id, number).map(A::from);
            }
            log.create(&id_of_new_group(log, name)?).map(A::from)
        })
    }

    /// Like [`Groups::create`], but does not wait for the disk, so that many groups can share a sync. The
    /// group can be used at once.
    ///
    /// # Errors
    /// As [`Groups::create`].
    pub fn submit_create(&self, name: &str) -> A::Outcome<(A, Persisting)> {
        self.run(name, |log, name| {
            let (group, creation) = log.submit_create(&id_of_new_group(log, name)?)?;
            Ok((A::from(group), creation))
        })
    }

    /// Like [`Groups::submit_create`]. `fill` adds the group's first state to the batch that creates the
    /// group, and returns the stage that the batch must reach. It must not keep or submit to its store.
    #[doc(hidden)]
    pub fn submit_create_with(
        &self,
        name: &str,
        fill: impl FnOnce(&A, &mut Batch) -> Result<Ack, Error>,
    ) -> Result<(A, Persisting), Error> {
        let id = id_of_new_group(&self.log, name)?;
        let (group, creation) =
            self.log.submit_create_with(&id, |draft, batch| fill(&A::from(draft), batch))?;
        Ok((A::from(group), creation))
    }

    /// Removes a group with its vote and its entries, and frees their space. Do this only after the
    /// node has left the group. If the group returns, create it with the vote that it had. Handles to
    /// the group return errors from now on.
    ///
    /// # Errors
    /// `Groups` if there is none with this name; `Log` if the write or the sync fails.
    pub fn remove(&self, name: &str) -> A::Outcome<()> {
        self.run(name, |log, name| log.submit_remove(log.number_of(name)?)?.wait())
    }

    /// Like [`Groups::remove`], but does not wait for the disk, so that many groups can share a sync. The
    /// name is free at once. Only the last group of a log that came from redb first syncs a small file.
    ///
    /// # Errors
    /// `Groups` if there is none with this name; `Log` if the log has failed.
    pub fn submit_remove(&self, name: &str) -> A::Outcome<Persisting> {
        self.run(name, |log, name| log.submit_remove(log.number_of(name)?))
    }

    /// Makes everything durable, and closes the log for all its groups. Dropping the last handle does
    /// the same, but cannot report an error.
    ///
    /// # Errors
    /// If a write or the sync fails. The next start then recovers the log.
    pub fn close(self) -> A::Outcome<()> {
        A::run(move || self.log.shared.close())
    }

    /// Syncs, their time, entries, queue and segments of the log, for monitoring.
    pub fn counters(&self) -> Counters {
        self.log.engine().counters()
    }

    /// The size of a group's live entries, which is its part of [`Counters::live_bytes`]. A snapshot of the
    /// largest group frees the most space. `None` if there is no group with this name.
    pub fn live_bytes(&self, name: &str) -> Option<u64> {
        let number = self.log.engine().group(&GroupId::named(name))?;
        Some(self.log.engine().live_bytes(number))
    }

    /// The name of the group in [`Counters::needed_by`]. `None` if it has been removed.
    pub fn name_of(&self, group: GroupNo) -> Option<String> {
        self.log.shared.id_of(group)?.name().map(str::to_owned)
    }

    /// The error of the last purge, which a thread of the log runs; `None` if it succeeded. Such an error
    /// does not stop the node, but the log grows while it lasts.
    pub fn purge_error(&self) -> Option<Error> {
        self.log.engine().purge_error().map(Error::from)
    }
}

/// Refuses a `name` that cannot be given to a new group of `log`.
fn id_of_new_group(log: &Log, name: &str) -> Result<GroupId, Error> {
    let id = GroupId::named(name);
    if log.engine().group(&GroupId::Unnamed).is_some() {
        let next = "This is the log of a single group: use `open` instead of `open_groups`";
        return Err(log.groups_error("only groups with names", next));
    }
    if log.engine().group(&id).is_some() {
        return Err(log.groups_error(&format!("no group {name:?} yet"), "Open it instead"));
    }
    Ok(id)
}
