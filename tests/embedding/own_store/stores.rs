//! An application's own log store on any database, for both Raft libraries. It refuses the calls that
//! its library would never make.

use std::io::Cursor;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;

use openraft::storage::{LogFlushed, LogState, RaftLogStorage};
use openraft::{AnyError, Entry, LogId, RaftLogReader, StorageError, StorageIOError, Vote};
use protobuf::Message;
use raft::eraftpb::{self, ConfState, HardState, Snapshot};
use raft::{GetEntriesContext, RaftState, Storage};
use raftlog_openraft::{Codec, Postcard};
use raftlog_raft_rs::WritableStorage;

openraft::declare_raft_types!(pub Types: D = String, R = String);

pub type Row = (u64, Vec<u8>);
pub const TABLES: [&str; 3] = ["logs", "meta", "snapshots"];
pub const ALL_KEYS: Range<u64> = 0..1 << 62;
// The keys of the table `meta`.
const VOTE: u64 = 1;
const COMMITTED: u64 = 2;
const PURGED: u64 = 3;
const MEMBERS: u64 = 4;
pub const SNAPSHOT: u64 = 5;
pub const CLUSTER_ID: u64 = 6;

pub trait Database: Send + Sync {
    fn rows(&self, table: &str, keys: Range<u64>) -> Vec<Row>;
    /// Removes the rows with the keys `removed`, and then inserts `rows`.
    fn write(&self, table: &str, removed: Range<u64>, rows: Vec<Row>);

    fn last_entry(&self) -> Option<Row> {
        self.rows("logs", ALL_KEYS).pop()
    }
}

#[derive(Clone)]
pub struct OwnStore(pub Arc<dyn Database>);

fn require(is_met: bool, rule: &str) -> Result<(), String> {
    if is_met { Ok(()) } else { Err(rule.to_owned()) }
}

fn refusal(rule: String) -> StorageError<u64> {
    StorageIOError::write(AnyError::error(rule)).into()
}

impl OwnStore {
    pub fn get(&self, key: u64) -> Option<Vec<u8>> {
        self.0.rows("meta", key..key + 1).pop().map(|(_, value)| value)
    }

    pub fn put(&self, key: u64, value: Vec<u8>) {
        self.0.write("meta", 0..0, vec![(key, value)]);
    }

    pub fn all_rows(&self) -> [Vec<Row>; 3] {
        TABLES.map(|table| self.0.rows(table, ALL_KEYS))
    }

    fn id(&self, key: u64) -> Option<LogId<u64>> {
        Postcard::decode(&self.get(key)?).unwrap()
    }

    pub fn put_id(&self, key: u64, id: Option<LogId<u64>>) {
        self.put(key, Postcard::encode(&id).unwrap());
    }

    fn last_id(&self) -> Option<LogId<u64>> {
        let id = |(_, row): Row| Postcard::decode::<Entry<Types>>(&row).unwrap().log_id;
        self.0.last_entry().map(id).or(self.id(PURGED))
    }

    fn message<M: Message>(&self, key: u64) -> M {
        M::parse_from_bytes(&self.get(key).unwrap_or_default()).unwrap()
    }

    fn put_message(&self, key: u64, message: &impl Message) {
        self.put(key, message.write_to_bytes().unwrap());
    }

    fn commit(&self) -> u64 {
        self.message::<HardState>(VOTE).commit
    }
}

type Outcome<T> = Result<T, StorageError<u64>>;

impl RaftLogReader<Types> for OwnStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> Outcome<Vec<Entry<Types>>> {
        let (Bound::Included(start), Bound::Excluded(end)) =
            (range.start_bound(), range.end_bound())
        else {
            return Err(refusal("a read has a start and an end".to_owned()));
        };
        let rows = self.0.rows("logs", *start..*end);
        Ok(rows.into_iter().map(|(_, row)| Postcard::decode(&row).unwrap()).collect())
    }
}

impl RaftLogStorage<Types> for OwnStore {
    type LogReader = OwnStore;

    async fn get_log_reader(&mut self) -> OwnStore {
        self.clone()
    }

