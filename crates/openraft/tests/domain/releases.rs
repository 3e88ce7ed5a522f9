//! A program on either release of openraft, behind traits that hide its types.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Debug};
use std::marker::PhantomData;
use std::ops::{Range, RangeBounds};
use std::path::PathBuf;
use std::sync::Arc;

use raftlog_openraft::{Builder, Codec, Error};
use raftlog_vfs::os::OsClock;
use raftlog_vfs::{Clock, Fs};
use serde::{Deserialize, Serialize};

use crate::ids::Id;
use crate::plain::{Contents, Keys, RECORDS, Shared};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Peer(String, u16);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Command(String, Vec<u8>);

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A log id, or a vote, with the number of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct At {
    pub term: u64,
    pub node: usize,
    pub index: u64,
}

#[derive(Clone, Debug)]
pub enum Call {
    Vote(At, bool),
    Append(Vec<At>),
    /// The first entry to remove, and the one before it.
    Truncate(At, Option<At>),
    Commit(At),
    Purge(At),
}

pub trait Log {
    fn call(&mut self, call: &Call);
    /// All answers, with the entries of `range`, and the last log id.
    fn read(&mut self, range: Range<u64>) -> (Contents, Option<Vec<u8>>);
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Mode {
    pub level: Option<raftlog_openraft::Durability>,
    pub syncs_commits: bool,
    /// The number of the node whose id the program passes to `start_raft`, if it makes that call.
    pub node: Option<usize>,
}

/// Where a node keeps its logs.
#[derive(Clone)]
pub struct Node {
    pub fs: Arc<dyn Fs>,
    pub clock: Option<Arc<dyn Clock>>,
    pub dir: PathBuf,
    pub keys: Keys,
    /// Where the old store goes, if the state machine is in it.
    pub state: Option<PathBuf>,
    pub mode: Mode,
}

impl Node {
    pub fn log(&self) -> PathBuf {
        self.dir.join("log")
    }

    /// The place of the old store.
    pub fn old(&self) -> PathBuf {
        self.dir.join("old")
    }

    fn builder<A: raftlog_embed::Adapter>(&self) -> Builder<A> {
        let clock = self.clock.clone().unwrap_or(Arc::new(OsClock));
        let mut builder = Builder::new(self.log())
            .on(Arc::clone(&self.fs), clock)
            .redb_tables("raft_log", "raft_meta")
            .allow_lossy_codec();
        for (record, name) in RECORDS.into_iter().zip(self.keys.names) {
            let key_of = if self.keys.are_options {
                Builder::redb_optional_key_of
            } else {
                Builder::redb_key_of
            };
            builder = key_of(builder, record, name);
        }
        if let Some(state) = &self.state {
            builder = builder.other_tables_to(state);
        }
        if self.mode.syncs_commits {
            builder = builder.sync_commit_index();
        }
        builder.options(|options| {
            options.level = self.mode.level;
            (options.segment_bytes, options.spares) = (Some(16 << 10), false);
            options.fill = raftlog_openraft::Fill::Never;
        })
    }
}

pub trait AnyProgram {
    /// Whether a restarted leader goes on without an election.
    fn resumes(&self) -> bool;
    /// Whether every fifth entry changes the members.
    fn has_memberships(&self) -> bool;
    fn plain(&self, contents: Arc<Shared>) -> Box<dyn Log>;
    fn import_redb(&self, node: &Node) -> Result<Box<dyn Log>, Error>;
    fn import(&self, node: &Node) -> Result<Box<dyn Log>, Error>;
    fn export(&self, node: &Node) -> Result<(), Error>;
    /// The contents with each record in an `Option`.
    fn in_options(&self, contents: Contents) -> Contents;
}

pub fn block_on<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(future)
}

/// A program may open its log in a task of its own.
fn sendable<F: Send>(future: F) -> F {
    future
}

fn encoded<K: Codec>(value: impl Serialize) -> Vec<u8> {
    K::encode(&value).unwrap()
}

fn members<N: Id + Ord + Clone>() -> (Vec<BTreeSet<N>>, BTreeMap<N, Peer>) {
    let nodes = N::all().into_iter().map(|id| (id, Peer("a:1".to_owned(), 300)));
    (vec![N::all().into()], nodes.collect())
}

fn command(index: u64) -> Command {
    Command(format!("k{index}"), vec![index as u8; index as usize % 7 * 100])
}

