//! A [`Memo`] as a file in shared memory.

use std::fs::{self, File};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::Path;

use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use rustix::fs::OFlags;

use crate::{Memo, PRIVATE_FILE_MODE};

const DIR: &str = "/dev/shm";
/// A slot lies in one page, so a kill cannot tear it.
const SLOT_BYTES: u64 = 32;

pub(super) struct OsMemo {
    file: File,
    path: String,
}

impl OsMemo {
    pub(super) fn open(dir: &Path) -> Option<OsMemo> {
        // On a disk, a power cut could bring an older value back.
        statfs(DIR).ok().filter(|found| found.filesystem_type() == TMPFS_MAGIC)?;
        let name = BuildHasherDefault::<DefaultHasher>::new().hash_one(fs::canonicalize(dir).ok()?);
        let path = format!("{DIR}/raftlog-{name:016x}");
        let flags =
            OFlags::RDWR | OFlags::CREATE | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::open(&path, flags, PRIVATE_FILE_MODE.into()).ok()?);
        // Every user can create names there.
        let found = file.metadata().ok()?;
        let is_own = found.uid() == rustix::process::geteuid().as_raw() && found.nlink() == 1;
        (is_own && found.is_file()).then_some(OsMemo { file, path })
    }
}

impl Memo for OsMemo {
    fn read(&self, slot: u64) -> [u64; 4] {
        let mut bytes = [[0; 8]; 4];
        let read =
            self.file.read_exact_at(bytes.as_flattened_mut(), slot.saturating_mul(SLOT_BYTES));
        read.map_or([0; 4], |()| bytes.map(u64::from_le_bytes))
    }

    fn write(&self, slot: u64, numbers: [u64; 4]) -> io::Result<()> {
        let bytes = numbers.map(u64::to_le_bytes);
        let written = self.file.write_all_at(bytes.as_flattened(), slot.saturating_mul(SLOT_BYTES));
        // If the shared memory is full, forgetting everything keeps the promise too.
        written.or_else(|_| self.file.set_len(0))
    }

    fn remove(&self) -> io::Result<()> {
        fs::remove_file(&self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_memo_belongs_to_its_directory_until_it_is_removed() {
        let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let Some(first) = OsMemo::open(dirs[0].path()) else {
            return skipped_tests::skip("there is no shared memory");
        };
        first.write(200, [1, 2, 3, 4]).expect("written");
        drop(first);
        for (dir, expected) in [(1, [0; 4]), (0, [1, 2, 3, 4]), (0, [0; 4])] {
            let memo = OsMemo::open(dirs[dir].path()).expect("opened");
            assert_eq!([199, 200, 201].map(|slot| memo.read(slot)), [[0; 4], expected, [0; 4]]);
            memo.remove().expect("removed");
        }
    }
}
