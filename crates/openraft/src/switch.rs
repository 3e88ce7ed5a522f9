//! The import from any store, and the export to any store.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::catch_up::{
    BeforePurge, Calls, Difference, Direction, NoHook, Side, catch_up, copy_in, difference, failed,
};
use crate::threads::unblock;
use crate::{Builder, Codec, Error};
use raftlog_embed::{Adapter, Work};
use raftlog_model::GroupId;
use raftlog_store_core::codec::Encoding;

/// The hook of an export for which the program has given none.
pub(crate) const WITHOUT_SNAPSHOT: NoHook = NoHook {
    advice: ". If the store must learn of a snapshot first, use `export_with_snapshot_to`",
};

fn in_group(id: &GroupId, difference: &str) -> String {
    id.name().map_or(difference.to_owned(), |name| format!("{difference} of the group {name:?}"))
}

/// The error for the copy of the group `id`, whose original or copy is in the program's `store`. `differ`
/// makes the usual error.
fn not_equal<K: Codec>(
    store: &Path,
    id: &GroupId,
    difference: Difference,
    differ: impl FnOnce(&str) -> Error,
) -> Error {
    let index = match difference {
        Difference::In(part) => return differ(&in_group(id, &part)),
        Difference::LostByCodec(index) => index,
    };
    let hint = match K::ENCODING {
        Some(Encoding::Json) => {
            " JSON reads `Some(None)`, and NaN or an infinite number in an `Option`, as `None`."
        }
        Some(Encoding::Msgpack) => " MessagePack reads `Some(None)` as `None`.",
        _ => "",
    };
    let what = format!(
        "{} would change in the codec {}, so this node would apply another command than its \
         peers.{hint} The log is unchanged. Import it with the codec of the old store, and check \
         that your types read every field that they write",
        in_group(id, &format!("entry {index}")),
        K::NAME
    );
    Error::Import { path: store.to_owned(), what }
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
    let import = Arc::new(unblock(move || builder.begin_import(old)).await?);
    if import.work() != Work::Nothing {
        let source = import.old();
        let mut progress = import.progress();
        let mut logs = open(source.to_owned()).await.map_err(failed(source, "open the store"))?;
        let ids: Vec<GroupId> = logs.iter().map(|(id, _)| id.clone()).collect();
        let copies = |step| {
            let (import, ids) = (Arc::clone(&import), ids.clone());
            unblock(move || import.copies(step, &ids))
        };
        let mut digests = BTreeMap::new();
        // The copy is opened again for the comparison, so that it answers from its files.
        for &work in import.work().steps() {
            let mut stores = copies(work).await?;
            for ((id, log), store) in logs.iter_mut().zip(&mut stores) {
                let group = store.group().clone();
                let own = Side::<T, S>::read(log, source).await?;
                let copy = Side::<T, A>::read(store, group.path()).await?;
                progress.begin(work, id);
                if work == Work::Copy {
                    let digest = copy_in::<T, K, S, A>(own, copy, &group, &mut progress).await?;
                    digests.extend(digest.map(|digest| (id.clone(), Box::new(digest))));
                    continue;
                }
                let copy = copy.into_outline();
                let direction = Direction::Import(digests.remove(id));
                let found = difference::<T, K, S>(own, copy, &group, direction, &mut progress);
                if let Some(found) = found.await? {
                    return Err(not_equal::<K>(source, id, found, |part| import.differ(part)));
                }
            }
            close(stores).await?;
        }
    }
    unblock(move || Builder::finish_import(&import)).await
}

/// Exports the log to a store at `old`, if there is one. `open` returns a log for each of the names.
pub(crate) async fn export<T, K, A, S, F>(
    builder: Builder<A>,
    old: PathBuf,
    is_single: bool,
    mut open: impl FnMut(PathBuf, Vec<String>) -> F,
    mut hook: impl BeforePurge<S, T::LogId>,
) -> Result<(), Error>
where
    T: Calls<S> + Calls<A>,
    K: Codec,
    A: Closes,
    F: Future<Output = Result<Vec<S>, String>>,
{
    let (mut export, mut groups) = unblock(move || {
        let export = builder.begin_export(old)?;
        export.groups(is_single).map(|groups| (export, groups))
    })
    .await?;
    let names: Vec<String> =
        groups.iter().map(|(id, _)| id.name().unwrap_or_default().to_owned()).collect();
    if let Some(path) = export.shared_store() {
        drop(open(path.to_owned(), names.clone()).await.map_err(failed(path, "open the store"))?);
    }
    let mut progress = export.progress();
    let mut appended_from = BTreeMap::new();
    // The store is opened again for the comparison, so that it answers from its files.
    for &work in export.work().steps() {
        export = unblock(move || export.prepare(work).map(|()| export)).await?;
        let mut logs = loop {
            let why = match open(export.store().to_owned(), names.clone()).await {
                Ok(logs) => break logs,
                Err(why) => why,
            };
            export = unblock(move || export.after_failed_open(work, why).map(|()| export)).await?;
        };
        let target = export.store();
        if logs.len() != groups.len() {
            return Err(export.differ("the number of groups"));
        }
        for ((id, store), log) in groups.iter_mut().zip(&mut logs) {
            let group = store.group().clone();
            let fastlog = Side::<T, A>::read(store, group.path()).await?.into_outline();
            let own = Side::<T, S>::read(log, target).await?;
            progress.begin(work, id);
            if work == Work::Copy {
                let copied =
                    catch_up::<T, K, S>(fastlog, &group, own, &mut hook, &mut progress).await;
                appended_from
                    .insert(id.clone(), copied.map_err(|error| export.with_next_step(error))?);
                continue;
            }
            let direction = Direction::Export(appended_from.remove(id));
            let found = difference::<T, K, S>(own, fastlog, &group, direction, &mut progress);
            if let Some(found) = found.await? {
                return Err(not_equal::<K>(target, id, found, |part| export.differ(part)));
            }
        }
    }
    unblock(move || export.finish()).await
}

