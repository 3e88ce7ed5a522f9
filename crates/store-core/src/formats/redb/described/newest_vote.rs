//! An application on FastLog may keep its term and vote in the HardState, or go on writing the records that
//! it had in redb. Every reader of a FastLog takes whichever is newer, as a rollback does.

use crate::api::LogSource;
use crate::formats::embedded::{GroupLayout, current_candidate, entry_at};
use crate::formats::redb::described::layout::LogLayout;
use crate::formats::redb::described::own_records::has_own_records;
use crate::formats::redb::described::rollback::Returning;
use raftlog_model::{GroupId, HardState, LogState};

/// Whether the term and vote in the `recorded` keys stand, because the `own` HardState of the FastLog has
/// neither a later term nor a vote in the same term.
pub(super) fn has_newest_vote(recorded: &HardState, own: &HardState) -> bool {
    recorded.term > own.term || (recorded.term == own.term && current_candidate(own).is_none())
}

/// Gives `state`, which is that of `group` in the FastLog `store`, the newest term and vote. A `given`
/// layout takes the place of the one that the conversion has recorded.
pub fn settle_vote(
    state: &mut LogState,
    store: &dyn LogSource,
    group: &GroupId,
    given: Option<&LogLayout>,
) {
    // Such a log has no HardState, and its reader has taken the values from the keys.
    if has_own_records(state) {
        return;
    }
    if let Some(layout) = GroupLayout::in_store(state, store, group) {
        layout.settle(state);
        return;
    }
    let lookup = |index| entry_at(store, group, index);
    let Some(returning) = Returning::new(state.clone(), given, &lookup) else { return };
    let recorded = returning.recorded_hard_state();
    let adds_something = recorded.term > state.hard.term || current_candidate(&recorded).is_some();
    if adds_something && has_newest_vote(&recorded, &state.hard) {
        state.hard.term = recorded.term;
        state.hard.vote = recorded.vote;
    }
}
