//! What a replayed crash left of each group: entries, term and vote.

use schemars::JsonSchema;
use serde::Serialize;

use crate::oracle::{GroupContents, State, TERM_KEY, VOTE_KEYS};
use raftlog_model::{Candidate, HardState, HardStateView, Term, Vote};

/// One group before and after a crash.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct GroupLoss {
    /// The name of the group; null if it has none.
    pub group: Option<String>,
    /// The group as its callers knew it.
    pub acknowledged: GroupView,
    /// The group after the recovery; null if the log does not open, or lacks the group.
    pub recovered: Option<GroupView>,
    /// How many acknowledged entries are lost.
    pub lost_entries: u64,
    /// The index of the first of these entries; null if none is lost.
    pub first_lost: Option<u64>,
    /// The index of the last of these entries; null if none is lost.
    pub last_lost: Option<u64>,
}

/// The contents of a group.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct GroupView {
    /// How many entries it has.
    pub entries: u64,
    /// The index of the first entry; null if there is none.
    pub first_index: Option<u64>,
    /// The index of the last entry; null if there is none.
    pub last_index: Option<u64>,
    /// Term, vote and commit index.
    pub hard_state: HardStateView,
}

impl GroupView {
    fn of(group: &GroupContents) -> GroupView {
        let mut hard = group.state.hard.clone();
        if hard == HardState::default() {
            hard = hard_state_in_keys(group);
        }
        GroupView {
            entries: group.entries.len() as u64,
            first_index: group.entries.first().map(|entry| entry.index.0),
            last_index: group.entries.last().map(|entry| entry.index.0),
            hard_state: HardStateView::from(&hard),
        }
    }
}

/// hashicorp/raft stores its term and vote as stable keys.
fn hard_state_in_keys(group: &GroupContents) -> HardState {
    let bytes = |key: &[u8]| group.state.stable.get(key).map(|value| value.bytes.clone());
    let term = |key: &[u8]| Some(Term(u64::from_le_bytes(bytes(key)?[..].try_into().ok()?)));
    let [vote_term, vote_for] = VOTE_KEYS;
    let vote = Vote { term: term(vote_term), candidate: bytes(vote_for).map(Candidate::Bytes) };
    let vote = Some(vote).filter(|vote| *vote != Vote::default());
    HardState { term: term(TERM_KEY), vote, commit: None }
}

/// Compares each acknowledged group with the `recovered` log. An entry is lost if `surviving` lacks it.
/// The two differ if a deletion survived that was not acknowledged yet, which is no loss.
pub(crate) fn group_losses(
    acknowledged: &State,
    recovered: &State,
    surviving: &State,
) -> Vec<GroupLoss> {
    let mut losses = Vec::new();
    for (id, group) in acknowledged {
        let survivors = surviving.get(id);
        let mut lost = Vec::new();
        for entry in &group.entries {
            if !survivors.is_some_and(|survivors| survivors.holds(entry)) {
                lost.push(entry.index.0);
            }
        }
        losses.push(GroupLoss {
            group: id.name().map(str::to_owned),
            acknowledged: GroupView::of(group),
            recovered: recovered.get(id).map(GroupView::of),
            lost_entries: lost.len() as u64,
            first_lost: lost.first().copied(),
            last_lost: lost.last().copied(),
        });
    }
    losses
}
