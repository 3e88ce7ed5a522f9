//! The steps after a rewind.

use std::path::Path;

use crate::model::LogIndex;
use crate::model::remedy::{Loss, Procedure, ProcedureStep, Word};
use crate::rewind::input::Input;
use crate::rewind::swap::Swap;
use crate::rewind::{Plan, Rewound};
use crate::store::quoted_path;
use crate::store::servers::undo::{Deletion, Occasion, Undo};

/// For the new directory `out`.
pub(super) fn steps(
    plan: &Plan<'_>,
    rewound: &Rewound,
    out: &Path,
    swap: Option<&Swap>,
) -> Vec<ProcedureStep> {
    let (steps, name) = (Procedure::new("rewind", Loss::LaterWrites), plan.server.name);
    let (undo, last) = (plan.undo, plan.last);
    if rewound.needs_stop {
        let stale = format!(
            "This copy lacks every write after entry {last}, and the server may still be writing. Do not start it, or put it in the place of the node"
        );
        return steps.step(&stale, []).steps;
    }
    let swap = swap.map(|it| it.command(out)).unwrap_or_default();
    let loss = format!("The node then lacks every write after entry {last}");
    if let Some(index) = plan.skipped {
        let all = format!(
            "start no node yet: skip entry {index} in the same way on every stopped node that has it. If one of them is refused, replace no files"
        );
        let replace = "put the new files in the place of the old ones";
        let replace = match plan.node().is_backup {
            true => format!("only if the node has not run since this backup, {replace}. {loss}"),
            false => format!(
                "{replace}. This refuses if the node has run since, because its newer writes would be lost"
            ),
        };
        return [Some(all.as_str()), undo.warning_about_skip]
            .into_iter()
            .flatten()
            .fold(steps, |steps, it| steps.step(it, []))
            .step(&replace, swap)
            .step(
                "check that no node was forgotten, then start them all: raftlog compare NODE...",
                [],
            )
            .steps;
    }
    if plan.is_rebuild() {
        // Damage may have taken the entries that added other voters.
        let replace = "only if this node is the only voter, or THE CLUSTER CAN LOSE DATA: with the server stopped, put \
                       the new files in the place of the old ones, which are kept";
        let identity = match (undo.own_layout, undo.keyrings) {
            (Some(_), _) => ". It has a new cluster id",
            (None, []) => "",
            (None, _) => {
                ". It keeps its gossip key. The rest of the new directory has another one, and is not needed"
            }
        };
        return steps
            .step(&format!("{replace}. {loss}"), swap)
            .step(&format!("start {name} as usual{identity}"), [])
            .steps;
    }
    let id = rewound.member.as_ref().map_or(String::new(), |id| format!(", as the member {id}"));
    let start = format!(
        "start {name} on {}{id}. It is the only voter. Wait until it leads: until then it may send clients on to the cluster. Set COPY to the URL of its API, and CLUSTER to that of the cluster",
        out.display()
    );
    let sentences = [Some(undo.isolate), undo.warning_about_copy, Some(start.as_str())];
    let mut steps =
        sentences.into_iter().flatten().fold(steps, |steps, it| steps.step(it, [])).steps;
    let undone: Vec<Deletion> =
        plan.deletions.iter().filter(|it| it.begins > plan.last).cloned().collect();
    steps.extend((undo.take_back)(&Occasion { deletions: &undone, revision: None }));
    steps
}

/// The steps that take data back from `revision` of the node's own database.
pub(super) fn from_history(
    node: &Input,
    undo: &Undo,
    cut: LogIndex,
    revision: u64,
    deletions: &[Deletion],
) -> Vec<ProcedureStep> {
    let mut steps = Procedure::new("rewind", Loss::Nothing);
    if !node.is_backup {
        let save = "the next compaction drops that history, under Kubernetes within five minutes: save the node at once";
        let backup = format!("raftlog backup --live {} ", quoted_path(&node.name));
        steps = steps.step(save, [Word::Shell(backup), Word::Unused(node.name.clone(), ".tar.gz")]);
    }
    let (half_done, undone): (Vec<Deletion>, Vec<Deletion>) =
        deletions.iter().cloned().partition(|it| it.begins < cut);
    for Deletion { begins, what, .. } in half_done {
        steps = steps.step(
            &format!("the deletion of {what} begins earlier: ask again with --before {begins}"),
            [],
        );
    }
    let set = format!(
        "set CLUSTER to the URL of the running server, and COPY to the same. If it has compacted since, rewind the backup \
         with --before {}, and set COPY to a server on that copy",
        node.last().0.saturating_add(1)
    );
    let mut steps = steps.step(&set, []).steps;
    steps.extend((undo.take_back)(&Occasion { deletions: &undone, revision: Some(revision) }));
    steps
}