/// What is the same in both releases.
macro_rules! program {
    ($($bounds:tt)*) => {
        pub struct Program<C, K>(PhantomData<fn() -> (C, K)>);

        impl<C, K> Default for Program<C, K> {
            fn default() -> Self {
                Program(PhantomData)
            }
        }

        pub struct Plain<C, K>(Arc<Shared>, PhantomData<fn() -> (C, K)>);

        impl<C: RaftTypeConfig, K: Codec> Plain<C, K> {
            fn rows(&self, range: impl RangeBounds<u64>) -> Vec<C::Entry> {
                let contents = self.0.lock();
                let rows = contents.rows.iter().filter(|(index, _)| range.contains(*index));
                rows.map(|(_, row)| K::decode(row).unwrap()).collect()
            }

            fn record<V: serde::de::DeserializeOwned>(&self, at: usize) -> Option<V> {
                self.0.lock().records()[at].as_ref().map(|bytes| K::decode(bytes).unwrap())
            }

            fn state(&self) -> LogState<C> {
                let last = self.rows(..).last().map(id_of::<C>);
                LogState { last_purged_log_id: self.record(2), last_log_id: last.or(self.record(2)) }
            }

            fn insert(&self, entries: impl IntoIterator<Item = C::Entry>) {
                let rows = entries.into_iter().map(|entry| (id_of::<C>(&entry).index, encoded::<K>(&entry)));
                self.0.lock().rows.extend(rows);
            }

            fn purge_through(&self, last: &LogId<C>) {
                let mut contents = self.0.lock();
                contents.purged = Some(encoded::<K>(last));
                contents.rows.retain(|index, _| *index > last.index);
            }
        }

        struct Driven<S, C, K>(S, PhantomData<(C, K)>);

        impl<S: RaftLogStorage<C> + RaftLogReader<C>, C: $($bounds)*, K: Codec> Log for Driven<S, C, K> {
            fn call(&mut self, call: &Call) {
                // Where JSON has no key for a node id, the program cannot have members with addresses.
                let entry = |at: &At| Some(entry::<C>(*at, at.index % 5)).filter(|entry| K::encode(entry).is_ok()).unwrap_or_else(|| entry::<C>(*at, 1));
                match call {
                    Call::Vote(at, is_granted) => block_on(self.0.save_vote(&vote::<C>(*at, *is_granted))).unwrap(),
                    Call::Append(all) => block_on(self.0.blocking_append(all.iter().map(entry).collect::<Vec<_>>())).unwrap(),
                    Call::Truncate(first, before) => truncate::<C>(&mut self.0, *first, *before),
                    Call::Commit(at) => block_on(self.0.save_committed(Some(log_id::<C>(*at)))).unwrap(),
                    Call::Purge(at) => block_on(self.0.purge(log_id::<C>(*at))).unwrap(),
                }
            }

            fn read(&mut self, range: Range<u64>) -> (Contents, Option<Vec<u8>>) {
                let state = block_on(self.0.get_log_state()).unwrap();
                let entries = block_on(self.0.try_get_log_entries(range)).unwrap();
                let contents = Contents {
                    vote: block_on(self.0.read_vote()).unwrap().map(encoded::<K>),
                    committed: block_on(self.0.read_committed()).unwrap().map(encoded::<K>),
                    purged: state.last_purged_log_id.map(encoded::<K>),
                    rows: entries.iter().map(|entry| (id_of::<C>(entry).index, encoded::<K>(entry))).collect(),
                };
                (contents, state.last_log_id.map(encoded::<K>))
            }
        }

        fn started<C: $($bounds)*, K: Codec>(log: LogStore<C, K>, node: &Node) -> Box<dyn Log> {
            if let Some(number) = node.mode.node {
                let new_raft = |_, _, (), _, ()| async {};
                block_on(sendable(log.start_raft(new_raft, C::NodeId::nth(number), Arc::default(), (), ())));
            }
            Box::new(Driven::<_, C, K>(log, PhantomData))
        }

        impl<C: $($bounds)*, K: Codec> AnyProgram for Program<C, K> {
            fn has_memberships(&self) -> bool {
                K::encode(&entry::<C>(At::default(), 0)).is_ok()
            }

            fn resumes(&self) -> bool {
                RESUMES
            }

            fn plain(&self, contents: Arc<Shared>) -> Box<dyn Log> {
                Box::new(Driven::<_, C, K>(Plain::<C, K>(contents, PhantomData), PhantomData))
            }

            fn import_redb(&self, node: &Node) -> Result<Box<dyn Log>, Error> {
                let log = block_on(node.builder::<LogStore<C, K>>().import_redb(node.old()).open())?;
                Ok(started(log, node))
            }

            fn import(&self, node: &Node) -> Result<Box<dyn Log>, Error> {
                let open = |path| std::future::ready(Shared::open(&node.fs, path).map(|file| Plain::<C, K>(file, PhantomData)));
                let log = block_on(sendable(node.builder::<LogStore<C, K>>().import_from(node.old(), open)))?;
                Ok(started(log, node))
            }

            fn export(&self, node: &Node) -> Result<(), Error> {
                let open = |path| std::future::ready(Shared::open(&node.fs, path).map(|file| Plain::<C, K>(file, PhantomData)));
                block_on(sendable(node.builder::<LogStore<C, K>>().export_to(node.old(), open)))
            }

            fn in_options(&self, contents: Contents) -> Contents {
                let id = |bytes: Vec<u8>| encoded::<K>(K::decode::<LogId<C>>(&bytes).ok());
                Contents {
                    vote: contents.vote.map(|bytes| encoded::<K>(K::decode::<Vote<C>>(&bytes).ok())),
                    committed: contents.committed.map(id),
                    purged: contents.purged.map(id),
                    rows: contents.rows,
                }
            }
        }
    };
}

