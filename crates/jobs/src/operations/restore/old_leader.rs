//! Says whether a restored node may resume as the leader of an openraft cluster.

use std::path::Path;
use std::sync::Arc;

use crate::node::notes_on_old_leader;
use raftlog_model::{Durability, Finding};
use raftlog_store::Format;
use raftlog_vfs::Fs;

use super::logs_in;
use crate::advice::Step;
use crate::backup::{Manifest, Restored, rehearse_withdrawal};
use crate::operations::restore::{Course, Outcome};
use crate::session::pipe::is_piped;
use crate::session::{Answer, Session};

/// The grants in the files of a backup.
#[derive(Default)]
pub(super) struct Grants {
    /// One for each group in which the node may resume.
    notes: Vec<Finding>,
    /// In a dry run: the number of groups whose grant would be withdrawn, and the files after that.
    pub rehearsed: Option<(u64, Arc<dyn Fs>)>,
}

impl Grants {
    /// `path` has the files either unpacked or as an archive. A log that cannot be read gets no note, because the
    /// verdict in the `manifest` reports it. `rehearses` says that the files still have the grants that a restore
    /// withdraws.
    pub fn of(session: &Session, path: &Path, manifest: &Manifest, rehearses: bool) -> Grants {
        let mut grants = Grants::default();
        let mut other_formats =
            Format::ALL.iter().filter(|format| !matches!(format, Format::Redb | Format::FastLog));
        // A pipe cannot be read again.
        if is_piped(path)
            || manifest.is_files_only()
            || other_formats.any(|format| format.as_str() == manifest.format)
        {
            return grants;
        }
        let options = session.open_options();
        let (session, path) = match session.reach(path, &options) {
            Ok(reached) => (reached.session, reached.path),
            Err(_) => (session.clone(), path.to_owned()),
        };
        let mut logs = logs_in(&session, &path);
        if logs.is_empty() {
            logs.push(path.clone());
        }
        for log in logs {
            if let Ok(opened) = session.open(&log, &options)
                && let Ok(found) = notes_on_old_leader((&opened).into(), &mut session.watch())
            {
                grants.notes.extend(found);
            }
        }
        if rehearses
            && let Ok((groups, fs)) =
                rehearse_withdrawal(&session.fs, &path, manifest, &mut session.watch())
            && !groups.is_empty()
        {
            grants.notes.retain(|note| !groups.contains(&note.group.clone().unwrap_or_default()));
            grants.rehearsed = Some((groups.len() as u64, fs));
        }
        grants
    }

    /// Puts the result of the restore into `answer`, with what these grants mean for the first start.
    pub fn conclude(
        self,
        mut done: Restored,
        course: Course,
        durability: Option<Durability>,
        answer: &mut Answer<Outcome>,
    ) {
        if let Some((groups, _)) = self.rehearsed {
            done.result.grants_withdrawn = Some(groups);
        }
        if !self.notes.is_empty() && !answer.is_plan {
            let say = "if the cluster has other nodes, start none yet. On redb, run `raftlog repair DIR --in-place \
                --withdraw-grants` on each. Then pass all nodes to `raftlog compare`, and follow its start order";
            answer.next.insert(0, Step::say(say));
        }
        answer.findings = done.findings.clone();
        answer.findings.extend(self.notes.iter().cloned());
        answer.result = Some(Outcome { done, course, durability, old_leader_notes: self.notes });
    }
}
