//! Derives from the swaps of a journal which paths its change affects. No file is read.

use std::collections::BTreeSet;
use std::path::Path;

use raftlog_store::journal::{Journal, Swap};

/// The files that the node no longer has after the change.
pub(super) fn kept_files(journal: &Journal) -> impl Iterator<Item = &Path> {
    // A file whose place a barrier takes may only wait outside the node until the barrier is removed.
    let comes_back =
        |kept: &&Path| journal.open.iter().any(|swap| swap.incoming.as_deref() == Some(kept));
    let leaving =
        journal.close.iter().chain(&journal.switch).filter_map(|swap| swap.outgoing.as_deref());
    leaving.filter(move |kept| !comes_back(kept))
}

/// A file or directory that an applied change has moved.
pub(super) struct OldFile<'j> {
    /// Its path after the change.
    pub now: &'j Path,
    /// Its path in the node before the change.
    pub before: &'j Path,
    /// Whether it has left the node. Otherwise the change has only renamed it.
    pub is_kept: bool,
}

/// What must move to undo an applied change.
pub(super) fn returning_files(journal: &Journal) -> Vec<OldFile<'_>> {
    let kept: BTreeSet<&Path> = kept_files(journal).collect();
    let is_staged = |path: &Path| journal.work_dirs.iter().any(|dir| path.starts_with(&**dir));
    let mut files = Vec::new();
    for Swap { path, incoming, outgoing, .. } in journal.close.iter().chain(&journal.switch) {
        if let Some(now) = outgoing.as_deref().filter(|old| kept.contains(old)) {
            files.push(OldFile { now, before: path, is_kept: true });
        } else if let Some(before) = incoming.as_deref().filter(|source| !is_staged(source)) {
            files.push(OldFile { now: path, before, is_kept: false });
        }
    }
    files
}

/// The paths whose contents differ after the change. Other paths only hold a barrier for a while.
pub(super) fn changed_paths(journal: &Journal) -> impl Iterator<Item = &Path> {
    // The barrier replaces a file for good unless the file that left the path also returns to it.
    let at_barriers = journal
        .close
        .iter()
        .zip(&journal.open)
        .filter(|(close, open)| close.outgoing != open.incoming);
    journal.switch.iter().chain(at_barriers.map(|(_, open)| open)).map(|swap| &*swap.path)
}