    async fn get_log_state(&mut self) -> Outcome<LogState<Types>> {
        Ok(LogState { last_purged_log_id: self.id(PURGED), last_log_id: self.last_id() })
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Outcome<()> {
        require(Some(*vote) >= self.read_vote().await?, "a vote never falls").map_err(refusal)?;
        self.put(VOTE, Postcard::encode(vote).unwrap());
        Ok(())
    }

    async fn read_vote(&mut self) -> Outcome<Option<Vote<u64>>> {
        Ok(self.get(VOTE).map(|bytes| Postcard::decode(&bytes).unwrap()))
    }

    async fn save_committed(&mut self, id: Option<LogId<u64>>) -> Outcome<()> {
        require(id <= self.last_id(), "only stored entries are committed").map_err(refusal)?;
        self.put_id(COMMITTED, id);
        Ok(())
    }

    async fn read_committed(&mut self) -> Outcome<Option<LogId<u64>>> {
        Ok(self.id(COMMITTED))
    }

    async fn append<I>(&mut self, entries: I, done: LogFlushed<Types>) -> Outcome<()>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        let row = |entry: Entry<Types>| (entry.log_id.index, Postcard::encode(&entry).unwrap());
        let rows: Vec<Row> = entries.into_iter().map(row).collect();
        let continues = self.last_id().is_none_or(|last| last.index + 1 == rows[0].0);
        require(continues, "an append continues the log").map_err(refusal)?;
        self.0.write("logs", 0..0, rows);
        done.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, first: LogId<u64>) -> Outcome<()> {
        require(Some(first) > self.id(COMMITTED), "committed entries stay").map_err(refusal)?;
        self.0.write("logs", first.index..ALL_KEYS.end, Vec::new());
        Ok(())
    }

    async fn purge(&mut self, last: LogId<u64>) -> Outcome<()> {
        require(Some(last) <= self.id(SNAPSHOT), "a snapshot precedes a purge").map_err(refusal)?;
        let is_install = self.last_id().is_none_or(|own| own.index < last.index);
        require(is_install || Some(last) <= self.id(COMMITTED), "a commit precedes a purge")
            .map_err(refusal)?;
        self.put_id(PURGED, Some(last));
        self.0.write("logs", 0..last.index + 1, Vec::new());
        Ok(())
    }
}

impl Storage for OwnStore {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(self.message(VOTE), self.message(MEMBERS)))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max_size: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<eraftpb::Entry>> {
        let (mut entries, mut bytes, limit) = (Vec::new(), 0, max_size.into().unwrap_or(u64::MAX));
        for (_, row) in (low..high).flat_map(|index| self.0.rows("logs", index..index + 1)) {
            bytes += row.len() as u64;
            if bytes > limit && !entries.is_empty() {
                break;
            }
            entries.push(Message::parse_from_bytes(&row).unwrap());
        }
        Ok(entries)
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        let entry = self.entries(index, index + 1, None, GetEntriesContext::empty(false))?.pop();
        let entry = entry.unwrap_or_else(|| self.message(PURGED));
        if entry.index == index {
            Ok(entry.term)
        } else {
            Err(raft::StorageError::Unavailable.into())
        }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.message::<eraftpb::Entry>(PURGED).index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        Ok(self.0.last_entry().map_or(self.first_index()? - 1, |(index, _)| index))
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        Ok(self.message(SNAPSHOT))
    }
}

impl WritableStorage for OwnStore {
    type Error = String;

    fn append(&mut self, entries: &[eraftpb::Entry]) -> Result<(), String> {
        let first = entries[0].index;
        require(first > self.commit(), "committed entries stay")?;
        require(first <= self.last_index().unwrap() + 1, "an append continues the log")?;
        let rows = entries.iter().map(|entry| (entry.index, entry.write_to_bytes().unwrap()));
        self.0.write("logs", first..ALL_KEYS.end, rows.collect());
        Ok(())
    }

    fn set_hardstate(&mut self, hard: &HardState) -> Result<(), String> {
        require(hard.commit <= self.last_index().unwrap(), "only stored entries are committed")?;
        let stored: HardState = self.message(VOTE);
        let keeps_vote = hard.term == stored.term && [0, hard.vote].contains(&stored.vote);
        require(hard.term > stored.term || keeps_vote, "a vote never falls")?;
        self.put_message(VOTE, hard);
        Ok(())
    }

    fn set_conf_state(&mut self, members: &ConfState) -> Result<(), String> {
        self.put_message(MEMBERS, members);
        Ok(())
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), String> {
        let (index, term) = (snapshot.get_metadata().index, snapshot.get_metadata().term);
        require(index > self.commit(), "committed entries stay")?;
        self.put_message(SNAPSHOT, snapshot);
        self.put_message(PURGED, &eraftpb::Entry { index, term, ..Default::default() });
        self.0.write("logs", ALL_KEYS, Vec::new());
        Ok(())
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot) -> Result<(), String> {
        require(snapshot.get_metadata().index <= self.commit(), "a commit precedes a snapshot")?;
        self.put_message(SNAPSHOT, snapshot);
        Ok(())
    }

    fn compact_to(&mut self, first: u64) -> Result<bool, String> {
        let (index, term) = (first - 1, self.term(first - 1).unwrap());
        let covered = self.message::<Snapshot>(SNAPSHOT).get_metadata().index;
        require(index <= covered, "a snapshot precedes a purge")?;
        self.put_message(PURGED, &eraftpb::Entry { index, term, ..Default::default() });
        self.0.write("logs", 0..first, Vec::new());
        Ok(true)
    }
}
