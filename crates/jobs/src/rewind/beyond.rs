//! Finds the writes that came after the end of the node's log. The new directory never has them.

use raftlog_model::{IndexRange, LogIndex};
use schemars::JsonSchema;
use serde::Serialize;

use crate::rewind::chain::Chain;
use crate::rewind::indexes::after;
use crate::rewind::input::Input;
use crate::rewind::{Plan, Purpose, Refusal};

/// Entries after the end of the node's log, of which its state or a base knows.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct BeyondLog {
    /// The node or the base that reaches furthest.
    pub source: String,
    /// The entries.
    pub entries: IndexRange,
}

impl BeyondLog {
    pub(super) fn of(plan: &Plan<'_>) -> Option<BeyondLog> {
        // A member gets later entries from its leader.
        if plan.purpose == Purpose::Member {
            return None;
        }
        let (input, entries) = furthest(plan.chain, Input::last_known)?;
        Some(BeyondLog { source: input.name.to_string_lossy().into_owned(), entries })
    }
}

/// The input with the highest `end`, and its entries after the node's log, if it has any. The node
/// wins a tie.
fn furthest<'s>(chain: &Chain<'s>, end: fn(&Input) -> LogIndex) -> Option<(&'s Input, IndexRange)> {
    let input = chain.agreeing_and_node().max_by_key(|input| end(input))?;
    Some((input, after(chain.node.last(), end(input))?))
}

/// Refuses to replace the node by a copy that lacks writes which nobody has asked to give up.
pub(super) fn refuse_loss(plan: &Plan<'_>) -> Result<(), Refusal> {
    let node = plan.node();
    // One of several voters may lag, and gets the rest from its leader.
    let is_final =
        plan.replaces_node() && !plan.has_other_voters() && plan.purpose != Purpose::Recovery;
    if is_final && let Some((input, entries)) = furthest(plan.chain, Input::last_held) {
        if std::ptr::eq(input, node) {
            return Err(Refusal::NodeAhead(entries));
        }
        let base = input.name.clone();
        return Err(Refusal::BaseAhead { base, entries, is_backup: input.is_backup });
    }
    // A rebuild gives up the writes that cannot be recovered, but a skip promises to keep all others.
    match after(node.last(), node.last_known()) {
        Some(entries) if plan.skipped.is_some() => Err(Refusal::NodeAhead(entries)),
        _ => Ok(()),
    }
}
