//! The old log store for openraft, in postcard.

use std::ops::RangeBounds;

use openraft::storage::{LogFlushed, RaftLogStorage};
use openraft::{LogState, RaftLogReader, Vote};

use super::{Entry, LogId, StorageError, Types, failed};
use crate::tables::{RedbLog, get, set};

impl RaftLogReader<Types> for RedbLog {
    async fn try_get_log_entries<R: RangeBounds<u64> + Send>(
        &mut self,
        range: R,
    ) -> Result<Vec<Entry>, StorageError> {
        let rows = self.rows(range).map_err(failed)?;
        rows.iter().map(|row| postcard::from_bytes(row)).collect::<Result<_, _>>().map_err(failed)
    }
}

impl RaftLogStorage<Types> for RedbLog {
    type LogReader = RedbLog;

    async fn get_log_reader(&mut self) -> RedbLog {
        self.clone()
    }

    async fn get_log_state(&mut self) -> Result<LogState<Types>, StorageError> {
        let last_purged_log_id = get(self, "last_purged").map_err(failed)?;
        let last_log_id = match self.last_row().map_err(failed)? {
            Some((_, row)) => Some(postcard::from_bytes::<Entry>(&row).map_err(failed)?.log_id),
            None => last_purged_log_id,
        };
        Ok(LogState { last_purged_log_id, last_log_id })
    }

    async fn save_vote(&mut self, vote: &Vote<u64>) -> Result<(), StorageError> {
        if self.read_vote().await?.is_some_and(|stored| stored > *vote) {
            return Err(failed(anyhow::anyhow!("a vote never falls")));
        }
        set(self, "vote", vote).map_err(failed)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote<u64>>, StorageError> {
        get(self, "vote").map_err(failed)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        let Some(committed) = committed else { return Ok(()) };
        set(self, "committed", &committed).map_err(failed)
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        get(self, "committed").map_err(failed)
    }

    async fn append<I: IntoIterator<Item = Entry> + Send>(
        &mut self,
        entries: I,
        done: LogFlushed<Types>,
    ) -> Result<(), StorageError> {
        self.write(|logs, _| {
            for entry in entries {
                logs.insert(entry.log_id.index, &*postcard::to_stdvec(&entry)?)?;
            }
            Ok(())
        })
        .map_err(failed)?;
        done.log_io_completed(Ok(()));
        Ok(())
    }

    async fn truncate(&mut self, since: LogId) -> Result<(), StorageError> {
        self.write(|logs, _| Ok(logs.retain_in(since.index.., |_, _| false)?)).map_err(failed)
    }

    async fn purge(&mut self, last: LogId) -> Result<(), StorageError> {
        self.write(|logs, meta| {
            logs.retain_in(..=last.index, |_, _| false)?;
            meta.insert("last_purged", &*postcard::to_stdvec(&last)?)?;
            Ok(())
        })
        .map_err(failed)
    }
}
