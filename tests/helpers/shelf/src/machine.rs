//! The state machine: keys and values in memory, and optionally in redb.

use std::collections::BTreeMap;
use std::sync::Arc;

use protobuf::Message as _;
use raft::prelude::*;
use redb2::{Database, ReadableTable, TableDefinition};

use crate::Result;

#[derive(Default)]
pub struct Machine {
    pub data: BTreeMap<String, String>,
    pub applied: u64,
    pub term: u64,
    pub conf: ConfState,
    pub db: Option<Arc<Database>>,
    pub group: String,
}

impl Machine {
    pub fn open(db: Option<Arc<Database>>, group: &str) -> Result<Machine> {
        let mut machine = Machine { db: db.clone(), group: group.into(), ..Default::default() };
        let Some(db) = db else { return Ok(machine) };
        let transaction = db.begin_write()?;
        for row in transaction
            .open_table(TableDefinition::<&str, &str>::new(&format!("items{group}")))?
            .iter()?
        {
            let (key, value) = row?;
            machine.data.insert(key.value().into(), value.value().into());
        }
        {
            let info = transaction
                .open_table(TableDefinition::<&str, &[u8]>::new(&format!("items_info{group}")))?;
            let number = |key: &str| {
                info.get(key)
                    .unwrap()
                    .map_or(0, |value| u64::from_be_bytes(value.value().try_into().unwrap()))
            };
            machine.applied = number("applied_index");
            machine.term = number("applied_term");
            machine.conf = ConfState::parse_from_bytes(
                &info.get("peers")?.map_or(vec![], |value| value.value().to_vec()),
            )?;
        }
        transaction.commit()?;
        Ok(machine)
    }

    pub fn save(&self, changed: &[String], clear: bool) -> Result<()> {
        let Some(db) = &self.db else { return Ok(()) };
        let transaction = db.begin_write()?;
        {
            let mut items = transaction
                .open_table(TableDefinition::<&str, &str>::new(&format!("items{}", self.group)))?;
            if clear {
                items.retain(|_, _| false)?;
            }
            for key in changed {
                items.insert(&**key, &*self.data[key])?;
            }
            let mut info = transaction.open_table(TableDefinition::<&str, &[u8]>::new(
                &format!("items_info{}", self.group),
            ))?;
            info.insert("applied_index", &self.applied.to_be_bytes()[..])?;
            info.insert("applied_term", &self.term.to_be_bytes()[..])?;
            info.insert("peers", &self.conf.write_to_bytes()?[..])?;
        }
        Ok(transaction.commit()?)
    }

    pub fn text(&self) -> String {
        self.data
            .iter()
            .fold("v1\n".into(), |text: String, (key, value)| text + key + "=" + value + "\n")
    }

    pub fn snapshot(&self) -> Snapshot {
        let mut snapshot = Snapshot { data: self.text().into_bytes().into(), ..Default::default() };
        let metadata = snapshot.mut_metadata();
        metadata.index = self.applied;
        metadata.term = self.term;
        metadata.set_conf_state(self.conf.clone());
        snapshot
    }

    pub fn install(&mut self, snapshot: &Snapshot) -> Result<()> {
        let text = std::str::from_utf8(&snapshot.data)?
            .strip_prefix("v1\n")
            .ok_or("a snapshot without data")?;
        self.data = text
            .lines()
            .filter_map(|line| line.split_once('='))
            .map(|(key, value)| (key.into(), value.into()))
            .collect();
        let metadata = snapshot.get_metadata();
        self.applied = metadata.index;
        self.term = metadata.term;
        self.conf = metadata.get_conf_state().clone();
        self.save(&self.data.keys().cloned().collect::<Vec<_>>(), true)
    }
}
