//! Copies and compares logs through openraft's own traits.

use std::cmp::Ordering;
use std::fmt::Display;
use std::ops::Range;
use std::path::Path;

use crate::rows::{FastLogRows, OwnRows, index_of};
use crate::threads::unblock;
use crate::types::Types;
use crate::{Codec, Error};
use raftlog_embed::{Group, Progress, RowDigest};

/// The last purged entry, and the last entry.
pub(crate) type Ends<T> = (Option<<T as Types>::LogId>, Option<<T as Types>::LogId>);

/// The calls on a log store `S` of one release of openraft. Errors are their messages.
pub(crate) trait Calls<S>: Types {
    async fn vote(store: &mut S) -> Result<Option<Self::Vote>, String>;
    async fn committed(store: &mut S) -> Result<Option<Self::LogId>, String>;
    async fn ends(store: &mut S) -> Result<Ends<Self>, String>;
    async fn entries(store: &mut S, range: Range<u64>) -> Result<Vec<Self::Entry>, String>;
    async fn save_vote(store: &mut S, vote: &Self::Vote) -> Result<(), String>;
    async fn save_committed(store: &mut S, committed: Self::LogId) -> Result<(), String>;
    async fn append(store: &mut S, entries: Vec<Self::Entry>) -> Result<(), String>;
    /// Removes all entries after `kept`, of which `first` is the first.
    async fn truncate(
        store: &mut S,
        kept: Option<Self::LogId>,
        first: Self::LogId,
    ) -> Result<(), String>;
    async fn purge(store: &mut S, last: Self::LogId) -> Result<(), String>;
}

/// Makes the errors of the store at `path`.
pub(crate) fn failed<E: Display>(path: &Path, action: &'static str) -> impl Fn(E) -> Error {
    move |why| Error::OwnStore { path: path.to_owned(), action, why: format!("{why:#}") }
}

/// The indexes that a log with these ends has. Without a purge, it begins at 0 or later.
fn indexes<T: Types>((purged, last): &Ends<T>) -> Range<u64> {
    after::<T>(purged)..after::<T>(last)
}

/// The index that follows `id`.
fn after<T: Types>(id: &Option<T::LogId>) -> u64 {
    id.as_ref().map_or(0, |id| T::index_of(id).0.saturating_add(1))
}

/// Everything in a log but its entries.
pub(crate) struct Outline<T: Types> {
    vote: Option<T::Vote>,
    ends: Ends<T>,
    committed: Option<T::LogId>,
}

/// One of the two logs.
pub(crate) struct Side<'s, T: Types, S> {
    store: &'s mut S,
    path: &'s Path,
    outline: Outline<T>,
}

impl<'s, T: Calls<S>, S> Side<'s, T, S> {
    pub(crate) async fn read(store: &'s mut S, path: &'s Path) -> Result<Self, Error> {
        let vote = T::vote(store).await.map_err(failed(path, "read the vote"))?;
        let ends = T::ends(store).await.map_err(failed(path, "read the ends of the log"))?;
        let committed = T::committed(store).await.map_err(failed(path, "read the commit index"))?;
        Ok(Side { store, path, outline: Outline { vote, ends, committed } })
    }

    pub(crate) fn into_outline(self) -> Outline<T> {
        self.outline
    }

    fn indexes(&self) -> Range<u64> {
        indexes::<T>(&self.outline.ends)
    }

    /// The entries from `index` on, or all if the log begins later.
    fn rows_from<K: Codec>(&mut self, index: u64) -> OwnRows<'_, T, K, S> {
        let Range { start, end } = self.indexes();
        OwnRows::new(self.store, self.path, index.max(start)..end)
    }

    async fn take_vote(&mut self, wanted: Option<T::Vote>) -> Result<(), Error> {
        let Some(vote) = vote_to_save::<T>(wanted, self.outline.vote.take()) else { return Ok(()) };
        T::save_vote(self.store, &vote).await.map_err(failed(self.path, "save the vote"))
    }

    async fn take_committed(&mut self, wanted: Option<T::LogId>) -> Result<(), Error> {
        let Some(committed) = wanted.filter(|id| Some(id) != self.outline.committed.as_ref())
        else {
            return Ok(());
        };
        let saved = T::save_committed(self.store, committed).await;
        saved.map_err(failed(self.path, "save the commit index"))
    }

    async fn purge(
        &mut self,
        last: T::LogId,
        hook: &mut impl BeforePurge<S, T::LogId>,
    ) -> Result<(), Error> {
        let announced = hook.snapshot_at(self.store, last.clone()).await;
        announced.map_err(failed(self.path, "record the snapshot"))?;
        let purged = T::purge(self.store, last).await;
        purged.map_err(|why| why + hook.advice()).map_err(failed(self.path, "purge the log"))
    }
}

