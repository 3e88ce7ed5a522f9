//! Copies and compares logs through openraft's own traits, for the import from any store and the export
//! to any store.

use std::fmt::Display;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::threads::unblock;
use crate::types::Types;
use crate::{Builder, Codec, Error};
use raftlog_embed::{Adapter, Export, Import, Work};
use raftlog_model::GroupId;

/// How many entries are read at once. openraft itself reads about as many for a follower.
const ENTRIES_AT_ONCE: u64 = 256;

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
    /// Removes all entries after `purged`, of which `first` is the first.
    async fn clear(
        store: &mut S,
        purged: Option<Self::LogId>,
        first: Self::LogId,
    ) -> Result<(), String>;
    async fn purge(store: &mut S, last: Self::LogId) -> Result<(), String>;
}

/// The errors of one of the two stores.
#[derive(Clone, Copy)]
struct Side<'p>(&'p Path);

impl Side<'_> {
    fn failed<E: Display>(self, action: &'static str) -> impl Fn(E) -> Error {
        move |why| Error::OwnStore { path: self.0.to_owned(), action, why: format!("{why:#}") }
    }
}

/// The indexes that a log with these ends has. Without a purge, it begins at 0 or later.
fn indexes<T: Types>((purged, last): &Ends<T>) -> Range<u64> {
    let after =
        |id: &Option<T::LogId>| id.as_ref().map_or(0, |id| T::plain(id).index.0.saturating_add(1));
    after(purged)..after(last)
}

fn index_of<T: Types>(entry: &T::Entry) -> u64 {
    T::plain(&T::log_id_of(entry)).index.0
}

/// Reads the next entries of `left`, and takes them out of it. The result is empty at its end.
async fn next_entries<T: Calls<S>, S>(
    store: &mut S,
    left: &mut Range<u64>,
) -> Result<Vec<T::Entry>, String> {
    if left.is_empty() {
        return Ok(Vec::new());
    }
    let asked = left.start..left.end.min(left.start.saturating_add(ENTRIES_AT_ONCE));
    let entries = T::entries(store, asked.clone()).await?;
    let first = entries
        .first()
        .map(index_of::<T>)
        .filter(|first| *first == asked.start || asked.start == 0);
    let expected = first.map(|first| (first..asked.end).take(entries.len()));
    if !expected.is_some_and(|expected| expected.eq(entries.iter().map(index_of::<T>))) {
        let found = (entries.first().map(index_of::<T>), entries.len());
        return Err(format!(
            "expected the entries {asked:?} in order, found {} from {:?} on",
            found.1, found.0
        ));
    }
    left.start = entries.last().map_or(left.end, |last| index_of::<T>(last).saturating_add(1));
    Ok(entries)
}

