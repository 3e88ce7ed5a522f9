//! [`Persisting`]: a write that was submitted, and can be awaited later.

use std::fmt;
use std::sync::Arc;

use crate::Error;
use raftlog_fastlog::Ticket;
use raftlog_fastlog::policy::Ack;

/// A write that the log has accepted. Reads see it, but it may not be durable yet.
///
/// It is done only when all earlier writes of its group are, so they may be awaited in any order.
///
/// The log begins to write a `Ready` at once, and so it does every write if it has a single group. With many
/// groups, the other writes gather: the first wait writes them all, with one sync. If nobody waits, the log
/// does that half a second after the last submission, and at the latest after five seconds.
#[must_use = "wait for it before the node acts on the write, or sends the persisted messages of a Ready"]
#[non_exhaustive]
pub struct Persisting {
    /// Each batch, with the stage that it must reach.
    pub(crate) writes: Vec<(Arc<Ticket>, Ack)>,
}

impl Persisting {
    /// Waits until this write and all earlier ones are durable. A commit index needs no sync.
    ///
    /// # Errors
    /// If the write or the sync fails. The log must then be opened again.
    pub fn wait(self) -> Result<(), Error> {
        for (ticket, mark) in self.writes {
            ticket.wait_for(mark)?;
        }
        Ok(())
    }

    /// Like [`Persisting::wait`], for any async runtime.
    ///
    /// # Errors
    /// As [`Persisting::wait`].
    pub async fn done(self) -> Result<(), Error> {
        for (ticket, mark) in self.writes {
            ticket.reaching(mark).await?;
        }
        Ok(())
    }
}

impl fmt::Debug for Persisting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Persisting").finish_non_exhaustive()
    }
}