/// Tells a store `S` that a snapshot covers an entry. openraft does that through the state machine.
pub(crate) trait BeforePurge<S, Id> {
    async fn snapshot_at(&mut self, store: &mut S, last: Id) -> Result<(), String>;

    /// Follows the error of a purge.
    fn advice(&self) -> &'static str {
        ""
    }
}

/// Tells the store nothing.
pub(crate) struct NoHook {
    pub(crate) advice: &'static str,
}

impl<S, Id> BeforePurge<S, Id> for NoHook {
    async fn snapshot_at(&mut self, _: &mut S, _: Id) -> Result<(), String> {
        Ok(())
    }

    fn advice(&self) -> &'static str {
        self.advice
    }
}

/// Calls a function of the program.
pub(crate) struct Hook<F>(pub(crate) F);

impl<S, Id, E: Display, F: AsyncFnMut(&mut S, Id) -> Result<(), E>> BeforePurge<S, Id> for Hook<F> {
    async fn snapshot_at(&mut self, store: &mut S, last: Id) -> Result<(), String> {
        (self.0)(store, last).await.map_err(|why| format!("{why:#}"))
    }
}

/// Truncates `to` at its first entry that conflicts with the FastLog `group`, which has the `ends`. Returns
/// the last entry that remains.
async fn truncate_conflict<T: Calls<S>, K: Codec, S>(
    group: &Group,
    ends: &Ends<T>,
    to: &mut Side<'_, T, S>,
    progress: &mut Progress,
) -> Result<Option<T::LogId>, Error> {
    let Range { start: first, end } = indexes::<T>(ends);
    let (mut kept, last) = to.outline.ends.clone();
    let mut wanted = FastLogRows::new(group, first..end);
    // The purge mark of the FastLog is the earliest possible conflict, and a truncation needs the id before it.
    let mut stored = to.rows_from::<K>(first.saturating_sub(2));
    let conflict = loop {
        let Some((entry, _)) = stored.next().await? else { return Ok(last) };
        let id = T::log_id_of(&entry);
        let index = index_of::<T>(&id);
        let matches = match index.saturating_add(1).cmp(&first) {
            Ordering::Less => true,
            Ordering::Equal => ends.0.as_ref() == Some(&id),
            Ordering::Greater => match wanted.next().await? {
                Some(wanted) => wanted.is_copy_of::<T, K>(group, &entry)?,
                None => false,
            },
        };
        if !matches {
            break id;
        }
        progress.reach(index, end.saturating_sub(1));
        kept = Some(id);
    };
    drop(stored);
    let truncated = T::truncate(to.store, kept.clone(), conflict).await;
    truncated.map_err(failed(to.path, "truncate the log"))?;
    Ok(kept)
}

/// The vote that takes the place of `stored`. It is never lower, because a store may refuse that.
fn vote_to_save<T: Types>(wanted: Option<T::Vote>, stored: Option<T::Vote>) -> Option<T::Vote> {
    let wanted = wanted?;
    let Some(stored) = stored else { return Some(wanted) };
    if stored == wanted || T::term_of(&stored) > T::term_of(&wanted) {
        return None;
    }
    // The export has withdrawn the grant, so that a leader does not resume. The next term has the same effect.
    if T::without_grant(&stored).as_ref() == Some(&wanted) {
        return T::in_next_term(&wanted);
    }
    Some(wanted)
}

/// Whether `copy` is `original`, or what [`vote_to_save`] makes of it.
fn is_copy_of_vote<T: Types>(original: Option<T::Vote>, copy: Option<T::Vote>) -> bool {
    // An export or a rollback may have withdrawn the grant.
    let without_grant = |vote: T::Vote| T::without_grant(&vote).unwrap_or(vote);
    match (original, copy) {
        (Some(original), Some(copy)) if T::term_of(&copy) > T::term_of(&original) => {
            T::in_next_term(&original) == Some(copy)
        }
        (original, copy) => original.map(without_grant) == copy.map(without_grant),
    }
}

/// Makes the new FastLog `to`, whose entries are in `group`, equal to the program's store `from`. Returns
/// the digest of [`OwnRows::append_to`].
pub(crate) async fn copy_in<T: Calls<S> + Calls<A>, K: Codec, S, A>(
    mut from: Side<'_, T, S>,
    mut to: Side<'_, T, A>,
    group: &Group,
    progress: &mut Progress,
) -> Result<Option<RowDigest>, Error> {
    to.take_vote(from.outline.vote.take()).await?;
    if let Some(purged) = from.outline.ends.0.clone() {
        to.purge(purged, &mut NoHook { advice: "" }).await?;
    }
    let digest = from.rows_from::<K>(0).append_to(group, progress).await?;
    to.take_committed(from.outline.committed).await?;
    Ok(digest)
}

