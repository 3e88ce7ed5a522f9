//! The steps after a rewind.

use std::path::Path;

use crate::model::LogIndex;
use crate::model::remedy::{Loss, Procedure, ProcedureStep, Word};
use crate::rewind::input::Input;
use crate::rewind::{Plan, Rewound};
use crate::store::quoted_path;
use crate::store::servers::undo::{Deletion, Occasion, Undo};

/// Sets the steps for the new directory `out`. `apply` is the command that installs it in the node.
pub(super) fn add_steps(plan: &Plan<'_>, rewound: &mut Rewound, out: &Path, apply: Option<String>) {
    let (steps, last) = (Procedure::new("rewind", Loss::LaterWrites), plan.last);
    if rewound.needs_stop {
        let stale = format!(
            "This copy lacks every write after entry {last}, and the server may still be writing. Do not start it, or put it in the place of the node"
        );
        rewound.steps = steps.step(&stale, []).steps;
        return;
    }
    if !plan.replaces_node() {
        rewound.steps = steps_for_copy(plan, rewound, out);
        return;
    }
    let loss = format!("The node then lacks every write after entry {last}");
    let install = match (plan.skipped, plan.node().is_backup) {
        (Some(index), false) => format!(
            "install the new files, in which entry {index} is a no-op. The command refuses if the node has run since"
        ),
        (Some(_), true) => format!(
            "only if the node has not run since this backup, use the new directory in place of the node's. {loss}"
        ),
        // Damage may have taken the entries that added other voters.
        (None, _) => format!(
            "only if this node is the only voter, or THE CLUSTER CAN LOSE DATA: with the server stopped, put \
             the new files in the place of the old ones, which are kept. {loss}"
        ),
    };
    let first = plan.skipped.map(|index| format!(
        "start no node yet: skip entry {index} in the same way on every stopped node that has it. If one of them is refused, replace no files"
    ));
    let warning = plan.skipped.and(plan.undo.warning_about_skip);
    let steps =
        first.as_deref().into_iter().chain(warning).fold(steps, |steps, it| steps.step(it, []));
    rewound.apply_step = apply.is_some().then_some(steps.steps.len());
    let steps = steps.step(&install, Vec::from_iter(apply.map(Word::Shell)));
    rewound.steps = match plan.skipped {
        Some(_) => steps.step(
            "check that no node was forgotten, then start them all",
            [Word::shell("raftlog compare NODE...")],
        ),
        None => steps.step(&start_as_usual(plan), []),
    }
    .steps;
}

/// What the operator must observe once the new files are in the node.
pub(super) fn conditions(plan: &Plan<'_>) -> Vec<String> {
    let Some(index) = plan.skipped else { return Vec::new() };
    let others = plan.has_other_voters().then(|| format!(
        "start no node until entry {index} is skipped on every node that has it, which `raftlog compare` checks. If a node refuses the skip, revert the others"
    ));
    others.into_iter().chain(plan.undo.warning_about_skip.map(str::to_owned)).collect()
}

fn start_as_usual(plan: &Plan<'_>) -> String {
    let identity = match (plan.undo.own_layout, plan.undo.keyrings) {
        (Some(_), _) => ". It has a new cluster id",
        (None, []) => "",
        (None, _) => ". It keeps its gossip key",
    };
    format!("start {} as usual{identity}", plan.server.name)
}

/// For a copy that runs beside the cluster.
fn steps_for_copy(plan: &Plan<'_>, rewound: &Rewound, out: &Path) -> Vec<ProcedureStep> {
    let (steps, name, undo) =
        (Procedure::new("rewind", Loss::LaterWrites), plan.server.name, plan.undo);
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
