//! The RocksDB fixtures: the Raft logs of Nacos, old TiKV releases, openraft and d-engine.

use std::path::{Path, PathBuf};

use super::fixtures;

/// The name of an archive, and the path of the store in it.
pub type Bundled = (&'static str, &'static str);

/// A Nacos group with entries 1 to 70.
pub const JRAFT: Bundled = ("jraft-full", "rocksdb-jraft-full/log");

/// A Nacos group whose first entries were deleted after a snapshot.
pub const JRAFT_CUT: Bundled = ("jraft-cut", "rocksdb-jraft-cut/log");
pub const OPENRAFT: Bundled = ("openraft", "rocksdb-openraft");
pub const TIKV: Bundled = ("tikv-raftdb", "rocksdb-tikv-raftdb");
pub const D_ENGINE: Bundled = ("d-engine-node", "node-rocksdb/storage");

/// All bundled stores.
pub const ALL: [Bundled; 7] = [
    JRAFT,
    JRAFT_CUT,
    OPENRAFT,
    TIKV,
    ("tikv-raftdb-compacted", "rocksdb-tikv-raftdb-compacted"),
    ("d-engine-plain", "rocksdb-plain"),
    D_ENGINE,
];

/// Unpacks a store into `dir` and returns its path.
pub fn unpack((archive, path): (&str, &str), dir: &Path) -> PathBuf {
    let packed = fixtures().join("rocksdb").join(format!("{archive}.tar.gz"));
    super::archives::unpack_file(&packed, dir);
    dir.join(path)
}
