//! Checks the state of a base against the chain, without a replay. These checks can show that a
//! state has another history, but never prove that it has the node's. Only `proof` can do that.

use std::path::Path;

use raftlog_model::{Entry, IndexRange, LogIndex};

use crate::rewind::chain::Chain;
use crate::rewind::history::{AFTER_RESTORE, explain_restore};
use crate::rewind::indexes::{after, next};
use crate::rewind::input::{Files, Input, Kind, State};
use crate::rewind::{Error, Refusal, saved};

/// This many entries before the end of a saved state are searched for its last write.
const PROBED_ENTRIES: u64 = 4_096;
/// An archive records its time in whole seconds.
const CLOCK_SLACK_S: i64 = 2;

/// The error for a `base` whose state has another history.
pub(super) fn foreign_state(chain: &Chain<'_>, base: &Path, why: &str) -> Error {
    let refusal =
        Refusal::Foreign { base: base.to_owned(), why: format!("{why}. {AFTER_RESTORE}") };
    explain_restore(refusal.into(), chain.node, chain.bases)
}

/// Refuses `base` if the members or the term of its `state` contradict the chain.
pub(super) fn check_members_and_term(
    chain: &Chain<'_>,
    base: &Path,
    state: &State,
) -> Result<(), Error> {
    if has_other_members(chain, state) {
        return Err(foreign_state(chain, base, "it has different members"));
    }
    let last = chain.entry(state.index)?;
    let following = chain.entry(next(state.index))?;
    let Some(term) = state.term else { return Ok(()) };
    let ends_in_other_term = last.is_some_and(|entry| entry.term != term);
    let term_would_fall = following.is_some_and(|entry| entry.term < term);
    if ends_in_other_term || term_would_fall {
        return Err(foreign_state(chain, base, "its last entry has a different term"));
    }
    Ok(())
}

/// Whether both the state and the logs list members, and the two have no member in common.
fn has_other_members(chain: &Chain<'_>, state: &State) -> bool {
    let inputs = chain.links.iter().map(|link| link.input).chain([chain.node]);
    let logs = inputs.filter_map(Input::summary);
    let lists = logs.flat_map(|log| log.membership.iter().chain(&log.earlier).chain(&log.founders));
    let known = Vec::from_iter(lists.flat_map(|list| &list.servers).map(|server| &server.id));
    let has_common_member = state.members.iter().any(|member| known.contains(&&member.id));
    !known.is_empty() && !state.members.is_empty() && !has_common_member
}

/// Refuses a saved file that does not fit the chain's last writes up to `index`, where its state
/// ends. This test is weaker than a replay, but needs no second state.
pub(super) fn check_last_write(
    chain: &Chain<'_>,
    files: &Files,
    index: LogIndex,
) -> Result<(), Error> {
    let last = chain.entry(index)?;
    let without_hole = after(chain.complete_after(index), index);
    let probed = entries_before_state(index).and_then(|range| range.intersection(without_hole?));
    let why = match &files.kind {
        Kind::SavedStore(store) if store.contradicts(chain.entries(probed))? => {
            "its newest key was not written by any entry of this log"
        }
        Kind::Archive(saved_s) if last.is_some_and(|entry| is_later(&entry, *saved_s)) => {
            "it was saved before its last entry was written to this log"
        }
        // Only the archive of a server with a state file has rows that raftlog can search.
        Kind::Archive(_)
            if chain.node.uses_state_file()
                && saved::lacks_last_write(files, chain.entries(probed))? =>
        {
            "it does not contain the last write that this log has before its index"
        }
        _ => return Ok(()),
    };
    Err(foreign_state(chain, &files.source, why))
}

/// The entries that are searched for the last write of a state that ends at `index`.
pub(crate) fn entries_before_state(index: LogIndex) -> Option<IndexRange> {
    after(LogIndex(index.0.saturating_sub(PROBED_ENTRIES)), index)
}

/// Whether `entry` was appended after an archive was saved. An archive without a time has 0.
fn is_later(entry: &Entry, saved_s: u64) -> bool {
    let Some(appended) = entry.extra.appended_at.instant() else { return false };
    saved_s > 0 && appended.unix_seconds.saturating_sub(CLOCK_SLACK_S) > saved_s.cast_signed()
}
