//! What damaged pages of `raft.db` do to a start. `NewRaft` in hashicorp/raft reads the last entry, and
//! those after the snapshot.

use std::sync::Arc;

use crate::containers::bolt::{is_no_tree_page, read_metas};
use crate::containers::btree::KEY_OF_PAGE;
use crate::servers::questions::{Case, Checkup};
use raftlog_model::{FaultKind, Rule};
use raftlog_vfs::OpenMode;

/// Whether the server cannot find the entries at the end of its log. bbolt overlooks some other damage,
/// such as a value that has grown into the next one.
pub(super) fn has_lost_end(case: Case<'_>) -> bool {
    let is_lost = match case.finding.facts {
        FaultKind::Short { found_bytes, .. } => {
            let is_page_gone =
                case.finding.place.as_ref().is_some_and(|it| it.offset_bytes >= found_bytes);
            is_page_gone || case.is_replayed
        }
        FaultKind::Field { what: KEY_OF_PAGE, .. } => case.is_replayed,
        ref facts => is_no_tree_page(facts) && case.is_replayed,
    };
    case.code() == (Rule::DAMAGED_DATABASE, true) && case.is_at_end && is_lost
}

/// Whether pages are damaged, and the server meets them only when it trims its log or sends their entries.
pub(super) fn are_all_covered(node: &Checkup<'_>) -> bool {
    let mut damaged =
        node.cases.iter().filter(|it| it.code() == (Rule::DAMAGED_DATABASE, true)).peekable();
    damaged.peek().is_some()
        && damaged.all(|it| it.is_covered && it.follows_entries)
        && has_freelist(node) == Some(true)
}

/// Without one, bbolt reads every page when it opens the file.
fn has_freelist(node: &Checkup<'_>) -> Option<bool> {
    let path = node.description.store.as_path();
    let file = node.fs?.open(path, OpenMode::Read).ok()?;
    let metas = read_metas(file.as_ref(), &Arc::from(path), file.size().ok()?).ok()?;
    Some(metas.used.freelist.is_some())
}
