//! The steps that the operator takes after a rewind.

use std::path::Path;

use raftlog_model::remedy::{Loss, Procedure, ProcedureStep, Word};
use raftlog_model::{LogIndex, Verb};
use raftlog_store::servers::undo::Deletion;

use crate::rewind::input::Input;
use crate::rewind::outcome::Installing;
use crate::rewind::{Plan, Rewound};

/// Up to this many namespaces get a step each. If there are more, one step restores them all.
const SEPARATE_STEPS_MAX: usize = 5;

/// Sets the steps for the new directory `out`. The step that installs it in the node gets its command from
/// [`Rewound::installing`].
pub(super) fn add_steps(
    plan: &Plan<'_>,
    rewound: &mut Rewound,
    out: &Path,
    apply: Option<Installing>,
) {
    let mut steps = Procedure::new("rewind", Loss::LaterWrites);
    let last = plan.last;
    if rewound.needs_stop {
        let stale = format!(
            "This copy is missing every write after entry {last}, and the server may still be \
             writing. Do not start the copy, and do not replace the node with it"
        );
        rewound.steps = steps.step(&stale, []).steps;
        return;
    }
    if !plan.replaces_node() {
        rewound.steps = steps_for_copy(plan, rewound, out);
        return;
    }
    let loss = format!("The node then loses every write after entry {last}");
    let install = match (plan.skipped, plan.node().is_backup) {
        (Some(index), false) => format!(
            "install the new files, in which entry {index} is a no-op. The command refuses if the node has run since"
        ),
        (Some(_), true) => format!(
            "only if the node has not run since this backup, use the new directory in place of the node's. {loss}"
        ),
        // Damage may have taken the entries that added other voters.
        (None, _) => format!(
            "do this only in a single-node cluster, or THE CLUSTER CAN LOSE DATA: with the server \
             stopped, replace the old files with the new files (the old files are kept). {loss}"
        ),
    };
    if let Some(index) = plan.skipped {
        let first = format!(
            "do not start any node yet: skip entry {index} in the same way on every stopped node \
             that has it. If the skip is refused on any node, do not replace any files"
        );
        steps = steps.step(&first, []);
        if let Some(warning) = plan.undo.warning_about_skip {
            steps = steps.step(warning, []);
        }
    }
    rewound.installing = apply.map(|installing| (steps.steps.len(), installing));
    let steps = steps.say(&install);
    rewound.steps = match plan.skipped {
        Some(_) => steps.step(
            "check that no node was forgotten, then start them all",
            [Word::Raftlog(Verb::Compare), Word::Blank("NODE...")],
        ),
        None => steps.step(&start_as_usual(plan), []),
    }
    .steps;
}