pub mod v0_9 {
    use openraft9::storage::{LogFlushed, LogState, RaftLogStorage, RaftLogStorageExt};
    use openraft9::{
        CommittedLeaderId, Entry, EntryPayload, Membership, RaftLogId, RaftLogReader,
        RaftTypeConfig, StorageError,
    };
    use raftlog_openraft::{LogStore, Switch};

    use super::*;

    type LogId<C> = openraft9::LogId<<C as RaftTypeConfig>::NodeId>;
    type Vote<C> = openraft9::Vote<<C as RaftTypeConfig>::NodeId>;
    type Outcome<C, T> = Result<T, StorageError<<C as RaftTypeConfig>::NodeId>>;

    const RESUMES: bool = true;

    program!(RaftTypeConfig<Entry = Entry<C>, D = Command, Node = Peer, NodeId: Id>);

    fn id_of<C: RaftTypeConfig>(entry: &C::Entry) -> LogId<C> {
        entry.get_log_id().clone()
    }

    fn log_id<C: RaftTypeConfig<NodeId: Id>>(at: At) -> LogId<C> {
        LogId::<C>::new(CommittedLeaderId::new(at.term, C::NodeId::nth(at.node)), at.index)
    }

    fn vote<C: RaftTypeConfig<NodeId: Id>>(at: At, committed: bool) -> Vote<C> {
        Vote::<C> { committed, ..Vote::<C>::new(at.term, C::NodeId::nth(at.node)) }
    }

    fn entry<C: RaftTypeConfig<D = Command, Node = Peer, NodeId: Id>>(
        at: At,
        kind: u64,
    ) -> Entry<C> {
        let payload = match kind {
            0 => EntryPayload::Membership(Membership::new(members().0, members().1)),
            1 => EntryPayload::Blank,
            _ => EntryPayload::Normal(command(at.index)),
        };
        Entry { log_id: log_id::<C>(at), payload }
    }

    fn truncate<C: RaftTypeConfig<NodeId: Id>>(
        log: &mut impl RaftLogStorage<C>,
        first: At,
        _: Option<At>,
    ) {
        block_on(log.truncate(log_id::<C>(first))).unwrap();
    }

    impl<C: RaftTypeConfig, K: Codec> RaftLogReader<C> for Plain<C, K> {
        async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
            &mut self,
            range: R,
        ) -> Outcome<C, Vec<C::Entry>> {
            Ok(self.rows(range))
        }
    }

    impl<C: RaftTypeConfig, K: Codec> RaftLogStorage<C> for Plain<C, K> {
        type LogReader = Self;

        async fn get_log_state(&mut self) -> Outcome<C, LogState<C>> {
            Ok(self.state())
        }

        async fn get_log_reader(&mut self) -> Self {
            Plain(Arc::clone(&self.0), PhantomData)
        }

        async fn save_vote(&mut self, vote: &Vote<C>) -> Outcome<C, ()> {
            let stored: Option<Vote<C>> = self.record(0);
            assert!(!stored.is_some_and(|stored| stored > *vote), "the vote falls");
            self.0.lock().vote = Some(encoded::<K>(vote));
            Ok(())
        }

        async fn read_vote(&mut self) -> Outcome<C, Option<Vote<C>>> {
            Ok(self.record(0))
        }

        async fn save_committed(&mut self, committed: Option<LogId<C>>) -> Outcome<C, ()> {
            self.0.lock().committed = committed.map(encoded::<K>);
            Ok(())
        }

        async fn read_committed(&mut self) -> Outcome<C, Option<LogId<C>>> {
            Ok(self.record(1))
        }

        async fn append<I: IntoIterator<Item = C::Entry> + Send>(
            &mut self,
            entries: I,
            done: LogFlushed<C>,
        ) -> Outcome<C, ()> {
            self.insert(entries);
            done.log_io_completed(Ok(()));
            Ok(())
        }

        async fn truncate(&mut self, first: LogId<C>) -> Outcome<C, ()> {
            self.0.lock().rows.split_off(&first.index);
            Ok(())
        }

        async fn purge(&mut self, last: LogId<C>) -> Outcome<C, ()> {
            self.purge_through(&last);
            Ok(())
        }
    }
}

