//! Leaves of the key-value store that are sound in themselves, but do not fit the keys of their parent.
//! A lost write leaves such a page, if the older one held the same revisions before a compaction.
//!
//! From 1.3.7 on, bbolt panics at it when it looks for the free pages of a file without a freelist
//! (`freepages` in `db.go`). Older releases serve its rows. A store records only the first two numbers
//! of etcd's release, and the patches of 3.4 and 3.5 differ in their bbolt.

use std::path::Path;

use crate::api::StoreError;
use crate::api::release::Release;
use crate::containers::bolt::{Leaf, Root, Visit, Walk};
use crate::containers::btree::Damaged;
use crate::formats::etcd_wal::db::{self, Database, MembersRead};
use crate::formats::etcd_wal::gaps::Gaps;
use crate::formats::etcd_wal::values::{Change, revision_of};
use raftlog_vfs::Fs;

/// The offsets of the damaged leaves in the store at `path` with which etcd may still serve every key, in
/// ascending order.
pub(crate) fn misplaced_leaves(fs: &dyn Fs, path: &Path) -> Result<Vec<u64>, StoreError> {
    let Ok(database) = db::open_file(fs, path)? else { return Ok(Vec::new()) };
    if database.release >= Some(Release(3, 6, 0)) && !database.has_freelist() {
        return Ok(Vec::new());
    }
    let mut offsets = among_revisions(&database)?;
    offsets.extend(among_unread_members(&database)?);
    offsets.sort_unstable();
    Ok(offsets)
}

/// The order of the members does not matter to a release that takes them from elsewhere.
fn among_unread_members(database: &Database) -> Result<Vec<u64>, StoreError> {
    let tree = database.tree_of(b"members").filter(|_| database.members_read != MembersRead::Yes);
    let Some((pages, root)) = tree else { return Ok(Vec::new()) };
    let (mut walk, mut offsets) = (Walk::new(pages, root), Vec::new());
    while let Some(visited) = walk.step() {
        if let Visit::Damaged(damaged) = visited? {
            offsets.extend(damaged.fault.place.as_ref().map(|place| place.offset_bytes));
        }
    }
    Ok(offsets)
}

/// There are none if revisions are missing even with their rows.
fn among_revisions(database: &Database) -> Result<Vec<u64>, StoreError> {
    let Some((pages, root)) = database.tree_of(b"key") else { return Ok(Vec::new()) };
    let mut gaps = Gaps::above(database.compacted_revision()?);
    let (mut walk, mut offsets, mut newest) = (Walk::new(pages, root), Vec::new(), Vec::new());
    while let Some(visited) = walk.step() {
        let leaf = match visited? {
            Visit::Branch(_) => continue,
            Visit::Leaf(leaf) => leaf,
            Visit::Damaged(damaged) => {
                let Root::Page(page) = damaged.child else { return Ok(Vec::new()) };
                let leaf = pages.read_orphan(page).ok().and_then(|(leaf, _)| leaf);
                // Otherwise it has replaced all the rows that belong here.
                let belongs_here = |key: &[u8]| key > newest.as_slice() && is_within(key, &damaged);
                let fits = |it: &Leaf| is_sound(it) && keys(it).any(belongs_here);
                let Some(leaf) = leaf.filter(fits) else { return Ok(Vec::new()) };
                offsets.push(leaf.offset_bytes);
                leaf
            }
        };
        if keys(&leaf).any(|key| revision_of(key).and_then(|it| gaps.see(it, key)).is_some()) {
            return Ok(Vec::new());
        }
        newest = last_key(&leaf).to_vec();
    }
    Ok(offsets)
}

fn keys(leaf: &Leaf) -> impl Iterator<Item = &[u8]> {
    leaf.elements().map(|row| leaf.slice(&row.key))
}

/// Whether the parent of the page expects `key` there.
fn is_within(key: &[u8], Damaged { bounds, .. }: &Damaged<Root>) -> bool {
    bounds.lower.as_deref().is_none_or(|lower| key >= lower)
        && bounds.upper.as_deref().is_none_or(|upper| key < upper)
}

fn last_key(leaf: &Leaf) -> &[u8] {
    keys(leaf).last().unwrap_or_default()
}

/// Whether its keys ascend, and each row is a change at the revision of its key, or a deletion.
fn is_sound(leaf: &Leaf) -> bool {
    keys(leaf).is_sorted_by(|a, b| a < b)
        && leaf.elements().all(|row| {
            let found = revision_of(leaf.slice(&row.key)).zip(Change::read(leaf.slice(&row.value)));
            found.is_some_and(|(revision, change)| [0, revision].contains(&change.revision))
        })
}
