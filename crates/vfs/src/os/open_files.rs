//! Finds other processes that have a file open. `/proc/PID/fd` has a link for each open descriptor
//! of a process, and `/proc/PID/fdinfo` records how each was opened. Without these, as on macOS, no
//! process is found.

use std::collections::HashMap;
use std::ffi::{CStr, CString, OsStr};
use std::fs;
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use rustix::fs::{AtFlags, Dir, Mode, OFlags};

use crate::{Holder, Writers, parent_of};

/// `O_ACCMODE`: the mask for the access mode in a descriptor's flags. The access mode is 0 if the
/// descriptor is read-only.
const ACCESS_MODE: u32 = 0o3;

/// How many other processes were found.
#[derive(Default)]
struct ProcessCounts {
    /// Processes that were examined.
    examined: u64,
    /// Processes that could not be examined for lack of permission.
    permission_denied: u64,
}

/// A descriptor of another process.
struct Descriptor {
    pid: u32,
    /// Its name in `/proc/PID/fd`.
    number: CString,
    /// The position of its file among those that were searched for.
    file: usize,
}

impl Descriptor {
    /// Its path in the directory `fd` or `fdinfo` of its process.
    fn path_in(&self, directory: &str) -> PathBuf {
        PathBuf::from(format!("/proc/{}/{directory}/{}", self.pid, self.number.to_string_lossy()))
    }

    /// If the system does not report how the file is open, the process counts as a writer, unless
    /// it has closed the descriptor since the search.
    fn may_write(&self) -> bool {
        match self.fdinfo() {
            Some(fdinfo) => may_write(&fdinfo),
            None => fs::symlink_metadata(self.path_in("fd")).is_ok(),
        }
    }

    fn fdinfo(&self) -> Option<String> {
        fs::read_to_string(self.path_in("fdinfo")).ok()
    }

    fn holder(&self) -> Holder {
        Holder { pid: Some(self.pid), name: process_name(self.pid) }
    }
}

