//! Decides on the files of an application that its backup lacks. A later file may not fit the restored ones:
//! SQLite applies a later write-ahead log to the restored database. But raftlog cannot tell such a file from
//! the operator's own, so it leaves the node only with consent.

use std::path::{Path, PathBuf};

use crate::backup::in_place::actions::Actions;
use crate::backup::in_place::place::Place;
use crate::backup::in_place::{Replacement, Unpacked};
use crate::backup::{Exclusion, is_application_data};
use crate::change::Node;
use crate::model::change::{Action, Losses};
use crate::model::{Finding, Rule};
use crate::node::logs::ReadLog;
use crate::store::journal::resolved;
use crate::store::place_of;
use crate::vfs::Fs;

/// Whether the node with the log `own` may have run since its `backup` was made.
pub(super) fn may_have_run(node: &Node, own: Option<&ReadLog>, backup: &ReadLog) -> bool {
    let ends = |read: &ReadLog| {
        Vec::from_iter(read.node.logs.iter().map(|log| (log.recency(), log.state.hard.term)))
    };
    // The operator may repeat a restore that has left these files, this time with consent.
    let has_gone_back = node.last_change().is_some_and(|change| change.journal.loses_entries);
    has_gone_back || own.is_none_or(|own| ends(own) != ends(backup))
}

/// Those of the paths that the `actions` leave alone in which the application may have state.
pub(super) fn find(
    fs: &dyn Fs,
    place: &Place,
    backup: &Unpacked<'_>,
    actions: &Actions,
) -> Vec<PathBuf> {
    let patterns = backup.provenance.excluded.iter();
    let exclusions: Vec<Exclusion> = patterns.filter_map(|pattern| pattern.parse().ok()).collect();
    let source = Path::new(backup.provenance.path.as_ref().unwrap_or(&backup.manifest.source));
    let is_excluded = |path: &Path| {
        let Ok(below) = path.strip_prefix(&place.root) else { return false };
        exclusions.iter().any(|exclusion| exclusion.has_excluded(below, source))
    };
    // A link may lead from a restored path to another path of the node.
    let in_use = place.files.paths(|_| true).chain(place.companions.iter().map(PathBuf::as_path));
    let mut in_use = Vec::from_iter(in_use.map(|path| resolved(fs, path)));
    in_use.retain(|path| fs.metadata(path).is_ok());
    in_use.extend(actions.link_targets.iter().cloned());
    let is_in_use = |path: &Path| {
        let real = resolved(fs, path);
        in_use.iter().any(|own| own.starts_with(&real))
    };
    let mut files = actions.unmatched.clone();
    files.retain(|path| !is_excluded(path) && !is_in_use(path) && is_application_data(fs, path));
    files
}

impl Replacement {
    /// Moves the later `files` to the old files if that is `allowed`, and otherwise warns of each.
    pub(super) fn add_later_files(&mut self, files: Vec<PathBuf>, allowed: Losses) {
        for file in &files {
            if allowed.other_files {
                self.change.actions.push(Action::SetAside(file.clone()));
                self.change.losses = self.change.losses.and(Losses::OTHER_FILES);
            } else {
                let found = "the backup lacks this file, which stays in the node; if it has state of \
                    the application, it may not fit the restored files";
                self.findings.push(Finding::note(Rule::STRAY_FILES, found).at(place_of(file)));
            }
        }
        self.change.later_files = files;
    }
}
