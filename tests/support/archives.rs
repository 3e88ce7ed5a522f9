//! Unpacks the compressed fixtures of several formats.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::os::unix::fs::{FileExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, UNIX_EPOCH};

use super::sparse::without_trailing_zeros;

/// A file or directory of a `.tar.gz`.
struct Member {
    path: PathBuf,
    header: tar::Header,
    size_bytes: u64,
    /// The content without the zeros at its end, which are most of a preallocated file.
    used: Vec<u8>,
}

/// The members of each archive that a test has asked for. Many tests unpack the same archive, and
/// inflating it would take longer than the rest of such a test.
static READ: Mutex<BTreeMap<PathBuf, Arc<OnceLock<Vec<Member>>>>> = Mutex::new(BTreeMap::new());

fn members(archive: &Path) -> Vec<Member> {
    let packed = fs::File::open(archive).unwrap_or_else(|it| panic!("{}: {it}", archive.display()));
    let mut tar = tar::Archive::new(flate2::read::MultiGzDecoder::new(packed));
    let read = tar.entries().expect("members").map(|member| {
        let mut member = member.expect("member");
        let size_bytes = member.size();
        let used = without_trailing_zeros(&mut member);
        let (path, header) = (member.path().expect("name").into_owned(), member.header().clone());
        Member { path, header, size_bytes, used }
    });
    read.collect()
}

/// Unpacks a `.tar.gz` into `dir`. The zeros at the end of a file become a hole.
pub fn unpack_file(archive: &Path, dir: &Path) {
    let read = READ.lock().expect("no panic").entry(archive.to_owned()).or_default().clone();
    // An archive may begin with `./`, which names no directory that could be created.
    fs::create_dir_all(dir).expect("directory");
    for member in read.get_or_init(|| members(archive)) {
        let path = dir.join(&member.path);
        let mode = fs::Permissions::from_mode(member.header.mode().expect("a mode") & 0o777);
        if member.header.entry_type().is_dir() {
            fs::create_dir_all(&path).expect("directory");
            if path != dir {
                fs::set_permissions(&path, mode).expect("permissions");
            }
            continue;
        }
        fs::create_dir_all(path.parent().expect("a parent")).expect("directory");
        let file = fs::File::create(&path).expect("file");
        file.write_all_at(&member.used, 0).expect("written");
        file.set_len(member.size_bytes).expect("zeros");
        file.set_permissions(mode).expect("permissions");
        let modified = Duration::from_secs(member.header.mtime().expect("a time"));
        file.set_modified(UNIX_EPOCH + modified).expect("time");
    }
}

/// The decompressed contents of a gzip file.
pub fn inflated(path: &Path) -> Vec<u8> {
    let packed = fs::File::open(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let mut bytes = Vec::new();
    flate2::read::MultiGzDecoder::new(packed).read_to_end(&mut bytes).expect("gzip");
    bytes
}

/// The folder `cases` of each format.
fn case_folders() -> impl Iterator<Item = PathBuf> {
    let formats = super::names_in(&super::fixtures()).into_iter();
    formats.map(|format| super::fixtures().join(format).join("cases")).filter(|it| it.is_dir())
}

/// The names of the archives in all those folders, without `.tar.gz`.
pub fn cases() -> Vec<String> {
    let files = case_folders().flat_map(|folder| super::names_in(&folder));
    files.filter_map(|file| Some(file.strip_suffix(".tar.gz")?.to_owned())).collect()
}

/// Finds the archive `name` in one of several `fixtures/` subdirectories.
pub fn find(name: &str) -> Option<PathBuf> {
    let folders = [
        "boltdb",
        "snapshots",
        "raft-fastlog",
        "raft-wal",
        "unread",
        "embedding",
        "keys",
        "d-engine",
    ];
    let folders = folders.into_iter().map(|it| super::fixtures().join(it)).chain(case_folders());
    folders.map(|folder| folder.join(format!("{name}.tar.gz"))).find(|tar| tar.is_file())
}

/// Unpacks the fixture `name` into `dir`.
pub fn unpack(name: &str, dir: &Path) {
    if let Some(tar) = find(name) {
        unpack_file(&tar, dir);
    } else {
        let bytes = inflated(&super::fixtures().join("boltdb").join(format!("{name}.db.gz")));
        fs::write(dir.join(format!("{name}.db")), bytes).expect("write");
    }
}
