//! The remedies that only a comparison finds.

use raftlog_model::remedy::{Loss, Procedure, ProcedureStep, Remedy, Word};
use raftlog_model::{Code, Finding, LogIndex, Severity, Verb};

use crate::compare::recover::{Refusal, chunk_refusal};
use crate::node::NodeState;

/// The name of the procedure that lets the node with the longest log win the election.
pub(crate) const START_IN_ORDER: &str = "start-in-order";
pub(super) const MEND_FIRST: &str = "mend-first";
pub(super) const DELETE_AHEAD: &str = "delete-replicas-ahead";

/// Whether the remedy of `finding` is the procedure of this `name`.
pub(super) fn has_remedy(finding: &Finding, name: &str) -> bool {
    matches!(finding.remedy(), Some(Remedy::Procedure(procedure)) if procedure.name == name)
}

/// The error for a node that still has the command which the node `skipper` has replaced by a no-op.
pub(super) fn forgotten_skip(index: LogIndex, skipper: &str, forgotten: &str) -> Finding {
    let found = format!(
        "{skipper} has replaced this command with a no-op, but {forgotten} still has the command"
    );
    let text = "Skip the entry on that node too, before any node starts";
    let command = [
        Word::Raftlog(Verb::Rewind),
        Word::Node(forgotten.into()),
        Word::Flag("skip"),
        Word::text(index),
        Word::Flag("out"),
        Word::Unused(forgotten.into(), ".skipped"),
    ];
    let skip =
        Procedure::new("skip-entry", Loss::Nothing).ending(format!(". {text}")).step(text, command);
    Finding::note(Code::CONFLICTING_ENTRIES, found)
        .at_index(index)
        .with_remedy(Remedy::from(skip.local()))
}

/// The warning for nodes whose snapshots are `ahead` of an entry that `skipper` seems to have skipped.
pub(super) fn doubtful_skip(index: LogIndex, skipper: &str, ahead: &str) -> Finding {
    let found = format!(
        "{skipper} has a no-op in the middle of a term, which suggests that an entry was skipped"
    );
    let detail = format!(
        "The snapshot of {ahead} covers that index, so it may contain the effect of the skipped command"
    );
    let text = "Unless the entry was skipped on these nodes too, skip it with --base before any \
        node starts, or let these nodes rejoin the cluster";
    let remedy = Procedure::sentence("skip-entry", Loss::OwnCopy, text);
    let mut finding =
        Finding::note(Code::CONFLICTING_ENTRIES, found).with_detail(detail).at_index(index);
    finding.severity = Severity::Warning;
    finding.with_remedy(Remedy::from(remedy))
}

/// For committed entries that `keeper` has, and a majority lacks. With `others` it is a bare majority.
pub(super) fn start_in_order(keeper: &str, others: &str) -> Remedy {
    let rest =
        "wait until they have a leader and a write succeeds, and only then start the other nodes";
    Procedure::new(START_IN_ORDER, Loss::Nothing)
        .step(&format!("keep all nodes stopped, and back up {keeper}"), [])
        .step(&format!("start only {keeper} and {others}"), [])
        .step(rest, [])
        .into()
}

/// For committed entries that only a minority has, if `keeper` cannot be elected.
pub(super) fn recover_from(keeper: &str) -> Remedy {
    let command = [Word::Raftlog(Verb::Recover), Word::Node(keeper.into())];
    Procedure::new("recover", Loss::LaterWrites)
        .step("keep all nodes stopped, and back them up", [])
        .say(&format!(
            "{keeper} cannot win an election, so recover the cluster from this node alone"
        ))
        .step("The other nodes then lose their own logs", command)
        .into()
}

/// Like [`recover_from`], for an application, whose recovery keeps the members.
pub(super) fn recover_with_all<'p>(keeper: &str, nodes: impl Iterator<Item = &'p str>) -> Remedy {
    let nodes = nodes.map(|path| Word::Node(path.into()));
    let command = Vec::from_iter([Word::Raftlog(Verb::Recover)].into_iter().chain(nodes));
    Procedure::new("recover", Loss::LaterWrites)
        .say("keep all nodes stopped, and back them up")
        .step(&format!("{keeper} cannot win an election, so the cluster needs a recovery"), command)
        .into()
}

/// For `outdated` nodes that would elect a leader without the `others`. They can do so before any leader
/// reaches them, so no order of starts is safe.
pub(super) fn start_without(outdated: &str, others: &[&str]) -> Remedy {
    let nodes = others.iter().map(|path| Word::Node(path.into()));
    let command: Vec<Word> = [Word::Raftlog(Verb::Compare)].into_iter().chain(nodes).collect();
    Procedure::new("start-without", Loss::OwnCopy)
        .say(&format!("keep {outdated} stopped"))
        .step("compare the other nodes, and start or recover them as that command advises", command)
        .say(&format!("when they have a leader, {}", rejoin_empty(outdated)))
        .into()
}

/// For two sides, if each side may have writes that the other lacks.
pub(super) fn choose_side(one: &str, other: &str) -> Remedy {
    Procedure::new("choose-side", Loss::LaterWrites)
        .say("keep all nodes stopped, and back them up")
        .say(&format!(
            "choose either {one}, or {other}: writes that only the other side has are lost"
        ))
        .say("compare only the chosen nodes, and start or recover them as that command advises")
        .say(&format!("when they have a leader, {}", rejoin_empty("the remaining nodes")))
        .into()
}

fn rejoin_empty(nodes: &str) -> String {
    format!(
        "remove {nodes} from the cluster, and move the old data aside. A node can then rejoin with \
         an empty directory, if it is configured to join the cluster rather than bootstrap one"
    )
}

/// For a `keeper` that cannot start. The usual remedy of its error may be to discard its log.
pub(super) fn mend_first(keeper: &str) -> Remedy {
    let mend = format!(
        "repair {keeper} as `raftlog verify` recommends, but keep its log: the node must not \
         rejoin with an empty directory, and the cluster must not be recovered without it"
    );
    Procedure::new(MEND_FIRST, Loss::Nothing)
        .step(&format!("keep all nodes stopped, and back up {keeper}"), [])
        .step(&mend, [])
        .step("compare the nodes again to get the order in which to start them", [])
        .into()
}

/// The ways to new members for the node at `path`, if a `peers.json` would crash it. They keep only its
/// entries.
pub(super) fn around_chunks(
    path: &str,
    node: &NodeState,
) -> Option<(String, Refusal, Vec<ProcedureStep>)> {
    let refusal = chunk_refusal(path, node)?;
    let cut = node.logs.first()?.last?.index.next()?;
    let later = "if the cluster can still run unchanged, start it, and try again when every node \
        has a snapshot after that entry";
    let alone = "otherwise make a copy of this node that runs as a single-node cluster and needs \
        no peers.json. The other members are removed, and must stay stopped. The command warns \
        that it undoes nothing, and prints steps for restoring keys: ignore both here";
    let rewind = [
        Word::Raftlog(Verb::Rewind),
        Word::Node(path.into()),
        Word::Flag("before"),
        Word::text(cut),
        Word::Flag("out"),
        Word::Unused(path.into(), ".alone"),
    ];
    let start = "give the copy the old node's gossip keyring files (none if the old node had \
        none), and start it in place of the old node, with the same id and address. The other \
        nodes then rejoin with empty directories. Change the address only after the copy has taken \
        a snapshot";
    let steps = Procedure::new("rewind", Loss::LaterWrites)
        .step(later, [])
        .step(alone, rewind)
        .step(start, []);
    Some((path.to_owned(), refusal, steps.steps))
}
