//! Recognises a copy from which `migrate` has left out the entries before a hole.

use raftlog_model::LogIndex;
use raftlog_model::event::Observer;
use raftlog_store::{Input, Level, Store};

use crate::compare::Error;
use crate::node::NodeState;

/// The first entry of the one store, if it begins right after a hole of the other,
/// which a snapshot covers. No server needs the entries before such a hole.
///
/// # Errors
/// When a store cannot be read, or the observer cancels.
pub fn start_after_covered_hole(
    a: Input<'_>,
    b: Input<'_>,
    observer: &mut dyn Observer,
) -> Result<Option<LogIndex>, Error> {
    for (source, copy) in [(a, b), (b, a)] {
        let Some(start) = first_index(copy.store) else { continue };
        if first_index(source.store).is_none_or(|first| first >= start) {
            continue;
        }
        let node = NodeState::read(source, Level::Quick, None, None, observer)?;
        let [log] = node.logs.as_slice() else { continue };
        let follows_hole = log.holes.iter().any(|hole| hole.last().next() == Some(start));
        if follows_hole && !log.is_damaged && log.gaps().is_empty() {
            return Ok(Some(start));
        }
    }
    Ok(None)
}

/// `None` unless the store has exactly one log. The comparison itself reports a store that cannot be read.
fn first_index(store: &dyn Store) -> Option<LogIndex> {
    let groups = store.groups().ok()?;
    let [group] = groups.as_slice() else { return None };
    Some(store.state(group).ok()?.bounds?.first())
}
