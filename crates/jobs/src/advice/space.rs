//! The steps that free space in the directory of a node.

use std::path::Path;

use raftlog_model::Verb;

use crate::advice::names::new_path;
use crate::advice::{Invocation, Locations, Step, Value, shell};
use crate::compact::Saving;
use crate::inspect::{Directory, Freeable, Waste};
use crate::words;

/// The steps for the node at `path`, except that for the free space in its log.
pub fn steps(directory: &Directory, path: &Path, locations: &Locations) -> Vec<Step> {
    let steps = |it: &Freeable| match it.kind {
        Waste::UnfinishedSnapshots => {
            vec![step_for_unfinished(path, it.paths.len(), it.bytes, locations)]
        }
        Waste::OldFiles => vec![step_for_old_files(path, locations).routine()],
        _ => {
            it.steps.iter().map(|(say, command)| step_of_server(say, *command).routine()).collect()
        }
    };
    directory.can_free.iter().flat_map(steps).collect()
}

pub fn step_of_server(say: &str, command: Option<&'static str>) -> Step {
    command.map_or_else(|| Step::say(say), |command| Step::both(say, shell(command)))
}

pub fn step_for_unfinished(path: &Path, count: usize, bytes: u64, locations: &Locations) -> Step {
    let snapshots = words::count(count as u64, "unfinished snapshot", "unfinished snapshots");
    let say = format!("to delete {snapshots} ({}), which no server reads", words::size(bytes));
    Step::both(say, locations.command(Verb::Discard, path).switch("unfinished-snapshots"))
}

pub fn step_for_old_files(path: &Path, locations: &Locations) -> Step {
    let say = "old files are kept for revert; when the server is healthy, remove them with";
    Step::both(say, locations.command(Verb::Discard, path))
}

/// The `compact` command for a log that is worth it.
pub fn compact_command(store: &Path, saving: Saving, locations: &Locations) -> Invocation {
    let out = if saving.has_room {
        new_path(store, ".new").into()
    } else {
        Value::Blank("/ANOTHER_DISK/raft.new")
    };
    locations.command(Verb::Compact, store).flag("out", out)
}