/// Makes the program's store `to`, which is empty or an earlier state of the FastLog `from`, equal to it. The
/// store gets the calls that openraft makes on a follower, because it may refuse any others. Returns the
/// index from which it has appended entries.
pub(crate) async fn catch_up<T: Calls<S>, K: Codec, S>(
    from: Outline<T>,
    group: &Group,
    mut to: Side<'_, T, S>,
    hook: &mut impl BeforePurge<S, T::LogId>,
    progress: &mut Progress,
) -> Result<u64, Error> {
    to.take_vote(from.vote).await?;
    let kept = truncate_conflict::<T, K, S>(group, &from.ends, &mut to, progress).await?;
    let next = after::<T>(&kept);
    let mut purge = if from.ends.0 == to.outline.ends.0 { None } else { from.ends.0.clone() };
    // A follower that lacks purged entries installs a snapshot. Any other purges after it has committed.
    if let Some(last) = purge.take_if(|last| index_of::<T>(last) >= next) {
        to.purge(last, hook).await?;
    }
    let Range { start, end } = indexes::<T>(&from.ends);
    let mut missing = FastLogRows::new(group, next.max(start)..end);
    loop {
        let entries = missing.next_entries::<T, K>(group).await?;
        let Some(last) = entries.last() else { break };
        progress.reach(index_of::<T>(&T::log_id_of(last)), end - 1);
        T::append(to.store, entries).await.map_err(failed(to.path, "append entries"))?;
    }
    to.take_committed(from.committed).await?;
    if let Some(last) = purge {
        to.purge(last, hook).await?;
    }
    Ok(next)
}

/// Which of the two logs is the copy of the other.
pub(crate) enum Direction {
    /// With the digest of the entries, if this run has copied them.
    Import(Option<Box<RowDigest>>),
    /// With the index from which this run has appended entries to the store.
    Export(Option<u64>),
}

/// How a copy differs from its original.
pub(crate) enum Difference {
    /// In this part of the log.
    In(String),
    /// The codec does not preserve the value of the entry with this index.
    LostByCodec(u64),
}

/// The first thing in which the program's store `own` differs from the FastLog with this outline and `group`.
pub(crate) async fn difference<T: Calls<S>, K: Codec, S>(
    mut own: Side<'_, T, S>,
    fastlog: Outline<T>,
    group: &Group,
    direction: Direction,
    progress: &mut Progress,
) -> Result<Option<Difference>, Error> {
    let has_same_vote = match direction {
        Direction::Import(_) => is_copy_of_vote::<T>(own.outline.vote.take(), fastlog.vote),
        Direction::Export(_) => is_copy_of_vote::<T>(fastlog.vote, own.outline.vote.take()),
    };
    if !has_same_vote {
        return Ok(Some(Difference::In("the vote".to_owned())));
    }
    // Without entries after the purge mark, a store may name the mark as its last entry, none, or one
    // that an interrupted purge has left. openraft starts on all of these.
    let range = indexes::<T>(&fastlog.ends);
    let has_entries = !own.indexes().is_empty() || !range.is_empty();
    let Outline { ends, committed, .. } = &own.outline;
    if ends.0 != fastlog.ends.0 || (has_entries && ends.1 != fastlog.ends.1) {
        return Ok(Some(Difference::In("the last purged or the last entry".to_owned())));
    }
    // openraft lets a store do without the commit index.
    if committed.is_some() && fastlog.committed.is_some() && *committed != fastlog.committed {
        return Ok(Some(Difference::In("the committed entry".to_owned())));
    }
    let is_import = matches!(direction, Direction::Import(_));
    // Before this index, the store has the originals of the FastLog's entries.
    let originals_end = match direction {
        Direction::Import(_) => 0,
        Direction::Export(appended_from) => appended_from.unwrap_or(u64::MAX),
    };
    if let Direction::Import(Some(digest)) = direction {
        let copy = group.clone();
        let mut progress = progress.clone();
        let matching = unblock(move || digest.matches(&copy, &mut progress));
        if matching.await.map_err(failed(group.path(), "read entries"))? {
            return Ok(None);
        }
    }
    let last_index = range.end.saturating_sub(1);
    let mut ours = FastLogRows::new(group, range);
    let mut theirs = own.rows_from::<K>(0);
    while let Some((entry, _)) = theirs.next().await? {
        let index = index_of::<T>(&T::log_id_of(&entry));
        let differing = || Some(Difference::In(format!("entry {index}")));
        let Some(row) = ours.next().await? else { return Ok(differing()) };
        let is_equal = if index < originals_end {
            row.is_copy_of::<T, K>(group, &entry)?
        } else {
            row.is_read_as::<T, K>(group, &entry)?
        };
        if !is_equal {
            let is_lost_by_codec = is_import && row.is_copy_of::<T, K>(group, &entry)?;
            return Ok(if is_lost_by_codec {
                Some(Difference::LostByCodec(index))
            } else {
                differing()
            });
        }
        progress.reach(index, last_index);
    }
    Ok(None)
}
