//! The state machines of all shards, and the list of this node's shards, in one redb file.
use crate::{Request, Res, Stored, Types, dec, enc, old::write, rows, stored};
use openraft::storage::{RaftSnapshotBuilder, RaftStateMachine, Snapshot};
use openraft::{BasicNode, Entry, EntryPayload, LogId, SnapshotMeta, StoredMembership};
use redb::{
    Database, ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition as Def,
    WriteTransaction,
};
use serde::de::DeserializeOwned;
use std::{collections::BTreeMap, io::Cursor, sync::Arc};

const DATA: Def<(u64, &str), &str> = Def::new("kv");
/// The value is `active` or `removing`.
const SHARDS: Def<u64, &str> = Def::new("shards");
type Meta = SnapshotMeta<u64, BasicNode>;
type Members = StoredMembership<u64, BasicNode>;

pub fn shards(db: &Database) -> Res<Vec<(u64, bool)>> {
    let Ok(table) = db.begin_read()?.open_table(SHARDS) else { return Ok(vec![]) };
    table.iter()?.map(|row| Ok(row.map(|(k, v)| (k.value(), v.value() == "active"))?)).collect()
}

pub fn register(db: &Database, shard: u64, status: &str) -> Res<()> {
    write(db, |tx| Ok(drop(tx.open_table(SHARDS)?.insert(shard, status)?)))
}

pub fn forget(db: &Database, shard: u64) -> Res<()> {
    write(db, |tx| {
        clear(tx, shard)?;
        rows::delete_records(tx, "sm", shard, &["last_applied", "last_membership", "snapshot"])?;
        Ok(drop(tx.open_table(SHARDS)?.remove(shard)?))
    })
}

fn clear(tx: &WriteTransaction, shard: u64) -> Res<()> {
    Ok(tx.open_table(DATA)?.retain_in((shard, "")..(shard + 1, ""), |_, _| false)?)
}

#[derive(Clone)]
pub struct Machine {
    pub db: Arc<Database>,
    pub shard: u64,
}

impl Machine {
    fn get<V: DeserializeOwned>(&self, tx: &ReadTransaction, name: &str) -> Res<Option<V>> {
        rows::record(tx, "sm", self.shard, name)?.map(|row| dec(&row)).transpose()
    }
    fn put(&self, tx: &WriteTransaction, name: &str, row: Vec<u8>) -> Res<()> {
        rows::put_record(tx, "sm", self.shard, name, &row)
    }
    pub fn view(&self) -> Res<(Option<LogId<u64>>, Members, BTreeMap<String, String>)> {
        let (tx, mut data) = (self.db.begin_read()?, BTreeMap::new());
        if let Ok(table) = tx.open_table(DATA) {
            for row in table.range((self.shard, "")..(self.shard + 1, ""))? {
                let (key, value) = row?;
                data.insert(key.value().1.to_owned(), value.value().to_owned());
            }
        }
        Ok((
            self.get(&tx, "last_applied")?,
            self.get(&tx, "last_membership")?.unwrap_or_default(),
            data,
        ))
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Stored<Snapshot<Types>> {
        let (last_log_id, last_membership, data) = stored(self.view())?;
        let meta = Meta {
            last_log_id,
            last_membership,
            snapshot_id: format!("{}-{}", self.shard, last_log_id.map_or(0, |id| id.index)),
        };
        let bytes = enc(&data);
        stored(write(&self.db, |tx| self.put(tx, "snapshot", enc(&(&meta, &bytes)))))?;
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) })
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Machine;
    async fn applied_state(&mut self) -> Stored<(Option<LogId<u64>>, Members)> {
        stored(self.view()).map(|(applied, members, _)| (applied, members))
    }
    async fn apply<I: IntoIterator<Item = Entry<Types>> + Send>(
        &mut self,
        entries: I,
    ) -> Stored<Vec<()>> {
        let mut replies = vec![];
        stored(write(&self.db, |tx| {
            for entry in entries {
                match entry.payload {
                    EntryPayload::Blank => {}
                    EntryPayload::Normal(Request::Put { key, value }) => {
                        drop(tx.open_table(DATA)?.insert((self.shard, &key[..]), &value[..])?)
                    }
                    EntryPayload::Normal(Request::Delete { key }) => {
                        drop(tx.open_table(DATA)?.remove((self.shard, &key[..]))?)
                    }
                    EntryPayload::Membership(m) => {
                        self.put(tx, "last_membership", enc(&Members::new(Some(entry.log_id), m)))?
                    }
                }
                self.put(tx, "last_applied", enc(&entry.log_id))?;
                replies.push(());
            }
            Ok(())
        }))?;
        Ok(replies)
    }
    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }
    async fn begin_receiving_snapshot(&mut self) -> Stored<Box<Cursor<Vec<u8>>>> {
        Ok(Box::default())
    }
    async fn install_snapshot(&mut self, meta: &Meta, bytes: Box<Cursor<Vec<u8>>>) -> Stored<()> {
        stored(write(&self.db, |tx| {
            clear(tx, self.shard)?;
            for (key, value) in dec::<BTreeMap<String, String>>(bytes.get_ref())? {
                tx.open_table(DATA)?.insert((self.shard, &key[..]), &value[..])?;
            }
            self.put(tx, "last_applied", enc(&meta.last_log_id.ok_or("an empty snapshot")?))?;
            self.put(tx, "last_membership", enc(&meta.last_membership))?;
            self.put(tx, "snapshot", enc(&(meta, bytes.get_ref())))
        }))
    }
    async fn get_current_snapshot(&mut self) -> Stored<Option<Snapshot<Types>>> {
        let found: Option<(Meta, Vec<u8>)> =
            stored((|| self.get(&self.db.begin_read()?, "snapshot"))())?;
        Ok(found.map(|(meta, bytes)| Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) }))
    }
}
