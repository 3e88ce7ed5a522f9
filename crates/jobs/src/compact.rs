//! Rewrites a log in its own format without the free space in its file. The copy itself is a
//! migration to the same format.

use std::io;
use std::path::{Path, PathBuf};

use raftlog_model::Finding;
use raftlog_store::{Format, Input, StoreFile, with_suffix};
use raftlog_vfs::{FileKind, Fs, OpenMode, parent_of};

/// Why a log must not be compacted.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unfit {
    /// A copy in this format is no smaller, for this reason.
    NotSmaller(&'static str),
    /// The file also holds this table, which a copy would not have.
    OtherContents(String),
}

/// Checks that a copy would be smaller and could replace the log.
///
/// # Errors
/// See [`Unfit`].
pub fn check_fit(opened: Input<'_>) -> Result<(), Unfit> {
    if let Some(why) = opened.store.format().why_not_smaller() {
        return Err(Unfit::NotSmaller(why));
    }
    match opened.store.other_contents().into_iter().next() {
        // A migration copies the other tables of a redb file.
        Some((name, _)) if opened.store.format() != Format::Redb => Err(Unfit::OtherContents(name)),
        _ => Ok(()),
    }
}

/// The suffix under which a compaction in place keeps the old file.
pub const OLD_SUFFIX: &str = ".old";

/// The path at which a compaction in place keeps the old file of `store`.
///
/// # Errors
/// That path, if the old file of an earlier compaction is still there.
pub fn place_of_old_file(fs: &dyn Fs, store: &Path) -> Result<PathBuf, PathBuf> {
    let old = with_suffix(store, OLD_SUFFIX);
    if fs.symlink_metadata(&old).is_ok() { Err(old) } else { Ok(old) }
}

/// That a log is worth compacting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Saving {
    /// Whether the log's own disk has room for the copy.
    pub has_room: bool,
    /// About how much the copy frees.
    pub bytes: u64,
}

/// `Some` if more than half of the file is free space, and enough to justify stopping a server. A
/// log with which its server cannot start has to be put right first.
pub fn saving_of(fs: &dyn Fs, opened: Input<'_>) -> Option<Saving> {
    /// redb reserves this much in every new file.
    const FREE_BYTES_MIN: u64 = 4 << 20;
    let is_unusable = opened.description.findings.iter().any(Finding::is_error);
    if is_unusable || check_fit(opened).is_err() {
        return None;
    }
    let space = opened.store.space().ok()?;
    let stored = opened.store.files().iter().map(|file| stored_bytes(fs, file)).sum::<u64>();
    // A server would reserve this much again at its next write.
    let reserved = opened.description.server().map_or(0, |it| it.log.reserved_bytes);
    let file_bytes = space.file_bytes.saturating_sub(reserved).min(stored);
    let free_bytes = file_bytes.saturating_sub(space.live_bytes);
    (free_bytes > file_bytes / 2 && free_bytes > FREE_BYTES_MIN).then(|| {
        // A copy can take more space than the live pages, but rarely twice as much.
        let needed_bytes = space.live_bytes.saturating_mul(2).saturating_add(FREE_BYTES_MIN);
        let room_bytes = fs.free_bytes(parent_of(&opened.description.store)).ok().flatten();
        Saving { has_room: room_bytes.is_none_or(|room| room >= needed_bytes), bytes: free_bytes }
    })
}

/// The size of a file without its holes.
fn stored_bytes(fs: &dyn Fs, file: &StoreFile) -> u64 {
    let Ok(opened) = fs.open(&file.path, OpenMode::Read) else { return file.size_bytes };
    let (mut at, mut total) = (0, 0);
    while let Ok(Some(range)) = opened.stored_from(at)
        && range.end > at
    {
        (at, total) = (range.end, total + range.end.saturating_sub(range.start));
    }
    total
}

/// Resolves `store` if it is a symbolic link. Callers replace the file or directory that the link
/// points to, which may be on another disk. They leave the link itself in place, because the server
/// finds the log through it.
///
/// # Errors
/// If the link leads nowhere.
pub fn resolve_link(fs: &dyn Fs, store: &Path) -> io::Result<PathBuf> {
    // Strip any trailing slash, which would make the OS follow the link.
    let store = store.components().as_path();
    let is_link = fs.symlink_metadata(store).is_ok_and(|found| found.kind == FileKind::Link);
    if is_link { fs.canonicalize(store) } else { Ok(store.to_owned()) }
}
