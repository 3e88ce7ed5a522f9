//! Finds the writes that came after the end of the node's log. No copy has them.

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::{IndexRange, LogIndex};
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
    pub(super) fn of(chain: &Chain<'_>) -> Option<BeyondLog> {
        let (input, entries) = furthest(chain, Input::last_known)?;
        Some(BeyondLog { source: input.name.to_string_lossy().into_owned(), entries })
    }
}

/// The source with the highest `end`, if that is after the node's log. The node wins a tie.
fn furthest<'s>(chain: &Chain<'s>, end: fn(&Input) -> LogIndex) -> Option<(&'s Input, IndexRange)> {
    let input = chain.agreeing.iter().copied().chain([chain.node]).max_by_key(|it| end(it))?;
    Some((input, after(chain.node.last(), end(input))?))
}

/// Refuses to replace the node by a copy that lacks writes which nobody has asked to give up.
pub(super) fn refuse_loss(plan: &Plan<'_>) -> Result<(), Refusal> {
    let node = plan.node();
    // One of several voters may lag, and gets the rest from its leader.
    let is_final =
        plan.replaces_node() && !plan.has_other_voters() && plan.purpose != Purpose::Recovery;
    match furthest(plan.chain, Input::last_held).filter(|_| is_final) {
        Some((input, entries)) if std::ptr::eq(input, node) => Err(Refusal::NodeAhead(entries)),
        Some((base, entries)) => {
            Err(Refusal::BaseAhead { base: base.name.clone(), entries, is_backup: base.is_backup })
        }
        // A rebuild gives up what cannot be had, but a skip promises to keep all else.
        None => match after(node.last(), node.last_known()) {
            Some(entries) if plan.skipped.is_some() => Err(Refusal::NodeAhead(entries)),
            _ => Ok(()),
        },
    }
}
