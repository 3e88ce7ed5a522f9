//! Decides on the files of an application that its backup lacks. A later file may not fit the restored ones.
//! But raftlog cannot tell such a file from the operator's own, so it leaves the node only with consent.

use std::path::{Path, PathBuf};

use raftlog_model::change::{Action, Losses};
use raftlog_model::{Code, Finding};
use raftlog_store::journal::resolved;
use raftlog_store::node_files::may_be_written_since;
use raftlog_store::open::app_files::database_of_journal;
use raftlog_store::place_of;
use raftlog_vfs::Fs;

use crate::backup::in_place::actions::Actions;
use crate::backup::in_place::place::Place;
use crate::backup::in_place::{Replacement, Unpacked};
use crate::backup::state::is_trimmed;
use crate::backup::{Exclusion, is_application_data};
use crate::change::Node;
use crate::node::logs::ReadLog;

/// Whether the node with the log `own` may have run since its `backup` was made.
pub(super) fn may_have_run(node: &Node, own: Option<&ReadLog>, backup: &ReadLog) -> bool {
    let ends = |read: &ReadLog| {
        Vec::from_iter(read.node.logs.iter().map(|log| (log.recency(), log.state.hard.term)))
    };
    // The operator may repeat a restore that has left these files, this time with consent.
    let has_gone_back = node.last_change().is_some_and(|change| change.journal.loses_entries);
    has_gone_back || own.is_none_or(|own| ends(own) != ends(backup))
}

/// Whether `file` must stay even with consent, because the node had it at the time of the `backup`, which
/// has not included it. It may have the only copy of the state, or be another program's.
pub(super) fn must_stay(file: &Path, place: &Place, backup: &Unpacked<'_>, log: &ReadLog) -> bool {
    if place.root == place.log {
        return place.is_log_named || is_trimmed(log.opened.store.as_ref());
    }
    let mut links = backup.manifest.not_packed.iter().map(|line| Path::new(&line.path));
    links.any(|link| place.root.join(link) == file)
}

/// Returns a test of whether `--exclude` has left a path of the node out of the `backup`.
pub(super) fn exclusion_test(place: &Place, backup: &Unpacked<'_>) -> impl Fn(&Path) -> bool {
    let patterns = backup.provenance.excluded.iter();
    let exclusions: Vec<Exclusion> = patterns.filter_map(|pattern| pattern.parse().ok()).collect();
    let source = Path::new(backup.provenance.path.as_ref().unwrap_or(&backup.manifest.source));
    move |path: &Path| {
        let Ok(below) = path.strip_prefix(&place.root) else { return false };
        // A database that stays needs its journal.
        let database = database_of_journal(below);
        let has_excluded = |exclusion: &Exclusion| {
            database
                .as_deref()
                .into_iter()
                .chain([below])
                .any(|path| exclusion.has_excluded(path, source))
        };
        exclusions.iter().any(has_excluded)
    }
}

/// Those of the paths that the `actions` leave alone in which the application may have state.
pub(super) fn find(
    fs: &dyn Fs,
    place: &Place,
    backup: &Unpacked<'_>,
    actions: &Actions,
) -> Vec<PathBuf> {
    let is_excluded = exclusion_test(place, backup);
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
                self.findings.push(warning(file));
            }
        }
        self.change.later_files = files;
    }

    /// Warns of those `files` that were written since the backup. They all stay.
    pub(super) fn warn_of_written_files(
        &mut self,
        fs: &dyn Fs,
        files: &[PathBuf],
        backup_unix_s: u64,
    ) {
        let since_unix_ns = i128::from(backup_unix_s) * 1_000_000_000;
        let written = files.iter().filter(|file| may_be_written_since(fs, file, since_unix_ns));
        self.findings.extend(written.map(|file| warning(file)));
    }
}

fn warning(file: &Path) -> Finding {
    let found = "the backup lacks this file, which stays in the node; if it has state of the \
        application, it may not fit the restored files";
    Finding::note(Code::STRAY_FILES, found).at(place_of(file))
}
