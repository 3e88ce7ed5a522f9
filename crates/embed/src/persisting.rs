//! [`Persisting`]: a write that was submitted, and can be awaited later.

use std::fmt;
use std::sync::Arc;

use crate::error::Error;
use raftlog_fastlog::Ticket;
use raftlog_fastlog::policy::Ack;

/// A write that the log has accepted. Reads see it, but it may not be durable yet.
///
/// It is done only when all earlier writes of its group are, so they may be awaited in any order.
///
/// The `Ready`s of many groups gather: the first wait or poll writes them all, with one sync. If nobody waits, that
/// write begins at most the duration of a sync after the last `Ready`, and within 5 ms. If the previous wait was for
/// a single `Ready`, the next one begins at once, unless the node is busy and has waited right after submitting.
///
/// Other writes begin at once if the log has a single group. With many groups they gather too, and if nobody
/// waits, they begin half a second after the last submission, and at the latest after five seconds.
#[must_use = "wait for it before the node acts on the write, or sends the persisted messages of a Ready"]
#[non_exhaustive]
pub struct Persisting {
    pub(crate) newest: Option<Arc<AwaitedWrite>>,
}

/// A batch, with the stage that it must reach.
pub(crate) struct AwaitedWrite {
    ticket: Ticket,
    mark: Ack,
    /// The group's newest earlier write that must reach a later stage. Writes reach each stage in order,
    /// so this write stands for all the others.
    earlier: Option<Arc<AwaitedWrite>>,
}

impl AwaitedWrite {
    /// The write that follows `previous` in its group.
    #[inline]
    pub(crate) fn after(
        previous: Option<Arc<AwaitedWrite>>,
        ticket: Ticket,
        mark: Ack,
    ) -> Arc<AwaitedWrite> {
        let mut earlier = None;
        if let Some(mut previous) = previous {
            // Usually the node has waited for the previous write, whose memory is then free.
            if let Some(unshared) = Arc::get_mut(&mut previous)
                && unshared.mark == mark
            {
                unshared.ticket = ticket;
                return previous;
            }
            earlier = Some(previous);
        }
        while let Some(write) = &earlier
            && write.mark <= mark
        {
            earlier = write.earlier.clone();
        }
        Arc::new(AwaitedWrite { ticket, mark, earlier })
    }
}

impl Persisting {
    /// Waits until this write and all earlier ones are durable. A commit index needs no sync.
    ///
    /// # Errors
    /// If the write or the sync fails. The log must then be opened again.
    pub fn wait(self) -> Result<(), Error> {
        for write in self.writes() {
            write.ticket.wait_for(write.mark)?;
        }
        Ok(())
    }

    /// Like [`Persisting::wait`], for any async runtime.
    ///
    /// # Errors
    /// As [`Persisting::wait`].
    pub async fn done(self) -> Result<(), Error> {
        for write in self.writes() {
            write.ticket.reaching(write.mark).await?;
        }
        Ok(())
    }

    /// The oldest write comes first, because its sync may cover the others.
    fn writes(&self) -> impl Iterator<Item = &AwaitedWrite> {
        // There is at most one write for each of the three stages.
        let newest = self.newest.as_deref();
        let middle = newest.and_then(|write| write.earlier.as_deref());
        let oldest = middle.and_then(|write| write.earlier.as_deref());
        [oldest, middle, newest].into_iter().flatten()
    }
}

impl fmt::Debug for Persisting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Persisting").finish_non_exhaustive()
    }
}
