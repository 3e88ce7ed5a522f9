//! Implements `NodeLog` for FastLog, so that it can be one of the two logs of a `DualLog`.

use raftlog_fastlog::format::GroupNo;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, FastLog, Refusal};
use raftlog_model::{Entry, GroupId, IndexRange, LogState};

use crate::dual::{Action, Change, Failure, NodeLog};
use crate::node::describe_group;

impl NodeLog for FastLog {
    fn groups(&self) -> Result<Vec<GroupId>, Failure> {
        Ok(FastLog::groups(self).into_iter().map(|(id, _)| id).collect())
    }

    fn state(&self, group: &GroupId) -> Result<Option<LogState>, Failure> {
        Ok(self.group(group).and_then(|number| FastLog::state(self, number)))
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Vec<Entry>, Failure> {
        let Some(number) = self.group(group) else { return Ok(Vec::new()) };
        let entries = FastLog::entries(self, number, range);
        Ok(entries.map(|placed| placed.map(|placed| placed.entry)).collect::<Result<_, _>>()?)
    }

    /// Writes the changes in as few batches as possible. A batch cannot create a group, so groups
    /// are created between batches. Removing a group ends a batch, because later changes may belong
    /// to a new group with the same name but a different number.
    fn write(&self, changes: &[Change]) -> Result<(), Failure> {
        let mut batch = Batch::new();
        for Change { group, action } in changes {
            match action {
                Action::Create => {
                    flush(self, &mut batch)?;
                    self.create_group(group)?;
                    if self.promise().ack != Ack::Durable {
                        self.sync()?;
                    }
                }
                Action::Remove => {
                    batch.remove_group(number_of(self, group)?);
                    flush(self, &mut batch)?;
                }
                action => add(&mut batch, number_of(self, group)?, action)?,
            }
        }
        flush(self, &mut batch)
    }

    fn purge(&self) -> Result<(), Failure> {
        FastLog::purge(self)?;
        Ok(())
    }
}

/// A change names a group that does not exist.
#[derive(Debug, thiserror::Error)]
#[error("there is no {}", describe_group(group))]
struct NoGroup {
    group: GroupId,
}

fn number_of(log: &FastLog, group: &GroupId) -> Result<GroupNo, NoGroup> {
    log.group(group).ok_or_else(|| NoGroup { group: group.clone() })
}

/// Adds an action to the batch, except `Create` and `Remove`, which [`NodeLog::write`] handles.
fn add(batch: &mut Batch, group: GroupNo, action: &Action) -> Result<(), Refusal> {
    match action {
        Action::Create | Action::Remove => {}
        Action::Append(entries) => batch.append(group, entries)?,
        Action::Truncate(first) => batch.truncate(group, *first),
        Action::Compact(through, applied) => batch.compact(group, *through, *applied),
        Action::StartAfter(dropped) => batch.start_after(group, *dropped),
        Action::Marker(snapshot, applied) => batch.snapshot_marker(group, snapshot, *applied)?,
        Action::Note(snapshot) => batch.snapshot_note(group, snapshot)?,
        Action::Hard(hard) => batch.hard_state(group, hard)?,
        Action::SetStable(key, value) => batch.set_stable(group, key, value)?,
        Action::RemoveStable(key) => batch.remove_stable(group, key)?,
    }
    Ok(())
}

/// Writes the batch and waits until it is durable, even if the log acknowledges writes earlier.
fn flush(log: &FastLog, batch: &mut Batch) -> Result<(), Failure> {
    let batch = std::mem::take(batch);
    if !batch.is_empty() {
        log.submit(batch)?.wait_for(Ack::Durable)?;
    }
    Ok(())
}
