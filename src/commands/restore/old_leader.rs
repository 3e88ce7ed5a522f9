//! The note about a restored node that may resume as the leader of an openraft cluster.

use std::path::Path;

use raftlog_jobs::node::notes_on_old_leader;

use super::logs_in;
use crate::backup::{Manifest, RestoreResult};
use crate::model::Finding;
use crate::store::Format;
use crate::ui::pipe::is_piped;
use crate::ui::report::causes;
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;

/// The notes for the files of a backup, which `path` has either unpacked or as an archive. A log that cannot
/// be read gets none, because the verdict in the `manifest` reports it.
pub(super) fn notes(session: &Session, path: &Path, manifest: &Manifest) -> Vec<Finding> {
    let mut other_formats =
        Format::ALL.iter().filter(|format| !matches!(format, Format::Redb | Format::FastLog));
    // A pipe cannot be read again.
    if is_piped(path)
        || manifest.is_files_only()
        || other_formats.any(|format| format.as_str() == manifest.format)
    {
        return Vec::new();
    }
    let options = session.open_options();
    let (session, path) = match session.reach(path, &options) {
        Ok(reached) => (reached.session, reached.path),
        Err(_) => (session.clone(), path.to_owned()),
    };
    let mut logs = logs_in(&session, &path);
    if logs.is_empty() {
        logs.push(path);
    }
    let mut notes = Vec::new();
    for log in logs {
        if let Ok(opened) = session.open(&log, &options)
            && let Ok(found) = notes_on_old_leader((&opened).into(), &mut session.watch())
        {
            notes.extend(found);
        }
    }
    notes
}

pub(super) fn report(notes: Vec<Finding>, answer: &mut Answer<RestoreResult>) {
    if notes.is_empty() {
        return;
    }
    for note in causes::distinct(&notes) {
        answer.text += &format!("note: {}\n", causes::sentence(note, Path::new("")));
    }
    if !answer.is_plan {
        let say = "if the cluster has other nodes, start none yet. On redb, run `raftlog repair DIR --in-place \
            --withdraw-grants` on each. Then pass all nodes to `raftlog compare`, and follow its start order";
        answer.next.0.insert(0, Step::say(say));
    }
    answer.findings.extend(notes);
}
