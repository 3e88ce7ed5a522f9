//! Recognises a d-engine node that has lost its log.

use std::path::Path;

use crate::formats::d_engine::{APPLIED_FILE, APPLIED_LATER_FILE, LOG_FILE, STATE_FILE};
use crate::io::files::bytes_at;
use raftlog_vfs::{FileKind, Fs};

/// The folder of a node's log, in both of d-engine's formats.
pub(crate) const LOG_FOLDER: &str = "storage";
pub(crate) const STATE_FOLDER: &str = "state_machine";
const DATA_FILE: &str = "state_machine/state.data";
/// The size of [`APPLIED_FILE`]: an index and a term.
const APPLIED_BYTES: u64 = 16;
/// A column family of the state machine on RocksDB.
const META_FAMILY: &[u8] = b"state_machine_meta";
/// RocksDB lists the column families near the beginning of its manifest and its options.
const SEARCHED_BYTES: usize = 1 << 20;

/// Whether d-engine has written files in the directory `node`.
pub(crate) fn has_own_files(fs: &dyn Fs, node: &Path) -> bool {
    let size_of = |path: &Path| {
        let found = fs.metadata(&node.join(path)).ok()?;
        (found.kind == FileKind::File).then_some(found.size_bytes)
    };
    let has = |path: &str| size_of(Path::new(path)).is_some();
    let has_applied = size_of(Path::new(APPLIED_FILE)) == Some(APPLIED_BYTES);
    // Each of these names alone is common.
    let has_state = (has(DATA_FILE) && has(APPLIED_LATER_FILE))
        || (has_applied && (has(DATA_FILE) || has(APPLIED_LATER_FILE)));
    let has_part_of_log = [LOG_FILE, STATE_FILE]
        .iter()
        .any(|file| size_of(&Path::new(LOG_FOLDER).join(file)).is_some());
    has_state || has_part_of_log || has_rocksdb_state(fs, node) || has_snapshot(fs, node)
}

fn has_rocksdb_state(fs: &dyn Fs, node: &Path) -> bool {
    let files = fs.list(&node.join(STATE_FOLDER)).unwrap_or_default();
    files.iter().any(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_file = fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
        if !is_file || !(name.starts_with("MANIFEST-") || name.starts_with("OPTIONS-")) {
            return false;
        }
        let bytes = bytes_at(fs, path, 0, SEARCHED_BYTES).ok().flatten().unwrap_or_default();
        bytes.windows(META_FAMILY.len()).any(|part| part == META_FAMILY)
    })
}

/// An application may bring its own state machine, but d-engine still names its snapshots.
fn has_snapshot(fs: &dyn Fs, node: &Path) -> bool {
    let snapshots = fs.list(&node.join("snapshots")).unwrap_or_default();
    snapshots.iter().any(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let id = name.strip_prefix("snapshot-").and_then(|rest| rest.strip_suffix(".tar.gz"));
        id.and_then(|id| id.split_once('-')).is_some_and(|(index, term)| {
            index.parse::<u64>().is_ok() && term.parse::<u64>().is_ok()
        })
    })
}