/// Makes the log `to` equal to the log `from`. It may hold an older state of that log.
async fn copy<T: Calls<S> + Calls<D>, S, D>(
    (from, source): (&mut S, Side<'_>),
    (to, target): (&mut D, Side<'_>),
) -> Result<(), Error> {
    let ends =
        <T as Calls<S>>::ends(from).await.map_err(source.failed("read the ends of the log"))?;
    let vote = <T as Calls<S>>::vote(from).await.map_err(source.failed("read the vote"))?;
    if let Some(vote) = vote {
        <T as Calls<D>>::save_vote(to, &vote).await.map_err(target.failed("save the vote"))?;
    }
    let stale =
        <T as Calls<D>>::ends(to).await.map_err(target.failed("read the ends of the log"))?;
    let first = next_entries::<T, D>(to, &mut indexes::<T>(&stale)).await;
    let first = first.map_err(target.failed("read entries"))?.first().map(T::log_id_of);
    if let Some(first) = first {
        <T as Calls<D>>::clear(to, stale.0.clone(), first)
            .await
            .map_err(target.failed("truncate the log"))?;
    }
    if let Some(purged) = ends.0.clone().filter(|_| ends.0 != stale.0) {
        <T as Calls<D>>::purge(to, purged).await.map_err(target.failed("purge the log"))?;
    }
    let mut left = indexes::<T>(&ends);
    while !left.is_empty() {
        let entries =
            next_entries::<T, S>(from, &mut left).await.map_err(source.failed("read entries"))?;
        <T as Calls<D>>::append(to, entries).await.map_err(target.failed("append entries"))?;
    }
    let committed =
        <T as Calls<S>>::committed(from).await.map_err(source.failed("read the commit index"))?;
    if let Some(committed) = committed {
        <T as Calls<D>>::save_committed(to, committed)
            .await
            .map_err(target.failed("save the commit index"))?;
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
async fn difference<T: Calls<S> + Calls<D>, K: Codec, S, D>(
    (one, first): (&mut S, Side<'_>),
    (other, second): (&mut D, Side<'_>),
) -> Result<Option<String>, Error> {
    let vote = <T as Calls<S>>::vote(one).await.map_err(first.failed("read the vote"))?;
    let found = <T as Calls<D>>::vote(other).await.map_err(second.failed("read the vote"))?;
    // A crash takes the grant from the vote of a FastLog, also one between two steps of a move.
    let unelected = |vote: Option<T::Vote>| vote.map(|vote| T::unelected(&vote).unwrap_or(vote));
    if unelected(vote) != unelected(found) {
        return Ok(Some("the vote".to_owned()));
    }
    let ends =
        <T as Calls<S>>::ends(one).await.map_err(first.failed("read the ends of the log"))?;
    let found =
        <T as Calls<D>>::ends(other).await.map_err(second.failed("read the ends of the log"))?;
    // Without entries after the purge mark, a store may name the mark as its last entry, none, or one
    // that an interrupted purge has left. openraft starts on all of these.
    let has_entries = |ends: &Ends<T>| !indexes::<T>(ends).is_empty();
    if ends.0 != found.0 || (ends.1 != found.1 && (has_entries(&ends) || has_entries(&found))) {
        return Ok(Some("the last purged or the last entry".to_owned()));
    }
    let committed =
        <T as Calls<S>>::committed(one).await.map_err(first.failed("read the commit index"))?;
    let found =
        <T as Calls<D>>::committed(other).await.map_err(second.failed("read the commit index"))?;
    // openraft lets a store do without the commit index.
    if committed.zip(found).is_some_and(|(committed, found)| committed != found) {
        return Ok(Some("the committed entry".to_owned()));
    }
    let (mut left, mut other_left) = (indexes::<T>(&ends), indexes::<T>(&ends));
    // A store may return fewer entries than it is asked for.
    let mut found = Vec::new().into_iter();
    while !left.is_empty() {
        for entry in
            next_entries::<T, S>(one, &mut left).await.map_err(first.failed("read entries"))?
        {
            if found.len() == 0 {
                let entries = next_entries::<T, D>(other, &mut other_left).await;
                found = entries.map_err(second.failed("read entries"))?.into_iter();
            }
            if !found.next().is_some_and(|found| is_same::<T::Entry, K>(&entry, &found)) {
                return Ok(Some(format!("entry {}", index_of::<T>(&entry))));
            }
        }
    }
    Ok(None)
}

fn in_group(id: &GroupId, difference: &str) -> String {
    id.name().map_or(difference.to_owned(), |name| format!("{difference} of the group {name:?}"))
}

/// A log store on FastLog.
pub(crate) trait Closes: Adapter {
    fn group(&self) -> &raftlog_embed::Group;
}

/// Closes the log that `stores` share.
async fn close<A: Closes>(stores: Vec<A>) -> Result<(), Error> {
    unblock(move || stores.first().map_or(Ok(()), |store| store.group().close())).await
}

/// Imports the store at `old`, if there is one. `open` returns the log of each of its groups. Returns the
/// builder that opens the result.
pub(crate) async fn import<T, K, A, S, F>(
    builder: Builder<A>,
    old: PathBuf,
    open: impl FnOnce(PathBuf) -> F,
) -> Result<Builder<A>, Error>
where
    T: Calls<S> + Calls<A>,
    K: Codec,
    A: Closes,
    F: Future<Output = Result<Vec<(GroupId, S)>, String>>,
{
    let import = Arc::new(unblock(move || Import::begin(builder, old)).await?);
    if import.work() != Work::Nothing {
        let source = Side(import.old());
        let mut logs =
            open(import.old().to_owned()).await.map_err(source.failed("open the store"))?;
        let ids: Vec<GroupId> = logs.iter().map(|(id, _)| id.clone()).collect();
        let copies = || {
            let (import, ids) = (Arc::clone(&import), ids.clone());
            unblock(move || import.copies(&ids))
        };
        // The copy is opened again for the comparison, so that it answers from its files.
        for &work in import.work().steps() {
            let mut stores = copies().await?;
            for ((id, log), store) in logs.iter_mut().zip(&mut stores) {
                let path = store.group().path().to_owned();
                if work == Work::Copy {
                    copy::<T, S, A>((log, source), (store, Side(&path))).await?;
                } else if let Some(found) =
                    difference::<T, K, S, A>((log, source), (store, Side(&path))).await?
                {
                    return Err(import.differ(&in_group(id, &found)));
                }
            }
            close(stores).await?;
        }
    }
    unblock(move || import.finish()).await
}

/// Exports the log to a store at `old`, if there is one. `open` returns a log for each of the names.
pub(crate) async fn export<T, K, A, S, F>(
    builder: Builder<A>,
    (old, is_single): (PathBuf, bool),
    mut open: impl FnMut(PathBuf, Vec<String>) -> F,
) -> Result<(), Error>
where
    T: Calls<S> + Calls<A>,
    K: Codec,
    A: Closes,
    F: Future<Output = Result<Vec<S>, String>>,
{
    let (export, mut groups) = unblock(move || {
        let export = Export::begin(builder, old)?;
        export.groups(is_single).map(|groups| (export, groups))
    })
    .await?;
    let target = Side(export.store());
    let names: Vec<String> =
        groups.iter().map(|(id, _)| id.name().unwrap_or_default().to_owned()).collect();
    // The store is opened again for the comparison, so that it answers from its files.
    for &work in export.work().steps() {
        let mut logs = open(export.store().to_owned(), names.clone())
            .await
            .map_err(target.failed("open the store"))?;
        if logs.len() != groups.len() {
            return Err(export.differ("the number of groups"));
        }
        for ((id, store), log) in groups.iter_mut().zip(&mut logs) {
            let path = store.group().path().to_owned();
            if work == Work::Copy {
                copy::<T, A, S>((store, Side(&path)), (log, target)).await?;
            } else if let Some(found) =
                difference::<T, K, A, S>((store, Side(&path)), (log, target)).await?
            {
                return Err(export.differ(&in_group(id, &found)));
            }
        }
    }
    unblock(move || export.finish()).await
}

/// Defines the trait `Switch` of one release of openraft.
macro_rules! switch {
    ($types:ident) => {
        /// Moves a log between FastLog and any other store, through [`RaftLogStorage`]. The program's own
        /// code opens that store, and so reads and writes its layout.
        ///
        /// `old` is the file or directory of the other store. `open` opens or creates a store at the path
        /// that it is given, which is not always `old`. Dropping that store must close it.
        #[allow(async_fn_in_trait, reason = "the futures are `Send` if the program's store is")]
        pub trait Switch<C: RaftTypeConfig, K: Codec> {
            /// Opens the log. At the first start it copies the log at `old`, compares the copy, and renames
            /// the store to `NAME.imported`, or to the path of `other_tables_to`. A placeholder takes its
            /// name, also on a new node, so that the old program refuses to start. After a power cut, the
            /// next start finishes or repeats this.
            ///
            /// # Errors
            /// `OwnStore` if the old store fails; otherwise as [`Builder::open`].
            async fn import_from<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<S, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                open: impl FnOnce(PathBuf) -> F,
            ) -> Result<LogStore<C, K>, Error>;

            /// Like [`Switch::import_from`], for a store with many groups. `open` returns the name and the
            /// log of each.
            ///
            /// # Errors
            /// As [`Switch::import_from`].
            async fn import_groups_from<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<Vec<(String, S)>, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                open: impl FnOnce(PathBuf) -> F,
            ) -> Result<crate::Groups<LogStore<C, K>>, Error>;

            /// The way back. Writes the log into a new store, or into the one at the path of
            /// `other_tables_to`, and compares the two. That store then takes the place of the placeholder
            /// at `old`, and the FastLog is renamed to `NAME.exported`. Does nothing if there is no FastLog,
            /// so a program may call it at every start. After a power cut, call it again.
            ///
            /// # Errors
            /// `OwnStore` if the store fails; `Import` if it does not return what it was given.
            async fn export_to<S: RaftLogStorage<C>, E: Display, F: Future<Output = Result<S, E>>>(
                self,
                old: impl Into<PathBuf>,
                open: impl FnMut(PathBuf) -> F,
            ) -> Result<(), Error>;

            /// Like [`Switch::export_to`], for many groups. `open` returns a log for each of the names, in
            /// their order.
            ///
            /// # Errors
            /// As [`Switch::export_to`].
            async fn export_groups_to<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<Vec<S>, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                open: impl FnMut(PathBuf, Vec<String>) -> F,
            ) -> Result<(), Error>;
        }

        impl<C: RaftTypeConfig, K: Codec> crate::switch::Closes for LogStore<C, K> {
            fn group(&self) -> &raftlog_embed::Group {
                &self.0.group
            }
        }

        impl<C: RaftTypeConfig, K: Codec> Switch<C, K> for Builder<LogStore<C, K>> {
            async fn import_from<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<S, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                open: impl FnOnce(PathBuf) -> F,
            ) -> Result<LogStore<C, K>, Error> {
                let open =
                    |path| crate::switch::opened(open(path), |log| vec![(GroupId::Unnamed, log)]);
                crate::switch::import::<$types<C>, K, _, S, _>(self, old.into(), open)
                    .await?
                    .open()
                    .await
            }

            async fn import_groups_from<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<Vec<(String, S)>, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                open: impl FnOnce(PathBuf) -> F,
            ) -> Result<crate::Groups<LogStore<C, K>>, Error> {
                let open = |path| crate::switch::opened(open(path), crate::switch::with_ids);
                crate::switch::import::<$types<C>, K, _, S, _>(self, old.into(), open)
                    .await?
                    .open_groups()
                    .await
            }

            async fn export_to<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<S, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                mut open: impl FnMut(PathBuf) -> F,
            ) -> Result<(), Error> {
                let open = move |path, _| crate::switch::opened(open(path), |log| vec![log]);
                crate::switch::export::<$types<C>, K, _, S, _>(self, (old.into(), true), open).await
            }

            async fn export_groups_to<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<Vec<S>, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                mut open: impl FnMut(PathBuf, Vec<String>) -> F,
            ) -> Result<(), Error> {
                let open = move |path, names| crate::switch::opened(open(path, names), |logs| logs);
                crate::switch::export::<$types<C>, K, _, S, _>(self, (old.into(), false), open)
                    .await
            }
        }
    };
}

pub(crate) use switch;

/// What the program has opened, in the shape that the copy takes.
pub(crate) async fn opened<S, L, E: Display>(
    opening: impl Future<Output = Result<S, E>>,
    shape: fn(S) -> L,
) -> Result<L, String> {
    opening.await.map(shape).map_err(|why| format!("{why:#}"))
}

pub(crate) fn with_ids<S>(logs: Vec<(String, S)>) -> Vec<(GroupId, S)> {
    logs.into_iter().map(|(name, log)| (GroupId::named(&name), log)).collect()
}