/// Defines the trait `Switch` of one release of openraft.
macro_rules! switch {
    ($types:ident, $log_id:ty) => {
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
            /// `OwnStore` if the old store fails; `Settings` for a codec such as `Json` without
            /// [`Builder::allow_lossy_codec`]; otherwise as [`Builder::open`].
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

            /// Rolls back. A copy of the imported store, or of the store at the path of `other_tables_to`,
            /// catches up like a follower, and is reopened and compared. The copy then replaces the
            /// placeholder at `old`, and the FastLog is renamed to `NAME.exported`. Does nothing if there is
            /// no FastLog, so a program may call it at every start. After a power cut, call it again.
            ///
            /// On a node that never had an imported store, the result has only the log. A warning on
            /// standard error, or an event with the feature `tracing`, says so.
            ///
            /// # Errors
            /// `OwnStore` if the store fails; `Import` if it does not return what it was given, or if the
            /// imported store is missing or damaged.
            async fn export_to<S: RaftLogStorage<C>, E: Display, F: Future<Output = Result<S, E>>>(
                self,
                old: impl Into<PathBuf>,
                open: impl FnMut(PathBuf) -> F,
            ) -> Result<(), Error>;

            /// Like [`Switch::export_to`], for many groups. `open` returns a log for each of the names, in
            /// their order. If an imported group was removed, the export starts from a new store.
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

            /// Like [`Switch::export_to`], for a store that must learn of a snapshot before a purge.
            /// `snapshot_at` is called before the purge, with the last entry that will be purged.
            ///
            /// # Errors
            /// As [`Switch::export_to`].
            async fn export_with_snapshot_to<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<S, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                mut open: impl FnMut(PathBuf) -> F,
                snapshot_at: impl AsyncFnMut(&mut S, $log_id) -> Result<(), E>,
            ) -> Result<(), Error>
            where
                Self: Into<Builder<LogStore<C, K>>>,
            {
                let open = move |path, _| crate::switch::opened(open(path), |log| vec![log]);
                let hook = crate::catch_up::Hook(snapshot_at);
                crate::switch::export::<$types<C>, K, _, S, _>(
                    self.into(),
                    old.into(),
                    true,
                    open,
                    hook,
                )
                .await
            }

            /// Like [`Switch::export_groups_to`], with the function of
            /// [`Switch::export_with_snapshot_to`].
            ///
            /// # Errors
            /// As [`Switch::export_to`].
            async fn export_groups_with_snapshot_to<
                S: RaftLogStorage<C>,
                E: Display,
                F: Future<Output = Result<Vec<S>, E>>,
            >(
                self,
                old: impl Into<PathBuf>,
                mut open: impl FnMut(PathBuf, Vec<String>) -> F,
                snapshot_at: impl AsyncFnMut(&mut S, $log_id) -> Result<(), E>,
            ) -> Result<(), Error>
            where
                Self: Into<Builder<LogStore<C, K>>>,
            {
                let open = move |path, names| crate::switch::opened(open(path, names), |logs| logs);
                let hook = crate::catch_up::Hook(snapshot_at);
                crate::switch::export::<$types<C>, K, _, S, _>(
                    self.into(),
                    old.into(),
                    false,
                    open,
                    hook,
                )
                .await
            }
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
                let hook = crate::switch::WITHOUT_SNAPSHOT;
                crate::switch::export::<$types<C>, K, _, S, _>(self, old.into(), true, open, hook)
                    .await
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
                let hook = crate::switch::WITHOUT_SNAPSHOT;
                crate::switch::export::<$types<C>, K, _, S, _>(self, old.into(), false, open, hook)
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