pub mod v0_10 {
    use std::io;

    use openraft::entry::RaftEntry;
    use openraft::storage::{IOFlushed, LogState, RaftLogStorage, RaftLogStorageExt};
    use openraft::type_config::alias::{LogIdOf as LogId, VoteOf as Vote};
    use openraft::vote::{RaftLeaderId, RaftVote};
    use openraft::{Membership, RaftLogReader, RaftTypeConfig};
    use raftlog_openraft::v0_10::{LogStore, Switch};

    use super::*;

    const RESUMES: bool = false;

    program!(RaftTypeConfig<D = Command, Node = Peer, NodeId: Id, Term = u64, Membership: Members>);

    pub trait Members {
        fn sample() -> Self;
    }

    impl<N: Id + openraft::NodeId> Members for Membership<N, Peer> {
        fn sample() -> Self {
            Membership::new(members().0, members::<N>().1).unwrap()
        }
    }

    fn id_of<C: RaftTypeConfig>(entry: &C::Entry) -> LogId<C> {
        entry.log_id()
    }

    fn log_id<C: RaftTypeConfig<NodeId: Id, Term = u64>>(at: At) -> LogId<C> {
        LogId::<C>::new(C::LeaderId::new(at.term, C::NodeId::nth(at.node)).to_committed(), at.index)
    }

    fn vote<C: RaftTypeConfig<NodeId: Id, Term = u64>>(at: At, is_granted: bool) -> Vote<C> {
        Vote::<C>::from_leader_id(C::LeaderId::new(at.term, C::NodeId::nth(at.node)), is_granted)
    }

    fn entry<
        C: RaftTypeConfig<D = Command, Node = Peer, NodeId: Id, Term = u64, Membership: Members>,
    >(
        at: At,
        kind: u64,
    ) -> C::Entry {
        match kind {
            0 => C::Entry::new_membership(log_id::<C>(at), C::Membership::sample()),
            1 => C::Entry::new_blank(log_id::<C>(at)),
            _ => C::Entry::new_normal(log_id::<C>(at), command(at.index)),
        }
    }

    fn truncate<C: RaftTypeConfig<NodeId: Id, Term = u64>>(
        log: &mut impl RaftLogStorage<C>,
        _: At,
        before: Option<At>,
    ) {
        block_on(log.truncate_after(before.map(log_id::<C>))).unwrap();
    }

    impl<C: RaftTypeConfig, K: Codec> RaftLogReader<C> for Plain<C, K> {
        async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + Send>(
            &mut self,
            range: R,
        ) -> io::Result<Vec<C::Entry>> {
            Ok(self.rows(range))
        }

        async fn read_vote(&mut self) -> io::Result<Option<Vote<C>>> {
            Ok(self.record(0))
        }
    }

    impl<C: RaftTypeConfig, K: Codec> RaftLogStorage<C> for Plain<C, K> {
        type LogReader = Self;

        async fn get_log_state(&mut self) -> io::Result<LogState<C>> {
            Ok(self.state())
        }

        async fn get_log_reader(&mut self) -> Self {
            Plain(Arc::clone(&self.0), PhantomData)
        }

        async fn save_vote(&mut self, vote: &Vote<C>) -> io::Result<()> {
            let order = |vote: &Vote<C>| (vote.leader_id().clone(), vote.is_committed());
            let stored: Option<Vote<C>> = self.record(0);
            assert!(!stored.is_some_and(|stored| order(&stored) > order(vote)), "the vote falls");
            self.0.lock().vote = Some(encoded::<K>(vote));
            Ok(())
        }

        async fn save_committed(&mut self, committed: Option<LogId<C>>) -> io::Result<()> {
            self.0.lock().committed = committed.map(encoded::<K>);
            Ok(())
        }

        async fn read_committed(&mut self) -> io::Result<Option<LogId<C>>> {
            Ok(self.record(1))
        }

        async fn append<I: IntoIterator<Item = C::Entry> + Send>(
            &mut self,
            entries: I,
            done: IOFlushed<C>,
        ) -> io::Result<()> {
            self.insert(entries);
            done.io_completed(Ok(()));
            Ok(())
        }

        async fn truncate_after(&mut self, last: Option<LogId<C>>) -> io::Result<()> {
            self.0.lock().rows.split_off(&last.map_or(0, |last| last.index + 1));
            Ok(())
        }

        async fn purge(&mut self, last: LogId<C>) -> io::Result<()> {
            self.purge_through(&last);
            Ok(())
        }
    }
}
