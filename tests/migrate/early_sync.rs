//! A large target is synced in the background. The system reports a failed sync only once, so the error
//! of that sync must end the copy, although the final sync succeeds.

use std::io;
use std::path::PathBuf;
use std::thread::{ThreadId, current};
use std::time::Duration;

use raftlog::fastlog::BulkWriter;
use raftlog::vfs::{Held, LockError, LockMode, OpenMode, Vfs, VfsFile};

use super::*;
use crate::support::stores::write_large_log;
use crate::support::{names_in, result_of, strace, text};

/// With the first size, the error is collected at the end, and with the second by the next sync.
const SIZES_MIB: [u64; 2] = [18, 40];

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_failure_ends_a_migration_to_redb() {
    for entries in SIZES_MIB {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("source");
        write_large_log(Format::FastLog, &source, entries, 1 << 20);
        let target = dir.path().join("target");
        let arguments = ["migrate", text(&source), text(&target), "--to", "redb"];
        // The final sync is an `fsync`.
        let partial = target.with_extension("partial");
        let Some(output) = strace::with_failing_call("fdatasync", &partial, 1, &arguments) else {
            return;
        };
        let (code, _, errors) = result_of(&output);
        assert!(code != 0 && errors.contains("sync"), "{errors}");
        assert_eq!(names_in(dir.path()), ["source"]);
    }
}

#[test]
fn a_failure_ends_the_bulk_writer() {
    for entries in SIZES_MIB {
        let dir = tempfile::tempdir().unwrap();
        let disk = Arc::new(FailsInBackground { below: OsFs, foreground: current().id() });
        let mut writer =
            BulkWriter::create(disk, dir.path(), &Default::default(), Duration::ZERO).unwrap();
        writer.begin_group(&GroupId::Unnamed, &state()).unwrap();
        let payload = vec![7; 1 << 20];
        let appended = (1..=entries).try_for_each(|index| {
            writer.append(&[Entry::command(LogIndex(index), Term(2), &payload)])
        });
        assert!(writer.seal().is_err(), "{entries} MiB, {appended:?}");
    }
}

/// A disk or a file whose syncs succeed only on one thread.
struct FailsInBackground<T> {
    below: T,
    foreground: ThreadId,
}

macro_rules! delegate {
    ($($name:ident($($argument:ident: $type:ty),*) -> $result:ty;)*) => {
        $(fn $name(&self, $($argument: $type),*) -> $result {
            self.below.$name($($argument),*)
        })*
    };
}

impl Vfs for FailsInBackground<OsFs> {
    delegate! {
        list(dir: &Path) -> io::Result<Vec<PathBuf>>;
        create_dir(dir: &Path) -> io::Result<()>;
        rename(from: &Path, to: &Path) -> io::Result<()>;
        remove(path: &Path) -> io::Result<()>;
        remove_dir(dir: &Path) -> io::Result<()>;
        lock(path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError>;
        sync_dir(dir: &Path) -> io::Result<()>;
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        Ok(Box::new(FailsInBackground {
            below: self.below.open(path, mode)?,
            foreground: self.foreground,
        }))
    }
}

impl VfsFile for FailsInBackground<Box<dyn VfsFile>> {
    delegate! {
        read_at(offset: u64, buf: &mut [u8]) -> io::Result<usize>;
        write_at(offset: u64, bytes: &[u8]) -> io::Result<()>;
        allocate(size: u64) -> io::Result<()>;
        set_size(size: u64) -> io::Result<()>;
        size() -> io::Result<u64>;
        sync() -> io::Result<()>;
    }

    fn sync_data(&self) -> io::Result<()> {
        if current().id() == self.foreground {
            self.below.sync_data()
        } else {
            Err(io::Error::other("lost pages"))
        }
    }
}