/// What the operator must observe once the new files are in the node.
pub(super) fn conditions(plan: &Plan<'_>) -> Vec<String> {
    let Some(index) = plan.skipped else { return Vec::new() };
    let others = plan.has_other_voters().then(|| {
        format!(
            "do not start any node until entry {index} is skipped on every node that has it, which \
         `raftlog compare` checks. If the skip is refused on a node, revert the other nodes"
        )
    });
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

fn exports_keys(plan: &Plan<'_>) -> bool {
    plan.server.operation.keys.is_some_and(|keys| keys.restore.is_some())
}

pub(super) fn copy_back(plan: &Plan<'_>) -> Vec<ProcedureStep> {
    if plan.replaces_node() || exports_keys(plan) {
        return Vec::new();
    }
    (plan.undo.take_back)()
}

/// For a copy that runs beside the cluster.
fn steps_for_copy(plan: &Plan<'_>, rewound: &mut Rewound, out: &Path) -> Vec<ProcedureStep> {
    let mut steps = Procedure::new("rewind", Loss::LaterWrites);
    let name = plan.server.name;
    let undo = plan.undo;
    let id = rewound.member.as_ref().map_or(String::new(), |id| format!(", as the member {id}"));
    let start = format!(
        "start {name} on {}{id}. It runs as a single-node cluster. Wait until it is the leader: \
         until then it may forward clients to the original cluster. Set COPY to the URL of its \
         API, and CLUSTER to the URL of the original cluster",
        out.display()
    );
    if exports_keys(plan) {
        let undone = plan.deletions.iter().filter(|deletion| deletion.begins > plan.last);
        // The copy may have been started by the time of the export.
        steps = restore_keys(steps, &[Word::path(out), Word::Switch("live")], undone);
        // The last of these steps overwrites a key.
        rewound.first_alternative = steps.steps.len().checked_sub(1);
        steps = steps.step("you need to start the copy only for the following steps", []);
    }
    steps = steps.step(undo.isolate, []);
    if let Some(warning) = undo.warning_about_copy {
        steps = steps.step(warning, []);
    }
    let mut steps = steps.step(&start, []).steps;
    steps.extend((undo.take_back)());
    steps
}

/// The steps that restore keys from the history in the node's own database.
pub(super) fn from_history(
    node: &Input,
    cut: LogIndex,
    deletions: &[Deletion],
) -> Vec<ProcedureStep> {
    let mut steps = Procedure::new("rewind", Loss::Nothing);
    if !node.is_backup {
        let save = "the next compaction discards that history, under Kubernetes within five \
            minutes: back up the node immediately. If the history is gone when you run the later \
            steps, run them on that backup";
        let backup = [
            Word::Raftlog(Verb::Backup),
            Word::Switch("live"),
            Word::path(&node.name),
            Word::Unused(node.name.clone(), ".tar.gz"),
        ];
        steps = steps.step(save, backup);
    }
    for Deletion { begins, what, .. } in deletions.iter().filter(|deletion| deletion.begins < cut) {
        steps = steps.step(
            &format!(
                "the deletion of {what} begins earlier: run the command again with --before \
                {begins}"
            ),
            [],
        );
    }
    let mut source = vec![Word::path(&node.name)];
    if !node.is_backup {
        source.push(Word::Switch("live"));
    }
    source.extend([Word::Flag("before"), Word::text(cut)]);
    let undone = deletions.iter().filter(|deletion| deletion.begins >= cut);
    restore_keys(steps, &source, undone).steps
}

/// Adds the steps that export keys from `source`, which is a path with its flags, and run the script.
fn restore_keys<'d>(
    mut steps: Procedure,
    source: &[Word],
    undone: impl Iterator<Item = &'d Deletion>,
) -> Procedure {
    let run = |selection: &[Word]| {
        let into_script = [
            Word::Flag("output"),
            Word::text("script"),
            Word::Shell("> restore.sh && sh restore.sh"),
        ];
        [&[Word::Raftlog(Verb::Export)], source, selection, &into_script].concat()
    };
    let mut names = Vec::new();
    let mut later_cuts = Vec::new();
    for Deletion { begins, what, scope, has_changed } in undone {
        let Some(namespace) = scope else { continue };
        if *has_changed {
            later_cuts.push(format!("--before {begins} for {what}"));
        }
        // The rewind point was chosen for the first namespace. Another one that has changed since
        // is not offered, because its outdated keys would then block the restore of the right ones.
        if names.is_empty() || !has_changed {
            names.push(namespace.as_str());
        }
    }
    if !later_cuts.is_empty() {
        let say = format!(
            "Some namespaces were modified between the rewind point and their deletion, and would \
             be restored without those writes. To keep the writes, export each namespace from the \
             node: {}",
            later_cuts.join(", ")
        );
        steps = steps.step(&say, []);
    }
    for names in names.chunks(if names.len() <= SEPARATE_STEPS_MAX { 1 } else { names.len() }) {
        let say = format!(
            "to restore the namespace{} {}, wait until the deletion has finished, and stop \
             kube-controller-manager for this step: it deletes objects whose owner has not been \
             restored yet. The contents of deleted volumes are not restored. Neither are events, \
             which have a lease, or cluster-scoped objects such as persistent volumes and \
             /registry/ipaddresses: restore cluster-scoped objects with the step for a prefix. \
             This overwrites nothing",
            if names.len() > 1 { "s" } else { "" },
            names.join(", ")
        );
        let flag = |name: &&str| [Word::Flag("namespace"), Word::Glue, Word::text(name)];
        let flags = Vec::from_iter(names.iter().flat_map(flag));
        steps = steps.step(&say, run(&flags));
    }
    let create = "to restore single keys, or all keys with a prefix, set PREFIX, and point the \
        server's own client at the cluster with its environment variables. This overwrites \
        nothing, and lists the keys that it skips";
    let overwrite =
        "to restore a key that was overwritten, set KEY. This destroys its current value";
    steps.step(create, run(&[Word::Flag("prefix"), Word::Variable("PREFIX")])).step(
        overwrite,
        run(&[Word::Flag("key"), Word::Variable("KEY"), Word::Switch("overwrite")]),
    )
}
