//! What a comparison needs to know about the nodes of an application on openraft or raft-rs. Their logs may
//! lack the node's id and the members, and may differ in their encoding.

mod names;
mod placement;

use std::collections::BTreeSet;

use raftlog_model::{EntryKind, GroupId, IndexRange, LogId};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::{EntryForm, Marks, recorded_node_id};
use raftlog_store::servers::Recovers;
use raftlog_store::{Format, Recognised};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::node::election::Given;
use crate::node::{Log, Membership, NodeState};

pub(crate) use names::{NamedNode, identify};
pub(crate) use placement::{contradicts_ids, contradicts_names, is_sharded};

/// The facts about an application's node that its entries do not show.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub(crate) struct Application {
    /// The id that its log records, or else the text of its file `node-id`.
    pub stated_id: Option<String>,
    /// The encodings of its entries. Null stands for a log that has several.
    encodings: BTreeSet<Option<String>>,
    /// Whether raftlog recognises every membership entry.
    shows_kinds: bool,
}

/// Whether a log in this format belongs to a program that has no procedure to replace its members.
pub(crate) fn is_embedded(log: &Recognised) -> bool {
    matches!(log.format, Format::Redb | Format::FastLog)
        && log.server().is_none_or(|server| server.operation.recovers == Recovers::Unknown)
}

/// The id that the application has stated for its node. A node with another id in each group has none.
pub(super) fn stated_id(description: &Recognised, logs: &[Log]) -> Option<String> {
    let mut recorded =
        BTreeSet::from_iter(logs.iter().filter_map(|log| recorded_node_id(&log.state)));
    match recorded.len() {
        0 => description.stated_id().map(str::to_owned),
        1 => recorded.pop_first(),
        _ => None,
    }
}

impl Application {
    /// `None` for a server, also if its log was converted.
    pub(super) fn of(description: &Recognised, logs: &[Log]) -> Option<Application> {
        let has_marks = logs.iter().any(|log| Marks::of(&log.state).is_some());
        if !is_embedded(description) || !description.is_of_application() || !has_marks {
            return None;
        }
        let with_entries = logs.iter().filter(|log| log.last.is_some());
        let forms =
            Vec::from_iter(with_entries.map(|log| EntryForm::of(&log.state).unwrap_or_default()));
        Some(Application {
            stated_id: stated_id(description, logs),
            shows_kinds: forms.iter().all(|form| form.shows_kinds),
            encodings: forms.into_iter().map(|form| form.name).collect(),
        })
    }
}

impl Application {
    /// Whether the names of its encodings show that the application runs raft-rs.
    pub(crate) fn has_encoding_of_raft_rs(&self) -> bool {
        let of_raft_rs = ValueCodec::IN_REDB.iter().filter(|codec| codec.is_of_raft_rs());
        let mut names = of_raft_rs.map(|codec| codec.as_str());
        names.any(|name| self.encodings.iter().flatten().any(|own| own.ends_with(name)))
    }
}

impl NodeState {
    /// The entries that the node lacks. An application's own records may explain a gap, and it is then no error.
    pub(crate) fn gaps_in(&self, log: &Log) -> Vec<IndexRange> {
        let is_explained = self.application.is_some() && !log.is_damaged && self.broken.is_sound();
        if is_explained { Vec::new() } else { log.gaps() }
    }

    /// Whether the two nodes may store one entry in different bytes.
    pub(crate) fn has_other_encoding_than(&self, other: &NodeState) -> bool {
        let (Some(own), Some(other)) = (&self.application, &other.application) else {
            return false;
        };
        let have_entries = !own.encodings.is_empty() && !other.encodings.is_empty();
        have_entries && (own.encodings != other.encodings || own.encodings.contains(&None))
    }
}

/// The membership at the end of the most recent log. `None` if entries that may have changed it are in no log.
pub(super) fn current_membership(nodes: &[Given<'_>]) -> Option<Membership> {
    let logs = || nodes.iter().filter_map(|given| given.log);
    let known = || logs().filter_map(|log| Some((log, log.membership.as_ref()?)));
    let (holder, mut newest) =
        known().max_by_key(|(log, members)| (log.recency(), members.since.index))?;
    // In raft-rs, a shorter log may know of a later commit.
    for (log, members) in known() {
        if members.since.index > newest.since.index
            && Some(members.since.index) <= log.committed_index()
        {
            newest = members;
        }
    }
    let mut reached = holder.recency();
    let mut later = Vec::from_iter(
        nodes.iter().filter(|given| has_no_change(given)).filter_map(|given| given.log),
    );
    later.sort_by_key(|log| log.recency());
    for log in later {
        let (Some(first), Some((term, index))) = (log.first, reached) else { continue };
        let follows = Some(first.index) <= index.next()
            && log.state.compacted.is_none_or(|purged| purged.term <= term);
        // Otherwise this log would have the same membership, unless a leader has replaced that entry.
        if follows && first.index > newest.since.index {
            reached = reached.max(log.recency());
        }
    }
    logs().all(|log| log.recency() <= reached).then(|| newest.clone())
}

/// For a log of `node` with unknown members: the earliest entry from which they have certainly not changed.
pub(crate) fn start_of_last_membership(node: &NodeState, group: &GroupId) -> Option<LogId> {
    let log = node.log(group)?;
    let (term, index) = log.recency()?;
    match log.state.compacted {
        Some(purged) if has_no_change(&Given { node, log: Some(log) }) => Some(purged),
        _ => Some(LogId { index, term }),
    }
}

/// Whether none of the node's entries can change the members.
fn has_no_change(given: &Given<'_>) -> bool {
    let (Some(log), Some(application)) = (given.log, &given.node.application) else { return false };
    let mut counts = EntryKind::ALL.into_iter().zip(log.by_kind);
    application.shows_kinds
        && log.holes_total == 0
        && counts
            .all(|(kind, count)| count == 0 || matches!(kind, EntryKind::Command | EntryKind::Noop))
}
