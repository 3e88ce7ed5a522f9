//! Copies and compares logs through openraft's own traits.

use std::cmp::Ordering;
use std::fmt::Display;
use std::ops::Range;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::store::{self, Store};
use crate::types::Types;
use crate::{Codec, Error};
use raftlog_embed::Group;

/// A read from the program's store cannot be limited in bytes, and large entries may follow small ones.
const READ_ENTRIES_MAX: usize = 16;
/// About how many bytes are read or appended at once.
const BATCH_BYTES: usize = 1 << 20;
const BATCH_ENTRIES_MAX: usize = 4096;
/// A log that was never purged begins below this index, usually at 0 or 1.
const FIRST_INDEX_LIMIT: u64 = 256;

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
    id.as_ref().map_or(0, |id| T::plain(id).index.0.saturating_add(1))
}

fn index_of<T: Types>(entry: &T::Entry) -> u64 {
    T::plain(&T::log_id_of(entry)).index.0
}

/// An entry that cannot be encoded is refused when it is appended or compared.
fn encoded_bytes<K: Codec>(entry: &impl Serialize) -> usize {
    K::encode(entry).map_or(BATCH_BYTES, |bytes| bytes.len().max(1))
}

/// One of the two logs, with a cursor over its entries.
pub(crate) struct Side<'s, T: Types, K, S> {
    store: &'s mut S,
    path: &'s Path,
    vote: Option<T::Vote>,
    ends: Ends<T>,
    committed: Option<T::LogId>,
    unread: Range<u64>,
    buffer: std::vec::IntoIter<T::Entry>,
    read_entries: usize,
    fastlog: Option<Store<T, K>>,
}

impl<'s, T: Calls<S>, K: Codec, S> Side<'s, T, K, S> {
    /// Reads everything but the entries. The cursor is before the first entry.
    pub(crate) async fn read(store: &'s mut S, path: &'s Path) -> Result<Self, Error> {
        let vote = T::vote(store).await.map_err(failed(path, "read the vote"))?;
        let ends = T::ends(store).await.map_err(failed(path, "read the ends of the log"))?;
        let committed = T::committed(store).await.map_err(failed(path, "read the commit index"))?;
        Ok(Side {
            store,
            path,
            vote,
            unread: indexes::<T>(&ends),
            ends,
            committed,
            buffer: Default::default(),
            read_entries: 2,
            fastlog: None,
        })
    }

    /// Reads the entries from `group`, in batches of a limited size. Each short read would load a whole frame.
    pub(crate) fn on_fastlog(self, group: Group) -> Self {
        Side { fastlog: Some(Store::from(group)), ..self }
    }

    async fn entries(&mut self, range: Range<u64>) -> Result<Vec<T::Entry>, String> {
        let Some(log) = &self.fastlog else { return T::entries(self.store, range).await };
        log.entries_up_to(store::indexes(&range), BATCH_BYTES).await.map_err(|why| why.to_string())
    }

    fn seek(&mut self, index: u64) {
        self.buffer = Default::default();
        self.unread.start = index.max(indexes::<T>(&self.ends).start);
    }

    async fn next(&mut self) -> Result<Option<T::Entry>, Error> {
        if self.buffer.len() == 0 && !self.unread.is_empty() {
            self.fill().await.map_err(failed(self.path, "read entries"))?;
        }
        Ok(self.buffer.next())
    }

    async fn fill(&mut self) -> Result<(), String> {
        let Range { start, end } = self.unread;
        let count = if self.fastlog.is_some() { BATCH_ENTRIES_MAX } else { self.read_entries };
        let mut asked = start..end.min(start.saturating_add(count as u64));
        let mut entries = self.entries(asked.clone()).await?;
        while entries.is_empty() && start == 0 && asked.end < end.min(FIRST_INDEX_LIMIT) {
            asked.end += 1;
            entries = self.entries(asked.clone()).await?;
        }
        // A store may return fewer entries than it is asked for.
        let first = entries.first().map(index_of::<T>);
        let is_in_order = first.is_some_and(|first| {
            (first == start || start == 0)
                && (first..asked.end).take(entries.len()).eq(entries.iter().map(index_of::<T>))
        });
        match entries.last() {
            Some(last) if is_in_order => {
                self.unread.start = index_of::<T>(last).saturating_add(1);
                self.read_entries =
                    (BATCH_BYTES / encoded_bytes::<K>(last)).clamp(1, READ_ENTRIES_MAX);
                self.buffer = entries.into_iter();
                Ok(())
            }
            _ => Err(format!(
                "one of the entries {start} to {} is missing or has a wrong index",
                asked.end - 1
            )),
        }
    }

