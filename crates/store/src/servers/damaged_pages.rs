//! What damaged pages of `raft.db` do to a start. `NewRaft` in hashicorp/raft reads the last entry, and
//! those after the snapshot.

use std::sync::Arc;

use crate::containers::bolt::{Metas, PageId, Pages, is_no_tree_page, read_metas};
use crate::containers::btree::KEY_OF_PAGE;
use crate::formats::boltdb::{has_command_from, has_only_long_value};
use crate::servers::questions::{Case, Checkup};
use raftlog_model::{Code, FaultKind};
use raftlog_vfs::{OpenMode, VfsFile};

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
    case.code() == (Code::DAMAGED_DATABASE, true) && case.is_at_end && is_lost
}

/// Whether it is about a file that ends before its freelist. The server reads that page from its memory
/// map, and frees it with its first commit. It crashes on the page, or on whatever lies behind the map.
pub(super) fn has_lost_freelist(node: &Checkup<'_>, case: Case<'_>) -> bool {
    let FaultKind::Short { found_bytes, .. } = case.finding.facts else { return false };
    let freelist_at = || {
        let meta = open(node)?.1.used;
        meta.freelist?.0.checked_mul(meta.page_bytes)
    };
    let place = case.finding.place.as_ref().filter(|it| *it.file == *node.description.store);
    case.code() == (Code::DAMAGED_DATABASE, true)
        && place.is_some_and(|it| {
            it.offset_bytes >= found_bytes && Some(it.offset_bytes) == freelist_at()
        })
}

/// Whether pages are damaged, and the server meets them only when it trims its log or sends their entries.
pub(super) fn are_all_covered(node: &Checkup<'_>) -> bool {
    let mut damaged =
        node.cases.iter().filter(|it| it.code() == (Code::DAMAGED_DATABASE, true)).peekable();
    damaged.peek().is_some()
        && damaged.all(|it| it.is_covered && it.follows_entries)
        && has_freelist(node) == Some(true)
}

/// Whether it is about a leaf whose entries the server still decodes. It may crash when it rewrites
/// that leaf, because bbolt then copies the whole of a value that is too long.
pub(super) fn is_still_decoded(node: &Checkup<'_>, case: Case<'_>) -> Option<bool> {
    let place = case.finding.place.as_ref().filter(|it| *it.file == *node.description.store)?;
    let (file, metas) = open(node)?;
    let size_bytes = file.size().ok()?;
    let pages = Pages::new(file, Arc::clone(&place.file), size_bytes, &metas.used);
    has_only_long_value(&pages, PageId(place.offset_bytes.checked_div(pages.page_bytes())?))
}

/// Whether the server ignores a complete commit with a command that the node has nowhere else.
pub(super) fn ignores_command(node: &Checkup<'_>, case: Case<'_>) -> Option<bool> {
    let (file, metas) = open(node)?;
    let (newest, size_bytes) = (metas.corrected_newest(file.as_ref())?, file.size().ok()?);
    let pages = Pages::new(file, Arc::from(node.description.store.as_path()), size_bytes, &newest);
    has_command_from(&pages, newest.root, case.last?.next()?)
}

/// Without one, bbolt reads every page when it opens the file.
fn has_freelist(node: &Checkup<'_>) -> Option<bool> {
    Some(open(node)?.1.used.freelist.is_some())
}

fn open(node: &Checkup<'_>) -> Option<(Box<dyn VfsFile>, Metas)> {
    let path = node.description.store.as_path();
    let file = node.fs?.open(path, OpenMode::Read).ok()?;
    let metas = read_metas(file.as_ref(), &Arc::from(path), file.size().ok()?).ok()?;
    Some((file, metas))
}
