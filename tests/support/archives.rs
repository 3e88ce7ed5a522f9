//! Unpacks the compressed fixtures of several formats.

use std::fs;
use std::io::Read;
use std::path::Path;

/// The decompressed contents of a gzip file.
pub fn inflated(path: &Path) -> Vec<u8> {
    let packed = fs::File::open(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut bytes = Vec::new();
    flate2::read::MultiGzDecoder::new(packed).read_to_end(&mut bytes).expect("gzip");
    bytes
}

/// Finds the fixture `name` in one of several `fixtures/` subdirectories and unpacks it into `dir`.
pub fn unpack(name: &str, dir: &Path) {
    let archive = |folder: &str| super::fixtures().join(folder).join(format!("{name}.tar.gz"));
    let folders = [
        "boltdb",
        "snapshots",
        "raft-fastlog",
        "raft-wal",
        "field",
        "unread",
        "embedding",
        "owners",
        "troubles",
        "pasts",
        "d-engine",
    ];
    if let Some(tar) = folders.map(archive).into_iter().find(|tar| tar.is_file()) {
        tar::Archive::new(&inflated(&tar)[..]).unpack(dir).expect("unpack");
    } else {
        let bytes = inflated(&super::fixtures().join("boltdb").join(format!("{name}.db.gz")));
        fs::write(dir.join(format!("{name}.db")), bytes).expect("write");
    }
}
