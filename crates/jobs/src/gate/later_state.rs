//! Warns of a revert that restores an application's earlier log, but not its state machine. openraft
//! then skips the entries that it has applied before, and leaves a hole in the log.

use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_model::{Code, Finding, Severity};
use raftlog_store::journal::{Recorded, resolved};
use raftlog_store::node_files::may_be_written_since;
use raftlog_store::{Input, place_of};
use raftlog_vfs::Fs;

use super::{Judged, procedures};
use crate::backup::is_application_data;
use crate::change::Node;
use crate::node::logs::ReadLog;

/// Adds the warnings to `judged`, which reverts the change `earlier` of a node with the `current` log.
pub(super) fn warn(
    fs: &dyn Fs,
    node: &Node,
    current: &ReadLog,
    earlier: &Recorded,
    judged: &mut Judged,
) {
    if !current.opened.description.is_of_application() || !judged.change.losses.entries {
        return;
    }
    let mut reverted = Node::paths_changed_by(earlier);
    reverted.push(resolved(fs, current.store()));
    for action in &judged.change.actions {
        if let Action::SetAside(path) = action {
            reverted.push(resolved(fs, path));
        }
    }
    let files = Input::from(&current.opened).app_files(fs);
    let state = files.as_ref().and_then(|files| files.own_split_state());
    let returns_state = state.is_some_and(|state| reverted.contains(&resolved(fs, state)));
    let later = written_since(fs, node.home(), &earlier.file(), &reverted);
    // An application may keep its state outside the node.
    if !later.is_empty() || !returns_state {
        judged.change.conditions.insert(0, procedures::STATE_MUST_GO_BACK.to_owned());
    }
    let found = "this file was written after the reverted change, and is not put back; if it holds \
        the state machine, that is now ahead of the log";
    let warning = Finding::note(Code::STATE_MISMATCH, found).as_severity(Severity::Warning);
    judged.forgone.later_state =
        later.iter().map(|path| warning.clone().at(place_of(path))).collect();
}

/// The topmost paths in `dir` with data that is no older than `journal`, apart from the `reverted` ones.
fn written_since(fs: &dyn Fs, dir: &Path, journal: &Path, reverted: &[PathBuf]) -> Vec<PathBuf> {
    let since = fs.metadata(journal).map_or(i128::MIN, |found| found.modified_unix_ns);
    let mut later = Vec::new();
    let mut entered = vec![dir.to_owned()];
    let mut waiting = fs.list(dir).unwrap_or_default();
    while let Some(path) = waiting.pop() {
        let real = resolved(fs, &path);
        if reverted.contains(&real) || entered.iter().any(|dir| dir.starts_with(&real)) {
            continue;
        }
        // A directory that contains a reverted path is searched, instead of being reported as a whole.
        if reverted.iter().any(|own| own.starts_with(&real)) {
            waiting.extend(fs.list(&path).unwrap_or_default());
            entered.push(real);
        } else if may_be_written_since(fs, &path, since) && is_application_data(fs, &path) {
            later.push(path);
        }
    }
    later
}
