//! The steps after a rewind.

use std::path::Path;

use crate::model::LogIndex;
use crate::model::remedy::{Loss, Procedure, ProcedureStep, Word};
use crate::rewind::Plan;
use crate::rewind::input::Input;
use crate::store::quoted_path;
use crate::store::servers::undo::{Deletion, Occasion, Undo};

/// For the new directory `out`, in which the node is alone if it has this `id`.
pub(super) fn steps(plan: &Plan<'_>, out: &Path, id: Option<&str>) -> Vec<ProcedureStep> {
    let (steps, name) = (Procedure::new("rewind", Loss::LaterWrites), plan.server.name);
    let undo = plan.undo;
    if let Some(index) = plan.skipped {
        let all = format!(
            "start no node yet: skip entry {index} in the same way on every stopped node that has it. If one of them is refused, replace no files"
        );
        return steps
            .step(&all, [])
            .step("put the new files in the place of the old ones", swap(plan, out))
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
            .step(replace, swap(plan, out))
            .step(&format!("start {name} as usual{identity}"), [])
            .steps;
    }
    let id = id.map_or(String::new(), |id| format!(", as the member {id}"));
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

/// Moves the folder of the log and the state file aside, and those of `out` into their places.
fn swap(plan: &Plan<'_>, out: &Path) -> Vec<Word> {
    let node = plan.node();
    let Some((top, opened)) = node.data_dir().zip(node.opened()).filter(|_| !node.is_backup) else {
        return Vec::new();
    };
    let Ok(below) = opened.description.store.strip_prefix(top) else { return Vec::new() };
    // The folder above that of the log has the gossip keys, and those of a rebuilt node are new.
    let depth = if plan.is_rebuild() { below.iter().count().saturating_sub(2) } else { 0 };
    let [top, out] =
        [top, out].map(|dir| below.iter().take(depth).fold(dir.to_owned(), |dir, it| dir.join(it)));
    let folder = below.iter().nth(depth);
    let names =
        folder.into_iter().chain(plan.server.files.state_file.map(|file| file.name.as_ref()));
    let old = names.clone().map(|name| top.join(name)).filter(|it| node.fs.metadata(it).is_ok());
    let old: Vec<String> = old.map(|path| quoted_path(&path)).collect();
    let new: Vec<String> = names.map(|name| quoted_path(&out.join(name))).collect();
    let away = format!(" && mv {} ", old.join(" "));
    let back = format!("/ && mv {} {}/", new.join(" "), quoted_path(&top));
    vec![Word::shell("mkdir "), Word::Aside, Word::Shell(away), Word::Aside, Word::Shell(back)]
}
