//! Lets a loop store the HardState of a `Ready` before its entries, even in several parts.
//!
//! The new commit index is then meant for entries that the log does not have yet. If they replace others,
//! the stored commit index goes back, and follows the parts as they arrive.

use std::sync::{MutexGuard, PoisonError};

use raft::eraftpb::Entry;

use crate::{Error, LogStore, Persisting};
use raftlog_fastlog::Batch;
use raftlog_fastlog::policy::Ack;
use raftlog_model::LogIndex;

/// A commit index that has come before its entries.
#[derive(Clone, Copy)]
pub(crate) enum EarlyCommit {
    /// `set_hardstate` has replaced this commit index, and no `append` has followed yet.
    Replaced(LogIndex),
    /// The entries so far end before this commit index.
    Owed(LogIndex),
}

impl LogStore {
    #[inline]
    pub(crate) fn early_commit(&self) -> MutexGuard<'_, Option<EarlyCommit>> {
        self.remembered.early_commit.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Submits `entries`, with as much of an early commit index as they reach.
    pub(crate) fn submit_entries(&self, entries: &[Entry]) -> Result<Persisting, Error> {
        let Some((first, last)) = entries.first().zip(entries.last()) else {
            return self.submit_part(entries, None);
        };
        let Some(early) = self.early_commit().take() else {
            return self.submit_part(entries, None);
        };
        let mut hard = self.hard_state()?;
        let last_stored = self.group.bounds().map_or(0, |bounds| bounds.last().0);
        let announced = match early {
            EarlyCommit::Owed(commit) if first.index > last_stored => commit.0,
            EarlyCommit::Replaced(previous)
                if previous.0 < first.index
                    && first.index <= last_stored.min(hard.commit)
                    && last.term <= hard.term =>
            {
                // The commit index must not protect the entries that the new ones replace.
                let mut lowering = Batch::new();
                self.group.set_commit(&mut lowering, Some(previous));
                let _completes_before_the_entries =
                    self.group.submit_held(lowering, Ack::Written)?;
                hard.commit
            }
            _ => return self.submit_part(entries, None),
        };
        hard.commit = announced.min(last.index);
        let persisting = self.submit_part(entries, Some(&hard))?;
        if hard.commit < announced {
            *self.early_commit() = Some(EarlyCommit::Owed(LogIndex(announced)));
        }
        Ok(persisting)
    }
}