/// The descriptors of other processes for which `examine` returns the position of a file. `examine`
/// receives the directory `fd` and a name in it.
///
/// Those of the oldest process come first, so that a server is found before its child processes,
/// which may have inherited its descriptors.
fn search(
    examine: &dyn Fn(BorrowedFd<'_>, &CStr) -> Option<usize>,
) -> (Vec<Descriptor>, ProcessCounts) {
    let (mut descriptors, mut counts) = (Vec::new(), ProcessCounts::default());
    for pid in other_processes() {
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let opened = rustix::fs::open(format!("/proc/{pid}/fd"), flags, Mode::empty());
        let mut directory = match opened.and_then(Dir::new) {
            Ok(directory) => directory,
            Err(error) => {
                // Count only a lack of permission. Any other error means that the process has
                // ended.
                counts.permission_denied +=
                    u64::from(error.kind() == io::ErrorKind::PermissionDenied);
                continue;
            }
        };
        counts.examined += 1;
        while let Some(Ok(entry)) = directory.read() {
            let number = entry.file_name();
            if number == c"." || number == c".." {
                continue;
            }
            if let Some(file) = directory.fd().ok().and_then(|fd| examine(fd, number)) {
                descriptors.push(Descriptor { pid, number: number.to_owned(), file });
            }
        }
    }
    descriptors.sort_by_cached_key(|descriptor| start_time(descriptor.pid).unwrap_or(u64::MAX));
    (descriptors, counts)
}

fn other_processes() -> Vec<u32> {
    let own = std::process::id();
    let all = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = all.filter_map(|process| process.file_name().to_str()?.parse().ok());
    pids.filter(|pid| *pid != own).collect()
}

/// When a process started, in clock ticks since boot.
fn start_time(pid: u32) -> Option<u64> {
    let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
    // This is the 20th field after the name, which is in parentheses and may contain any bytes.
    let after_name = stat.rsplit(|byte| *byte == b')').next()?;
    str::from_utf8(after_name).ok()?.split_whitespace().nth(19)?.parse().ok()
}

/// Calls `visit` for each descriptor for `file` that is open in another process, until `visit`
/// returns true. `visit` receives the pid and the text of the descriptor's `fdinfo`.
#[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
pub(super) fn visit_descriptors(
    file: &fs::Metadata,
    mut visit: impl FnMut(u32, Option<&str>) -> bool,
) {
    let (descriptors, _) = descriptors_of(&HashMap::from([(identity(file), 0)]));
    for descriptor in descriptors {
        if visit(descriptor.pid, descriptor.fdinfo().as_deref()) {
            break;
        }
    }
}

fn identity(file: &fs::Metadata) -> (u64, u64) {
    (file.dev(), file.ino())
}

/// Searches for `files`, which has the position of each file by its device and inode.
fn descriptors_of(files: &HashMap<(u64, u64), usize>) -> (Vec<Descriptor>, ProcessCounts) {
    search(&|directory, number| files.get(&identity_of_descriptor(directory, number)?).copied())
}

/// The device and inode of an open file. Neither can change, so the kernel's cached values are
/// enough. Asking the file system would block on any mount that does not answer.
fn identity_of_descriptor(directory: BorrowedFd<'_>, number: &CStr) -> Option<(u64, u64)> {
    #[cfg(all(target_os = "linux", not(feature = "fallbacks")))]
    {
        use rustix::fs::{StatxFlags, makedev, statx};
        match statx(directory, number, AtFlags::STATX_DONT_SYNC, StatxFlags::INO) {
            Ok(found) => {
                return Some((makedev(found.stx_dev_major, found.stx_dev_minor), found.stx_ino));
            }
            // Linux before 4.11 lacks the call, and some container runtimes forbid it.
            Err(rustix::io::Errno::NOSYS | rustix::io::Errno::PERM) => {}
            Err(_) => return None,
        }
    }
    let found = rustix::fs::statat(directory, number, AtFlags::empty()).ok()?;
    #[allow(clippy::unnecessary_cast, reason = "the types depend on the system")]
    let identity = (found.st_dev as u64, found.st_ino as u64);
    Some(identity)
}

/// Looks for another process that has the file open for writing.
pub(super) fn writers(path: &Path) -> io::Result<Writers> {
    let file = identity(&fs::metadata(path)?);
    let (descriptors, counts) = descriptors_of(&HashMap::from([(file, 0)]));
    Ok(match descriptors.iter().find(|it| it.may_write()) {
        Some(writer) => Writers::Seen(writer.holder()),
        None if counts.examined + counts.permission_denied == 0 => Writers::Unknown,
        None => Writers::NoneSeen { hidden: counts.permission_denied },
    })
}

/// Looks for another process that has one of these files open for writing.
pub(super) fn writer_of_any(paths: &[PathBuf]) -> Option<(PathBuf, Holder)> {
    let mut files = HashMap::new();
    for (position, path) in paths.iter().enumerate() {
        files.extend(fs::metadata(path).map(|file| (identity(&file), position)));
    }
    if files.is_empty() {
        return None;
    }
    let (descriptors, _) = descriptors_of(&files);
    let writer = descriptors.iter().find(|it| it.may_write())?;
    Some((paths.get(writer.file)?.clone(), writer.holder()))
}

/// Looks for a process that still has one of the deleted files `paths` open, or a file that was in
/// one of the deleted directories `paths`. Returns the position of that path, the process, and the
/// procfs path that still reaches the file.
pub(super) fn deleted_file(paths: &[&Path]) -> Option<(usize, Holder, PathBuf)> {
    if paths.is_empty() {
        return None;
    }
    let former_path = |path: &&Path| {
        let parent = parent_of(path);
        let parent = fs::canonicalize(parent).or_else(|_| std::path::absolute(parent)).ok()?;
        Some(parent.join(path.file_name()?))
    };
    let wanted: Vec<Option<PathBuf>> = paths.iter().map(former_path).collect();
    let (descriptors, _) = search(&|directory, number| {
        let link = rustix::fs::readlinkat(directory, number, Vec::new()).ok()?;
        let deleted = path_before_deletion(link.as_bytes())?;
        wanted.iter().position(|path| path.as_ref().is_some_and(|path| deleted.starts_with(path)))
    });
    let first = descriptors.first()?;
    Some((first.file, first.holder(), first.path_in("fd")))
}

/// A descriptor of another process whose file has been deleted.
#[derive(Clone, Debug)]
pub struct DeletedDescriptor {
    /// The process.
    pub pid: u32,
    /// The name of its program.
    pub name: Option<String>,
    /// The procfs path that still reaches the file.
    pub open: PathBuf,
    /// The path that the file had.
    pub path: PathBuf,
    /// Whether the process may write to the file.
    pub may_write: bool,
}

/// All such descriptors that this user may see, those of the oldest process first.
pub fn deleted_descriptors() -> Vec<DeletedDescriptor> {
    let (descriptors, _) = search(&|directory, number| {
        let link = rustix::fs::readlinkat(directory, number, Vec::new()).ok()?;
        path_before_deletion(link.as_bytes()).map(|_| 0)
    });
    let describe = |descriptor: &Descriptor| {
        let open = descriptor.path_in("fd");
        let link = fs::read_link(&open).ok()?;
        Some(DeletedDescriptor {
            pid: descriptor.pid,
            name: process_name(descriptor.pid),
            path: path_before_deletion(link.as_os_str().as_bytes())?.to_owned(),
            open,
            may_write: descriptor.may_write(),
        })
    };
    descriptors.iter().filter_map(describe).collect()
}

/// Each file whose path `is_wanted`, and that another process has open for writing, with that process.
pub fn written_files(is_wanted: &(dyn Fn(&Path) -> bool + Sync)) -> Vec<(PathBuf, u32)> {
    let (descriptors, _) = search(&|directory, number| {
        let link = rustix::fs::readlinkat(directory, number, Vec::new()).ok()?;
        is_wanted(Path::new(OsStr::from_bytes(link.as_bytes()))).then_some(0)
    });
    let written = descriptors.iter().filter(|descriptor| descriptor.may_write());
    written.filter_map(|it| Some((fs::read_link(it.path_in("fd")).ok()?, it.pid))).collect()
}

/// Linux appends a suffix to the former path of a deleted file.
fn path_before_deletion(link: &[u8]) -> Option<&Path> {
    Some(Path::new(OsStr::from_bytes(link.strip_suffix(b" (deleted)")?)))
}

/// The name of a running process.
pub(super) fn process_name(pid: u32) -> Option<String> {
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).ok()?;
    Some(name.trim_end().to_owned())
}

/// Whether a descriptor may write. `fdinfo` contains a line such as `flags: 0100002`, in octal.
/// Returns true if there is no such line.
fn may_write(fdinfo: &str) -> bool {
    let flags = fdinfo.lines().find_map(|line| line.strip_prefix("flags:"));
    let flags = flags.and_then(|digits| u32::from_str_radix(digits.trim(), 8).ok());
    flags.is_none_or(|flags| flags & ACCESS_MODE != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_descriptors_that_may_write_count() {
        assert!(!may_write("pos:\t0\nflags:\t0100000\nmnt_id:\t29\n"));
        assert!(may_write("pos:\t0\nflags:\t0100001\n"));
        assert!(may_write("pos:\t0\nflags:\t02100002\nmnt_id:\t29\n"));
        assert!(may_write("nothing that we know"));
    }

    #[test]
    fn this_process_does_not_count_as_a_writer() {
        let dir = tempfile::tempdir().expect("directory");
        let path = dir.path().join("log");
        let _open_for_writing = fs::File::create(&path).expect("file");
        assert!(!matches!(writers(&path), Ok(Writers::Seen(_))));
        assert!(writers(&dir.path().join("none")).is_err());
    }
}
