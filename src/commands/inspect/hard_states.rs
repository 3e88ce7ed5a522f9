//! What `dump` prints before the entries: the term, the vote and the commit index of each group.

use std::collections::BTreeMap;

use raftlog_jobs::advice::Step;
use raftlog_jobs::inspect::GroupView;
use raftlog_jobs::words;
use raftlog_model::{Durability, Findings, GroupId, HardStateView, LogIndex};
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::inspect::overview::{NotRead, Unknown, hard_state_with_grant};
use crate::terminal::durability;
use crate::terminal::style::Paint;

pub(crate) struct HardStates {
    pub groups: Vec<GroupView>,
    /// Whether a majority has granted the vote, for each group that records it.
    pub grants: BTreeMap<GroupId, bool>,
    pub not_read: NotRead,
    /// The level with which a FastLog opens.
    pub durability: Option<Durability>,
    /// What a quick check of the store has found.
    pub findings: Findings,
    /// Whether no entries follow.
    pub is_without_entries: bool,
    /// The next step if the store is damaged.
    pub step_to_verify: Step,
}

/// The HardState of a group. These lines come before all entries.
#[derive(Serialize, JsonSchema)]
#[serde(tag = "type", rename = "hard-state")]
pub(crate) struct HardStateLine {
    /// The group name; null for the unnamed group.
    group: GroupId,
    /// A field is null if the store does not record it, or if raftlog cannot read it.
    #[serde(flatten)]
    hard_state: HardStateView,
    #[serde(flatten)]
    unknown: Unknown,
    /// Whether a majority has granted the vote, which openraft calls `committed`. Null if the store does
    /// not record that, or if raftlog cannot read it.
    vote_granted: Option<bool>,
    /// The first index in the log, whichever entries are selected; null if the log is empty.
    first_index: Option<LogIndex>,
    /// The last index in the log; null if the log is empty.
    last_index: Option<LogIndex>,
}

impl HardStates {
    pub fn lines(&self) -> impl Iterator<Item = HardStateLine> {
        self.groups.iter().map(|group| HardStateLine {
            group: group.group.clone(),
            hard_state: group.hard_state.clone(),
            unknown: self.not_read.unknown,
            vote_granted: self.grants.get(&group.group).copied(),
            first_index: group.first_index,
            last_index: group.last_index,
        })
    }

    /// A line for each group, after a line about damage if there is any.
    pub fn text(&self, paint: Paint) -> String {
        let mut text = match self.findings.errors() {
            0 => String::new(),
            errors => format!(
                "{}  this store has {}, so the dump may be incomplete or wrong\n",
                paint.bad("DAMAGED"),
                words::count(errors, "error", "errors")
            ),
        };
        if self.groups.is_empty() {
            text.push_str("this store contains no log, and therefore no HardState\n");
        }
        for group in &self.groups {
            let label = match group.group.name() {
                None if self.groups.len() == 1 => "HardState".to_owned(),
                None => "HardState of the unnamed group".to_owned(),
                Some(_) => format!("HardState of {}", words::group(&group.group)),
            };
            let is_granted = self.grants.get(&group.group).copied();
            let state = hard_state_with_grant(group, self.not_read, is_granted);
            text.push_str(&format!("{}  {state}\n", paint.strong(label)));
        }
        text += &durability::note_line(self.durability);
        paint.folded(&text)
    }
}
