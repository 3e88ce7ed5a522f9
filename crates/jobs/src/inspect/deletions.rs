//! Finds where the deletion that an entry belongs to has begun.

use raftlog_model::{GroupId, IndexRange, LogIndex};
use raftlog_store::Input;
use raftlog_store::servers::undo::Deletion;

/// `None` if the entry `index` is no part of a deletion that began earlier, as far as raftlog can tell.
pub fn deletion_around(source: Input<'_>, index: LogIndex) -> Option<Deletion> {
    let find = source.description.server()?.operation.undo?.deletions?;
    let entries = source.store.entries(&GroupId::Unnamed, IndexRange::ALL).ok()?;
    find(&mut entries.flatten().map(|it| it.entry), index).into_iter().find(|it| it.begins < index)
}
