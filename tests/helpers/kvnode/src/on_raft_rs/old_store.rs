//! The old log store for raft-rs, in protobuf. The log always begins after its snapshot.

use anyhow::{Result, ensure};
use protobuf::Message;
use raft::prelude::{ConfState, Entry, HardState, RaftState, Ready, Snapshot, Storage};
use raft::{GetEntriesContext, StorageError};
use raftlog_raft_rs::WritableStorage;

use super::Log;
use crate::tables::RedbLog;

fn failed(error: anyhow::Error) -> raft::Error {
    StorageError::Other(error.into()).into()
}

fn get<M: Message>(log: &RedbLog, key: &str) -> raft::Result<M> {
    Ok(M::parse_from_bytes(&log.record(key).map_err(failed)?.unwrap_or_default())?)
}

fn save(log: &RedbLog, entries: &[Entry], hard: Option<&HardState>) -> Result<()> {
    log.write(|logs, meta| {
        if let Some(first) = entries.first() {
            logs.retain_in(first.index.., |_, _| false)?;
        }
        for entry in entries {
            logs.insert(entry.index, &*entry.write_to_bytes()?)?;
        }
        if let Some(hard) = hard {
            meta.insert("hard_state", &*hard.write_to_bytes()?)?;
        }
        Ok(())
    })
}

fn replace_entries(log: &RedbLog, through: u64, snapshot: &Snapshot) -> Result<()> {
    log.write(|logs, meta| {
        logs.retain_in(..=through, |_, _| false)?;
        meta.insert("snapshot", &*snapshot.write_to_bytes()?)?;
        Ok(())
    })
}

impl Storage for RedbLog {
    fn initial_state(&self) -> raft::Result<RaftState> {
        Ok(RaftState::new(get(self, "hard_state")?, get(self, "conf_state")?))
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        _: impl Into<Option<u64>>,
        _: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        let rows = self.rows(low..high).map_err(failed)?;
        rows.iter().map(|row| Ok(Entry::parse_from_bytes(row)?)).collect()
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        if let Some(row) = self.rows(index..=index).map_err(failed)?.first() {
            return Ok(Entry::parse_from_bytes(row)?.term);
        }
        let base = self.snapshot(0, 0)?.take_metadata();
        if index == base.index { Ok(base.term) } else { Err(StorageError::Unavailable.into()) }
    }

    fn first_index(&self) -> raft::Result<u64> {
        Ok(self.snapshot(0, 0)?.get_metadata().index + 1)
    }

    fn last_index(&self) -> raft::Result<u64> {
        match self.last_row().map_err(failed)? {
            Some((index, _)) => Ok(index),
            None => Ok(self.first_index()? - 1),
        }
    }

    fn snapshot(&self, _: u64, _: u64) -> raft::Result<Snapshot> {
        get(self, "snapshot")
    }
}

impl Log for RedbLog {
    fn save_members(&self, members: &ConfState) -> Result<()> {
        self.set_record("conf_state", &members.write_to_bytes()?)
    }

    fn save_ready(&self, ready: &Ready) -> Result<()> {
        let snapshot = ready.snapshot();
        if !snapshot.is_empty() {
            replace_entries(self, u64::MAX, snapshot)?;
            self.save_members(snapshot.get_metadata().get_conf_state())?;
        }
        if ready.entries().is_empty() && ready.hs().is_none() {
            return Ok(());
        }
        save(self, ready.entries(), ready.hs())
    }

    fn save_commit(&self, commit: u64) -> Result<()> {
        save(self, &[], Some(&HardState { commit, ..get(self, "hard_state")? }))
    }

    fn purge_through(&self, snapshot: &Snapshot) -> Result<()> {
        replace_entries(self, snapshot.get_metadata().index, snapshot)
    }
}

impl WritableStorage for RedbLog {
    type Error = anyhow::Error;

    fn append(&mut self, entries: &[Entry]) -> Result<()> {
        save(self, entries, None)
    }

    fn set_hardstate(&mut self, hard: &HardState) -> Result<()> {
        let stored: HardState = get(self, "hard_state")?;
        let keeps_vote = hard.term == stored.term && [0, hard.vote].contains(&stored.vote);
        ensure!(hard.term > stored.term || keeps_vote, "a vote never falls");
        save(self, &[], Some(hard))
    }

    fn set_conf_state(&mut self, members: &ConfState) -> Result<()> {
        self.save_members(members)
    }

    fn apply_snapshot(&mut self, snapshot: &Snapshot) -> Result<()> {
        replace_entries(self, u64::MAX, snapshot)
    }

    fn save_snapshot(&mut self, snapshot: &Snapshot) -> Result<()> {
        self.purge_through(snapshot)
    }
}