    async fn next_batch(&mut self) -> Result<Vec<T::Entry>, Error> {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES && batch.len() < BATCH_ENTRIES_MAX {
            let Some(entry) = self.next().await? else { break };
            bytes += encoded_bytes::<K>(&entry);
            batch.push(entry);
        }
        Ok(batch)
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

/// Truncates `to` at its first entry that conflicts with `from`. Returns the last entry that remains.
async fn truncate_conflict<T: Calls<S> + Calls<D>, K: Codec, S, D>(
    from: &mut Side<'_, T, K, S>,
    to: &mut Side<'_, T, K, D>,
) -> Result<Option<T::LogId>, Error> {
    let first = indexes::<T>(&from.ends).start;
    // The purge mark of `from` is the earliest possible conflict, and a truncation needs the id before it.
    to.seek(first.saturating_sub(2));
    let mut kept = to.ends.0.clone();
    while let Some(entry) = to.next().await? {
        let (id, after) = (T::log_id_of(&entry), index_of::<T>(&entry).saturating_add(1));
        let matches = match after.cmp(&first) {
            Ordering::Less => true,
            Ordering::Equal => from.ends.0.as_ref() == Some(&id),
            Ordering::Greater => from.next().await?.is_some_and(|it| is_same::<_, K>(&it, &entry)),
        };
        if !matches {
            let truncated = <T as Calls<D>>::truncate(to.store, kept.clone(), id).await;
            truncated.map_err(failed(to.path, "truncate the log"))?;
            return Ok(kept);
        }
        kept = Some(id);
    }
    Ok(to.ends.1.clone())
}

/// The vote that takes the place of `stored`. It is never lower, because a store may refuse that.
fn vote_to_save<T: Types>(wanted: Option<T::Vote>, stored: Option<T::Vote>) -> Option<T::Vote> {
    let wanted = wanted?;
    let Some(stored) = stored else { return Some(wanted) };
    if stored == wanted || T::term_of(&stored) > T::term_of(&wanted) {
        return None;
    }
    // A crash has taken the grant, so that a leader does not resume. The next term has the same effect.
    if T::unelected(&stored).as_ref() == Some(&wanted) {
        return T::in_next_term(&wanted);
    }
    Some(wanted)
}

/// Whether `copy` is `original`, or what [`vote_to_save`] makes of it.
fn is_copy_of_vote<T: Types>(original: Option<T::Vote>, copy: Option<T::Vote>) -> bool {
    // A crash takes the grant from the vote of a FastLog, also one between two steps of a move.
    let unelected = |vote: T::Vote| T::unelected(&vote).unwrap_or(vote);
    match (original, copy) {
        (Some(original), Some(copy)) if T::term_of(&copy) > T::term_of(&original) => {
            T::in_next_term(&original) == Some(copy)
        }
        (original, copy) => original.map(unelected) == copy.map(unelected),
    }
}

/// Makes the log `to`, which is empty or an earlier state of `from`, equal to `from`. It gets the calls
/// that openraft makes on a follower, because a store may refuse any others.
pub(crate) async fn catch_up<T: Calls<S> + Calls<D>, K: Codec, S, D>(
    mut from: Side<'_, T, K, S>,
    mut to: Side<'_, T, K, D>,
    hook: &mut impl BeforePurge<D, T::LogId>,
) -> Result<(), Error> {
    if let Some(vote) = vote_to_save::<T>(from.vote.take(), to.vote.take()) {
        let saved = <T as Calls<D>>::save_vote(to.store, &vote).await;
        saved.map_err(failed(to.path, "save the vote"))?;
    }
    let next = after::<T>(&truncate_conflict(&mut from, &mut to).await?);
    let mut purge = if from.ends.0 == to.ends.0 { None } else { from.ends.0.clone() };
    // A follower that lacks purged entries installs a snapshot. Any other purges after it has committed.
    if let Some(last) = purge.take_if(|last| T::plain(last).index.0 >= next) {
        to.purge(last, hook).await?;
    }
    from.seek(next);
    loop {
        let batch = from.next_batch().await?;
        if batch.is_empty() {
            break;
        }
        <T as Calls<D>>::append(to.store, batch)
            .await
            .map_err(failed(to.path, "append entries"))?;
    }
    if from.committed != to.committed
        && let Some(committed) = from.committed.take()
    {
        let saved = <T as Calls<D>>::save_committed(to.store, committed).await;
        saved.map_err(failed(to.path, "save the commit index"))?;
    }
    if let Some(last) = purge {
        to.purge(last, hook).await?;
    }
    Ok(())
}

/// Whether two values have the same encoding. A hash map in a value has its items in any order, so the
/// encodings of such a value only have to consist of the same bytes.
fn is_same<V: Serialize + DeserializeOwned, K: Codec>(one: &V, other: &V) -> bool {
    /// The chance that two items come out in the same order this many times is negligible.
    const TRIES: usize = 40;
    let (Ok(mut one), Ok(mut other)) = (K::encode(one), K::encode(other)) else { return false };
    if one == other {
        return true;
    }
    let again = || K::encode(&K::decode::<V>(&one).ok()?).ok();
    let has_no_order = (0..TRIES).any(|_| again().is_some_and(|again| again != one));
    one.sort_unstable();
    other.sort_unstable();
    has_no_order && one == other
}

/// The first thing in which two logs differ.
pub(crate) async fn difference<T: Calls<S> + Calls<D>, K: Codec, S, D>(
    mut one: Side<'_, T, K, S>,
    mut other: Side<'_, T, K, D>,
) -> Result<Option<String>, Error> {
    if !is_copy_of_vote::<T>(one.vote.take(), other.vote.take()) {
        return Ok(Some("the vote".to_owned()));
    }
    // Without entries after the purge mark, a store may name the mark as its last entry, none, or one
    // that an interrupted purge has left. openraft starts on all of these.
    let has_entries = !one.unread.is_empty() || !other.unread.is_empty();
    if one.ends.0 != other.ends.0 || (has_entries && one.ends.1 != other.ends.1) {
        return Ok(Some("the last purged or the last entry".to_owned()));
    }
    // openraft lets a store do without the commit index.
    if one.committed.is_some() && other.committed.is_some() && one.committed != other.committed {
        return Ok(Some("the committed entry".to_owned()));
    }
    while let Some(entry) = one.next().await? {
        if !other.next().await?.is_some_and(|found| is_same::<_, K>(&entry, &found)) {
            return Ok(Some(format!("entry {}", index_of::<T>(&entry))));
        }
    }
    Ok(None)
}
