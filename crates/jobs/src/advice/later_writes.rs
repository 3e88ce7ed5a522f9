//! The steps that bring back the intact writes after a hole in a log.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_store::quoted_path;

use crate::advice::names::{beside, new_path};
use crate::advice::{Locations, Step, shell};
use crate::assess::{Assessment, LaterWrites};
use crate::words;

/// Follows the step that runs such a change.
pub const ANNOUNCEMENT: &str = "this also saves the intact writes of keys after the damage, and prints the \
    command that repeats them on the running server";

/// Adds to the `steps` of a repair how the later writes of `node` get back.
pub fn around(
    mut steps: Vec<Step>,
    assessment: &Assessment,
    node: &Path,
    locations: &Locations,
) -> Vec<Step> {
    let server = assessment.report.node.as_ref().and_then(|node| node.server);
    if server.is_none_or(|server| server.operation.state_machine.is_none()) {
        steps.push(Step::say(ANNOUNCEMENT));
        return steps;
    }
    // A server with jobs has no script of keys, but restores a list of all its jobs.
    let list = new_path(&beside(node), ".jobs.json");
    let bases = assessment.bases().iter().filter(|base| base.entries > 0);
    let export = locations
        .command(Verb::Export, node)
        .flag_for_each("base", bases.map(|base| Path::new(&base.path)));
    let save = shell("(umask 077;").running(export.into_file(&list)).text("|| [ $? = 4 ])");
    steps.insert(
        0,
        Step::both("save the jobs, including those that were written after the damage", save),
    );
    let list = quoted_path(&list);
    steps.push(Step::say(format!(
        "when the server runs, post {list} to its /v1/restore, as the form field `file`. That deletes no job"
    )));
    steps
}

/// What to do with the writes that a change has saved.
pub fn repeating(later_writes: &LaterWrites) -> Vec<Step> {
    let (script, certain, uncertain) = match later_writes {
        LaterWrites::Saved { script, certain, uncertain } => (script, *certain, *uncertain),
        LaterWrites::Unsaved(why) => {
            let say = format!(
                "the intact writes after the damage were not saved ({why}). Keep the old files, from which \
                 `raftlog export` can still read them"
            );
            return vec![Step::say(say).escaped()];
        }
    };
    let mut steps = Vec::new();
    if uncertain > 0 {
        steps.push(Step::say(format!(
            "the next command lists {} as missing, because their last request had a condition or may be damaged. \
             With RESTORE_UNCERTAIN=yes, it assumes that the lost entries did not change these keys, and repeats the \
             requests that then succeed",
            words::count(uncertain, "key", "keys")
        )));
    }
    steps.push(running(script, &words::count(certain, "write", "writes")));
    steps
}

/// The step for a `script` that an earlier command has saved.
pub fn reminder(script: &Path) -> Step {
    running(script, "the writes")
}

fn running(script: &Path, writes: &str) -> Step {
    let say = format!(
        "when the server runs, repeat {writes} from after the damage, before clients write and before \
         you discard the old files"
    );
    Step::both(say, shell("sh").argument(script)).for_a_person()
}
