//! A file system on which no failed read can be overlooked.
//!
//! Many questions about a node have "no" as an answer, such as whether a file is a placeholder, or has a
//! vote. If a read fails once, that answer is wrong, and the target would be compared with the same wrong
//! expectation. So in a conversion every later read fails too, and the job ends at the comparison at the
//! latest. Other jobs ask whether a read has failed.

use std::fs::File;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use raftlog_model::IoError;
use raftlog_vfs::graft::Covered;
use raftlog_vfs::{
    Acl, Fs, Held, Holder, LockError, LockMode, LockState, Metadata, OpenDir, OpenMode, Owner, Vfs,
    VfsFile, Writers,
};

/// Wraps `fs` for one conversion. A job that works around damage, such as a repair, must not use it.
pub fn with_strict_reads(fs: &Arc<dyn Fs>) -> Arc<dyn Fs> {
    let watch = Watch { failed: FailedReads::default(), fails_later_reads: true };
    Arc::new(StrictFs { below: Arc::clone(fs), watch })
}

/// Remembers the first failed read, for a job that can often do without one of its files.
#[derive(Clone, Default)]
pub struct FailedReads(Arc<OnceLock<IoError>>);

impl FailedReads {
    /// Wraps `fs`. Later reads still succeed, so the job must call [`FailedReads::check`].
    pub fn watch(&self, fs: &Arc<dyn Fs>) -> Arc<dyn Fs> {
        let watch = Watch { failed: self.clone(), fails_later_reads: false };
        Arc::new(StrictFs { below: Arc::clone(fs), watch })
    }

    /// # Errors
    /// If a read has failed.
    pub fn check(&self) -> Result<(), IoError> {
        let Some(first) = self.0.get() else { return Ok(()) };
        Err(IoError { path: first.path.clone(), source: copy_of(&first.source), ..*first })
    }
}

fn copy_of(error: &io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(number) => io::Error::from_raw_os_error(number),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

#[derive(Clone)]
struct Watch {
    failed: FailedReads,
    fails_later_reads: bool,
}

struct StrictFs {
    below: Arc<dyn Fs>,
    watch: Watch,
}

struct StrictFile {
    below: Box<dyn VfsFile>,
    path: PathBuf,
    watch: Watch,
}

macro_rules! delegate {
    ($($name:ident($($argument:ident: $type:ty),*) $(-> $result:ty)?;)*) => {
        $(fn $name(&self, $($argument: $type),*) $(-> $result)? {
            self.below.$name($($argument),*)
        })*
    };
}

impl VfsFile for StrictFile {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let first_failure = &self.watch.failed.0;
        if self.watch.fails_later_reads
            && let Some(IoError { path, source, .. }) = first_failure.get()
        {
            let path = path.display();
            return Err(io::Error::other(format!("an earlier read of {path} failed: {source}")));
        }
        self.below.read_at(offset, buf).inspect_err(|error| {
            // These answer a question about the path, or about an offset from a damaged file.
            if !matches!(error.kind(), ErrorKind::IsADirectory | ErrorKind::InvalidInput) {
                first_failure
                    .get_or_init(|| IoError::new("read", &self.path, copy_of(error)).at(offset));
            }
        })
    }

    delegate! {
        write_at(offset: u64, bytes: &[u8]) -> io::Result<()>;
        write_pieces_at(offset: u64, pieces: &[&[u8]]) -> io::Result<()>;
        write_synced_at(offset: u64, bytes: &[u8]) -> io::Result<()>;
        write_past_cache(offset: u64, pieces: &[&[u8]]) -> io::Result<()>;
        write_out(offset: u64, len: u64);
        allocate(size: u64) -> io::Result<()>;
        set_size(size: u64) -> io::Result<()>;
        size() -> io::Result<u64>;
        stored_from(offset: u64) -> io::Result<Option<Range<u64>>>;
        lacks_blocks() -> bool;
        has_no_name() -> bool;
        has_other_names() -> bool;
        sync_data() -> io::Result<()>;
        sync() -> io::Result<()>;
        system() -> Option<&File>;
        share_blocks_of(source: &dyn VfsFile) -> bool;
    }
}

impl Vfs for StrictFs {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        let below = self.below.open(path, mode)?;
        Ok(Box::new(StrictFile { below, path: path.to_owned(), watch: self.watch.clone() }))
    }

    delegate! {
        list(dir: &Path) -> io::Result<Vec<PathBuf>>;
        create_dir(dir: &Path) -> io::Result<()>;
        rename(from: &Path, to: &Path) -> io::Result<()>;
        remove(path: &Path) -> io::Result<()>;
        remove_dir(dir: &Path) -> io::Result<()>;
        lock(path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError>;
        sync_dir(dir: &Path) -> io::Result<()>;
        open_dir(dir: &Path) -> io::Result<Option<Box<dyn OpenDir>>>;
        can_fill_up() -> bool;
    }
}

impl Fs for StrictFs {
    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    delegate! {
        symlink_metadata(path: &Path) -> io::Result<Metadata>;
        metadata(path: &Path) -> io::Result<Metadata>;
        canonicalize(path: &Path) -> io::Result<PathBuf>;
        walk(dir: &Path, limit: usize) -> io::Result<Vec<(PathBuf, Metadata)>>;
        walk_node(dir: &Path, limit: usize) -> io::Result<Vec<(PathBuf, Metadata)>>;
        rename_new(from: &Path, to: &Path) -> io::Result<()>;
        exchange(one: &Path, other: &Path) -> io::Result<()>;
        exchange_across(one: &Path, other: &Path) -> io::Result<()>;
        move_to(from: &Path, to: &Path) -> io::Result<()>;
        move_up(path: &Path) -> io::Result<()>;
        link(from: &Path, to: &Path) -> io::Result<()>;
        symlink(path: &Path, target: &Path, owner: Owner) -> io::Result<()>;
        read_link(path: &Path) -> io::Result<PathBuf>;
        set_attributes(path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()>;
        hand_over(path: &Path, owner: Owner, mode: u32) -> io::Result<()>;
        acl(path: &Path) -> Option<Acl>;
        set_acl(path: &Path, acl: &Acl) -> io::Result<()>;
        free_bytes(dir: &Path) -> io::Result<Option<u64>>;
        sync_file_system(dir: &Path) -> io::Result<()>;
        check_writable(dir: &Path) -> io::Result<()>;
        system_file(path: &Path) -> io::Result<Option<File>>;
        probe_lock(path: &Path) -> io::Result<LockState>;
        claim(path: &Path) -> Result<Option<Box<dyn Held>>, LockError>;
        writers(path: &Path) -> io::Result<Writers>;
        writer_of_any(paths: &[PathBuf]) -> Option<(PathBuf, Holder)>;
        deleted_file(path: &Path) -> Option<(Holder, PathBuf)>;
        user_of_any_deleted(paths: &[&Path]) -> Option<(usize, Holder)>;
        scratch_file(dir: &Path) -> io::Result<Box<dyn VfsFile>>;
        is_mount_point(dir: &Path) -> io::Result<bool>;
        covered(dir: &Path) -> Option<Covered>;
    }
}
