//! What takes space in the directory of a member, and how that space is freed.

use std::path::PathBuf;

use crate::formats::etcd_wal::{KeyValueFile, snap_dir};
use crate::servers::Recognised;
use crate::servers::space::{Retention, Segments, SpaceFacts};
use raftlog_vfs::{FileKind, Fs};

pub(super) const SPACE: SpaceFacts = SpaceFacts {
    database: Some(|fs, node| KeyValueFile::beside(fs, &node.store)),
    shrink: &[(
        "to free the unused pages of member/snap/db while etcd runs (it needs space for a copy)",
        Some("etcdctl defrag"),
    )],
    drop_history: &[
        "a compaction destroys the old revisions, and with them deleted values. To free their \
         space, run `etcdctl compact` with the revision that `etcdctl endpoint status -w json` \
         shows, and then run `etcdctl defrag`",
    ],
    unfinished: Some(unfinished),
    retention: Some(Retention {
        segments: 5,
        entries: 0,
        rule: "etcd keeps a segment until a snapshot covers it, and always keeps the newest five (--max-wals)",
        remedy,
    }),
};

/// A store that a leader was sending, and the copy that a defragmentation was writing. etcd ends their names
/// with a random number of 32 bits. A person's `db.tmp` or `tmp2` must never be deleted.
fn unfinished(fs: &dyn Fs, node: &Recognised) -> Vec<PathBuf> {
    let is_unfinished = |path: &PathBuf| {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let stem = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
        matches!(stem, "tmp" | "db.tmp.")
            && (5..=10).contains(&(name.len() - stem.len()))
            && fs.symlink_metadata(path).is_ok_and(|it| it.kind == FileKind::File)
    };
    let names = snap_dir(fs, &node.store).and_then(|snap| fs.list(&snap).ok());
    names.into_iter().flatten().filter(is_unfinished).collect()
}

fn remedy(segments: &Segments) -> String {
    if !segments.needs_snapshot {
        return "to free the segments, run etcd with the default --max-wals 5: it removes them within a minute"
            .to_owned();
    }
    // With a higher count, the last snapshot could end in one of the surplus segments.
    let count = 10_u64.pow(segments.kept_entries.checked_ilog10().unwrap_or(0).min(4));
    format!(
        "to free the segments, start etcd with --snapshot-count {count}: it takes a snapshot, and removes \
         them within a minute. Never delete a segment by hand"
    )
}
