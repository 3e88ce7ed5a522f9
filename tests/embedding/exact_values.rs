//! An import and an export of openraft compare the values that the application's store returns.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::io::Cursor;
use std::marker::PhantomData;
use std::net::SocketAddrV6;
use std::ops::RangeBounds;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use openraft::storage::{LogFlushed, RaftLogStorage, RaftLogStorageExt};
use openraft::{Entry, EntryPayload, LogId, LogState, RaftLogReader, StorageError, Vote};
use raftlog_openraft::{
    Bincode, Bincode2, Codec, CodecError, Error, Json, LogStore, Msgpack, Postcard, Switch,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::{block_on, log_id};
use crate::support::case::Case;

/// A hasher without a random seed. The order of a collection then depends on its capacity.
type Fixed = BuildHasherDefault<DefaultHasher>;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Command {
    Patch(Option<Option<String>>),
    Flag(Option<()>),
    Limit(Option<f64>),
    Floats(f64, f32),
    Wide { high: u128, low: i128 },
    List(Vec<u8>),
    Map(HashMap<String, HashSet<u64>>),
    FixedMap(HashMap<String, u64, Fixed>, HashSet<u64, Fixed>),
    Pairs(Pairs),
    Address(SocketAddrV6),
}

/// A hash map that is written as an ordinary list.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "Vec<(u64, u64)>", into = "Vec<(u64, u64)>")]
struct Pairs(HashMap<u64, u64>);

impl From<Vec<(u64, u64)>> for Pairs {
    fn from(pairs: Vec<(u64, u64)>) -> Pairs {
        Pairs(pairs.into_iter().collect())
    }
}

impl From<Pairs> for Vec<(u64, u64)> {
    fn from(pairs: Pairs) -> Self {
        pairs.0.into_iter().collect()
    }
}

openraft::declare_raft_types!(Types: D = Command, R = ());

type Stored<T> = Result<T, StorageError<u64>>;

/// Postcard, followed by a checksum.
struct Checked;

impl Codec for Checked {
    const NAME: &'static str = "checked";

    fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, CodecError> {
        let mut bytes = Postcard::encode(value)?;
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        Ok(bytes)
    }

    fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, CodecError> {
        let (body, sum) = bytes.split_last_chunk().ok_or("too short")?;
        if *sum != crc32c::crc32c(body).to_le_bytes() {
            return Err("wrong checksum".into());
        }
        Postcard::decode(body)
    }
}

/// A store in memory. Its file only has a name.
#[derive(Clone)]
struct OwnStore {
    vote: Arc<Mutex<Option<Vote<u64>>>>,
    entries: Arc<Mutex<BTreeMap<u64, Entry<Types>>>>,
    /// What an append makes of a command.
    stores: fn(Command) -> Command,
}

impl RaftLogReader<Types> for OwnStore {
    async fn try_get_log_entries<R: RangeBounds<u64>>(
        &mut self,
        range: R,
    ) -> Stored<Vec<Entry<Types>>> {
        Ok(self.entries.lock().unwrap().range(range).map(|(_, entry)| entry.clone()).collect())
    }
}

impl RaftLogStorage<Types> for OwnStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Stored<LogState<Types>> {
        let last_log_id = self.entries.lock().unwrap().values().last().map(|entry| entry.log_id);
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn read_vote(&mut self) -> Stored<Option<Vote<u64>>> {
        Ok(*self.vote.lock().unwrap())
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Stored<()> {
        *self.vote.lock().unwrap() = Some(*vote);
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: LogFlushed<Types>) -> Stored<()>
    where
        I: IntoIterator<Item = Entry<Types>>,
    {
        for mut entry in entries {
            if let EntryPayload::Normal(command) = entry.payload {
                entry.payload = EntryPayload::Normal((self.stores)(command));
            }
            self.entries.lock().unwrap().insert(entry.log_id.index, entry);
        }
        flushed.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("no entry conflicts")
    }

    async fn purge(&mut self, _: LogId<u64>) -> Stored<()> {
        unreachable!("the log is never purged")
    }
}

fn append(log: &mut impl RaftLogStorage<Types>, commands: &[Command]) {
    let first = block_on(log.get_log_state()).unwrap().last_log_id.map_or(0, |id| id.index + 1);
    let entries = commands.iter().zip(first..).map(|(command, index)| Entry {
        log_id: log_id(1, 1, index),
        payload: EntryPayload::Normal(command.clone()),
    });
    block_on(log.save_vote(&Vote::new(1, 1))).unwrap();
    block_on(log.blocking_append(Vec::from_iter(entries))).unwrap();
}

fn commands_in(log: &mut impl RaftLogReader<Types>) -> Vec<Command> {
    let entries = block_on(log.try_get_log_entries(0..1000)).unwrap();
    let command_of = |entry: Entry<Types>| match entry.payload {
        EntryPayload::Normal(command) => command,
        _ => unreachable!("there are only commands"),
    };
    entries.into_iter().map(command_of).collect()
}

/// A node whose FastLog has the codec `K`.
struct Node<K> {
    case: Case,
    store: OwnStore,
    codec: PhantomData<K>,
}

impl<K: Codec> Node<K> {
    fn with(commands: &[Command]) -> Node<K> {
        let mut store =
            OwnStore { vote: Arc::default(), entries: Arc::default(), stores: |command| command };
        append(&mut store, commands);
        Node { case: Case::empty(), store, codec: PhantomData }
    }

    async fn open(&self, path: PathBuf) -> std::io::Result<OwnStore> {
        std::fs::write(path, "the program's own store")?;
        Ok(self.store.clone())
    }

    fn import(&self) -> Result<LogStore<Types, K>, Error> {
        block_on(self.open(self.case.path("old"))).unwrap();
        let builder = LogStore::<Types, K>::builder(self.case.path("log"));
        block_on(
            builder.allow_lossy_codec().import_from(self.case.path("old"), |path| self.open(path)),
        )
    }

    fn export(&self) -> Result<(), Error> {
        let builder = LogStore::<Types, K>::builder(self.case.path("log"));
        block_on(builder.export_to(self.case.path("old"), |path| self.open(path)))
    }
}

fn through<K: Codec>(command: Command) -> Command {
    K::decode(&K::encode(&command).unwrap()).unwrap()
}

/// Commands that every codec preserves.
fn ordinary_commands() -> Vec<Command> {
    let mut fixed_map = HashMap::with_capacity_and_hasher(500, Fixed::default());
    fixed_map.extend((0..20).map(|number| (format!("key{number}"), number)));
    let mut fixed_set = HashSet::with_capacity_and_hasher(500, Fixed::default());
    fixed_set.extend(0..20);
    vec![
        Command::Patch(None),
        Command::Patch(Some(Some("a@example.com".to_owned()))),
        Command::Limit(Some(0.1 + 0.2)),
        Command::Floats(5e-324, -0.0),
        Command::Wide { high: u128::MAX, low: i128::MIN },
        Command::List(vec![3, 1, 2]),
        Command::Map((0..9).map(|key| (format!("key{key}"), (key..key + 9).collect())).collect()),
        Command::FixedMap(fixed_map, fixed_set),
        Command::Address("[fe80::1]:80".parse().unwrap()),
    ]
}

#[test]
fn an_import_refuses_a_value_that_the_codec_changes() {
    #[track_caller]
    fn assert_refused<K: Codec>(command: Command) {
        let node = Node::<K>::with(&[Command::Patch(None), command, Command::Patch(None)]);
        let Err(Error::Import { what, .. }) = node.import() else { panic!("not refused") };
        assert!(what.contains("entry 1") && what.contains(K::NAME), "{what}");
        assert!(!node.case.path("old.imported").exists());
    }
    assert_refused::<Json>(Command::Patch(Some(None)));
    assert_refused::<Json>(Command::Flag(Some(())));
    assert_refused::<Json>(Command::Limit(Some(f64::INFINITY)));
    assert_refused::<Json>(Command::Limit(Some(f64::NAN)));
    assert_refused::<Msgpack>(Command::Patch(Some(None)));
    assert_refused::<Postcard>(Command::Address("[fe80::1%7]:80".parse().unwrap()));
}

#[test]
fn a_codec_that_preserves_those_values_imports_them() {
    let commands =
        [Command::Patch(Some(None)), Command::Flag(Some(())), Command::Limit(Some(f64::NAN))];
    let mut log = Node::<Postcard>::with(&commands).import().unwrap();
    assert_eq!(format!("{:?}", commands_in(&mut log)), format!("{commands:?}"));
}

#[test]
fn ordinary_values_move_to_every_codec_and_back() {
    fn check<K: Codec>(commands: &[Command]) {
        let mut node = Node::<K>::with(commands);
        let mut log = node.import().unwrap();
        assert_eq!(commands_in(&mut log), commands, "{}", K::NAME);
        append(&mut log, commands);
        block_on(log.close()).unwrap();
        node.store.stores = through::<Json>;
        node.export().unwrap();
        assert_eq!(commands_in(&mut node.store), [commands, commands].concat(), "{}", K::NAME);
    }
    let mut commands = ordinary_commands();
    check::<Checked>(&commands);
    commands.push(Command::Pairs(Pairs((0..9).map(|key| (key, key)).collect())));
    check::<Checked>(&commands);
    check::<Json>(&commands);
    check::<Postcard>(&commands);
    check::<Msgpack>(&commands);
    check::<Bincode>(&commands);
    check::<Bincode2>(&commands);
}

#[test]
fn an_export_refuses_a_store_that_changes_a_value() {
    #[track_caller]
    fn assert_refused<K: Codec>(command: Command, stores: fn(Command) -> Command) {
        let mut node = Node::<K>::with(&[Command::Patch(None)]);
        let mut log = node.import().unwrap();
        append(&mut log, &[command]);
        block_on(log.close()).unwrap();
        node.store.stores = stores;
        let Err(Error::Import { what, .. }) = node.export() else { panic!("not refused") };
        assert!(what.contains("entry 1"), "{what}");
        assert!(node.case.path("log").exists());
    }
    assert_refused::<Postcard>(Command::Patch(Some(None)), through::<Json>);
    assert_refused::<Json>(Command::Patch(None), |_| Command::Patch(Some(None)));
    assert_refused::<Json>(Command::Floats(0.0, 0.0), |_| Command::Floats(-0.0, 0.0));
    assert_refused::<Checked>(Command::List(vec![1, 2]), |_| Command::List(vec![2, 1]));
}

#[test]
fn an_export_keeps_the_original_of_an_entry_that_an_earlier_release_has_changed() {
    let mut node = Node::<Json>::with(&[Command::Patch(None)]);
    block_on(node.import().unwrap().close()).unwrap();
    let original = [Command::Patch(Some(None))];
    node.store = Node::<Json>::with(&original).store;
    node.export().unwrap();
    assert_eq!(commands_in(&mut node.store), original);
}
